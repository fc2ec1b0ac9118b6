package harness

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"apus/impl/swift"
	"apus/sim/check"
)

// DeletedAccount is an account that is filled and then deleted before the faults begin. Its
// objects are not part of the history.
const DeletedAccount = "AUTH_doomed"

func deletedAccountObjects() (paths []swift.Path) {
	for _, container := range []string{"full", "other"} {
		for i := range 3 {
			paths = append(paths, swift.Path{Account: DeletedAccount, Container: container, Object: fmt.Sprint("object", i)})
		}
	}
	return paths
}

// fillAndDeleteAccount fills DeletedAccount and deletes it, which leaves its content to the
// reaper.
func (s *simulation) fillAndDeleteAccount(ctx context.Context) error {
	if !s.repairEnabled() {
		return nil
	}
	k, err := Dial(ctx, s.cluster, 0)
	if err == nil {
		k, err = k.AsUser(ctx, "admin:admin", "admin")
	}
	if err != nil {
		return err
	}
	k.Account = "/v1/" + DeletedAccount
	send := func(method, path string) error {
		status, text, err := k.Do(ctx, method, path, "", nil)
		if err == nil && status/100 != 2 {
			err = fmt.Errorf("%s %s%s: %d %s", method, k.Account, path, status, text)
		}
		return err
	}
	for _, p := range deletedAccountObjects() {
		if err := send("PUT", "/"+p.Container); err != nil {
			return err
		}
		if err := send("PUT", "/"+p.Container+"/"+p.Object); err != nil {
			return err
		}
	}
	return send("DELETE", "")
}

// seenOfClients returns the disk scan without the objects of DeletedAccount and the decision logs
// of the sharder.
func (s *simulation) seenOfClients() *check.Seen {
	if !s.repairEnabled() {
		return s.seen
	}
	var gone []swift.Hash
	for _, p := range deletedAccountObjects() {
		gone = append(gone, s.cluster.Hasher().Hash(p))
	}
	for _, d := range s.seen.Databases { // the tombstone of a log has no name
		container := s.cluster.Hasher().Hash(swift.Path{Account: d.Account, Container: d.Container})
		gone = append(gone, s.cluster.Hasher().Hash(swift.Path{Account: check.DecisionAccount, Container: "decisions", Object: container.String()}))
	}
	seen := *s.seen
	seen.Records = slices.DeleteFunc(slices.Clone(seen.Records), func(r check.Record) bool {
		return slices.Contains(gone, r.Hash) || r.IsDecisionLog()
	})
	isLog := func(account string) bool { return strings.TrimPrefix(account, ".shards_") == check.DecisionAccount }
	seen.Rows = slices.DeleteFunc(slices.Clone(seen.Rows), func(r check.Row) bool { return isLog(r.Account) })
	seen.Databases = slices.DeleteFunc(slices.Clone(seen.Databases), func(d check.Database) bool { return isLog(d.Account) })
	return &seen
}
