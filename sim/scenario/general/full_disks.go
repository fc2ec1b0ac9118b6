package general

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"time"

	"apus/faults/plan"
	"apus/impl/daemon"
	"apus/sim/disk"
	ref "apus/sim/reference"
	"apus/sim/scenario/harness"
)

// fullDisks is a fault in which all disks run out of bytes or of inodes.
type fullDisks struct {
	free   disk.Space
	text   string
	period *period
}

func (f *fullDisks) String() string { return f.text }

// capacity returns the size of a disk that can fill up, and the hundredth of it that the servers reserve.
func (r *run) capacity() (total, reserved disk.Space) {
	total = disk.Space{Bytes: 100 * reserve, Inodes: 16 << 10}
	if r.deployment == singleNode {
		total.Bytes = 256 << 20
	}
	return total, disk.Space{Bytes: total.Bytes / 100, Inodes: total.Inodes / 100}
}

// drawFullDisks leaves the disks nothing, or room for a few writes beside the reserve. It gives objects about the size of that room.
func (c *toolCase) drawFullDisks(rng *rand.Rand) *fullDisks {
	total, reserved := c.run.capacity()
	f := &fullDisks{free: total}
	kind := rng.IntN(6)
	if !c.policy.Strong { // like Swift, it relies on fallocate_reserve alone
		kind = -1
	}
	switch kind {
	case 0:
		f.free.Bytes, f.text = 0, "another program takes all free bytes"
	case 1:
		f.free.Inodes, f.text = 0, "another program takes all free inodes"
	case 2:
		room := rng.Int64N(40)
		f.free.Inodes, f.text = reserved.Inodes+room, fmt.Sprintf("the disks have room for %d inodes", room)
	default:
		c.maxSize = 300_000
		room := rng.Int64N(int64(c.maxSize / pick(rng, 1, 3)))
		f.free.Bytes, f.text = reserved.Bytes+room, fmt.Sprintf("the disks have room for %d bytes", room)
	}
	return f
}

func (c *toolCase) fillDisks(f *fullDisks) {
	total, _ := c.run.capacity()
	for _, d := range c.run.disks() {
		d.Occupy(total, f.free)
	}
	c.full, f.period = f, &period{health: ref.Degraded, outage: outage{Event: plan.Event{Kind: "disk-full"}, to: -1}}
	c.run.outages.add(f.period)
	c.run.countFault("all-disks-full")
	c.note("%v", f)
}

func (c *toolCase) freeDisks() {
	if c.full == nil {
		return
	}
	total, _ := c.run.capacity()
	for _, d := range c.run.disks() {
		d.Occupy(total, total)
	}
	c.note("the disks have room again")
	time.Sleep(suppressionTime)
	c.full.period.to, c.full = c.run.world.Now(), nil
}

// mayBeStale reports whether a read may reach a replica that had no room for a write.
func (c *toolCase) mayBeStale() bool { return c.full != nil && !c.policy.Strong }

// undecided reports whether a minority of the replicas may have a failed write, for which the others have no room.
// Each request may then see it or not.
func (c *toolCase) undecided() bool {
	return c.full != nil && c.run.deployment == manual && c.leftovers
}

// needsSpace reports whether full disks may refuse an operation. A delete marker is a new version.
func (c *toolCase) needsSpace(op ref.Op) bool {
	if op.Kind == ref.Delete {
		return op.VersionID == "" && c.versioned.Load()
	}
	return !op.Kind.Reads() && op.Kind != ref.DeleteBucket && op.Kind != ref.Abort
}

// fitsNowhere reports whether no disk has room for a replica of an upload of known length.
func (c *toolCase) fitsNowhere(op ref.Op) bool {
	sized := op.Kind == ref.Put && !op.Alternate && c.policy.EC == nil
	_, reserved := c.run.capacity()
	return sized && c.exact && !slices.ContainsFunc(c.run.disks(), func(d *disk.Disk) bool { return d.Free().Bytes-reserved.Bytes >= int64(op.Size) })
}

// objectFiles lists the data files, metadata files and tombstones of a single node, apart from the statuses of targets. It returns
// nothing for other deployments.
func (r *run) objectFiles() (names []string) {
	if r.deployment != singleNode {
		return nil
	}
	err := harness.WalkFiles(r.cluster.Inspect(0), path.Join("/srv/node", r.cluster.Nodes()[0].Devices[0], "objects"), func(name string) error {
		if slices.Contains([]string{".data", ".meta", ".ts"}, path.Ext(name)) && !r.isTargetStatus(name) {
			names = append(names, name)
		}
		return nil
	})
	if err != nil {
		r.violate("error", "", "reading the disk: %v", err)
	}
	return names
}

// checkFreed checks that a full single node frees the bytes and inodes of a deleted bucket's objects within a minute.
func (c *toolCase) checkFreed() {
	if c.full == nil || c.leftovers || c.run.deployment != singleNode {
		return
	}
	own := slices.DeleteFunc(c.run.objectFiles(), func(name string) bool { return slices.Contains(c.filesBefore, name) })
	time.Sleep(time.Minute)
	left := slices.DeleteFunc(c.run.objectFiles(), func(name string) bool { // daemons may write the records of earlier buckets meanwhile
		return !slices.ContainsFunc(own, func(file string) bool { return path.Dir(file) == path.Dir(name) })
	})
	if c.run.report.Checks++; len(left) > 0 {
		c.violate("space/kept", "a minute after everything was deleted, %d files remain, such as %s", len(left), left[0])
	}
}

// checkPacked checks that the devices of a strong replicated cluster free their tombstones when they are short of inodes.
func (c *toolCase) checkPacked(ctx context.Context) {
	r := c.run
	if total, _ := r.capacity(); c.full == nil || c.full.free.Inodes == total.Inodes {
		return
	}
	if r.deployment != manual || c.policy.EC != nil {
		return
	}
	for range 3 { // to revert handoffs, to make the primaries equal, and to pack
		r.checkedSweep(ctx, sweep{kind: daemon.ObjectReplicator})
	}
	for i, n := range r.cluster.Nodes() {
		err := harness.WalkFiles(r.cluster.Inspect(i), path.Join("/srv/node", n.Devices[0], r.cluster.Policies().ByName(c.policy.Name).DataDir()), func(name string) error {
			if path.Ext(name) == ".ts" {
				return fmt.Errorf("%s remains", name)
			}
			return nil
		})
		if r.report.Checks++; err != nil && !r.failed() {
			c.violate("space/kept", "%s is short of inodes, but after three passes of its replicator: %v", n.Name, err)
		}
	}
	r.countFault("tombstones-packed")
}
