package redolog_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"apus/impl/host"
	"apus/impl/storage/redolog"
	"apus/sim/disk"
)

// Key implements redolog.Keyer.
func (d *device) Key(record []byte) string { return string(record[:1]) }

// records returns the records in the log.
func (d *device) records(t *testing.T) (all []string) {
	t.Helper()
	must(t, redolog.Each(d.fs, d.dir+"/log", func(record []byte) error {
		all = append(all, string(record))
		return nil
	}))
	return all
}

var unwritable = disk.Rule{Ops: disk.OpCreate, Path: "/a/k2", Err: host.ErrIO}

// stuckMachine returns a rebooted machine whose device a has three segments, and cannot replay
// the record k2. Device b shares the segments.
func stuckMachine(t *testing.T, seed uint64) *machine {
	m := newMachine(t, seed)
	for _, segment := range [][]string{{"x1", "k1", "k2", "x2", "k3"}, {"y1"}, {"z1", "k4"}} {
		for _, record := range segment {
			_, err := m.a.Append([]byte(record)) // only a replay applies it
			must(t, err)
		}
		must(t, m.b.write(segment[0]))
		void, err := m.a.Append([]byte("k0"))
		must(t, err)
		must(t, void.Void())
		m = boot(m.Machine, config)
	}
	m = boot(m.PowerCut(disk.DropUnsynced), config)
	m.Disk("/").SetRule("stuck", unwritable)
	return m
}

// A record that cannot be replayed keeps only the records with the same key in the log.
func TestReplayKeepsOnlyFailedKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := stuckMachine(t, 1)
		defer m.a.Close()
		must(t, m.a.Ready())
		// The segments of different writers have no order, and k4 stays only if it follows k2.
		if got := strings.Join(m.a.records(t), " "); got != "k1 k2 k3" && got != "k1 k2 k3 k4" {
			t.Errorf("the log has %q", got)
		}
		must(t, m.proc.Remove("/a/x1"))
		must(t, m.a.Recover())
		if got := m.a.files(t); slices.Contains(got, "x1") || !slices.Equal(m.a.PendingFiles("/a"), []string{"k2"}) {
			t.Errorf("found %q, and %q are pending", got, m.a.PendingFiles("/a"))
		}
	})
}

// Whichever operation of the replay fails or meets a power cut, no record is lost.
func TestCompactionFailsAnywhere(t *testing.T) {
	for name, inject := range map[string]func(d *disk.Disk, n int) (fired func() bool){
		"power cut": func(d *disk.Disk, n int) func() bool { d.SetCrashAt(d.Ops() + int64(n) + 1); return d.Crashed },
		"one error": func(d *disk.Disk, n int) func() bool {
			d.SetRule("fault", disk.Rule{Skip: n, Count: 1, Err: host.ErrIO})
			return func() bool { return d.Fired()["fault"] > 0 }
		},
		"full": func(d *disk.Disk, n int) func() bool {
			d.SetRule("fault", disk.Rule{Ops: disk.OpWrite, Skip: n, Err: host.ErrNoSpace})
			return func() bool { return d.Fired()["fault"] > 0 }
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				for n, more := 0, true; more; n++ {
					m := stuckMachine(t, uint64(n))
					fired := inject(m.Disk("/"), n)
					_ = m.a.Ready() // may fail
					more = fired()
					_ = m.a.Close()
					m = boot(m.PowerCut(disk.RandomSubset), config)
					m.Disk("/").ClearRule("stuck")
					m.Disk("/").ClearRule("fault")
					must(t, errors.Join(m.a.Ready(), m.b.Ready()))
					a, b := m.a.files(t), m.b.files(t)
					if !slices.Equal(a, []string{"k1", "k2", "k3", "k4", "x1", "x2", "y1", "z1"}) || !slices.Equal(b, []string{"x1", "y1", "z1"}) {
						t.Errorf("operation %d: found %q and %q", n, a, b)
					}
				}
			})
		})
	}
}

// Optional records are replayed, and stay optional through a compaction, so that earlier releases can read the log.
func TestOptionalRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(t, 1)
		for _, pair := range [][2]string{{"k2", "k3"}, {"x1", "x2"}} {
			_, err := m.a.AppendWith([]byte(pair[0]), []byte(pair[1]))
			must(t, err)
		}
		m = boot(m.PowerCut(disk.DropUnsynced), config)
		defer m.a.Close()
		m.Disk("/").SetRule("stuck", unwritable)
		must(t, m.a.Ready())
		if got := m.a.records(t); !slices.Equal(got, []string{"k3"}) {
			t.Errorf("the log has %q", got)
		}
		m.Disk("/").ClearRule("stuck")
		must(t, m.a.Recover())
		if got := m.a.files(t); !slices.Equal(got, []string{"k2", "k3", "x1", "x2"}) {
			t.Errorf("found %q", got)
		}
	})
}
