package clustercmd

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/cluster"
	"apus/impl/host"
	simnet "apus/sim/net"
)

// foundWithSpare returns the leader and the other machines of a cluster that has room to repair itself.
func (s *site) foundWithSpare() (*box, []*box) {
	first := s.add()
	first.run("init --machines 4 --part-power 3 /srv/node/a" + first.place())
	first.start()
	for range 3 {
		s.add().join(first)
	}
	time.Sleep(10 * time.Second)
	first.run("self-repair on --after 1m")
	return s.leader(s.all)
}

func (b *box) takesForOut(other *box) bool {
	n, _, err := b.document().Split(other.name)
	require.NoError(b.t, err)
	return n.Out
}

func TestDeadLeaderIsMarkedAfterItsMaintenance(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		dead, others := s.foundWithSpare()
		b := others[0]
		b.refused("self-repair on --after 5s", "from 1m to 24h")
		b.refused("self-repair yes", "self-repair off")
		b.refused("maintenance s1:a", "a whole machine")
		b.run("maintenance " + dead.name)
		dead.stop()
		time.Sleep(2 * time.Minute)
		require.False(t, b.takesForOut(dead))
		require.Contains(t, b.run("status"), "Self-repair: "+dead.name+" is in maintenance")

		b.run("maintenance --end " + dead.name)
		time.Sleep(30 * time.Second)
		require.True(t, b.takesForOut(dead))
		require.Contains(t, b.run("status --verbose"), "DOWN, out")
		b.refused("maintenance "+dead.name, "is out already")
		b.refused("undrain --yes "+dead.name, "does not respond")
		s.requireAgreement(others)
	})
}

func TestStatusAdvisesOnlyARemovalThatIsAccepted(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		leader, others := s.foundWithSpare()
		leader.run("self-repair off")
		lost, remedy := others[0], "remove --failed "+others[0].name
		lost.stop()
		time.Sleep(time.Minute)
		require.Contains(t, leader.run("status --verbose"), `"apus cluster `+remedy+`"`)
		leader.run(remedy + " --dry-run")

		leader.run("drain --yes " + others[1].name)
		leader.refused(remedy+" --dry-run", "add disks first")
		status := leader.run("status --verbose")
		require.NotContains(t, status, remedy)
		require.Contains(t, status, "add disks first")
	})
}

func TestMachineThatOthersReachIsNotMarked(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		leader, others := s.foundWithSpare()
		s.net.SetRule("link", simnet.Rule{Kind: simnet.Partition, From: leader.ip, To: others[0].ip, Both: true})
		time.Sleep(3 * time.Minute)
		require.False(t, leader.takesForOut(others[0]))
		require.Contains(t, leader.status().Repair, "looks like a network partition")
	})
}

// failingDisk fails the syncs of all files on the disks with the error that it points to.
type failingDisk struct {
	host.FS
	err *atomic.Pointer[error]
}

type failingFile struct {
	host.File
	err *atomic.Pointer[error]
}

// errHangs makes a sync wait until the failure ends.
var errHangs = errors.New("hangs")

func (f failingFile) Sync() error {
	for failure := f.err.Load(); failure != nil; failure = f.err.Load() {
		if *failure != errHangs {
			return *failure
		}
		time.Sleep(time.Second)
	}
	return nil
}

func (d failingDisk) OpenFile(name string, flag int, perm fs.FileMode) (host.File, error) {
	f, err := d.FS.OpenFile(name, flag, perm)
	if failure := d.err.Load(); err == nil && failure != nil && strings.HasPrefix(name, "/srv/node/") {
		return failingFile{f, d.err}, nil
	}
	return f, err
}

func TestBrokenDiskIsMarked(t *testing.T) {
	for want, failure := range map[string]error{
		"read-only": host.ErrReadOnly, "input/output": host.ErrIO, "needs cleaning": host.ErrCorrupt, "": host.ErrNoSpace, "is out of service": nil,
		"has not completed a write": errHangs,
	} {
		inSite(t, func(t *testing.T, s *site) {
			leader, others := s.foundWithSpare()
			b, failing := others[0], new(atomic.Pointer[error])
			b.stop()
			b.fs = failingDisk{b.fs, failing}
			b.start()
			if failure == nil {
				require.NoError(t, errors.Join(b.fs.MkdirAll("/srv/node/a/labels", 0o755), b.fs.MkdirAll("/srv/node/a/accounts/1/abc/d", 0o755),
					host.ReplaceFile(b.fs, "/srv/node/a/accounts/1/abc/d/d.db", nil),
					host.ReplaceFile(b.fs, "/srv/node/a/labels/account.json", []byte(`{"salt": "s", "fingerprint": "of another cluster"}`))))
			} else {
				failing.Store(&failure)
			}
			time.Sleep(4 * time.Minute)
			sel, err := leader.document().Select(b.name + ":a")
			require.NoError(t, err)
			require.Equal(t, want != "", sel.IsOut(), failure)
			require.Contains(t, b.status().Disks["a"].Problem, want)

			failing.Store(nil)
			time.Sleep(2 * time.Second)
			require.NoError(t, b.fs.RemoveAll("/srv/node/a/accounts"))
			require.Empty(t, b.status().Disks["a"].Problem)
		})
	}
}

func TestOldDataDoesNotReturn(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		leader, others := s.foundWithSpare()
		b := others[0]
		b.stop()
		time.Sleep(2 * time.Minute)
		require.True(t, leader.takesForOut(b))
		c := leader.client()
		defer c.Close()
		_, err := c.Update(t.Context(), "a step", func(next *cluster.Document) error { // no step is taken without servers
			sel, err := next.Select(b.name + ":a")
			sel.Disk.Left = time.Now()
			return err
		})
		require.NoError(t, err)
		b.start()
		time.Sleep(10 * time.Second)
		require.NoError(t, errors.Join(b.fs.MkdirAll("/srv/node/a/labels", 0o755), b.fs.MkdirAll("/srv/node/a/objects/1", 0o755)))
		for _, c := range []struct {
			joined time.Duration // ago
			isOld  bool
		}{{0, false}, {5 * 24 * time.Hour, false}, {6 * 24 * time.Hour, true}} {
			at := time.Now().Add(-c.joined).UTC().Format(time.RFC3339)
			label := fmt.Sprintf(`{"salt": "s", "joined": [{"from": %q, "to": %[1]q}]}`, at)
			require.NoError(t, host.ReplaceFile(b.fs, "/srv/node/a/labels/object.json", []byte(label)))
			require.Equal(t, c.isOld, b.status().Disks["a"].Problem != "", c.joined)
		}
		leader.refused("undrain --yes "+b.name, "has missed all deletions")
		require.NoError(t, b.fs.Remove("/srv/node/a/objects/1"))
		require.Empty(t, b.status().Disks["a"].Problem)
	})
}

func TestShortReclaimAgeLimitsTheTimeOut(t *testing.T) {
	s := cluster.Spec{Files: map[string]string{"container-server.conf": "[container-replicator]\nreclaim_age = 14400\n"}}
	require.Equal(t, 3*time.Hour, s.MaxTimeOut())
}
