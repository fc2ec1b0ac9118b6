package container

import (
	"log/slog"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/lib/quorum"
	"apus/impl/middleware/filtertest"
	"apus/impl/web"
	"apus/sim/disk"
)

// twoDisks returns a server with a container on each of the devices sda and sdb, and the disk of sda.
func twoDisks(t *testing.T, clock host.Clock) (*Server, *disk.Disk) {
	m := disk.NewMachine(clock)
	for _, dir := range []string{"/", "/srv/node/sda", "/srv/node/sdb"} {
		m.Mount(dir, disk.New(dir, rand.New(rand.NewPCG(1, 1)), disk.Config{}))
	}
	conf, err := config.Parse("[app:x]\n", "x.conf")
	require.NoError(t, err)
	s, err := New(&host.Host{FS: m.Process("server"), Clock: clock, Log: slog.New(slog.DiscardHandler)}, testSwift(t), conf.Section("app:x"), nil)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, s.Close(t.Context())) })
	for _, device := range []string{"sda", "sdb"} {
		requireStatus(t, 201, s, "PUT /"+device+"/0/a/c", ts(1))
	}
	return s, m.Disk("/srv/node/sda")
}

func requireStatus(t *testing.T, want int, s *Server, line string, header ...string) {
	t.Helper()
	status, _, body := do(t, s, line, header...)
	require.Equal(t, want, status, body)
}

func TestDeviceThatHasLongBeenReadOnlyExportsNothing(t *testing.T) {
	clock := filtertest.NewClock(1_700_000_000)
	s, sda := twoDisks(t, clock)
	sda.SetRule("ro", disk.Rule{Ops: disk.OpPersistent, Err: host.ErrReadOnly})
	defer sda.ClearRule("ro")
	for _, outdated := range []bool{false, true} {
		clock.Advance(48 * time.Hour)
		status, _, _ := send(t, s, quorum.MethodExport+" /sda/0/a/c", "[]")
		require.Equal(t, outdated, status == 507, "status %d", status)
		status, _, _ = do(t, web.HandlerFunc(s.voting(s.head)), "HEAD /sda/0/a/c", quorum.Header+": 0")
		require.Equal(t, outdated, status == 507, "status %d", status)
		requireStatus(t, 204, s, "HEAD /sda/0/a/c")
	}
}

func TestHungDeviceDoesNotAffectOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, sda := twoDisks(t, filtertest.NewClock(1_700_000_000))
		sda.SetRule("hung", disk.Rule{Stall: true})
		s.Recover(t.Context())
		var requests sync.WaitGroup
		for range 100 {
			requests.Go(func() { do(t, s, "HEAD /sda/0/a/c") })
		}
		time.Sleep(time.Minute)
		requireStatus(t, 507, s, "HEAD /sda/0/a/c")
		requireStatus(t, 204, s, "HEAD /sdb/0/a/c")
		sda.ClearRule("hung")
		requests.Wait()
		requireStatus(t, 204, s, "HEAD /sda/0/a/c")
	})
}
