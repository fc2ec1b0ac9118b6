package daemons

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"apus/impl/host"
	"apus/impl/swift"
	"apus/sim/check"
	"apus/sim/scenario/harness"
)

// diskSnapshot is the content of the disks of all nodes at an idle moment.
type diskSnapshot struct {
	*check.Seen
	pending     map[string][]asyncPending // queued container updates, by node
	partitions  map[string][]policyPart   // of objects, by node
	quarantined map[string]int            // counts by node and kind, as in "node1/objects"
}

// asyncPending is a file in async_pending.
type asyncPending struct {
	policy, hash string
	at           swift.Timestamp
}

func (f *statsRun) snapshot(ctx context.Context) (*diskSnapshot, error) {
	s := &diskSnapshot{pending: map[string][]asyncPending{}, partitions: map[string][]policyPart{}, quarantined: map[string]int{}}
	disks := f.c.Snapshot()
	for i, n := range f.c.Nodes() {
		for _, d := range n.Devices {
			if err := s.scanDevice(disks[i], n.Name, path.Join("/srv/node", d)); err != nil {
				return nil, err
			}
		}
	}
	var err error
	s.Seen, err = harness.ScanDisks(ctx, f.world, f.c, disks)
	return s, err
}

// scanDevice adds the data that [check.Seen] lacks.
func (s *diskSnapshot) scanDevice(disks host.FS, node, root string) error {
	top, err := disks.ReadDir(root)
	if err != nil {
		return err
	}
	for _, e := range top {
		dir := path.Join(root, e.Name())
		if policy, ok := strings.CutPrefix(e.Name(), "async_pending"); ok {
			err = errors.Join(err, s.scanUpdates(disks, node, policy, dir))
		}
		if strings.HasPrefix(e.Name(), "objects") {
			err = errors.Join(err, s.scanPartitions(disks, node, dir))
		}
		if e.Name() != "quarantined" {
			continue
		}
		kinds, readErr := disks.ReadDir(dir)
		err = errors.Join(err, readErr)
		for _, kind := range kinds {
			entries, readErr := disks.ReadDir(path.Join(dir, kind.Name()))
			err = errors.Join(err, readErr)
			s.quarantined[node+"/"+kind.Name()] += len(entries)
		}
	}
	return err
}

// scanUpdates adds the queued updates of a policy.
func (s *diskSnapshot) scanUpdates(disks host.FS, node, policy, dir string) error {
	return harness.WalkFiles(disks, dir, func(name string) error {
		hash, at, _ := strings.Cut(path.Base(name), "-")
		ts, err := swift.ParseTimestamp(at)
		s.pending[node] = append(s.pending[node], asyncPending{policy, hash, ts})
		return err
	})
}

// scanPartitions adds the partitions of a policy, including empty ones.
func (s *diskSnapshot) scanPartitions(disks host.FS, node, dir string) error {
	entries, err := disks.ReadDir(dir)
	for _, e := range entries {
		if e.IsDir() {
			s.partitions[node] = append(s.partitions[node], policyPart{path.Base(dir), e.Name()})
		}
	}
	return err
}

// passRecord describes one pass of a daemon: the disks before and after it, and its reports.
type passRecord struct {
	f             *statsRun
	node          string
	once, slow    bool
	before, after *diskSnapshot
	begun, ended  time.Time
	took          span // in seconds
	reported      reportedStats
}

// span is the range of a number that is not known exactly.
type span struct{ least, most float64 }

// countDatabases counts the databases on the node for which wanted returns true.
func (w *passRecord) countDatabases(s *diskSnapshot, wanted func(*check.Database) bool) (n int) {
	for i := range s.Databases {
		if d := &s.Databases[i]; d.Device.Node == w.node && wanted(d) {
			n++
		}
	}
	return n
}

// auditable counts the databases that an auditor reads and finds intact.
func auditable(container bool) func(*passRecord) int {
	return func(w *passRecord) int {
		return w.countDatabases(w.before, func(d *check.Database) bool {
			return d.Damage == "" && (d.Container != "") == container && !d.Delete.After(d.Put) && !w.inUnlistableDir(d)
		})
	}
}

// corruptDatabases counts the databases that cannot be read.
func corruptDatabases(container bool) func(*passRecord) int {
	dir := "/accounts/"
	if container {
		dir = "/containers/"
	}
	return func(w *passRecord) int {
		return w.countDatabases(w.before, func(d *check.Database) bool { return d.Damage != "" && strings.Contains(d.Damage, dir) })
	}
}

// newlyQuarantined counts the items of a kind that the pass quarantined on the node.
func newlyQuarantined(kind string) func(*passRecord) int {
	return func(w *passRecord) (n int) {
		for where, things := range w.after.quarantined {
			if strings.HasPrefix(where, w.node+"/"+kind) {
				n += things - w.before.quarantined[where]
			}
		}
		return n
	}
}

// filesBefore counts the updates that were queued on the node before the pass.

func (w *passRecord) filesBefore() int { return len(w.before.pending[w.node]) }

func distinctObjects(list []asyncPending) int {
	all := map[asyncPending]bool{}
	for _, u := range list {
		all[asyncPending{policy: u.policy, hash: u.hash}] = true
	}
	return len(all)
}

func (w *passRecord) outdated() int {
	return w.filesBefore() - distinctObjects(w.before.pending[w.node])
}
func (w *passRecord) undelivered() int { return len(w.after.pending[w.node]) }
func (w *passRecord) delivered() int {
	return distinctObjects(w.before.pending[w.node]) - w.undelivered()
}

// pendingContainer is a container with queued updates, as recon reports it.
type pendingContainer struct {
	Account   string  `json:"account"`
	Container string  `json:"container"`
	Timestamp float64 `json:"timestamp"`
}

// pendingContainers returns the containers with failed updates, oldest first.
func (w *passRecord) pendingContainers() []pendingContainer {
	first := map[swift.Path]swift.Timestamp{}
	for _, u := range w.after.pending[w.node] {
		p := w.f.names[u.hash]
		p.Object = ""
		if t, ok := first[p]; !ok || u.at.Before(t) {
			first[p] = u.at
		}
	}
	var list []pendingContainer
	for _, p := range slices.SortedFunc(maps.Keys(first), func(a, b swift.Path) int { return first[a].Compare(first[b]) }) {
		list = append(list, pendingContainer{p.Account, p.Container, inSeconds(first[p])})
	}
	return list
}

func inSeconds(t swift.Timestamp) float64 { return float64(t.Ticks()) / swift.TicksPerSecond }

// audited counts the objects on the node, including deleted ones.
func (w *passRecord) audited() (n int) {
	for _, r := range w.before.Records {
		if r.Device.Node == w.node {
			n++
		}
	}
	return n
}

// bytes returns the total size of the node's objects, optionally including corrupt ones, which
// an auditor may have read in part.
func (w *passRecord) bytes(damaged bool) (n int) {
	for _, r := range w.before.Records {
		if r.Device.Node == w.node && (damaged || r.Damage == "") {
			n += int(r.Size)
		}
	}
	return n
}

// liveObjects returns the names of the objects whose newest replica is not a tombstone.
func (s *diskSnapshot) liveObjects() map[string]bool {
	newest := map[string]check.Record{}
	name := map[swift.Hash]string{}
	for _, r := range s.Records {
		key := path.Base(path.Dir(path.Dir(path.Dir(r.Dir)))) + r.Hash.String()
		if old, ok := newest[key]; !ok || r.Timestamp.After(old.Timestamp) {
			newest[key] = r
		}
		if !r.Tombstone && r.Damage == "" {
			name[r.Hash] = r.Metadata["name"]
		}
	}
	out := map[string]bool{}
	for _, r := range newest {
		if !r.Tombstone {
			out[name[r.Hash]] = true
		}
	}
	return out
}

// deletedObjects counts the objects that the pass deleted.
func (w *passRecord) deletedObjects() (n int) {
	after := w.after.liveObjects()
	for name := range w.before.liveObjects() {
		if !after[name] {
			n++
		}
	}
	return n
}

// liveContainers returns the containers that are not deleted.
func (s *diskSnapshot) liveContainers() map[swift.Path]bool {
	newest, out := map[swift.Path]check.Database{}, map[swift.Path]bool{}
	for _, d := range s.Databases {
		p := swift.Path{Account: d.Account, Container: d.Container}
		if p.Container == "" || d.Damage != "" {
			continue
		}
		if old, ok := newest[p]; !ok || d.Delete.After(old.Delete) {
			newest[p] = d
		}
	}
	for p, d := range newest {
		if d.Put.After(d.Delete) {
			out[p] = true
		}
	}
	return out
}

func (w *passRecord) deletedContainers() (n int) {
	after := w.after.liveContainers()
	for p := range w.before.liveContainers() {
		if !after[p] {
			n++
		}
	}
	return n
}

// changedContainers counts the containers on the node with changes that were not yet reported
// to their account.
func (w *passRecord) changedContainers() int {
	return w.countDatabases(w.before, func(d *check.Database) bool { return d.Container != "" && d.Damage == "" && d.Untold })
}

func (w *passRecord) unchangedContainers() int {
	return w.countDatabases(w.before, func(d *check.Database) bool { return d.Container != "" && d.Damage == "" && !d.Untold })
}

// countTargets counts the pairs of queued update and container server for which match returns
// true.
func (w *passRecord) countTargets(match func(node string, container swift.Path) bool) (n int) {
	seen := map[string]bool{}
	for _, u := range w.before.pending[w.node] {
		if seen[u.policy+" "+u.hash] {
			continue
		}
		seen[u.policy+" "+u.hash] = true
		p := w.f.names[u.hash]
		p.Object = ""
		for _, d := range harness.Placement(w.f.c)("container", w.f.c.Hasher().Hash(p)) {
			if match(d.Node, p) {
				n++
			}
		}
	}
	return n
}

// targetsDown counts the updates to container servers that are down.
func (w *passRecord) targetsDown() int {
	return w.countTargets(func(node string, _ swift.Path) bool { return w.f.containerDown[node] })
}

// targetsNotFound counts the updates to servers that do not have the container.
func (w *passRecord) targetsNotFound() int {
	return w.countTargets(func(node string, p swift.Path) bool {
		return !w.f.containerDown[node] && !slices.ContainsFunc(w.before.Databases, func(d check.Database) bool {
			return d.Device.Node == node && d.Account == p.Account && d.Container == p.Container
		})
	})
}

// reaping expects a log line if the node has a primary replica of a deleted account that still
// lists containers.
func (w *passRecord) reaping() []any {
	n := w.countDatabases(w.before, func(d *check.Database) bool {
		return d.Container == "" && d.Account == "AUTH_closed" && d.Delete.After(d.Put) && !d.Handoff &&
			slices.ContainsFunc(d.Listed, func(c check.ContainerRow) bool { return !c.Deleted })
	})
	return loggedIf(n > 0)
}

// queueSize returns the numbers of containers and objects that the expirer's queue account
// reports.
func (w *passRecord) queueSize() []any {
	containers, objects := span{1e9, 0}, span{1e9, 0}
	wider := func(s *span, n int64) { s.least, s.most = min(s.least, float64(n)), max(s.most, float64(n)) }
	for _, d := range w.before.Databases {
		if d.Account == check.QueueAccount && d.Container == "" {
			wider(&containers, d.Containers)
			wider(&objects, d.Usage.Objects)
		}
	}
	return unless(containers.most == 0, containers, objects)
}

// partitionOf returns the name of the partition directory of a database.
func (f *statsRun) partitionOf(d *check.Database) string {
	p := swift.Path{Account: d.Account, Container: d.Container}
	return fmt.Sprint(f.c.Ring(harness.RingFor(p)).Partition(f.c.Hasher().Hash(p)))
}

// sizes counts the node's objects in the three size buckets.
func (w *passRecord) sizes() []any {
	var n [3]float64
	for _, r := range w.before.Records {
		switch {
		case r.Device.Node != w.node || r.Tombstone || r.Damage != "":
		case r.Size <= smallObject:
			n[0]++
		case r.Size <= largeObject:
			n[1]++
		default:
			n[2]++
		}
	}
	return []any{float64(smallObject), n[0], float64(largeObject), n[1], n[2]}
}

// inProgress expects the progress line, which a slow pass logs after each update but the
// first.
func (w *passRecord) inProgress() []any {
	return loggedIf(w.slow && distinctObjects(w.before.pending[w.node]) > 1)
}
