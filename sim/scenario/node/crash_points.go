package node

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"path"
	"slices"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/swift"
	"apus/impl/tools/layout"
	"apus/sim/cluster"
	"apus/sim/disk"
	"apus/sim/engine"
	"apus/sim/model"
	"apus/sim/scenario/harness"
)

// crashUpdaterInterval is the time between passes of the updaters. It is short, so that the
// run ends before tombstones can be reclaimed.
const crashUpdaterInterval = time.Second

// crashPointRun is the state of Boundary for one slice of the crash points.
type crashPointRun struct {
	world   *engine.World
	c       *cluster.Cluster
	start   time.Time
	slice   uint64
	report  *engine.Report
	tests   []crashTest
	all     []string // labels of all crash points, in order
	seen    map[string]int
	inSlice int
	ops     int64 // disk operations in one run of the script
}

// crashTest is the disk that a power cut at one crash point leaves, and later the results of
// reading it.
type crashTest struct {
	label    string
	disk     *disk.Disk
	at       time.Duration
	requests []scriptOp // sent before the crash
	script   *scriptRun
	crashes  []model.Crash
}

// Boundary enumerates the crash points that Node samples. One storage node runs a fixed
// script, in which some requests are concurrent. Before each operation that changes or syncs
// the disk, Boundary saves the disk that a power cut would leave, in every mode. It boots the
// node on each of these disks and reads everything. Acknowledged writes must be present, and
// unacknowledged ones complete or absent. It then repeats the script once for each operation,
// with that operation failing. Finally, it recovers write-ahead logs with several segments,
// some of which fail to replay.
//
// A cut right after an operation is covered by the cut before the next one, when at least as
// much has been acknowledged. Seeds that differ modulo BoundarySlices visit different crash
// points, and that many consecutive seeds visit all.
//
// The option redo_log=off makes object servers sync small writes individually.
func Boundary(ctx context.Context, w *engine.World) (*engine.Report, error) {
	slow := disk.Latency{Sync: 5 * time.Millisecond, Meta: 50 * time.Microsecond} // so that concurrent requests overlap
	c, err := cluster.New(w, cluster.Config{Nodes: 1, Replicas: 1, Clients: 1, Disk: disk.Config{Latency: slow}, UpdaterInterval: crashUpdaterInterval, Tune: func(l *layout.Cluster) {
		harness.Tune(l)
		l.Object = append(l.Object, "pack_tombstones = true")
		if w.Options["redo_log"] == "off" {
			harness.DisableRedoLog(l)
		}
	}})
	if err != nil {
		return nil, err
	}
	device := c.Nodes()[0].Devices[0]
	pristine := c.Device(0, device).Snapshot(disk.KeepAll)
	r := &crashPointRun{
		world: w, c: c, start: time.Now(), slice: w.Seed % harness.BoundarySlices, seen: map[string]int{},
		report: &engine.Report{Artifacts: map[string][]byte{}, Marks: map[string]int{}},
	}
	err = c.Start(ctx)
	if err == nil {
		err = r.testPowerCuts(ctx, pristine)
	}
	if err == nil {
		err = r.testFailures(ctx, pristine)
	}
	if err == nil {
		err = r.testRecoveries(ctx, pristine)
	}
	if err != nil {
		return nil, errors.Join(err, c.Stop())
	}
	r.report.Violations = append(r.report.Violations, harness.Shutdown(c)...)
	if r.slice == 0 {
		r.report.Marks["boundaries: of"] = len(r.all)
	}
	r.report.Marks["boundaries: cut at"] = r.inSlice
	r.report.Artifacts["boundaries.txt"] = []byte(strings.Join(r.all, "\n") + "\n")
	r.report.Judge = r.checkHistories
	return r.report, nil
}

// boot boots the node on a disk.
func (r *crashPointRun) boot(ctx context.Context, d *disk.Disk) error {
	r.c.Reboot(0, r.c.Nodes()[0].Devices[0], d)
	return r.c.AwaitReady(ctx, harness.BootTimeout)
}

// play runs the script, and then a pass of the replicator, which packs the tombstones.
func (r *crashPointRun) play(ctx context.Context, script *scriptRun) error {
	script.perform(ctx, crashScript())
	time.Sleep(2 * crashUpdaterInterval)
	return r.c.Once(ctx, 0, daemon.ObjectReplicator, nil)
}

// testPowerCuts runs the script once and checks the disks that power cuts would have left.
func (r *crashPointRun) testPowerCuts(ctx context.Context, pristine *disk.Disk) error {
	d := pristine.Snapshot(disk.KeepAll)
	if err := r.boot(ctx, d); err != nil {
		return err
	}
	play := newScriptRun(r.c, r.start)
	d.OnOp(func(op disk.Op, cut func(disk.CutMode) *disk.Disk) { r.visit(play, op, cut) })
	err := r.play(ctx, play)
	d.OnOp(nil)
	if err == nil {
		_, err = r.c.Inspect(0).Stat(path.Join("/srv/node", r.c.Nodes()[0].Devices[0], "tombstones/objects"))
	}
	if err != nil {
		return fmt.Errorf("packing tombstones: %w", err)
	}
	r.ops = d.Ops()
	r.report.Requests += int64(len(play.ops))
	for i := range r.tests {
		t := &r.tests[i]
		t.script = play.crashedAt(t.requests, t.at)
		if err := r.boot(ctx, t.disk); err != nil {
			return fmt.Errorf("%s: %w", t.label, err)
		}
		t.crashes = []model.Crash{{At: t.at, Back: time.Since(r.start), PowerCut: true}}
		if err := r.verify(ctx, t); err != nil {
			return fmt.Errorf("%s: %w", t.label, err)
		}
		t.disk = nil
	}
	return nil
}

// visit saves the disks that power cuts before op would leave, if the crash point is in the
// slice. A crash point is identified by its request, kind of operation and occurrence, because
// seeds may order concurrent operations differently.
func (r *crashPointRun) visit(play *scriptRun, op disk.Op, cut func(disk.CutMode) *disk.Disk) {
	requests := play.requests()
	place, _, _ := strings.Cut(strings.TrimPrefix(op.Path, "/"), "/")
	label := fmt.Sprintf("request %d %s %s %s", len(requests), op.Kind, place, harness.FileKind(op.Path))
	r.seen[label]++
	label = fmt.Sprintf("%s %d", label, r.seen[label])
	r.all = append(r.all, label)
	sum := fnv.New64a()
	sum.Write([]byte(label)) // never fails
	if sum.Sum64()>>7%harness.BoundarySlices != r.slice {
		return
	}
	r.inSlice++
	for _, m := range harness.PowerCutModes {
		if !r.world.Part(label + ", " + m.Name) {
			continue
		}
		r.tests = append(r.tests, crashTest{
			label: label + ", " + m.Name, disk: cut(m.Mode), at: time.Since(r.start), requests: slices.Clone(requests),
		})
	}
}

// testFailures runs the script once for each operation in the slice, with that operation
// failing.
func (r *crashPointRun) testFailures(ctx context.Context, pristine *disk.Disk) error {
	for n := int64(r.slice) + 1; ; n += harness.BoundarySlices {
		name := fmt.Sprintf("operation %d fails", n)
		if !r.world.Part(name) {
			if n > r.ops {
				return nil
			}
			continue
		}
		d := pristine.Snapshot(disk.KeepAll)
		if err := r.boot(ctx, d); err != nil {
			return err
		}
		fails := d.Ops() + n
		d.FailAt(fails, host.ErrIO)
		t := crashTest{label: name, script: newScriptRun(r.c, r.start)}
		what := ""
		d.OnOp(func(op disk.Op, _ func(disk.CutMode) *disk.Disk) {
			if op.N == fails {
				t.script.markDiskFailure()
				what = fmt.Sprintf(": %s %s", op.Kind, op.Path)
			}
		})
		_ = r.play(ctx, t.script) // the pass may be what fails
		if d.Ops() < fails {
			return nil
		}
		d.OnOp(nil)
		t.label += what
		r.report.Requests += int64(len(t.script.ops))
		r.report.Marks["boundaries: failed at"]++
		if err := r.verify(ctx, &t); err != nil {
			return fmt.Errorf("%s: %w", t.label, err)
		}
		r.tests = append(r.tests, t)
	}
}

// verify reads everything back and checks the suffix hashes, the listing and the quarantine.
func (r *crashPointRun) verify(ctx context.Context, t *crashTest) error {
	from := len(t.script.ops)
	t.script.perform(ctx, scriptReads())
	r.report.Requests += int64(len(t.script.ops) - from)
	for _, found := range []string{t.script.checkMetadata(), t.script.checkReads(from)} {
		if found != "" {
			r.violate("boundary/answer", t.label, found)
		}
	}
	rep := &engine.Report{}
	for _, part := range r.partitions() {
		if err := harness.CompareSuffixHashes(ctx, r.c, harness.FirstPartition(r.c, part), false, rep); err != nil {
			return err
		}
	}
	r.report.Checks += rep.Checks
	for _, v := range rep.Violations {
		r.violate(v.Check, t.label, v.Message+"\n"+v.Detail)
	}
	if err := r.checkUpdates(ctx, t); err != nil {
		return err
	}
	return harness.WalkFiles(r.c.Inspect(0), path.Join("/srv/node", r.c.Nodes()[0].Devices[0], "quarantined"), func(name string) error {
		r.violate("boundary/quarantined", t.label, name)
		return nil
	})
}

// checkUpdates lets the updater deliver the pending updates and checks the listing.
func (r *crashPointRun) checkUpdates(ctx context.Context, t *crashTest) error {
	const passes = 3
	for range passes {
		pending, err := harness.AsyncPendings(r.c)
		if err != nil {
			return err
		}
		if pending == "" {
			break
		}
		time.Sleep(crashUpdaterInterval)
	}
	t.script.perform(ctx, []scriptStep{{subject: ofRows, op: model.NodeOp{Kind: model.RowList}}})
	r.report.Requests++
	r.report.Checks++
	if found := t.script.checkListing(); found != "" {
		r.violate("boundary/update", t.label, found)
	}
	return nil
}

// partitions returns the partitions of the script's objects.
func (r *crashPointRun) partitions() []uint32 {
	seen := map[uint32]bool{}
	for _, s := range crashScript() {
		if s.subject == ofObjects {
			p := swift.Path{Account: nodeAccount, Container: nodeContainer, Object: string(s.op.Name)}
			seen[r.c.Ring("object").Partition(r.c.Hasher().Hash(p))] = true
		}
	}
	var parts []uint32
	for p := range seen {
		parts = append(parts, p)
	}
	slices.Sort(parts)
	return parts
}

// checkHistories checks the history of every test for linearizability.
func (r *crashPointRun) checkHistories(report *engine.Report) {
	for _, t := range r.tests {
		found, checks, undecided := t.script.checkHistory(t.crashes)
		report.Checks += int64(checks)
		for _, v := range found {
			out := harness.AsViolation(v)
			out.Message = t.label + ": " + out.Message
			report.Violations = append(report.Violations, out)
		}
		if undecided > 0 {
			report.Marks["linearizability undecided"] += undecided
		}
	}
}

func (r *crashPointRun) violate(property, label, text string) {
	r.report.Violations = append(r.report.Violations, engine.Violation{
		Check: property, Message: fmt.Sprintf("%s: %.*s", label, harness.MaxMessageLength, text), Detail: text,
	})
}
