package general

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"apus/impl/daemon"
	"apus/impl/swift"
	"apus/sim/reference"
	"apus/sim/scenario/harness"
)

// deletedAccount is the account that the operator deletes.
const deletedAccount = "AUTH_doomed"

// accountDeletion fills another account and deletes it. Its contents must be gone after the repair.
type accountDeletion struct {
	idle
	admin *harness.Client
	late  *harness.Client // at the other proxy
	// objects holds those from before the faults.
	objects []swift.Path
	// deleted reports that a majority of the account's primaries have had the deletion.
	deleted bool
}

func (t *accountDeletion) daemons() []daemon.Kind {
	if t.admin == nil {
		return nil
	}
	return []daemon.Kind{daemon.AccountReaper}
}

func (t *accountDeletion) begin(ctx context.Context, _ *phase) error {
	admins, err := t.dialAdmins(ctx)
	if err != nil {
		return err
	}
	t.admin, t.late = &admins[0], &admins[1]
	t.admin.Account, t.late.Account = "/v1/"+deletedAccount, "/v1/"+deletedAccount
	for i, name := range []string{"/plain", "/versioned"} {
		_, err = t.admin.Expect(ctx, http.StatusCreated, http.MethodPut, name, "", harness.Header{"X-Versions-Enabled": strconv.FormatBool(i > 0)})
		for n := 0; n < 5 && err == nil; n++ {
			_, err = t.admin.Expect(ctx, http.StatusCreated, http.MethodPut, fmt.Sprint(name, "/object", max(n, 1)), "content", nil)
		}
		if err != nil {
			return err
		}
		t.objects = append(t.objects, swift.Path{Account: deletedAccount, Container: name[1:], Object: "object1"})
	}
	return nil
}

// overlap deletes the account amid the faults. If that fails, it tries again in the next turn.
func (t *accountDeletion) overlap(ctx context.Context, p *phase, turn int) {
	if turn >= 2 && t.part(p, "turn %d: the account is deleted and reaped", turn) {
		_, _, _ = t.late.Do(ctx, http.MethodPut, "/plain/early", "content", nil) // so that this proxy caches the account
		begun, noisy := t.world.Now(), t.scheduler.Noisy()
		status, _, _ := t.admin.Do(ctx, http.MethodDelete, "", "", nil) // the repair must complete a deletion that any replica has
		if status == http.StatusBadRequest || status == http.StatusMethodNotAllowed {
			t.violate("model/refused", deletedAccount, "the deletion of an account gets %d, which no fault explains", status)
		}
		if status >= 500 && !noisy && t.outages.only(lowSpace, begun) {
			t.violate("model/unavailable", deletedAccount, "the deletion of an account gets %d, although the disks are only short of space", status)
		}
		t.deleted = t.deleted || status == http.StatusNoContent && !noisy && t.oneNodeKilled(begun)
		_, _, _ = t.late.Do(ctx, http.MethodPut, fmt.Sprint("/plain/late", turn), "content", nil) // a proxy may still accept it
		if turn%3 == 0 {
			t.reap(ctx, turn)
		}
	}
}

// oneNodeKilled reports whether the only fault since a time was a node that is down.
func (t *accountDeletion) oneNodeKilled(since time.Duration) bool {
	return t.outages.only("kill", since) && t.outages.health(since) == reference.Impaired
}

// reap runs the reapers. While one node is down, the others must take over its share.
func (t *accountDeletion) reap(ctx context.Context, turn int) {
	t.runFailingSweeps(ctx, daemon.AccountReaper)
	begun, noisy := t.world.Now(), t.scheduler.Noisy()
	if faulty := t.faultySweep(ctx, sweep{kind: daemon.AccountReaper}, turn); faulty || noisy || !t.deleted || !t.oneNodeKilled(begun) {
		return
	}
	t.replicas.mu.Lock()
	defer t.replicas.mu.Unlock()
	for _, p := range t.objects {
		if len(t.replicas.deletions[p]) == 0 && !t.failed() {
			t.violate("healed objects/unreaped", p.String(), "a pass of each account-reaper has left %q, although only one node is down", p)
		}
	}
}
