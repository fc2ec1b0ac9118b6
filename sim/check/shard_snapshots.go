package check

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"apus/impl/swift"
	"apus/sim/model"
)

// shardAccountPrefix begins the names of the accounts that hold shards.
const shardAccountPrefix = ".shards_"

// ShardReplicas checks what holds for every replica of a root or a shard at any time:
//
//   - "epoch": the own range of a root that has begun to shard has an epoch;
//   - "policy": a shard is in the storage policy of its root, unless that was deleted and so may have
//     been created again in another;
//   - "auto-created": no shard was created by an object update, whose timestamp it would then have.
func ShardReplicas(s *Seen) (found []Violation) {
	fail := func(d *Database, kind, format string, args ...any) {
		text := fmt.Sprintf("%s: %s", d.Device, fmt.Sprintf(format, args...))
		found = append(found, Violation{Property: "shards", Kind: kind, Path: d.path().String(), Text: text})
	}
	all := map[swift.Path][]*Database{}
	for i := range s.Databases {
		d := &s.Databases[i]
		all[d.path()] = append(all[d.path()], d)
	}
	for i := range s.Databases {
		d := &s.Databases[i]
		if !strings.HasPrefix(d.Account, shardAccountPrefix) {
			if d.FileEpoch != "" && d.Own != nil && d.Own.Epoch == nil {
				fail(d, "epoch", "the file has the epoch %s, but the own range has none", d.FileEpoch)
			}
			continue
		}
		explains := func(root *Database) bool { return root.Policy == d.Policy || root.Delete.After(swift.Timestamp{}) }
		if roots := all[d.Root]; d.Root != (swift.Path{}) && len(roots) > 0 && !slices.ContainsFunc(roots, explains) {
			fail(d, "policy", "the shard is in storage policy %d, its root in %d", d.Policy, roots[0].Policy)
		}
		created := func(r Row) bool { return r.Timestamp == d.Put && r.Account == d.Account && r.Container == d.Container }
		if at := slices.IndexFunc(s.Rows, created); at >= 0 {
			fail(d, "auto-created", "the shard was created by the update of %q at %s", s.Rows[at].Name, d.Put.Internal())
		}
	}
	return found
}

// KeptRows holds, by object, the timestamp of the newest row that a series of snapshots has shown on a
// quorum of devices.
type KeptRows map[swift.Path]swift.Timestamp

// Check checks that each object of the earlier snapshots still has a row or a tombstone that is at least
// as new, in its container or in any shard ("lost"). That holds until a disk fails or reclaim_age passes.
// It then adds the rows of this snapshot that were written before settled.
func (k KeptRows) Check(s *Seen, settled swift.Timestamp, quorum int) []Violation {
	type version struct {
		object swift.Path
		at     swift.Timestamp
	}
	lost, copies := maps.Clone(k), map[version]map[model.Device]bool{}
	for _, r := range s.Rows {
		v := version{r.ObjectPath(), r.Timestamp}
		if !v.at.Before(lost[v.object]) {
			delete(lost, v.object)
		}
		if copies[v] == nil {
			copies[v] = map[model.Device]bool{}
		}
		if copies[v][r.Device] = true; len(copies[v]) >= quorum && v.at.Before(settled) && v.at.After(k[v.object]) {
			k[v.object] = v.at
		}
	}
	if len(lost) == 0 {
		return nil
	}
	p := slices.MinFunc(slices.Collect(maps.Keys(lost)), func(a, b swift.Path) int { return strings.Compare(a.String(), b.String()) })
	text := fmt.Sprintf("no database has the row of %s or a newer one; %d rows are lost", lost[p].Internal(), len(lost))
	return []Violation{{Property: "shards", Kind: "lost", Path: p.String(), Text: text}}
}
