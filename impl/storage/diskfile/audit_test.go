package diskfile_test

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"testing"
	"time"

	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
	"apus/sim/disk"
)

func fullAudit() diskfile.AuditOptions {
	return diskfile.AuditOptions{ReadBody: true, ChunkSize: 64 << 10, RsyncTempAge: time.Hour}
}

// An audit detects each kind of disk corruption and has no false positives.
func TestAudit(t *testing.T) {
	big := strings.Repeat("x", 200<<10)
	shorten := func(t *testing.T, w *world, o *diskfile.Object) {
		f, err := w.host.FS.OpenFile(path.Join(o.Dir, objectFiles(t, w, o)), host.ReadWrite, 0)
		must(t, err)
		must(t, f.Truncate(int64(len(big)-1)))
		must(t, f.Close())
	}
	for name, tc := range map[string]struct {
		damage      func(t *testing.T, w *world, o *diskfile.Object)
		quick       bool // detected without reading the body
		quarantined bool
		err         bool
	}{
		"nothing":                 {damage: func(*testing.T, *world, *diskfile.Object) {}},
		"a flipped bit":           {damage: flip, quarantined: true},
		"a byte less":             {damage: shorten, quick: true, quarantined: true},
		"one sector with EIO":     {damage: rule(disk.Rule{Ops: disk.OpRead, Path: "**.data", Err: host.ErrIO, Skip: 1}), quarantined: true},
		"transient EIO":           {damage: rule(disk.Rule{Ops: disk.OpRead, Path: "**.data", Err: host.ErrIO, Count: 1})},
		"corrupt metadata":        {damage: rule(disk.Rule{Ops: disk.OpGetXattr, Path: "**.data", Err: host.ErrCorrupt}), quick: true, quarantined: true},
		"an unreadable directory": {damage: rule(disk.Rule{Ops: disk.OpReadDir, Path: "**/HASH", Err: host.ErrCorrupt}), quick: true, quarantined: true},
		"a failing device":        {damage: rule(disk.Rule{Ops: disk.OpAll, Err: host.ErrIO}), quick: true, err: true},
	} {
		for _, readBody := range []bool{true, false} {
			t.Run(fmt.Sprint(name, " ", readBody), func(t *testing.T) {
				w := deviceWorld(t, device{noLog: true}, 1)
				o := w.object(t)
				must(t, put(o, stamp(1), big))
				w.hashesOf(t)
				tc.damage(t, w, o)
				a := fullAudit()
				a.ReadBody = readBody
				out, err := o.Audit(a)
				found := readBody || tc.quick
				switch {
				case tc.err:
					if err == nil || diskfile.Quarantined(err) {
						t.Errorf("error %v", err)
					}
				case tc.quarantined && found:
					if !diskfile.Quarantined(err) || len(w.quar) != 1 {
						t.Errorf("error %v, quarantined %v", err, w.quar)
					}
					w.disk().ClearRule("sick")
					if got := w.hashesOf(t); len(got) != 0 {
						t.Errorf("the suffix still has the hash %v", got)
					}
				case err != nil || out.Size != int64(len(big)) || out.Metadata == nil || readBody != (out.Read == int64(len(big))):
					t.Errorf("%+v, %v", out, err)
				}
				if !(tc.quarantined && found) {
					w.disk().ClearRule("sick")
					if len(w.quar) != 0 || objectFiles(t, w, o) == "" {
						t.Errorf("quarantined %v", w.quar)
					}
				}
			})
		}
	}
}

func flip(t *testing.T, w *world, o *diskfile.Object) {
	must(t, w.disk().Corrupt(strings.TrimPrefix(path.Join(o.Dir, objectFiles(t, w, o)), "/srv/node/d1"), 70<<10))
}

func rule(r disk.Rule) func(*testing.T, *world, *diskfile.Object) {
	return func(_ *testing.T, w *world, o *diskfile.Object) {
		r.Path = strings.ReplaceAll(r.Path, "HASH", path.Base(o.Dir))
		w.disk().SetRule("sick", r)
	}
}

// A device that disappears at any point of an audit causes no quarantine.
func TestAuditWhileDeviceDropsOut(t *testing.T) {
	for n := 1; ; n++ {
		w := deviceWorld(t, device{noLog: true}, 1)
		body := strings.Repeat("x", 200<<10)
		must(t, put(w.object(t), stamp(1), body))
		b := &disk.Before{FS: w.proc, N: n, Do: func() { w.machine.DropOut("/srv/node/d1", disk.DropUnsynced) }}
		w.start(t, b, true)
		a, pieces := fullAudit(), 0
		a.Pace = func(int) error {
			if pieces++; pieces == 2 && n == 1 {
				w.machine.DropOut("/srv/node/d1", disk.DropUnsynced)
			}
			return nil
		}
		_, err := w.object(t).Audit(a)
		if diskfile.Quarantined(err) || len(w.quar) > 0 {
			t.Errorf("before path operation %d: %v, %v", n, err, w.quar)
		}
		wantBody(t, w.object(t), body)
		if !b.Happened() {
			return
		}
	}
}

// The object server overwrites an object while the auditor, in another process, quarantines or
// discards it. The acknowledged write survives.
func TestWriteDuringQuarantine(t *testing.T) {
	shorten := func(t *testing.T, w *world, o *diskfile.Object) {
		f, err := w.proc.OpenFile(path.Join(o.Dir, objectFiles(t, w, o)), host.ReadWrite, 0)
		must(t, err)
		must(t, f.Truncate(1))
		must(t, f.Close())
	}
	audit := func(o *diskfile.Object) { _, _ = o.Audit(fullAudit()) }
	discard := func(permanently bool) func(o *diskfile.Object) {
		return func(o *diskfile.Object) {
			if seen, err := o.Audit(fullAudit()); err == nil {
				_ = o.Discard(seen, errors.New("nobody wants it"), permanently)
			}
		}
	}
	for name, tc := range map[string]struct {
		damage func(*testing.T, *world, *diskfile.Object)
		do     func(*diskfile.Object)
	}{
		"body":                          {flip, audit},
		"length":                        {shorten, audit},
		"unwanted":                      {nil, discard(false)},
		"unwanted, deleted permanently": {nil, discard(true)},
	} {
		for n, over := 1, false; !over; n++ {
			w := deviceWorld(t, device{noLog: true}, 1)
			server := &world{root: w.root}
			server.boot(t, w.machine)
			must(t, put(server.object(t), stamp(1), strings.Repeat("x", 200<<10)))
			must(t, server.mgr.Close())
			if tc.damage != nil {
				tc.damage(t, w, server.object(t))
			}
			var written error
			b := &disk.Before{FS: w.proc, N: n, Do: func() { written = put(server.object(t), stamp(2), "new") }}
			w.start(t, b, true)
			tc.do(w.object(t))
			if over = b.N > 0; over {
				break
			}
			if got, _, err := get(server.object(t)); written == nil && got != "new" {
				t.Errorf("%s, written before path operation %d: %q, %v", name, n, got, err)
			}
		}
	}
}

func TestAuditOfMissingObject(t *testing.T) {
	w := simWorld(t, disk.Config{}, 1)
	o := w.object(t)
	if out, err := o.Audit(fullAudit()); err != nil || out.Metadata != nil || out.Reclaimable {
		t.Errorf("nothing: %+v, %v", out, err)
	}
	must(t, o.Delete(stamp(1)))
	if out, err := o.Audit(fullAudit()); err != nil || out.Metadata != nil || out.Reclaimable || out.Timestamp != stamp(1) {
		t.Errorf("a tombstone: %+v, %v", out, err)
	}
	w.clock.now = w.clock.now.Add(8 * 24 * time.Hour)
	if out, err := o.Audit(fullAudit()); err != nil || !out.Reclaimable {
		t.Errorf("an old tombstone: %+v, %v", out, err)
	}
	must(t, o.Invalidate())
	w.hashesOf(t)
	if files := objectFiles(t, w, o); files != "" {
		t.Errorf("%s is left", files)
	}
}

func TestAuditOfExpired(t *testing.T) {
	w := simWorld(t, disk.Config{}, 1)
	o := w.object(t)
	must(t, put(o, stamp(1), "body", "X-Delete-At", fmt.Sprint(stamp(50).Ticks()/swift.TicksPerSecond)))
	if out, err := o.Audit(fullAudit()); err != nil || !out.Expired || out.Read != 4 {
		t.Errorf("%+v, %v", out, err)
	}
}

// Leftover rsync temporary files are removed once rsync can no longer be using them.
func TestAuditRemovesRsyncTemps(t *testing.T) {
	w := simWorld(t, disk.Config{}, 1)
	o := w.object(t)
	must(t, put(o, stamp(1), "body"))
	rsyncTemp := "." + stamp(2).Internal() + ".data.aB3_x9"
	for _, name := range []string{rsyncTemp, ".not-of-rsync", "unexpected.abcdef"} {
		f, err := w.host.FS.OpenFile(path.Join(o.Dir, name), host.ReadWrite|host.Create, 0o600)
		must(t, err)
		must(t, f.Close())
	}
	_, err := o.Audit(fullAudit())
	must(t, err)
	if !strings.Contains(objectFiles(t, w, o), rsyncTemp) {
		t.Error("the temporary file was removed too early")
	}
	w.clock.now = w.clock.now.Add(2 * time.Hour)
	_, err = o.Audit(fullAudit())
	must(t, err)
	if got := objectFiles(t, w, o); strings.Contains(got, rsyncTemp) || !strings.Contains(got, ".not-of-rsync") || !strings.Contains(got, "unexpected.abcdef") {
		t.Errorf("remaining files: %s", got)
	}
}

func TestAuditAbortsOnPaceError(t *testing.T) {
	w := simWorld(t, disk.Config{}, 1)
	o := w.object(t)
	must(t, put(o, stamp(1), strings.Repeat("x", 200<<10)))
	a := fullAudit()
	a.Pace = func(int) error { return context.Canceled }
	if out, err := o.Audit(a); !errors.Is(err, context.Canceled) || out.Read != 0 {
		t.Errorf("%+v, %v", out, err)
	}
}

// An object is discarded only if it is unchanged since the audit, and atomically: a power cut
// or an error leaves the object or nothing, never an older state.
func TestDiscardedObjectIsAbsentInVotes(t *testing.T) {
	for _, permanently := range []bool{false, true} {
		o := votingWorld(t, 1).eighth(t, 5, 1, 0)
		must(t, put(o, stamp(20), "body"))
		seen, err := o.Audit(fullAudit())
		must(t, err)
		must(t, o.Discard(seen, errors.New("dark data"), permanently))
		if got := voteAt(t, o, 1, caspaxos.Request{Op: caspaxos.OpQuery}); got.Lost || got.State.Exists {
			t.Errorf("permanently %v: the device votes %+v", permanently, got)
		}
	}
}

func TestDiscard(t *testing.T) {
	w := simWorld(t, disk.Config{}, 1)
	o := w.object(t)
	must(t, put(o, stamp(1), "body"))
	seen, err := o.Audit(fullAudit())
	must(t, err)
	must(t, put(o, stamp(2), "news"))
	if err := o.Discard(seen, errors.New("test"), true); !swift.Is(err, swift.Conflict) {
		t.Errorf("an object that was written again: %v", err)
	}
	wantBody(t, o, "news")

	for _, permanently := range []bool{true, false} {
		for n := int64(1); discardAt(t, permanently, n); n++ {
		}
	}
}

// discardAt reports whether the n-th persistent operation was reached.
func discardAt(t *testing.T, permanently bool, n int64) bool {
	w := deviceWorld(t, device{noLog: true}, 1)
	o := w.object(t)
	must(t, put(o, stamp(1), "body"))
	must(t, o.WriteMetadata(stamp(2), diskfile.Metadata{"X-Object-Meta-A": "new"}))
	w.hashesOf(t)
	seen, err := o.Audit(fullAudit())
	must(t, err)
	ops := w.disk().Ops()
	w.disk().FailAt(ops+n, host.ErrIO)
	cut := w.disk().Snapshot
	err = o.Discard(seen, errors.New("test"), permanently)
	reached := w.disk().Ops() >= ops+n
	if err != nil && !reached {
		t.Errorf("operation %d: %v", n, err)
	}
	for _, mode := range []disk.CutMode{disk.DropUnsynced, disk.KeepAll, disk.RandomSubset} {
		after := disk.NewMachine(w.clock)
		after.Mount("/srv/node/d1", cut(mode))
		left := &world{root: "/srv/node", noLog: true}
		left.boot(t, after)
		body, meta, gerr := get(left.object(t))
		switch {
		case gerr == nil && (body != "body" || meta["X-Object-Meta-A"] != "new"):
			t.Errorf("operation %d, %v: an older state is back: %v", n, mode, meta)
		case gerr == nil && err == nil:
			t.Errorf("operation %d, %v: the discarded object still exists", n, mode)
		case gerr != nil && !swift.Is(gerr, swift.NotFound):
			t.Errorf("operation %d, %v: %v", n, mode, gerr)
		}
	}
	return reached
}

// A corrupt suffix or partition directory is quarantined.
func TestAuditPartition(t *testing.T) {
	for _, level := range []string{"suffix", "partition"} {
		w := simWorld(t, disk.Config{}, 1)
		o := w.object(t)
		must(t, put(o, stamp(1), "body"))
		d := w.device(t)
		parts, err := d.PartitionsToAudit(pol)
		must(t, err)
		if len(parts) != 1 || parts[0] != part {
			t.Fatalf("partitions %v", parts)
		}
		seen := 0
		for got, err := range d.AuditPartition(pol, part) {
			must(t, err)
			if seen++; got.Dir != o.Dir {
				t.Errorf("%s", got.Dir)
			}
		}
		if seen != 1 {
			t.Errorf("%d objects", seen)
		}
		bad := path.Dir(o.Dir)
		if level == "partition" {
			bad = path.Dir(bad)
		}
		w.disk().SetRule("sick", disk.Rule{Ops: disk.OpReadDir, Path: strings.TrimPrefix(bad, "/srv/node/d1"), Err: host.ErrCorrupt})
		var errs []error
		for _, err := range d.AuditPartition(pol, part) {
			errs = append(errs, err)
		}
		if len(errs) != 1 || !diskfile.Quarantined(errs[0]) || len(w.quar) != 1 || w.quar[0].Path != bad {
			t.Errorf("%s: %v, %v", level, errs, w.quar)
		}
		w.disk().ClearRule("sick")
		must(t, put(o, stamp(1), "body"))
		wantBody(t, o, "body")
	}
}
