package auditor

import (
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/storage/diskfile"
	"apus/impl/storage/label"
	"apus/sim/disk"
)

const (
	failingDevice  = "/srv/node/d1"
	failingObjects = 40
	sectorSize     = 4096
	objectSectors  = 4
)

// failingDisk is a device that fails a share of its reads, and whose lost objects replication writes again.
type failingDisk struct {
	*node
	rng     *rand.Rand
	percent int
	// hasBadSectors makes the share one of the files that are written, each for good. Otherwise any read can fail.
	hasBadSectors bool
	objects       [failingObjects]*diskfile.Object
	isBad         [failingObjects]bool
	badWrites     int
}

// replicate writes the objects that the device lacks.
func (f *failingDisk) replicate() {
	for i, o := range f.objects {
		if o != nil {
			if _, err := f.host.FS.Stat(o.Dir); err == nil {
				continue
			}
		}
		f.objects[i] = f.put("d1", uint32(i%8), fmt.Sprint("o", i), strings.Repeat("x", objectSectors*sectorSize))
		if f.isBad[i] = f.hasBadSectors && f.rng.IntN(100) < f.percent; f.isBad[i] {
			f.badWrites++
			f.breakSector(f.objects[i])
		}
	}
}

func (f *failingDisk) breakSector(o *diskfile.Object) {
	entries, err := f.host.FS.ReadDir(o.Dir)
	require.NoError(f.t, err)
	file, err := f.host.FS.OpenFile(path.Join(o.Dir, entries[0].Name()), host.ReadOnly, 0)
	require.NoError(f.t, err)
	defer file.Close()
	f.machine.Disk(failingDevice).SetRule(o.Dir, disk.Rule{
		Ops: disk.OpRead, Path: "**/" + path.Base(o.Dir) + "*/*", Err: host.ErrIO, Sticky: true, Count: 1,
	})
	_, err = file.ReadAt(make([]byte, 1), f.rng.Int64N(objectSectors)*sectorSize)
	require.ErrorIs(f.t, err, host.ErrIO)
}

// isOutOfService returns the verdict on which self-repair acts.
func (f *failingDisk) isOutOfService() bool {
	fsys, hasher := f.host.FS, f.swift.Hasher
	device := label.Device{FS: fsys, Dir: failingDevice, Data: diskfile.LabelData(fsys, hasher, false), Hasher: hasher}
	state, err := device.Examine()
	require.NoError(f.t, err)
	return state.Refusal != nil
}

// At every rate of failures, a disk ends with intact copies of all its objects, or out of service. Its quarantine stays small.
func TestEveryRateOfReadErrors(t *testing.T) {
	for _, hasBadSectors := range []bool{false, true} {
		for percent := 5; percent <= 100; percent += 5 {
			t.Run(fmt.Sprintf("bad sectors=%v/%d%%", hasBadSectors, percent), func(t *testing.T) {
				bubble(t, func(t *testing.T, n *node) {
					rng := rand.New(rand.NewPCG(1, 2))
					checkFailingDisk(t, &failingDisk{node: n, rng: rng, percent: percent, hasBadSectors: hasBadSectors})
				})
			})
		}
	}
}

func checkFailingDisk(t *testing.T, f *failingDisk) {
	const passes = 25
	f.replicate()
	if !f.hasBadSectors {
		rule := disk.Rule{Ops: disk.OpRead, Path: "**.data", Err: host.ErrIO, Prob: float64(f.percent) / 100}
		f.machine.Disk(failingDevice).SetRule("random", rule)
	}
	a := f.auditor("zero_byte_files_per_second = 0\n")
	for range passes {
		require.NoError(t, a.Once(t.Context()))
		f.replicate()
		isRepaired := f.hasBadSectors && !slices.Contains(f.isBad[:], true)
		if isRepaired || f.isOutOfService() {
			break
		}
	}
	isOut := f.isOutOfService()
	t.Logf("out of service: %v, quarantined: %d", isOut, len(f.quarantined))

	// All attempts at one read of an intact file can fail by chance.
	require.LessOrEqual(t, len(f.quarantined), f.badWrites+1, "intact files are quarantined")
	require.LessOrEqual(t, len(f.quarantined), 2*failingObjects)
	if !isOut {
		require.NotContains(t, f.isBad, true, "the disk is neither repaired nor out of service")
	}
	switch {
	case f.percent <= 10:
		require.False(t, isOut)
	case f.percent >= 70:
		for range 120 { // as many as in the ten minutes that self-repair waits
			require.True(t, f.isOutOfService())
		}
	}
}
