package general

import (
	"context"
	"encoding/hex"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"apus/impl/daemon"
	"apus/impl/swift"
	"apus/sim/check"
	"apus/sim/cluster"
	"apus/sim/model"
	"apus/sim/reference"
	"apus/sim/scenario/harness"
)

// copies says where the newest write of an object, or a database, is stored.
type copies struct {
	newest    string // the timestamp; empty for a database
	tombstone bool
	metadata  string // the timestamp of the newest POST on a replica with that write
	// places holds the nodes, or the indexes of fragments, of which a second one adds no safety.
	places map[string]bool
	coded  bool
	// uncommitted holds the timestamps of newer fragments, which are durable nowhere.
	uncommitted []string
}

// checkedSweep is a sweep while no client is active. A replicator may remove a copy only if
// enough others remain.
func (r *run) checkedSweep(ctx context.Context, s sweep) {
	if !slices.Contains(append(harness.Replicators(), daemon.ObjectReconstructor), s.kind) && s.options["action"] == "" || r.outages.failsReads() {
		r.sweep(ctx, s)
		return
	}
	before := r.findCopies()
	if r.sweep(ctx, s); s.thenBlackout && r.services.stop == nil {
		if err := r.blackout(ctx, "drop"); err != nil {
			r.violate("error", "", "starting the nodes after a blackout: %v", err)
		}
		r.checkAcknowledged(ctx)
	}
	after := r.findCopies()
	for _, name := range slices.Sorted(maps.Keys(before)) {
		was, is := before[name], after[name]
		if slices.Contains(was.uncommitted, is.newest) && is.coded && !r.failed() {
			r.violate("copies/invented", name, "a pass of each %s has committed the fragments %s of %s, which no proxy had committed", s.kind, is.newest, name)
		}
		if r.report.Checks++; is.newest > was.newest || r.reclaimable(was) || r.neverCreated(name) {
			continue
		}
		if is.newest == was.newest && is.metadata < was.metadata && was.metadata > was.newest && !r.failed() {
			r.violate("copies/removed", name, "a pass of each %s has removed the metadata of %s with the timestamp %s", s.kind, name, was.metadata)
		}
		needed := len(was.places)
		if !was.coded {
			needed = min(needed, r.handoffCopies)
		}
		if (is.newest < was.newest || len(is.places) < needed) && !r.failed() {
			r.violate("copies/removed", name, "before a pass of each %s, %s %s was on %v; then %s was on %v",
				s.kind, name, was.newest, slices.Sorted(maps.Keys(was.places)), is.newest, slices.Sorted(maps.Keys(is.places)))
		}
	}
}

// reclaimable reports whether the copies may be those of a deletion that is older than reclaim_age.
func (r *run) reclaimable(c copies) bool {
	at, err := swift.ParseTimestamp(c.newest)
	if err != nil {
		return r.skipped > harness.HealReclaimAge
	}
	return c.tombstone && r.endpoint.Now().Sub(at.DeletedAt().Time()) > harness.HealReclaimAge
}

// neverCreated reports whether a database is that of a bucket whose creation has never succeeded. It may
// hold only a reservation, which the replicator removes.
func (r *run) neverCreated(name string) bool {
	return slices.ContainsFunc(slices.Concat(r.finished, r.buckets), func(b *bucket) bool {
		return !b.created && name == "containers/"+r.cluster.Hasher().Hash(swift.Path{Account: cluster.Account, Container: b.Name}).String()
	})
}

// file is a file of an object or a database.
type file struct{ node, name, path string }

func (f file) String() string { return f.node + ":" + f.name }

// findFiles returns the files of everything, by top-level directory and hash.
func (r *run) findFiles() map[string][]file {
	files := map[string][]file{}
	for i, n := range r.cluster.Nodes() {
		root := path.Join("/srv/node", n.Devices[0])
		_ = harness.WalkFiles(check.Unpacked(r.cluster.Inspect(i), root), root, func(name string) error { // a device that has failed holds nothing
			if at := strings.Split(strings.TrimPrefix(name, root+"/"), "/"); len(at) == 5 && !slices.Contains([]string{"quarantined", "sync_containers"}, at[0]) {
				files[at[0]+"/"+at[3]] = append(files[at[0]+"/"+at[3]], file{n.Name, at[4], name})
			}
			return nil
		})
	}
	return files
}

// findCopies returns the copies of everything, by top-level directory and hash. Of erasure-coded
// objects it counts the fragments of the newest write that is durable on some node.
func (r *run) findCopies() map[string]copies {
	all := map[string]copies{}
	for name, list := range r.findFiles() {
		c := copies{places: map[string]bool{}}
		for _, f := range list {
			if at, index, ext := splitName(f.name); at > c.newest && (ext == ".ts" || ext == ".data" && (index == "" || strings.HasSuffix(f.name, "#d.data"))) {
				c.newest, c.tombstone, c.coded = at, ext == ".ts", index != ""
			}
		}
		for _, f := range list {
			switch at, index, ext := splitName(f.name); {
			case c.coded && at == c.newest && ext == ".data":
				c.places["fragment "+index] = true
			case index != "" && at > c.newest:
				c.uncommitted = append(c.uncommitted, at)
			case ext == ".meta" && !c.coded && !c.tombstone && slices.Contains(list, file{f.node, c.newest + ".data", path.Join(path.Dir(f.path), c.newest+".data")}):
				c.metadata = max(c.metadata, at[:min(len(at), len(swift.Timestamp{}.Normal()))])
			case f.name == ".lock": // it outlasts a database that is lost
			case ext == ".db", at == c.newest && ext != ".meta":
				c.places[f.node] = true
			}
		}
		all[name] = c
	}
	return all
}

// splitName splits the name of an object's file into its timestamp, fragment index and extension.
func splitName(name string) (at, index, ext string) {
	ext = path.Ext(name)
	at, rest, _ := strings.Cut(strings.TrimSuffix(name, ext), "#")
	index, _, _ = strings.Cut(rest, "#")
	return at, index, ext
}

// expectRebuildsOnHandoffs precedes a pass of each reconstructor, and verify follows it. If the only fault is an
// unmounted disk, a handoff must take over its fragment of every object that is complete on the other primaries.
func (r *run) expectRebuildsOnHandoffs() (verify func()) {
	if now := r.world.Now(); !r.outages.only("disk-unmount", now) || r.outages.health(now) != reference.Impaired || r.outages.mayHaveLostData() {
		return func() {}
	}
	expected, current, ring := map[string]int{}, r.findCopies(), r.cluster.Ring("object-1")
	for name, files := range r.findFiles() {
		var hash swift.Hash
		if _, err := hex.Decode(hash[:], []byte(strings.TrimPrefix(name, "objects-1/"))); err != nil || !current[name].coded {
			continue
		}
		primaries := harness.Placement(r.cluster)("object-1", hash)
		var lacking []int
		for i, d := range primaries {
			own := fmt.Sprintf("%s#%d#d.data", current[name].newest, i%(r.code.Data+r.code.Parity))
			if !slices.ContainsFunc(files, func(f file) bool { return f.node == d.Node && f.name == own }) {
				lacking = append(lacking, i)
			}
		}
		// The n-th handoff takes only the n-th fragment.
		if len(lacking) == 1 && r.outages.affects(primaries[lacking[0]].Node) && lacking[0] < len(slices.Collect(ring.Handoffs(ring.Partition(hash)))) {
			expected[name] = lacking[0]
		}
	}
	return func() {
		after := r.findCopies()
		for _, name := range slices.Sorted(maps.Keys(expected)) {
			if r.report.Checks++; !after[name].places[fmt.Sprint("fragment ", expected[name])] && !r.failed() {
				r.violate("copies/skipped", name, "the disk for fragment %d of %s is unmounted, but a pass of each reconstructor has not rebuilt it on a handoff", expected[name], name)
			}
		}
	}
}

// strayFragments reports fragments on handoffs that were never committed, which the scan of the disks omits.
func (r *run) strayFragments() (found []check.Violation) {
	files := r.findFiles()
	for _, name := range slices.Sorted(maps.Keys(files)) {
		dir, text, _ := strings.Cut(name, "/")
		var hash swift.Hash
		if _, err := hex.Decode(hash[:], []byte(text)); err != nil || !strings.HasPrefix(dir, "objects-") {
			continue
		}
		primaries := harness.Placement(r.cluster)(strings.Replace(dir, "objects", "object", 1), hash)
		for _, f := range files[name] {
			if path.Ext(f.name) == ".data" && !slices.ContainsFunc(primaries, func(d model.Device) bool { return d.Node == f.node }) {
				found = append(found, check.Violation{Property: "healed objects", Kind: "handoff", Path: name, Text: fmt.Sprintf("%v belongs on one of %v", f, primaries)})
			}
		}
	}
	return found
}
