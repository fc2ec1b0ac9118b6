package general

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"

	"apus/faults/plan"
	"apus/sim/driver"
	"apus/sim/reference"
	"apus/sim/scenario/harness"
)

// ReadOnlyOption, if "on", ends a short run with a disk that stays read-only for longer than reclaim_age.
const ReadOnlyOption = "read_only"

// checkReadOnlyOption returns an error if ReadOnlyOption is invalid or does not suit the run.
func (r *run) checkReadOnlyOption() error {
	if _, given := r.world.Options[ReadOnlyOption]; given && !r.short {
		return fmt.Errorf("the option %s applies only to short runs; set the option %s to short", ReadOnlyOption, LengthOption)
	}
	return r.choice(ReadOnlyOption, new(string), "on", "off")
}

// outlastTombstones keeps a disk read-only while clients delete objects and the other nodes reclaim the
// tombstones. Its daemons go on running, and must not bring the objects back.
func (r *run) outlastTombstones(ctx context.Context) error {
	if !r.world.Part("at the end, a disk stays read-only for longer than reclaim_age") {
		return nil
	}
	rng := r.world.Stream("outlasting")
	b := r.addRotBucket(ctx, rng, false)
	victim := r.cluster.Nodes()[b.findSource(ctx, rng)]
	r.replicas.suspend()()
	readOnly := plan.Event{Kind: "disk-readonly", Target: victim.Name + "/" + victim.Devices[0], For: day} // it ends below
	if err := r.outages.apply(ctx, outage{Event: readOnly, to: -1, health: reference.Impaired}); err != nil {
		return err
	}
	for _, key := range b.generator.keys {
		b.play(ctx, round{b.generator.number(reference.Op{Kind: reference.Delete, Key: key})})
	}
	before := r.findCopies()
	if err := r.advance(ctx, harness.HealReclaimAge+day); err != nil {
		return err
	}
	for range 2 { // the first pass reclaims the tombstones
		for _, kind := range r.objectRepairers() {
			r.sweep(ctx, sweep{kind: kind})
		}
	}
	for _, key := range b.generator.keys { // it reads a majority, to which a strong policy writes back what it finds
		b.Do(ctx, reference.Op{Kind: reference.DeleteSLO, Swift: true, Key: key}, driver.Delivery{})
	}
	r.report.Checks++
	files := r.findFiles()
	for _, name := range slices.Sorted(maps.Keys(files)) {
		for _, f := range files[name] {
			if at, index, _ := splitName(f.name); before[name].tombstone && at < before[name].newest && index == "" &&
				path.Ext(f.name) == ".data" && f.node != victim.Name && !r.failed() {
				r.violate("deletions/resurrected", f.path, "%s has %s of a deleted object again, after the disk of %s has been read-only for longer than reclaim_age", f.node, f.name, victim.Name)
			}
		}
	}
	return r.outages.end(ctx, func(outage) bool { return true })
}
