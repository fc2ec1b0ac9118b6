package managed

import (
	"context"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strconv"
	"time"

	"apus/impl/cluster"
	"apus/impl/host"
	"apus/impl/ring"
	"apus/impl/storage/health"
	"apus/impl/swift"
)

// raisePower raises the partition power of a policy. The operator may take that back, or add a disk meanwhile.
func (o *Operator) raisePower(ctx context.Context, rng *rand.Rand) {
	command, was := o.beginIncrease(ctx, rng)
	meanwhile := pick(rng, nil, nil, func() { o.addDisk(ctx, rng) }, func() { o.insist(ctx, rng, command(was)) })
	if meanwhile != nil {
		o.spawn(&o.tasks, func() {
			o.sleep(between(rng, 0, 90*time.Second))
			meanwhile()
		})
	}
}

// beginIncrease raises the target of a policy by one or two. It returns the command for a power, and the power before.
func (o *Operator) beginIncrease(ctx context.Context, rng *rand.Rand) (command func(int) string, was int) {
	sw, err := o.history.latest().Swift()
	if err != nil {
		panic(fmt.Sprint("a committed document cannot be used: ", err))
	}
	p := pick(rng, sw.Policies.All()...)
	command = func(power int) string { return fmt.Sprint("set-partition-power ", power, " --policy ", p.Name) }
	was = o.history.rings[p.RingName()].PartPower()
	o.insist(ctx, rng, command(was+pick(rng, 1, 1, 2)))
	return command, was
}

// neglectDuringIncrease cuts the power of a machine at any moment of an increase. Self-repair must rebuild it, and the increase
// must go on. The machine returns with its data, either soon or after all steps that it can miss.
func (o *Operator) neglectDuringIncrease(ctx context.Context, rng *rand.Rand) {
	o.insistOn(ctx, rng, "self-repair on", "self-repair on --after 1m")
	o.beginIncrease(ctx, rng)
	o.spawn(&o.tasks, func() {
		o.sleep(between(rng, 0, 2*time.Minute))
		m := pick(rng, o.active()...)
		bringBack := o.turnOff(rng, m)
		if o.awaitRepair(ctx, m); rng.IntN(2) == 0 {
			o.sleep(between(rng, 0, 3*time.Minute))
		} else {
			o.awaitConvergence(ctx, rng, func() bool { return false })
		}
		if slices.ContainsFunc(o.node(m).Disks, func(d cluster.Disk) bool { return len(d.Missed) > 0 }) {
			o.world.Mark("managed: a disk returns after it has missed an increase")
		}
		bringBack()
		o.insistOn(ctx, rng, "self-repair on", "self-repair on")
	})
}

func isPowerStep(before, after *ring.Ring) bool {
	return before.PartPower() != after.PartPower() || before.Info().NextPartPower != after.Info().NextPartPower
}

// checkPowerStep checks a step of an increase that follows the newest document.
func (o *Operator) checkPowerStep(spec cluster.Ring, before, after *ring.Ring) {
	step := fmt.Sprintf("the step of the %s ring's partition power in version %d", spec.Name, o.history.latest().Version+1)
	o.checkTiming(step, spec, before)
	shift := after.PartPower() - before.PartPower()
	for part := range uint32(after.Partitions()) {
		if !slices.EqualFunc(before.Primaries(part>>shift), after.Primaries(part), o.sameDevice) {
			o.fail("power", "%s moves partition %d", step, part)
		}
	}
	if shift == 0 {
		return
	}
	o.world.Mark("managed: the partition power is increased")
	o.checkMoved(spec.Name, step)
	for _, d := range before.Devices() {
		for _, dir := range o.misplaced(spec, d, after) {
			if home := homeOf(dir, after); o.holdsData(item{d, dir}) && !o.has(item{d, home}) {
				o.fail("power", "%s comes before %s:%s has linked %s", step, o.machineAt(d.IP).name, d.Device, dir)
			}
		}
	}
}

// checkPower checks that the rings of a cluster that has settled have their partition power, and every object its partition.
// What a proxy with an outdated ring has left in another one must be moved within convergenceBound.
func (o *Operator) checkPower() {
	end := o.world.Elapsed() + convergenceBound
	for _, spec := range o.history.latest().Rings {
		r := o.history.rings[spec.Name]
		if o.checks++; r.PartPower() != spec.PartPower || r.Info().NextPartPower != 0 {
			o.fail("convergence", "the %s ring has the partition powers %d and %d instead of %d", spec.Name, r.PartPower(), r.Info().NextPartPower, spec.PartPower)
		}
		for _, d := range r.Devices() {
			left := o.misplaced(spec, d, r)
			for ; len(left) > 0 && o.restored && o.world.Elapsed() < end; left = o.misplaced(spec, d, r) {
				o.sleep(pollInterval)
			}
			if len(left) > 0 {
				o.fail("power", "the cluster has settled, and %s:%s has %s in the wrong partition", o.machineAt(d.IP).name, d.Device, left[0])
			}
		}
	}
}

// homeOf returns the directory that a ring assigns to the item in a directory.
func homeOf(dir string, r *ring.Ring) string {
	var hash swift.Hash
	if _, err := hex.Decode(hash[:], []byte(path.Base(dir))); err != nil {
		return dir
	}
	dataDir := path.Dir(path.Dir(path.Dir(dir)))
	return path.Join(dataDir, fmt.Sprint(r.Partition(hash)), hash.Suffix(), path.Base(dir))
}

// misplaced returns the objects on a device that are in another partition than that of a ring.
func (o *Operator) misplaced(spec cluster.Ring, d *ring.Device, r *ring.Ring) (dirs []string) {
	if kind, _ := spec.Server(); kind != health.Objects {
		return nil
	}
	for part := range 2 * r.Partitions() {
		for _, dir := range o.itemsOf(d, path.Join(dataDirOf(spec), strconv.Itoa(part))) {
			if homeOf(dir, r) != dir && o.has(item{d, dir}) {
				dirs = append(dirs, dir)
			}
		}
	}
	return dirs
}

// holdsData reports whether an object has had a .data file for some time. A write in progress has only its first link.
func (o *Operator) holdsData(it item) bool {
	m := o.machineAt(it.device.IP)
	before := o.cluster.Host(m.index).Clock.Now().Add(-stepInterval)
	return inspect(o, m, func(files host.FS) bool {
		dir := path.Join(drivesDir, it.device.Device, it.dir)
		entries, _ := files.ReadDir(dir) // it may have been removed
		for _, e := range entries {
			if info, err := files.Stat(path.Join(dir, e.Name())); err == nil && path.Ext(e.Name()) == ".data" && info.ModTime().Before(before) {
				return true
			}
		}
		return false
	})
}
