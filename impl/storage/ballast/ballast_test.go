package ballast

import (
	"errors"
	"math"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/storage/devices"
	"apus/sim/disk"
)

func TestAdmits(t *testing.T) {
	const mib, none = 1 << 20, Committed + 1
	whole := amount{64 * mib, 1024}
	for name, c := range map[string]struct {
		free, want, held amount
		size             int64
		lowest           Priority
	}{
		"empty":                     {amount{900 * mib, 90000}, whole, whole, mib, Upload},
		"fallocate_reserve":         {amount{10 * mib, 90000}, whole, whole, 1, Metadata},
		"one percent of inodes":     {amount{900 * mib, 1000}, whole, whole, 1, Metadata},
		"not yet refilled":          {amount{40 * mib, 90000}, whole, amount{}, 1, Metadata},
		"filled by another program": {amount{}, whole, whole, 1, Metadata},
		"half of the bytes":         {amount{}, whole, amount{8 * mib, 1024}, 1, Freeing},
		"half of the inodes":        {amount{}, whole, amount{64 * mib, 511}, 1, Freeing},
		"full before the upgrade":   {amount{0, 90000}, whole, amount{10 * mib, 1024}, 1, Metadata},
		"large copy":                {amount{}, whole, whole, 57 * mib, none},
		"the last eighth":           {amount{}, whole, amount{64 * mib, 127}, 1, Committed},
		"no ballast, as in Swift":   {amount{900 * mib, 0}, amount{}, amount{}, 1, Upload},
		"no ballast, half":          {amount{4 * mib, 0}, amount{}, amount{}, 1, Freeing},
	} {
		st := host.StatFS{Total: 1024 * mib, Avail: uint64(c.free.bytes), Files: 100000, FilesFree: uint64(c.free.inodes)}
		for p := range none {
			require.Equal(t, p >= c.lowest, state{st, devices.DefaultConfig().Reserve, c.want, c.held}.admits(p, c.size), "%s, priority %d", name, p)
		}
	}
	for _, st := range []host.StatFS{{}, {Files: 5000, FilesFree: math.MaxUint64}} {
		st.Total, st.Avail = 1<<40, 1<<39
		require.True(t, state{StatFS: st, want: target(st, DefaultLimit)}.admits(Upload, 1), "inodes are not counted: %+v", st)
	}
}

type clock struct{}

func (clock) Now() time.Time { return time.Now() }

var (
	capacity = disk.Space{Bytes: 64 << 20, Inodes: 1000}
	complete = amount{1 << 20, 16}
)

// newDevice returns a disk with a ballast, as two processes see it.
func newDevice(t *testing.T, cfg disk.Config) (d *disk.Disk, one, other host.FS) {
	m := disk.NewMachine(clock{})
	d = disk.New("sda", rand.New(rand.NewPCG(1, 1)), cfg)
	m.Mount("/", d)
	one, other = Wrap(m.Process("one"), devices.Config{Root: "/"}, complete.bytes), Wrap(m.Process("other"), devices.Config{Root: "/"}, complete.bytes)
	require.NoError(t, one.Mkdir("/sda", 0o755))
	Take(one, "/sda")
	require.Equal(t, complete, heldOn(one))
	return d, one, other
}

func heldOn(fsys host.FS) amount { return deviceOf(fsys, "/sda").measure(complete) }

func write(fsys host.FS, size int) error {
	return errors.Join(fsys.MkdirAll("/sda/a/b", 0o755), host.ReplaceFile(fsys, "/sda/a/b/file", make([]byte, size)))
}

func TestAnotherProgramGetsNothingOfTheBallast(t *testing.T) {
	for _, cfg := range []disk.Config{{}, {NoPreallocate: true}} {
		synctest.Test(t, func(t *testing.T) {
			d, one, other := newDevice(t, cfg)
			for range 100 {
				d.Occupy(capacity, disk.Space{})
				require.ErrorIs(t, write(Without(one), 1), host.ErrNoSpace)
				require.NoError(t, write(one, 100_000))
				require.Zero(t, d.Free())
				require.ErrorIs(t, Admit(other, "/sda", devices.Reserve{}, Upload, 1), ErrFull)
				require.NoError(t, Admit(other, "/sda", devices.Reserve{}, Freeing, 1))
				time.Sleep(checkInterval)
				require.NoError(t, other.RemoveAll("/sda/a"))
				require.Equal(t, complete, heldOn(one))
			}
			require.ErrorIs(t, write(one, 2<<20), host.ErrNoSpace)
			require.Equal(t, complete.bytes, heldOn(one).bytes, "after a write that cannot fit")
		})
	}
}

func TestRefillAfterAnyFailure(t *testing.T) {
	for i, reached := int64(1), true; reached; i++ {
		synctest.Test(t, func(t *testing.T) {
			d, one, other := newDevice(t, disk.Config{})
			d.Occupy(capacity, disk.Space{})
			at := d.Ops() + i
			d.FailAt(at, host.ErrIO)
			err := write(one, 100_000)
			if reached = d.Ops() >= at; !reached {
				require.NoError(t, err)
				require.Greater(t, i, int64(10))
				return
			}
			d.Occupy(capacity, disk.Space{Bytes: 8 << 20, Inodes: 100})
			require.NoError(t, Admit(other, "/sda", devices.Reserve{}, Upload, 1))
			require.Equal(t, complete, heldOn(one), "operation %d", i)
		})
	}
}

func TestNoBallastOnMountPoint(t *testing.T) {
	_, one, _ := newDevice(t, disk.Config{})
	require.NoError(t, one.Mkdir("/sdb", 0o755))
	Take(Wrap(Without(one), devices.Config{Root: "/", MountCheck: true}, complete.bytes), "/sdb")
	require.NoError(t, one.Remove("/sdb"), "it must be empty")
}

func TestQuotaReleasesBallastAndStopsUploads(t *testing.T) {
	d, one, _ := newDevice(t, disk.Config{})
	d.SetRule("quota", disk.Rule{Ops: disk.OpWrite | disk.OpPreallocate, Err: host.ErrQuota})
	require.ErrorIs(t, write(one, 1), host.ErrNoSpace)
	require.Less(t, heldOn(one).bytes, complete.bytes)
	require.ErrorIs(t, Admit(one, "/sda", devices.Reserve{}, Upload, 1), ErrFull)
	d.ClearRule("quota")
	require.NoError(t, Admit(one, "/sda", devices.Reserve{}, Upload, 1))
}
