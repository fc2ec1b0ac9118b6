package diskfile_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
	"apus/sim/disk"
)

const packedTable = "/srv/node/d1/tombstones/objects"

func packingWorld(t *testing.T, cfg device, seed uint64) *world {
	w := deviceWorld(t, cfg, seed)
	w.packs = true
	w.boot(t, w.machine)
	return w
}

// pack does what the replicator does.
func pack(t *testing.T, d *diskfile.Device) error {
	sum, err := d.HashSum(t.Context(), pol, part)
	if err != nil {
		return err
	}
	return d.PackTombstones(t.Context(), pol, part, sum.Tombstones)
}

// lastWrite returns what a reader learns of the last PUT or DELETE.
func lastWrite(t *testing.T, o *diskfile.Object) string {
	t.Helper()
	_, md, err := get(o)
	if m, ok := errors.AsType[*diskfile.Missing](err); ok {
		return "deleted at " + m.Timestamp.Internal()
	}
	require.NoError(t, err)
	return "written at " + md.Timestamp().Internal()
}

func numbered(i int) swift.Path {
	return swift.Path{Account: "a", Container: "c", Object: fmt.Sprint(i)}
}

// A device that packs its tombstones responds like one that keeps them as files.
func TestPackingChangesNoResult(t *testing.T) {
	for seed := range uint64(10) {
		rng := rand.New(rand.NewPCG(seed, 0))
		packing, plain := packingWorld(t, device{noLog: seed%2 == 0}, seed), simWorld(t, disk.Config{}, seed)
		for step := range 300 {
			name, op := numbered(rng.IntN(8)), rng.IntN(10)
			at := swift.NewTimestamp(stamp(int64(step/4+rng.IntN(10))).Ticks()+int64(step), 0) // some are late, and no two are equal
			if op < 2 {
				must(t, pack(t, packing.device(t)))
			} else if op == 2 {
				packing.boot(t, packing.machine.PowerCut(disk.RandomSubset))
			}
			var results []string
			for _, w := range []*world{packing, plain} {
				var err error
				if o := w.named(t, name); op < 6 {
					err = put(o, at, "body")
				} else {
					err = o.Delete(at)
				}
				results = append(results, fmt.Sprint(err == nil, swift.Is(err, swift.Conflict), lastWrite(t, w.named(t, name))))
			}
			require.Equal(t, results[1], results[0], "seed %d, step %d", seed, step)
		}
		require.Contains(t, tree(t, packing.host.FS, "/srv/node/d1"), packedTable)
	}
}

func TestPowerCutWhilePacking(t *testing.T) {
	for name, mode := range cutModes {
		for n, done := int64(1), false; !done; n++ {
			w := packingWorld(t, device{noLog: n%2 == 0}, uint64(n))
			for i := range 2 { // the first is in the table already
				must(t, pack(t, w.device(t)))
				must(t, put(w.named(t, numbered(i)), stamp(1), "body"))
				must(t, w.named(t, numbered(i)).Delete(stamp(2)))
			}
			d, last := w.device(t), w.named(t, numbered(1))
			w.disk().SetCrashAt(w.disk().Ops() + n)
			done = pack(t, d) == nil && objectFiles(t, w, last) == "" && w.host.FS.SyncDir(d.Path) == nil
			w.boot(t, w.machine.PowerCut(mode))
			for i := range 2 {
				require.Equal(t, "deleted at "+stamp(2).Internal(), lastWrite(t, w.named(t, numbered(i))), "%s, operation %d", name, n)
			}
			require.Less(t, n, int64(500), "the tombstone's file stays")
		}
	}
}

func TestLargeTableOfTombstones(t *testing.T) {
	w := packingWorld(t, device{}, 1)
	var all []diskfile.Tombstone
	for i := 0; i < 40_000; i += 2 {
		all = append(all, diskfile.Tombstone{Hash: w.hasher.Hash(numbered(i)), Timestamp: stamp(int64(i%50 + 1))})
	}
	for i := range 3000 { // these make the first guess wrong
		all = append(all, diskfile.Tombstone{Hash: swift.Hash{0x80, 0, byte(i >> 8), byte(i)}, Timestamp: stamp(1)})
	}
	must(t, w.device(t).PackTombstones(t.Context(), pol, part, all))
	wrong := func() (n int) {
		for i := range 3000 {
			if want := [...]swift.Timestamp{stamp(int64(i%50 + 1)), {}}[i%2]; lastWrite(t, w.named(t, numbered(i))) != "deleted at "+want.Internal() {
				n++
			}
		}
		return n
	}
	require.Zero(t, wrong())

	table, err := host.ReadFile(w.host.FS, packedTable, 1<<20)
	must(t, err)
	for at := 0; at < len(table); at += 100 * 36 {
		table[at+at/100%36] ^= 1
	}
	must(t, host.ReplaceFile(w.host.FS, packedTable, table))
	require.InDelta(t, 15, wrong(), 14, "only the damaged records are lost")

	w.clock.now = w.clock.now.Add(month)
	require.Equal(t, 1500, wrong(), "they expire")
	must(t, w.device(t).PackTombstones(t.Context(), pol, part, nil))
	table, err = host.ReadFile(w.host.FS, packedTable, 1<<20)
	must(t, err)
	require.Empty(t, table)
}

func TestUnreadableTableKeepsNoObjectOut(t *testing.T) {
	w := packingWorld(t, device{}, 1)
	must(t, w.named(t, numbered(0)).Delete(stamp(1)))
	must(t, pack(t, w.device(t)))
	w.disk().SetRule("bad", disk.Rule{Path: "/tombstones/objects", Ops: disk.OpRead, Err: host.ErrIO})
	require.Equal(t, "deleted at "+swift.Timestamp{}.Internal(), lastWrite(t, w.named(t, numbered(0))))
	must(t, put(w.named(t, numbered(1)), stamp(2), "body"))
}

// Whoever hashes a suffix first, the replicator still finds its tombstones.
func TestTombstonesAreFoundUntilPacked(t *testing.T) {
	w := packingWorld(t, device{}, 1)
	o := w.named(t, numbered(0))
	must(t, o.Delete(stamp(1)))
	for range 3 {
		w.clock.now = w.clock.now.Add(time.Minute)
		sum, err := w.device(t).HashSum(t.Context(), pol, part)
		must(t, err)
		require.Len(t, sum.Tombstones, 1)
		require.NotEmpty(t, sum.Sum)
	}
	must(t, pack(t, w.device(t)))
	require.Empty(t, objectFiles(t, w, o))
}

// Neither the log nor a late write restores an object whose tombstone is packed, even if the option is off by then.
func TestTableOutlastsItsOption(t *testing.T) {
	w := packingWorld(t, device{}, 1)
	o := w.named(t, numbered(0))
	must(t, put(o, stamp(1), "body"))
	must(t, w.device(t).PackTombstones(t.Context(), pol, part, []diskfile.Tombstone{{Hash: w.hasher.Hash(numbered(0)), Timestamp: stamp(2)}}))
	must(t, w.host.FS.Remove(o.Dir+"/"+objectFiles(t, w, o))) // now only the log has the object
	must(t, w.host.FS.SyncDir(o.Dir))
	w.packs = false
	w.boot(t, w.machine.PowerCut(disk.RandomSubset))
	require.Equal(t, "deleted at "+stamp(2).Internal(), lastWrite(t, w.named(t, numbered(0))))
	require.True(t, swift.Is(put(w.named(t, numbered(0)), stamp(1), "body"), swift.Conflict))
}
