package store

import (
	"fmt"
	"io/fs"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/host/real"
	"apus/sim/disk"
)

// cutEverywhere prepares a disk with setup and runs do repeatedly: with a power failure at
// each disk operation in turn, with each operation failing in turn, and with the process
// killed at each. check verifies the state that a later process finds; done is true if do
// reported success.
func cutEverywhere(t *testing.T, setup func(host.FS), do func(*Pool) error, check func(p *Pool, done bool)) {
	t.Helper()
	for _, cut := range []disk.CutMode{disk.DropUnsynced, disk.KeepAll, disk.RandomSubset} {
		for i := int64(1); ; i += int64(stride()) {
			m, d := simDisk(t, uint64(i))
			setup(m.Inspector("setup"))
			d.SetCrashAt(d.Ops() + i)
			proc := m.Process("before")
			p := simPool(t, proc)
			err := do(p)
			require.NoError(t, p.Close())
			crashed := d.Crashed()
			proc.Fence()
			after := disk.NewMachine(real.Clock{})
			after.Mount("/", d.PowerCut(cut))
			checkAfterRestart(t, fmt.Sprintf("%v, power cut at operation %d", cut, i), after.Process("after"), err == nil, check)
			if !crashed {
				require.NoError(t, err)
				break
			}
		}
	}
	for _, mode := range []struct {
		err  error
		dead bool
	}{{host.ErrIO, false}, {host.ErrNoSpace, false}, {fs.ErrClosed, true}} {
		for i := 0; ; i += stride() {
			m, _ := simDisk(t, uint64(i))
			setup(m.Inspector("setup"))
			f := &failFS{FS: m.Process("before"), left: i, err: mode.err, dead: mode.dead}
			p := simPool(t, f)
			err := do(p)
			require.NoError(t, p.Close())
			require.Zero(t, f.open, "files left open")
			checkAfterRestart(t, fmt.Sprintf("%v at operation %d", mode.err, i), m.Process("after"), err == nil, check)
			if !f.hit {
				require.NoError(t, err)
				break
			}
		}
	}
}

func checkAfterRestart(t *testing.T, desc string, fs host.FS, done bool, check func(*Pool, bool)) {
	t.Helper()
	p := simPool(t, fs)
	defer func() { require.NoError(t, p.Close()) }()
	defer func() {
		if t.Failed() {
			t.Log(desc)
		}
	}()
	check(p, done)
}
