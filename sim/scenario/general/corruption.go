package general

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path"
	"slices"
	"strings"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/tools/devicelabel"
	"apus/sim/cluster"
	"apus/sim/driver"
	"apus/sim/message"
	"apus/sim/reference"
	"apus/sim/scenario/harness"
)

// readCorrupt reads each object a few times while some replicas are corrupt. meanwhile, which may be nil, is
// called in the middle of large ones, with the tag of the request.
//
// With block checksums no response may hold a wrong byte, and an undisturbed one must be complete. Without
// them only entire objects are verified: a download may break off after wrong bytes, but one that ends must be right.
func (b *bucket) readCorrupt(ctx context.Context, meanwhile func(tag string)) {
	g, r := b.generator, b.run
	verified := r.blockChecksums && !r.outages.hasHad("disk-full")
	for _, key := range g.usedKeys() {
		whole := pick(g.rng, nil, &reference.Range{Last: reference.ToEnd})
		for n := range 2 * replicas {
			v := g.current(key)
			if v.Step == 0 || v.Layout != reference.Plain && !(verified && len(v.Parts) > 0) {
				continue
			}
			op := reference.Op{Kind: reference.Get, Swift: true, Key: key, Range: whole}
			if size := len(v.Data.Text); verified && size > 0 && !g.oneIn(4) {
				first := g.rng.IntN(size)
				op.Range, op.Newest = &reference.Range{First: first, Last: first + g.rng.IntN(size)}, g.oneIn(4)
				if first > 1 && g.oneIn(3) { // a server that has verified a later block must not skip an earlier one
					op.SecondRange = &reference.Range{First: g.rng.IntN(first - 1), Last: first - 2}
				}
			}
			begun := r.world.Now()
			d := driver.Delivery{Tag: fmt.Sprint(b.Name, "_corrupt_", len(b.history))}
			if meanwhile != nil && len(v.Data.Text) > netBuffer {
				d.Midway = func() error { meanwhile(d.Tag); return nil }
			}
			// The copy that continues may be corrupt, until a read has it quarantined. A larger corrupt file breaks off by itself.
			resumes := len(v.Data.Text) <= sendWindow && (n == 0 && !verified || g.oneIn(6))
			if resumes {
				r.scheduler.Add(d.Tag, message.Fault{Effect: message.Truncate, Replicas: 1, Server: daemon.ObjectServer})
			}
			rec := b.Do(ctx, op, d)[0]
			r.scheduler.Remove(d.Tag)
			if rec.Health, rec.Interrupted = reference.Impaired, true; !verified && rec.Result.Truncated && rec.Result.Body != nil {
				*rec.Result.Body = ""
			}
			b.record(rec, begun, 0, "  [corrupt replicas]")
			b.check(rec)
			failed := rec.Result.Truncated || rec.Result.Status >= http.StatusInternalServerError
			if failed && verified && !resumes && meanwhile == nil && !b.unchecked && v.Layout == reference.Plain && !r.outages.hasHad("database-rot") {
				r.violate("model/unavailable", b.Name+"/"+key, "a download failed although only one copy was corrupt: %v", rec.Op)
			}
		}
	}
}

// repairDuringDownload returns a function that repairs a corrupt node if the request with a tag reads from it.
// An earlier repair would leave no corrupt copy to read.
func (r *run) repairDuringDownload(ctx context.Context, node string) func(tag string) {
	repaired := false
	return func(tag string) {
		if repaired || !r.replicas.hasRead(tag, node) {
			return
		}
		repaired = true
		for _, kind := range slices.Insert(r.objectRepairers(), 0, daemon.ObjectAuditor) {
			r.sweep(ctx, sweep{kind: kind})
		}
	}
}

// checkDatabasesAudited reports a corrupt database that its auditor has left in place. Other daemons would
// come across most of them later.
func (r *run) checkDatabasesAudited(ctx context.Context) error {
	if !r.outages.hasHad("database-rot") {
		return nil
	}
	const minRefused = 10 // an auditor quarantines fewer without asking
	seen, err := harness.ScanDisks(ctx, r.world, r.cluster, r.cluster.Snapshot())
	if err != nil {
		return err
	}
	corrupt, accepted := map[string]int{}, false
	for _, d := range seen.Databases {
		if d.Damage == "" {
			continue
		} else if corrupt[d.Device.String()]++; corrupt[d.Device.String()] == minRefused {
			r.acceptDevice(ctx, d.Device.String())
			accepted = true
		}
	}
	if accepted {
		if seen, err = harness.ScanDisks(ctx, r.world, r.cluster, r.cluster.Snapshot()); err != nil {
			return err
		}
	}
	r.report.Checks++
	for _, d := range seen.Databases {
		if d.Damage != "" && !r.failed() {
			r.violate("healed databases/damaged", d.Device.String(), "after a pass of each auditor, %s still has a corrupt database: %s", d.Device, d.Damage)
		}
	}
	return nil
}

// acceptDevice follows the advice of an auditor that has found most of NODE/DEVICE corrupt, and repeats the passes.
func (r *run) acceptDevice(ctx context.Context, device string) {
	node, name, _ := strings.Cut(device, "/")
	keepUser := func([]string) error { return nil }
	if code, output := r.cluster.RunTool(ctx, node, devicelabel.Command(keepUser), "--accept", path.Join("/srv/node", name)); code != 0 {
		r.violate("healed databases/damaged", device, "apus label --accept has failed on %s: %s", device, output)
	}
	for _, kind := range auditors {
		r.sweep(ctx, sweep{kind: kind})
	}
}

// damageFiles truncates some of a node's data files and suffix hashes, and corrupts the metadata of others.
func (r *run) damageFiles(rng *rand.Rand, node string) error {
	index := slices.IndexFunc(r.cluster.Nodes(), func(n cluster.Node) bool { return n.Name == node })
	fs := r.cluster.Inspect(index)
	return harness.WalkFiles(fs, path.Join("/srv/node", r.cluster.Nodes()[index].Devices[0]), func(name string) error {
		switch ext := path.Ext(name); {
		case !strings.Contains(name, "/objects") || strings.Contains(name, "/quarantined/") || rng.IntN(4) > 0:
			return nil
		case ext == ".pkl", ext == ".data" && rng.IntN(2) == 0:
			return harness.TruncateHalf(fs, name)
		case ext == ".data", ext == ".meta":
			return corruptMetadata(fs, name, rng)
		}
		return nil
	})
}

// corruptMetadata flips a bit in the metadata of a file.
func corruptMetadata(fs host.FS, name string, rng *rand.Rand) error {
	const attribute = "user.swift.metadata"
	f, err := fs.OpenFile(name, host.ReadWrite, 0)
	if err != nil {
		return err
	}
	value, err := f.GetXattr(attribute)
	if errors.Is(err, host.ErrNoXattr) { // the metadata has overflowed into the file
		return f.Close()
	} else if err == nil && len(value) > 0 {
		value = slices.Clone(value)
		value[rng.IntN(len(value))] ^= 1
		err = errors.Join(f.SetXattr(attribute, value), f.Sync())
	}
	return errors.Join(err, f.Close())
}
