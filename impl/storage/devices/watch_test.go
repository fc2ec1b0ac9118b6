package devices_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/middleware/filtertest"
	"apus/impl/storage/devices"
	"apus/sim/disk"
)

// hangingFS is a file system on which one disk hangs.
type hangingFS struct {
	host.FS
	at      string
	release chan struct{}
}

func (s hangingFS) StatFS(name string) (host.StatFS, error) {
	if name == s.at {
		<-s.release
	}
	return s.FS.StatFS(name)
}

func TestWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := disk.NewMachine(filtertest.NewClock(1_800_000_000))
		m.Mount("/", disk.New("root", rand.New(rand.NewPCG(1, 1)), disk.Config{}))
		fsys := hangingFS{m.Process("server"), "/srv/node/sdb", make(chan struct{})}
		for _, name := range []string{"sda", "sdb", "spare"} {
			require.NoError(t, fsys.MkdirAll("/srv/node/"+name, 0o755))
		}
		for _, name := range []string{"sda", "sdb"} {
			f, err := fsys.OpenFile("/srv/node/"+name+"/.ismount", host.ReadWrite|host.Create, 0o600)
			require.NoError(t, err)
			require.NoError(t, f.Close())
		}
		c := devices.DefaultConfig()
		ctx, stop := context.WithCancel(t.Context())
		events := make(chan event.Devices, 100)
		go c.Watch(ctx, &host.Host{FS: fsys}, time.Minute, func() []string { return []string{"sda", "sdb", "sdz"} }, &event.Sink{Devices: func(e event.Devices) { events <- e }})
		usable := func(e event.Devices) (names []string) {
			for _, d := range e {
				if d.Usable {
					names = append(names, d.Name)
				}
			}
			return names
		}
		time.Sleep(90 * time.Second)
		require.Len(t, events, 1, "a hanging disk delays the event by a minute")
		first := <-events
		require.Len(t, first, 3, "a spare mount point is not reported")
		require.Equal(t, []string{"sda"}, usable(first))
		require.False(t, first[0].Full)
		close(fsys.release)
		require.NoError(t, fsys.Remove("/srv/node/sda/.ismount"))
		time.Sleep(time.Hour)
		var last event.Devices
		for len(events) > 0 {
			last = <-events
		}
		require.Equal(t, []string{"sdb"}, usable(last))
		require.True(t, slices.ContainsFunc(last, func(d event.Device) bool { return d.Name == "sda" }), "a device in the rings is always reported")
		stop()
		synctest.Wait()
	})
}
