package general

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/impl/swift"
	"apus/sim/check"
	"apus/sim/message"
	"apus/sim/model"
	"apus/sim/scenario/harness"
)

// checkSinglePass runs the replicators of one node once, without faults. Its peers must then have all that it had,
// also if an earlier pass has failed. In the repair that follows, the daemons of other nodes would make up for what one has skipped.
func (r *run) checkSinglePass(ctx context.Context, p *phase) error {
	rng := r.stream(fmt.Sprint("single pass ", p.number))
	node := rng.IntN(len(r.cluster.Nodes()))
	name := r.cluster.Nodes()[node].Name
	if r.mode == calm || rng.IntN(3) == 0 || r.services.stop != nil || r.outages.mayHaveLostData() || p.number == phases && r.movesData() ||
		!r.part(p, "the replicators of %s make a pass", name) {
		return nil
	}
	time.Sleep(time.Second) // object servers write hashes.invalid in batches
	r.consumeWritebackErrors()
	before := &check.Seen{} // in the pass it gets metadata from one peer that it cannot give to those before
	if err := harness.ScanNode(ctx, r.world, r.cluster, r.cluster.Nodes()[node], r.cluster.Snapshot()[node], before); err != nil {
		return err
	}
	r.note("the replicators of %s make a pass", name)
	resume := r.replicas.suspend()
	options := map[string]string{"max_diffs": "1000", "handoffs_first": "false", "concurrency": "1"}
	noise := message.Noise{OneIn: pick(rng, 2, 3), Effect: message.Fail, Seed: rng.Uint64()}
	if rng.IntN(2) == 0 && r.part(p, "before that, its database replicators make a pass while %v", noise) {
		r.noteNoise()
		end := r.scheduler.SetNoise(noise)
		r.pass(ctx, node, sweep{kind: daemon.ContainerReplicator})
		r.pass(ctx, node, sweep{kind: daemon.AccountReplicator})
		end()
	}
	for _, kind := range []daemon.Kind{daemon.ObjectReplicator, daemon.ContainerReplicator, daemon.AccountReplicator} {
		r.pass(ctx, node, sweep{kind: kind, options: options})
	}
	resume()
	r.noteChange()
	seen, err := harness.ScanDisks(ctx, r.world, r.cluster, r.cluster.Snapshot())
	if err != nil {
		return err
	}
	r.checkSyncPoints(seen)
	had, has := r.timestampsByItem(before), r.timestampsByItem(seen)
	r.report.Checks += int64(len(had))
	for _, it := range slices.SortedFunc(maps.Keys(had), compareItems) {
		own := had[it][name]
		for _, peer := range r.peers(it, name) {
			if theirs := has[it][peer.Node]; slices.CompareFunc(theirs[:], own[:], swift.Timestamp.Compare) < 0 {
				r.addProblems([]check.Violation{{Property: "copies", Kind: "skipped", Path: it.name, Text: fmt.Sprintf(
					"%s had the timestamps %v, but after a pass of its replicators %s has %v", name, own, peer.Node, theirs)}})
				return nil
			}
		}
	}
	return nil
}

// consumeWritebackErrors syncs the disks that have failed during earlier passes. As on Linux, the next
// sync of a file system reports an earlier writeback error, which would be a fault of the next pass.
func (r *run) consumeWritebackErrors() {
	for i, n := range r.cluster.Nodes() {
		if r.cluster.Device(i, n.Devices[0]).Fired()[sweepRule] > 0 {
			_ = r.cluster.Inspect(i).SyncAll("/srv/node/" + n.Devices[0])
		}
	}
}

// movesData reports whether the operator's task changes where objects or rows belong.
func (r *run) movesData() bool {
	switch r.task.(type) {
	case idle, revocation, *rotation:
		return false
	}
	return true
}

// item is an object, or a timestamp, a metadata item or a row of a database.
type item struct {
	ring string
	hash swift.Hash
	name string
}

func compareItems(a, b item) int { return strings.Compare(a.name, b.name) }

// peers returns the devices to which the replicator of a node sends an item. It sends objects to only one node
// of another region, and from a handoff to as few as handoff_delete allows.
func (r *run) peers(it item, node string) []model.Device {
	primaries := harness.Placement(r.cluster)(it.ring, it.hash)
	if it.ring == "object" && (r.twoRegions || !slices.ContainsFunc(primaries, func(d model.Device) bool { return d.Node == node })) {
		return nil
	}
	return primaries
}

// timestampsByItem returns, for each item and node, the timestamps by which replication orders its copies.
// It leaves out erasure-coded objects, what may be reclaimed, and the accounts that daemons write to.
func (r *run) timestampsByItem(seen *check.Seen) map[item]map[string][2]swift.Timestamp {
	has := map[item]map[string][2]swift.Timestamp{}
	add := func(it item, d model.Device, deleted bool, at, changed swift.Timestamp) {
		if deleted && r.reclaimable(copies{newest: at.Internal(), tombstone: true}) || strings.HasPrefix(it.name, "/.") {
			return
		}
		if has[it] == nil {
			has[it] = map[string][2]swift.Timestamp{}
		}
		has[it][d.Node] = [2]swift.Timestamp{at, changed}
	}
	inDatabase := func(account, container, what string) item {
		p := swift.Path{Account: account, Container: container}
		return item{map[bool]string{true: "account", false: "container"}[container == ""], r.cluster.Hasher().Hash(p), p.String() + what}
	}
	for _, rec := range seen.Records {
		if strings.Contains(rec.Dir, "/objects/") && rec.Damage == "" {
			add(item{"object", rec.Hash, "object " + rec.Hash.String()}, rec.Device, rec.Tombstone, rec.Timestamp, rec.MetaTimestamp)
		}
	}
	for _, row := range seen.Rows {
		add(inDatabase(row.Account, row.Container, fmt.Sprintf(", row %q", row.Name)), row.Device, row.Deleted, row.Timestamp, swift.Timestamp{})
	}
	for _, d := range seen.Databases {
		if d.Damage != "" || d.Put.IsZero() {
			continue
		}
		add(inDatabase(d.Account, d.Container, ", last PUT"), d.Device, !d.Delete.IsZero(), d.Put, swift.Timestamp{})
		add(inDatabase(d.Account, d.Container, ", last DELETE"), d.Device, true, d.Delete, swift.Timestamp{})
		for _, row := range d.Listed {
			add(inDatabase(d.Account, "", fmt.Sprintf(", row %q", row.Name)), d.Device, !row.Delete.IsZero(), row.Put, swift.Timestamp{})
		}
		var metadata map[string][2]string
		_ = json.Unmarshal([]byte(d.Metadata), &metadata) // it is empty until the first item is set
		for key, value := range metadata {
			if at, err := swift.ParseTimestamp(value[1]); err == nil {
				add(inDatabase(d.Account, d.Container, ", "+key), d.Device, value[0] == "", at, swift.Timestamp{})
			}
		}
	}
	return has
}
