//go:build linux && !portable

package real

import (
	"fmt"
	"sync"

	"golang.org/x/sys/unix"

	"apus/impl/host"
	"apus/impl/lib/groupcommit"
)

// SharedFS is an FS with group commit for each file system.
type SharedFS struct {
	FS
	volumes *volumes
}

var _ host.Committer = SharedFS{}

// volumes holds the shared state of each file system.
type volumes struct {
	mu     sync.Mutex
	known  map[uint64]*volume // by st_dev
	native sync.Map           // the results of isNative, by st_dev
}

type volume struct {
	group    groupcommit.Group
	initOnce sync.Once
	shared   any // set by initOnce
}

// volume returns the state and st_dev of the file system that holds name, or EOPNOTSUPP if
// syncs cannot be shared there.
func (v *volumes) volume(name string) (*volume, uint64, error) {
	var st unix.Stat_t
	if err := retry(func() error { return unix.Stat(name, &st) }); err != nil {
		return nil, 0, err
	}
	if !syncfsReportsErrors() || !v.isNative(name, st.Dev) {
		var fs unix.Statfs_t
		if err := retry(func() error { return unix.Statfs(name, &fs) }); err != nil {
			return nil, 0, err
		}
		if !syncfsSuffices(&fs) {
			return nil, 0, unix.EOPNOTSUPP
		}
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	one := v.known[st.Dev]
	if one == nil {
		if v.known == nil {
			v.known = map[uint64]*volume{}
		}
		one = new(volume)
		v.known[st.Dev] = one
	}
	return one, st.Dev, nil
}

// Shared implements host.Committer.
func (f SharedFS) Shared(name string, make func() any) (any, error) {
	v, _, err := f.volumes.volume(name)
	if err != nil {
		return nil, wrap("shared", name, err)
	}
	v.initOnce.Do(func() { v.shared = make() })
	return v.shared, nil
}

// Commit implements host.Committer.
func (f SharedFS) Commit(name string, alone, settled func() error) error {
	const op = "commit"
	v, dev, err := f.volumes.volume(name)
	if err == unix.EOPNOTSUPP {
		return alone()
	}
	if err != nil {
		return wrap(op, name, err)
	}
	return v.group.Commit(alone, func() error {
		return onDir(op, name, 0, func(fd int) error { return syncVolume(fd, dev) })
	}, settled)
}

// syncVolume syncs the file system that fd is on. Other writers rely on this sync, so it fails
// if a file system other than dev has been mounted there meanwhile.
func syncVolume(fd int, dev uint64) error {
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return err
	}
	if st.Dev != dev {
		return fmt.Errorf("another file system was mounted: %w", unix.ESTALE)
	}
	return syncfs(fd)
}
