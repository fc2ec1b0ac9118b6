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
	"apus/impl/storage/voterindex"
	"apus/impl/swift"
)

// Device is the voting state of the device with a path.
type Device struct {
	FS      host.FS
	Path    string
	Parser  *caspaxos.Parser  // may be nil
	Indexes *voterindex.Cache // needed only to respond with the index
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
	switch {
	case req.WantIndex:
		index, err := d.Indexes.Read(d.FS, d.dir())
		if err != nil {
			return resp, err
		}
		return index.Response(req), nil
	case req.Batch != nil:
		return d.voteBatch(req)
	}
	results, err := d.voteAll([]string{partition}, []caspaxos.Request{*req})
	if len(results) > 0 {
		resp = *results[0]
	}
	return resp, err
}

func (d Device) voteBatch(req *caspaxos.Request) (resp caspaxos.Response, err error) {
	requests, err := req.Unbatch()
	if err != nil {
		return resp, swift.E("voters.Vote", "", swift.Invalid, err)
	}
	var partitions []string
	for _, p := range req.Batch.Partitions {
		partitions = append(partitions, strconv.FormatUint(uint64(p), 10))
	}
	resp.Batch, err = d.voteAll(partitions, requests)
	resp.Done = err == nil
	return resp, err
}

// voteAll handles one request for each of some partitions. All have the same operation.
func (d Device) voteAll(partitions []string, requests []caspaxos.Request) (results []*caspaxos.Response, err error) {
	writes := len(requests) > 0 && requests[0].Op != caspaxos.OpQuery && !requests[0].Survey
	if writes {
		unlock, err := d.lock()
		if err != nil {
			return nil, err
		}
		defer unlock()
	}
	var changed []file
	done := false
	for i, partition := range partitions {
		resp, text, err := d.handle(partition, &requests[i])
		if err != nil {
			return nil, err
		}
		if results, done = append(results, &resp), done || resp.Done; text != nil {
			changed = append(changed, file{partition, text})
		}
	}
	if len(changed) > 0 || writes && done { // even without a change, an earlier attempt may have failed after its rename
		err = d.replace(changed)
	}
	return results, err
}

// handle applies a request. It returns the new content of the partition's file, or nil if that is unchanged.
func (d Device) handle(partition string, req *caspaxos.Request) (resp caspaxos.Response, text []byte, err error) {
	if req.Survey {
		resp, err = d.survey(partition, req)
		return resp, nil, err
	}
	m, err := d.load(partition)
	if err == nil && req.Op == caspaxos.OpOffer {
		m.NewestRing, err = d.RingVersion().Newest()
	}
	if err != nil {
		return resp, nil, err
	}
	resp = m.Handle(req, "", caspaxos.State{}, swift.Timestamp{})
	if changes, _ := m.Changes(0); len(changes) == 0 {
		return resp, nil, nil
	}
	if err := assert.Check(req.Op != caspaxos.OpQuery, "a query, which takes no lock, changes no membership"); err != nil {
		return resp, nil, err
	}
	text = m.Marshal()
	_, err = d.Parser.Parse(text, "")
	return resp, text, assert.Check(err == nil, "a stored membership can be read back", err)
}

type file struct {
	partition string
	text      []byte
}

// replace makes files durable before they appear under their names, and the names before it returns.
func (d Device) replace(files []file) error {
	if err := d.writeTemporary(files); err != nil {
		return err
	}
	for i, f := range files {
		if err := d.FS.Rename(d.temporary(i), path.Join(d.dir(), f.partition)); err != nil {
			return err
		}
	}
	return d.FS.SyncDir(d.dir())
}

func (d Device) temporary(i int) string { return path.Join(d.dir(), ".new"+strconv.Itoa(i)) }

// writeTemporary durably writes the files under temporary names. Several share one sync if the system allows it.
func (d Device) writeTemporary(files []file) (err error) {
	var open []host.File
	defer func() {
		for _, f := range open {
			err = errors.Join(err, f.Close())
		}
	}()
	for i, content := range files {
		f, err := d.FS.OpenFile(d.temporary(i), host.ReadWrite|host.Create, 0o644)
		if err != nil {
			return err
		}
		open = append(open, f)
		_, err = f.WriteAt(content.text, 0)
		if err = errors.Join(err, f.Truncate(int64(len(content.text)))); err != nil {
			return err
		}
	}
	if len(open) > 1 {
		if err := open[0].SyncAll(); !errors.Is(err, host.ErrUnsupported) { // it was open before all the writes
			return err
		}
	}
	for _, f := range open {
		err = errors.Join(err, f.Sync())
	}
	return err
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
