package general

import (
	"context"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"

	"apus/faults/plan"
	"apus/impl/daemon"
	"apus/impl/host"
	"apus/sim/cluster"
	"apus/sim/disk"
	"apus/sim/driver"
	"apus/sim/reference"
)

// maxFlips is the number of corrupt objects that an auditor quarantines even if it has found no good one.
// After more, it suspects its configuration and skips the device.
const maxFlips = 9

// rotOneNode flips a byte in some data files of one node, in a cluster that has converged. No client may receive
// such a byte unnoticed, and the auditor must find the files that the clients have not.
func (r *run) rotOneNode(ctx context.Context) error {
	rng := r.world.Stream("rot")
	node := rng.IntN(len(r.cluster.Nodes()))
	if !r.world.Part("at the end, a byte flips in some data files of one node") {
		return nil
	}
	older, large := r.findFiles(), !r.blockChecksums && !r.rotSpreads
	b := r.addRotBucket(ctx, rng, large)
	if large {
		node = b.findSource(ctx, rng)
	}
	r.replicas.suspend()()
	rot := &period{outage: outage{Event: plan.Event{Kind: "disk-rot"}, to: -1}, health: reference.Impaired}
	r.outages.add(rot)
	defer func() { rot.to = r.world.Now() }() // later objects are intact
	if r.consistency != eventual {            // a device that quarantines a file may stop voting, and the run may end without a repair
		r.outages.add(&period{outage: outage{to: -1}, health: reference.Impaired})
	}
	r.countFault("disk-rot")
	r.note("a byte flips in some data files of node%d", node+1)
	spreads := r.rotSpreads && r.world.Part("another node then loses those objects, and the replicators precede the auditors")
	corrupt, err := r.flipBytes(rng, node, older, !spreads)
	if err != nil {
		return err
	} else if spreads {
		return r.repairFromRot(ctx, b, node, corrupt)
	}
	var meanwhile func(tag string)
	if rng.IntN(3) == 0 || !r.blockChecksums && rng.IntN(2) == 0 {
		meanwhile = r.repairDuringDownload(ctx, r.cluster.Nodes()[node].Name)
	}
	b.checker.Emptied()
	if b.readCorrupt(ctx, meanwhile); meanwhile != nil { // the files may have been replaced
		return nil
	}
	r.pass(ctx, node, sweep{kind: daemon.ObjectAuditor})
	r.report.Checks++
	for _, name := range corrupt {
		if _, err := r.cluster.Inspect(node).Stat(name); err == nil && !r.failed() {
			r.violate("healed objects/damaged", name, "the object-auditor on node%d has not quarantined %s, which is corrupt or unreadable", node+1, name)
		}
	}
	return nil
}

// repairFromRot has another node lose the objects of the corrupt files, and repairs them before the auditors have
// run. The corruption must not spread.
func (r *run) repairFromRot(ctx context.Context, b *bucket, node int, corrupt []string) error {
	files, nodes, audits := r.findFiles(), r.cluster.Nodes(), map[int]bool{}
	for _, name := range corrupt {
		at := strings.Split(name, "/") // /srv/node/device/objects/partition/suffix/hash/file
		others := slices.DeleteFunc(files[at[4]+"/"+at[7]], func(f file) bool { return f.node == nodes[node].Name || path.Ext(f.name) != ".data" })
		if len(others) == 0 {
			continue
		}
		// Its auditor quarantines the copy, which tells the replicators and the voters.
		other := slices.IndexFunc(nodes, func(n cluster.Node) bool { return n.Name == others[0].node })
		device := nodes[other].Devices[0]
		if err := r.cluster.Device(other, device).Corrupt(strings.TrimPrefix(others[0].path, path.Join("/srv/node", device)), 0); err != nil {
			return err
		}
		audits[other] = true
	}
	for _, other := range slices.Sorted(maps.Keys(audits)) {
		r.pass(ctx, other, sweep{kind: daemon.ObjectAuditor})
	}
	for _, kind := range append(r.objectRepairers(), daemon.ObjectAuditor) {
		r.sweep(ctx, sweep{kind: kind})
	}
	if err := r.converge(ctx); err != nil || r.failed() {
		return err
	}
	b.readBack(ctx)
	return nil
}

// sendWindow is the size above which an object server sends bytes before it has checked the ETag.
const sendWindow = 1 << 20

// findSource returns a node from which a proxy reads the first key.
func (b *bucket) findSource(ctx context.Context, rng *rand.Rand) int {
	tag, nodes := b.Name+"_source", b.run.cluster.Nodes()
	b.Do(ctx, reference.Op{Kind: reference.Get, Swift: true, Key: b.generator.keys[0], Range: &reference.Range{}}, driver.Delivery{Tag: tag})
	order := rng.Perm(len(nodes))
	return order[max(0, slices.IndexFunc(order, func(i int) bool { return b.run.replicas.hasRead(tag, nodes[i].Name) }))]
}

// checkpointTime is longer than an idle server keeps the records of its write-ahead log.
const checkpointTime = 5 * time.Second

// addRotBucket adds a bucket with objects of one block and of several. With large, the files of the first exceed sendWindow.
func (r *run) addRotBucket(ctx context.Context, rng *rand.Rand, large bool) *bucket {
	b := r.addBucketWith("script for rot", allFeatures()[:1])
	g := b.generator
	g.keys = allKeys()[:4]
	ops := []reference.Op{{Kind: reference.CreateBucket}}
	for _, key := range g.keys {
		ops = append(ops, reference.Op{Kind: reference.Put, Key: key, Size: pick(rng, 100, minPartSize, 2*netBuffer, 5*netBuffer, 8*netBuffer, 9*netBuffer, 24*netBuffer)})
	}
	if large && g.cfg.Coded {
		ops[1].Size = (sendWindow + netBuffer) * r.code.Data
	} else if large {
		ops[1].Size = sendWindow + netBuffer
	}
	for _, op := range ops {
		s := g.number(op)
		g.predict(s.Op)
		b.play(ctx, round{s})
	}
	time.Sleep(checkpointTime) // until then, auditors leave the new files to the servers' write-ahead logs
	return b
}

// flipBytes corrupts current data files of a node, often in their first or last byte, or makes them unreadable. The objects in older come
// last. It returns the paths of the files.
func (r *run) flipBytes(rng *rand.Rand, node int, older map[string][]file, badSectors bool) (corrupt []string, err error) {
	n, files, current := r.cluster.Nodes()[node], r.findFiles(), r.findCopies()
	names := slices.Sorted(maps.Keys(files))
	rng.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	slices.SortStableFunc(names, func(a, b string) int { return len(older[a]) - len(older[b]) })
	for _, name := range names {
		for _, f := range files[name] {
			if at, _, ext := splitName(f.name); len(corrupt) == maxFlips || f.node != n.Name || ext != ".data" || at != current[name].newest {
				continue
			}
			info, err := r.cluster.Inspect(node).Stat(f.path)
			if err != nil {
				return nil, err
			} else if info.Size() == 0 {
				continue
			}
			if rng.IntN(4) == 0 && badSectors {
				within := strings.TrimPrefix(f.path, path.Join("/srv/node", n.Devices[0]))
				r.cluster.Device(node, n.Devices[0]).SetRule("bad sector in "+within, disk.Rule{Ops: disk.OpRead, Path: within, Err: host.ErrIO})
				corrupt = append(corrupt, f.path)
				continue
			}
			offset := pick(rng, 0, info.Size()-1, rng.Int64N(info.Size()), rng.Int64N(info.Size()))
			if err := r.cluster.Device(node, n.Devices[0]).Corrupt(strings.TrimPrefix(f.path, path.Join("/srv/node", n.Devices[0])), offset); err != nil {
				return nil, err
			}
			corrupt = append(corrupt, f.path)
		}
	}
	return corrupt, nil
}
