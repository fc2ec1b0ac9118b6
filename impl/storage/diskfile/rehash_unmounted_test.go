package diskfile_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"apus/sim/disk"
)

// The device is absent from the n-th path operation of a rehash on, for one or a few operations.
func TestRehashWhileDeviceIsAbsent(t *testing.T) {
	const mount = "/srv/node/d1"
	for length := 1; length <= 4; length++ {
		for n, over := 1, false; !over; n++ {
			w := deviceWorld(t, device{noLog: true}, 1)
			for _, name := range []string{"a", "b"} {
				must(t, put(w.named(t, named(name)), stamp(1), "body"))
			}
			want, d := w.hashesOf(t), w.disk()
			remount := func() {
				w.machine.Mount(mount, d)
				w.machine.DropOut(mount, disk.KeepAll)
			}
			gone := &disk.Before{FS: w.proc, N: n, Do: func() { w.machine.Unmount(mount) }}
			back := &disk.Before{FS: gone, N: n + length, Do: remount}
			w.start(t, back, true)
			if dev, err := w.mgr.Device("d1"); err == nil {
				_, _, _ = dev.VerifyHashes(t.Context(), pol, part)
			}
			if over = !gone.Happened(); !over && !back.Happened() {
				remount()
			}
			w.boot(t, w.machine)
			require.Equal(t, want, w.hashesOf(t), "absent for %d operations from number %d", length, n)
		}
	}
}
