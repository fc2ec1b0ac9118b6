package general

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"

	"apus/faults/plan"
	"apus/impl/daemon"
	"apus/impl/tools/healthreport"
	"apus/sim/cluster"
	"apus/sim/driver"
	"apus/sim/engine"
	"apus/sim/reference"
	"apus/sim/scenario/harness"
)

// This file has the cases in which a disk stays mounted and accepts writes, but is slow or fails its reads. Such a disk
// shows only in many requests, so these cases repeat plain ones. The model checks each of them.

// diskCase is a bucket, and the node whose disk is sick.
type diskCase struct {
	*bucket
	rng    *rand.Rand
	victim int
}

// slownessMemory is how long a proxy remembers the response times of a device that it no longer uses.
const slownessMemory = time.Minute

func (r *run) runDiskCase(ctx context.Context, n int, name string) error {
	r.mode = budget
	r.count(engine.Workload{Cases: 1, FaultCases: 1})
	c := &diskCase{rng: r.world.Stream("events of " + name)}
	slow := c.rng.IntN(2) == 0
	versioned := slow && c.rng.IntN(3) > 0
	features := allFeatures()[:1]
	if versioned {
		features, _ = parseFeatures(versioning) // it is a feature
	}
	c.bucket = r.addNamedBucket(fmt.Sprint("bucket", n), name, features)
	c.generator.keys, c.generator.queue = allKeys()[:2], nil
	c.send(ctx, reference.Op{Kind: reference.CreateBucket})
	if versioned {
		c.send(ctx, setting(reference.VersioningSetting, reference.Settings{Versioning: reference.Enabled}))
	}
	c.send(ctx, c.upload(c.generator.keys[0]))
	if slow { // while a proxy avoids the slow disk of an earlier case, it reads from a node that it does not usually choose
		time.Sleep(slownessMemory)
	}
	c.victim = c.findSource(ctx, c.rng)

	var err error
	if slow {
		err = c.slowDown(ctx)
	} else {
		err = c.failReads(ctx)
	}
	time.Sleep(suppressionTime)
	r.noteChange()
	r.checkIdleConnections()
	r.checkAcknowledged(ctx)
	r.noteNoise() // so that the repair runs the replicators
	return err
}

func (c *diskCase) node() cluster.Node { return c.run.cluster.Nodes()[c.victim] }

func (c *diskCase) upload(key string) reference.Op {
	return reference.Op{Kind: reference.Put, Key: key, Size: pick(c.rng, 100, 100, 2*netBuffer)}
}

// during runs check while the disk has a fault, unless shrinking has removed that. It reports whether it has.
func (c *diskCase) during(ctx context.Context, kind string, args map[string]string, check func()) (ran bool, err error) {
	r := c.run
	e := plan.Event{Kind: kind, Target: c.node().Name + "/" + c.node().Devices[0], Args: args}
	if r.failed() || !r.world.Part(fmt.Sprintf("%v in %s", e, c.Name)) {
		return false, nil
	}
	if err := r.outages.apply(ctx, outage{Event: e, health: reference.Impaired}); err != nil {
		return false, err
	}
	check()
	_, err = r.outages.undo(ctx, func(outage) bool { return true })
	return err == nil && !r.failed(), err
}

// slowDown makes the disk slow. Reads, and the writes of a strong policy, must soon stop waiting for it.
func (c *diskCase) slowDown(ctx context.Context) error {
	args := pick(c.rng, // a request takes several operations
		map[string]string{"op": "read", "delay": "150ms"}, map[string]string{"op": "read", "delay": "300ms"},
		map[string]string{"op": "fsync", "delay": "300ms"}, map[string]string{"op": "any", "delay": "50ms"})
	// A proxy needs three slow responses from each server for each kind of request. It sends those of a read to
	// other nodes as often as not, and those of a write to all.
	keys := c.generator.keys
	checks := []speedCheck{{op: reference.Op{Kind: reference.Get, Key: keys[0]}, requests: 20, tolerated: 12}}
	// A write waits for the only replica of a region, and one with erasure coding for a slow container replica.
	if c.generator.cfg.Strong && !c.generator.cfg.Coded && !c.run.twoRegions {
		write := speedCheck{op: c.upload(keys[1]), requests: 11, tolerated: 8}
		write.healthy = c.medianTime(ctx, write.op)
		checks = append(checks, write)
	}
	ran, err := c.during(ctx, "disk-slow", args, func() {
		for _, check := range checks {
			c.expectSpeed(ctx, check)
		}
	})
	if ran && !c.generator.cfg.Coded { // some fragments are read only now and then
		c.expectReadFromVictim(ctx)
	}
	return err
}

// speedCheck is a request that must soon stop waiting for the slow disk.
type speedCheck struct {
	op        reference.Op
	requests  int           // how often it is sent
	tolerated int           // how many of those may wait
	healthy   time.Duration // how long a write takes on healthy disks; 0 for a read
}

// limit returns the time from which a request counts as having waited for the slow disk. Each phase of a write may wait
// for that disk as long again as the majority has taken, so a write may take twice its usual time.
func (s speedCheck) limit() time.Duration {
	const leastDelay = 150 * time.Millisecond // that the disk adds to a request
	return max(leastDelay, 2*s.healthy)
}

// expectSpeed reports a violation if too many of the check's requests have waited for the disk.
func (c *diskCase) expectSpeed(ctx context.Context, check speedCheck) {
	times := c.timeRequests(ctx, check.op, check.requests)
	waited := 0
	for _, took := range times {
		if took >= check.limit() {
			waited++
		}
	}
	if c.run.report.Checks++; waited > check.tolerated {
		c.violate("disks/awaited", "%d of %d requests %v have waited for the slow disk of %s, and taken %v or more: %v",
			waited, check.requests, check.op, c.node().Name, check.limit(), times)
	}
}

// medianTime returns how long a request usually takes, or 0 if shrinking has removed the requests.
func (c *diskCase) medianTime(ctx context.Context, op reference.Op) time.Duration {
	times := c.timeRequests(ctx, op, 3)
	if len(times) == 0 {
		return 0
	}
	slices.Sort(times)
	return times[len(times)/2]
}

// timeRequests sends a request n times through one proxy, and returns how long each has taken.
func (c *diskCase) timeRequests(ctx context.Context, op reference.Op, n int) []time.Duration {
	var times []time.Duration
	for range n {
		rd := c.generator.plain(op)
		rd[0].proxy = 0
		for _, e := range c.play(ctx, c.enabled(rd)) {
			times = append(times, e.records[0].End.Sub(e.records[0].Start).Round(time.Millisecond))
		}
	}
	c.note("the requests have taken %v", times)
	return times
}

// expectReadFromVictim reads the first key until a read goes to the disk that has recovered.
func (c *diskCase) expectReadFromVictim(ctx context.Context) {
	const maxReads = 50 // one per second, which is too few for the proxy to forget that the disk was slow
	c.run.report.Checks++
	for i := range maxReads {
		tag := fmt.Sprint(c.Name, "_recovered_", i)
		c.Do(ctx, reference.Op{Kind: reference.Get, Swift: true, Key: c.generator.keys[0], Range: &reference.Range{}}, driver.Delivery{Tag: tag})
		if c.run.replicas.hasRead(tag, c.node().Name) {
			return
		}
		time.Sleep(time.Second)
	}
	c.violate("disks/shunned", "none of %d reads has gone to the disk of %s, which is no longer slow", maxReads, c.node().Name)
}

// enoughFiles is how many unreadable objects a disk needs to count as failed before it has quarantined any.
const enoughFiles = 10

// failReads makes the disk fail all reads of data. It must quarantine nothing, and be out of service until it recovers.
func (c *diskCase) failReads(ctx context.Context) error {
	r, g := c.run, c.generator
	for i := 0; i < 3*enoughFiles && c.countObjects("objects") < enoughFiles; i++ {
		g.keys = append(slices.Clip(g.keys), fmt.Sprint("d/more", i))
		c.send(ctx, c.upload(g.keys[len(g.keys)-1]))
	}
	if c.countObjects("objects") < enoughFiles {
		r.world.Mark("not checked: the disk has too few objects to count as failed")
		return nil
	}
	time.Sleep(checkpointTime) // until then, the write-ahead log has the new objects too
	r.disksMayFail = true
	before := c.countObjects("quarantined")
	ran, err := c.during(ctx, "disk-eio", map[string]string{"op": "read", "path": "**.data"}, func() {
		for _, key := range slices.Concat(g.keys, g.keys[:1], g.keys[:1]) {
			c.send(ctx, reference.Op{Kind: reference.Get, Key: key})
		}
		r.pass(ctx, c.victim, sweep{kind: daemon.ObjectAuditor})
		time.Sleep(labelTime)
		if n := c.countObjects("quarantined") - before; n > 0 {
			c.violate("disks/quarantined", "the disk of %s fails all reads of data, and has quarantined %d files", c.node().Name, n)
		}
		if failing, output := c.isReportedFailing(ctx); !failing {
			c.violate("disks/unreported", "the disk of %s fails all reads of data, but apus health reports %s", c.node().Name, output)
		}
	})
	if !ran {
		return err
	}
	if failing, output := c.isReportedFailing(ctx); failing {
		c.violate("disks/shunned", "the disk of %s has recovered, but apus health reports %s", c.node().Name, output)
	}
	return nil
}

// countObjects counts the objects with a data file that is not empty, in those directories of the disk whose names begin with prefix.
func (c *diskCase) countObjects(prefix string) int {
	objects := map[string]bool{}
	fs, root := c.run.cluster.Inspect(c.victim), path.Join("/srv/node", c.node().Devices[0])
	_ = harness.WalkFiles(fs, root, func(name string) error { // a check is exempt from faults
		if !strings.HasPrefix(name, path.Join(root, prefix)) || path.Ext(name) != ".data" {
			return nil
		}
		if info, err := fs.Stat(name); err == nil && info.Size() > 0 {
			objects[path.Dir(name)] = true
		}
		return nil
	})
	return len(objects)
}

func (c *diskCase) isReportedFailing(ctx context.Context) (failing bool, output string) {
	c.run.report.Checks++
	code, output := c.run.cluster.RunTool(ctx, "proxy1", healthreport.Run, "--json")
	return code != 0 && strings.Contains(output, "its disk fails reads"), output
}
