// Package ringversion stores the newest version of a ring that a device has seen. Strongly consistent policies
// use it to refuse first voter configurations from older rings; see package caspaxos.
//
// The version is the name of an empty file in <device>/ballots/rings/<data directory>. The highest name is in
// effect, so concurrent processes need no lock. A name has the suffix ".new" until it is known to be durable.
package ringversion

import (
	"errors"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"

	"apus/impl/host"
)

const unsyncedSuffix = ".new"

// Record is the version of one ring on one device.
type Record struct {
	FS      host.FS
	Device  string // its path
	DataDir string // such as "containers" or "objects-1"
}

func (r Record) dir() string { return path.Join(r.Device, "ballots", "rings", r.DataDir) }

// Newest returns the version, or 0 if there is none.
func (r Record) Newest() (int64, error) {
	newest, _, err := r.list()
	return newest, err
}

// list returns the highest version, and all files.
func (r Record) list() (newest int64, files []versionFile, err error) {
	entries, err := r.FS.ReadDir(r.dir())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, nil, err
	}
	for _, e := range entries {
		number, unsynced := strings.CutSuffix(e.Name(), unsyncedSuffix)
		if version, err := strconv.ParseInt(number, 10, 64); err == nil {
			newest, files = max(newest, version), append(files, versionFile{e.Name(), version, !unsynced})
		}
	}
	return newest, files, nil
}

type versionFile struct {
	name    string
	version int64
	durable bool
}

// Raise makes the record durable with at least the given version, and returns the newest one.
func (r Record) Raise(version int64) (newest int64, err error) {
	newest, files, err := r.list()
	if err != nil || version <= 0 || slices.ContainsFunc(files, func(f versionFile) bool { return f.durable && f.version >= version }) {
		return newest, err
	}
	if err := r.create(version); err != nil {
		return newest, err
	}
	for _, f := range files {
		if f.version < version {
			_ = r.FS.Remove(path.Join(r.dir(), f.name)) // it has no effect any more
		}
	}
	return max(newest, version), nil
}

func (r Record) create(version int64) error {
	if err := r.FS.MkdirAll(r.dir(), 0o755); err != nil {
		return err
	}
	name := path.Join(r.dir(), strconv.FormatInt(version, 10))
	f, err := r.FS.OpenFile(name+unsyncedSuffix, host.ReadWrite|host.Create, 0o644)
	if err != nil {
		return err
	}
	err = errors.Join(f.Sync(), f.Close())
	for _, up := range []string{".", "..", "../..", "../../.."} { // up to the device
		err = errors.Join(err, r.FS.SyncDir(path.Join(r.dir(), up)))
	}
	if err != nil {
		return err
	}
	if err := r.FS.Rename(name+unsyncedSuffix, name); !errors.Is(err, fs.ErrNotExist) { // another process may have been faster
		return err
	}
	return nil
}
