//go:build linux && !portable

package real

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"golang.org/x/sys/unix"

	"apus/impl/host"
)

// TestCommit commits on two hosts concurrently. Hosts of one Machine share a commit group for
// a file system; hosts of different Machines do not.
func TestCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Machine
		log := slog.New(slog.DiscardHandler)
		one, two, unrelated := m.Host("one", log), m.Host("two", log), New("three", log)
		commit := func(h *host.Host, alone func()) {
			err := h.FS.(host.Committer).Commit(t.TempDir(), func() error { alone(); return nil }, func() error { return nil })
			if err != nil {
				t.Error(err)
			}
		}
		ended := make(chan bool)
		commit(one, func() {
			commit(unrelated, func() {}) // would deadlock if it shared the group
			waits := true
			go func() {
				commit(two, func() { waits = false })
				close(ended)
			}()
			synctest.Wait()
			if !waits {
				t.Error("two hosts of one machine commit at the same time")
			}
		})
		<-ended
		if n := len(m.system.volumes.known); n != 1 {
			t.Errorf("%d groups for one file system", n)
		}
	})
}

func TestCommitMissingPath(t *testing.T) {
	h := New("h", slog.New(slog.DiscardHandler))
	err := h.FS.(host.Committer).Commit(filepath.Join(t.TempDir(), "absent"), func() error {
		t.Error("called")
		return nil
	}, nil)
	if !errors.Is(err, fs.ErrNotExist) {
		t.Error(err)
	}
}

// syncVolume fails if the writers used a different file system.
func TestSyncVolume(t *testing.T) {
	f, err := os.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var st unix.Stat_t
	if err := unix.Fstat(int(f.Fd()), &st); err != nil {
		t.Fatal(err)
	}
	if err := syncVolume(int(f.Fd()), st.Dev); err != nil {
		t.Error(err)
	}
	if err := syncVolume(int(f.Fd()), st.Dev+1); !errors.Is(err, unix.ESTALE) {
		t.Error(err)
	}
}
