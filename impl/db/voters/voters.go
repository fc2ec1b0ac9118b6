// Package voters stores a device's voter membership in the partitions of the container ring, which
// strongly consistent policies need. Each partition has a file <device>/ballots/containers/<partition>
// in the format of package caspaxos.
package voters

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"time"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/host/statcache"
	"apus/impl/lib/caspaxos"
	"apus/impl/swift"
)

// Device is the voting state of the device with a path.
type Device struct {
	FS     host.FS
	Path   string
	Parser *caspaxos.Parser // may be nil
}

func (d Device) dir() string { return path.Join(d.Path, "ballots", dataDir) }

// Read returns the membership in a partition, which is the zero value if there is none.
func (d Device) Read(partition string) (caspaxos.Membership, error) {
	m, err := d.load(partition)
	if err != nil {
		return caspaxos.Membership{}, err
	}
	return m.Membership, nil
}

// Partitions returns the partitions in which the device has voting state.
func (d Device) Partitions() (all []uint32, err error) {
	entries, err := d.FS.ReadDir(d.dir())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if n, invalid := strconv.ParseUint(e.Name(), 10, 32); invalid == nil {
			all = append(all, uint32(n))
		}
	}
	return all, err
}

// load returns an empty state for a missing or corrupt file, as on a wiped device.
func (d Device) load(partition string) (*caspaxos.VoterState, error) {
	f, err := d.FS.OpenFile(path.Join(d.dir(), partition), host.ReadOnly, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return caspaxos.NewVoterState(), nil
	} else if err != nil {
		return nil, err
	}
	defer f.Close() // only read from
	text, err := io.ReadAll(io.LimitReader(f, caspaxos.MaxFileSize))
	if err != nil {
		return nil, err
	}
	if m, err := d.Parser.Parse(text, ""); err == nil {
		return m, nil
	}
	return caspaxos.NewVoterState(), nil
}

// Throughout calls do. It returns the membership in a partition afterwards if the device has been a voter all
// the while, and otherwise, or after an error, the zero value.
func (d Device) Throughout(cache *Cache, partition string, do func()) caspaxos.Membership {
	before := d.readCached(cache, partition)
	if do(); !before.Joined {
		return caspaxos.Membership{}
	}
	if after := d.readCached(cache, partition); after.Incarnation == before.Incarnation {
		return after
	}
	return caspaxos.Membership{}
}

// Cache holds the memberships of a server's devices.
type Cache = statcache.Cache[caspaxos.Membership]

// readCached is like Read, but returns the zero value after an error.
func (d Device) readCached(cache *Cache, partition string) caspaxos.Membership {
	file := path.Join(d.dir(), partition)
	cached, version := cache.Get(d.FS, file)
	if cached != nil {
		return *cached
	}
	m, _ := d.Read(partition)
	if m.Joined {
		cache.Put(d.FS, file, version, m)
	}
	return m
}

// Vote handles a membership request, and returns once the outcome is durable.
func (d Device) Vote(partition string, req *caspaxos.Request) (resp caspaxos.Response, err error) {
	if req.Survey {
		return d.survey(partition, req)
	}
	if req.Op != caspaxos.OpQuery {
		unlock, err := d.lock()
		if err != nil {
			return resp, err
		}
		defer unlock()
	}
	m, err := d.load(partition)
	if err == nil && req.Op == caspaxos.OpOffer {
		m.NewestRing, err = d.RingVersion().Newest()
	}
	if err != nil {
		return resp, err
	}
	resp = m.Handle(req, "", caspaxos.State{}, swift.Timestamp{})
	if changes, _ := m.Changes(0); len(changes) > 0 {
		if err := assert.Check(req.Op != caspaxos.OpQuery, "a query, which takes no lock, changes no membership"); err != nil {
			return resp, err
		}
		err = d.replace(partition, m.Marshal())
	} else if req.Op != caspaxos.OpQuery && resp.Done { // an earlier attempt may have failed after its rename
		err = d.FS.SyncDir(d.dir())
	}
	return resp, err
}

// replace makes a file durable before it appears under its name, and the name before it returns.
func (d Device) replace(partition string, text []byte) error {
	_, err := d.Parser.Parse(text, "")
	if err := assert.Check(err == nil, "a stored membership can be read back", err); err != nil {
		return err
	}
	tmp := path.Join(d.dir(), ".new")
	f, err := d.FS.OpenFile(tmp, host.ReadWrite|host.Create, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(text, 0)
	if err = errors.Join(err, f.Truncate(int64(len(text))), f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := d.FS.Rename(tmp, path.Join(d.dir(), partition)); err != nil {
		return err
	}
	return d.FS.SyncDir(d.dir())
}

// WhileMounted is host.WhileMounted for a device that has voting state.
func (d Device) WhileMounted(do func() error) error {
	return host.WhileMounted(d.FS, path.Join(d.dir(), lockName), host.ReadOnly, do)
}

// Discard durably ends the membership in a partition, or in all if partition is empty. It must precede
// the removal of a database that the partition's other voters still need.
func (d Device) Discard(partition string) error {
	if _, err := d.FS.Stat(d.dir()); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	unlock, err := d.lock()
	if err != nil {
		return err
	}
	defer unlock()
	names := []string{partition}
	if partition == "" {
		var entries []fs.DirEntry
		entries, err = d.FS.ReadDir(d.dir())
		names = nil
		for _, e := range entries {
			names = append(names, e.Name())
		}
	}
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return name == lockName }) {
		if removeErr := d.FS.Remove(path.Join(d.dir(), name)); !errors.Is(removeErr, fs.ErrNotExist) {
			err = errors.Join(err, removeErr)
		}
	}
	return errors.Join(err, d.FS.SyncDir(d.dir()))
}

const (
	lockName    = ".lock"
	lockTimeout = 10 * time.Second
)

// lock excludes other changes of the device's memberships, also by other processes.
func (d Device) lock() (unlock func(), err error) {
	name := path.Join(d.dir(), lockName)
	if _, err := d.FS.Stat(name); errors.Is(err, fs.ErrNotExist) { // the lock file shows that the directories are durable
		if err := errors.Join(d.FS.MkdirAll(d.dir(), 0o755), d.FS.SyncDir(path.Dir(d.dir())), d.FS.SyncDir(d.Path)); err != nil {
			return nil, err
		}
	}
	f, err := host.LockFile(context.Background(), d.FS, name, 0o644, lockTimeout)
	if errors.Is(err, host.ErrWouldBlock) {
		err = swift.E("voters.lock", d.dir(), swift.Unavailable, err)
	}
	if err != nil {
		return nil, err
	}
	return func() { _ = f.Close() }, nil // nothing was written to it
}
