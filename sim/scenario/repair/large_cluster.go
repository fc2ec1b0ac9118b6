package repair

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"apus/faults/plan"
	"apus/impl/host"
	"apus/impl/storage/diskfile"
	"apus/impl/tools"
	"apus/impl/tools/healthreport"
	"apus/impl/tools/layout"
	"apus/sim/check"
	"apus/sim/cluster"
	"apus/sim/disk"
	"apus/sim/engine"
	simnet "apus/sim/net"
	"apus/sim/scenario/harness"
)

// Default size of the cluster in LargeCluster.
const (
	largeNodes   = 12
	largeDisks   = 48
	largeObjects = 10000
	largeZones   = 3
)

// Timing of LargeCluster.
const (
	largePass         = time.Minute      // between passes of each daemon
	largeTimeout      = time.Hour        // for the cluster to become healthy
	largePollInterval = 10 * time.Second // between health checks
)

// LargeCluster replaces one disk of a large cluster with an empty one. The daemons must restore its
// data from the other zones and transfer hardly more than that. "apus health" must not report
// the cluster healthy before it is.
//
// Options: nodes, disks (in total), objects.
func LargeCluster(ctx context.Context, w *engine.World) (*engine.Report, error) {
	l := &largeRun{world: w, report: &engine.Report{Faults: map[string]int{}, Marks: map[string]int{}, Artifacts: map[string][]byte{}}}
	if err := l.build(); err != nil {
		return nil, err
	}
	err := l.c.Start(ctx)
	for _, step := range []func(context.Context) error{l.fill, l.replaceDisk, l.awaitRepair} {
		if err == nil {
			err = step(ctx)
		}
	}
	if err != nil {
		return nil, errors.Join(err, l.c.Stop())
	}
	l.report.Violations = append(l.report.Violations, harness.Shutdown(l.c)...)
	return l.report, l.check(ctx)
}

// largeRun is the state of LargeCluster.
type largeRun struct {
	world                 *engine.World
	c                     *cluster.Cluster
	report                *engine.Report
	nodes, disks, objects int

	node   int    // the node that loses a disk
	device string // the lost disk
	lost   int64  // bytes of object data on it
	copies int    // object replicas on it
	sent   atomic.Int64
}

// build creates a cluster with three zones.
func (l *largeRun) build() (err error) {
	option := func(name string, value int) int {
		if text, given := l.world.Options[name]; given && err == nil {
			if value, err = strconv.Atoi(text); err != nil || value < 1 {
				err = engine.Usage(fmt.Errorf("option %s: %q is not a positive number", name, text))
			}
		}
		return value
	}
	l.nodes, l.disks, l.objects = option("nodes", largeNodes), option("disks", largeDisks), option("objects", largeObjects)
	if err != nil {
		return err
	}
	if l.nodes < largeZones || l.disks%l.nodes != 0 {
		return engine.Usage(fmt.Errorf("cannot place %d disks in %d nodes: each of the %d zones needs a node, and all nodes need the same number of disks", l.disks, l.nodes, largeZones))
	}
	power := 1
	for 3<<power < 50*l.disks { // at least 50 partition replicas per disk
		power++
	}
	l.c, err = cluster.New(l.world, cluster.Config{
		Nodes: l.nodes, Devices: l.disks / l.nodes, Clients: 1, PartPower: power, UpdaterInterval: largePass,
		Repair: cluster.Repair{Interval: largePass, ReclaimAge: harness.HealReclaimAge},
		Net:    simnet.Config{Sent: l.countObjectBytes}, Disk: disk.Config{Latency: harness.SSDLatency},
		Tune: func(c *layout.Cluster) {
			for i := range c.Nodes {
				c.Nodes[i].Zone = 1 + i%largeZones
			}
		},
	})
	return err
}

// countObjectBytes counts the bytes of object data in the traffic of object servers. Only
// object data has the high bit set.
func (l *largeRun) countObjectBytes(port int, b []byte) {
	if port != layout.DefaultPorts().Object {
		return
	}
	n := int64(0)
	for _, c := range b {
		n += int64(c >> 7)
	}
	l.sent.Add(n)
}

// fill stores the objects and waits until the cluster is reported healthy.
func (l *largeRun) fill(ctx context.Context) error {
	k, err := harness.Dial(ctx, l.c, 0)
	if err != nil {
		return err
	}
	f := newFiller(l.c, l.world.Stream("objects"))
	for left := l.objects; left > 0 && err == nil; left -= largeContainer {
		name := fmt.Sprintf("c%d", left)
		if !l.world.Part("objects of container " + name) {
			l.objects -= min(left, largeContainer)
			continue
		}
		if _, err = k.Expect(ctx, 201, "PUT", "/"+name, "", nil); err == nil {
			l.report.Requests++
			err = f.fill(ctx, name, min(left, largeContainer))
			l.world.Quiesce() // collect garbage, because no virtual time passes here
		}
	}
	if err = errors.Join(err, f.close()); err != nil {
		return fmt.Errorf("storing objects: %w", err)
	}
	for begun := time.Now(); time.Since(begun) < largeTimeout; time.Sleep(largePollInterval) {
		if healthy, text := l.runHealthCommand(ctx); healthy {
			return nil
		} else if time.Since(begun)+largePollInterval >= largeTimeout {
			return fmt.Errorf("the cluster is not healthy %v after all objects were stored:\n%s", largeTimeout, text)
		}
	}
	return ctx.Err()
}

// runHealthCommand runs "apus health" and returns its verdict and output.
func (l *largeRun) runHealthCommand(ctx context.Context) (healthy bool, text string) {
	var out bytes.Buffer
	h := l.c.Host(0)
	own := host.Host{Name: h.Name, FS: l.c.Inspect(0), Net: h.Net, Clock: h.Clock, Log: h.Log}
	l.report.Checks++
	code := healthreport.Run(ctx, &own, nil, tools.Std{Dir: "/", Out: &out, Err: &out})
	return code == 0, out.String()
}

// stored returns the number and total size of the intact objects that are now on the chosen
// disk.
func (l *largeRun) stored() (copies int, size int64, err error) {
	n := l.c.Nodes()[l.node]
	records, err := check.Scan(l.c.Inspect(l.node), "/srv/node", n.Name, n.Zone, []string{l.device}, diskfile.ReadMetadata)
	for _, r := range records {
		if r.Damage == "" {
			copies++
			size += r.Size
		}
	}
	return copies, size, err
}

// replaceDisk replaces a random disk with an empty one.
func (l *largeRun) replaceDisk(ctx context.Context) (err error) {
	rng := l.world.Stream("disk to lose")
	l.node = rng.IntN(l.nodes)
	n := l.c.Nodes()[l.node]
	l.device = n.Devices[rng.IntN(len(n.Devices))]
	if l.copies, l.lost, err = l.stored(); err != nil {
		return err
	}
	l.sent.Store(0)
	_, err = l.c.Apply(ctx, plan.Event{Kind: "disk-wipe", Target: n.Name + "/" + l.device})
	l.report.Faults["disk-wipe"]++
	return err
}

// awaitRepair waits until the cluster is reported healthy again, and checks that report
// against the new disk.
func (l *largeRun) awaitRepair(ctx context.Context) error {
	begun, restored := time.Now(), false
	for {
		copies, size, err := l.stored() // scan first, because the report describes an earlier state
		if err != nil || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
		healthy, text := l.runHealthCommand(ctx)
		if !restored && copies == l.copies && size == l.lost {
			restored = true
			l.report.Marks["large: seconds until all copies were back"] = int(time.Since(begun).Seconds())
		}
		switch {
		case healthy && !restored:
			l.violate("whole", "the cluster was reported healthy %v after a disk was lost, but of its %d objects only %d are restored\n%s", time.Since(begun), l.copies, copies, text)
			return nil
		case healthy:
			l.report.Marks["large: seconds until it was known to be whole"] = int(time.Since(begun).Seconds())
			time.Sleep(largePass + largePollInterval) // no further transfers may happen
			return nil
		case time.Since(begun) > largeTimeout:
			l.violate("repair", "the cluster is still unhealthy %v after a disk was lost; of its %d objects, %d are restored\n%s", time.Since(begun), l.copies, copies, text)
			return nil
		}
		time.Sleep(largePollInterval)
	}
}

func (l *largeRun) violate(property, format string, args ...any) {
	l.report.Violations = append(l.report.Violations, engine.Violation{Check: "large/" + property, Message: fmt.Sprintf(format, args...)})
}

// check compares the bytes transferred with the bytes lost, and checks that all disks have
// converged.
func (l *largeRun) check(ctx context.Context) error {
	l.report.VirtualTime = l.world.Elapsed()
	moved := l.sent.Load()
	l.report.Marks["large: bytes lost"], l.report.Marks["large: bytes moved"] = int(l.lost), int(moved)
	l.report.Marks["large: copies lost"] = l.copies
	if l.objects > 0 && l.lost == 0 || moved < l.lost/10*9 || moved > l.lost/10*11 {
		l.violate("moved", "%d bytes of object data were lost and %d were transferred, want the same within a tenth", l.lost, moved)
	}
	seen := &check.Seen{}
	for i, n := range l.c.Nodes() {
		if err := harness.ScanNode(ctx, l.world, l.c, n, l.c.Inspect(i), seen); err != nil {
			return err
		}
		l.world.Quiesce()
	}
	l.report.Checks += int64(len(seen.Records) + len(seen.Rows) + len(seen.Databases))
	if want := l.objects * 3; len(seen.Records) != want {
		l.violate("copies", "the disks hold %d object replicas, want %d", len(seen.Records), want)
	}
	for _, v := range check.Healed(&check.Healing{
		Seen: seen, Place: harness.Placement(l.c), Hasher: l.c.Hasher(), Now: engine.Epoch.Add(l.world.Elapsed()), ReclaimAge: harness.HealReclaimAge, Late: largeTimeout,
	}) {
		l.report.Violations = append(l.report.Violations, harness.AsViolation(v))
	}
	return nil
}
