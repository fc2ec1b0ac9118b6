package host_test

import (
	"io/fs"
	"path"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/host/real"
)

// afterOpen calls do after each OpenFile.
type afterOpen struct {
	host.FS
	do func()
}

func (a afterOpen) OpenFile(name string, flag int, perm fs.FileMode) (host.File, error) {
	defer a.do()
	return a.FS.OpenFile(name, flag, perm)
}

func TestLockFileLocksWhatHasTheName(t *testing.T) {
	for _, replacements := range []int{0, 1, 9} {
		fsys, name := real.New("test", nil).FS, path.Join(t.TempDir(), ".lock")
		f, err := host.LockFile(t.Context(), afterOpen{fsys, func() {
			if replacements--; replacements%2 == 0 && replacements >= 0 {
				require.NoError(t, fsys.Remove(name))
			} else if replacements >= 0 {
				require.NoError(t, host.ReplaceFile(fsys, name, nil))
			}
		}}, name, 0o600, time.Minute)
		require.NoError(t, err)
		_, err = host.TryLockFile(fsys, name, host.ReadWrite|host.Create, 0o600)
		require.ErrorIs(t, err, host.ErrWouldBlock)
		require.NoError(t, f.Close())
	}
}

func TestLockFileTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fsys, name := real.New("test", nil).FS, path.Join(t.TempDir(), ".lock")
		f, err := host.LockFile(t.Context(), fsys, name, 0o600, 0)
		require.NoError(t, err)
		defer f.Close()
		watch := host.StartStopwatch()
		_, err = host.LockFile(t.Context(), fsys, name, 0o600, time.Second)
		require.ErrorIs(t, err, host.ErrWouldBlock)
		require.Equal(t, time.Second, watch.Elapsed())
	})
}
