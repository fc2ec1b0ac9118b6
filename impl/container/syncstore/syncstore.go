// Package syncstore lists the containers of a node that are synced to another cluster, so that
// container-sync need not open every database to find them.
//
// Each such container has an entry on its device:
// sync_containers/<partition>/<suffix>/<hash>/<hash>.db, for the database with the same path
// below containers. OpenStack Swift creates a symbolic link to the database, and apus an empty
// file. Each accepts both, because only the name matters. The container server keeps the list
// up to date, and the container-replicator repairs it.
package syncstore

import (
	"context"
	"errors"
	"io/fs"
	"iter"
	"path"
	"strings"

	"apus/impl/db/broker"
	"apus/impl/db/store"
	"apus/impl/host"
	"apus/impl/swift"
)

// Dir is the directory that holds a device's list.
const Dir = "sync_containers"

// depth is how many directories are between Dir and an entry.
const depth = 3

// A container is synced if it has both of these headers. A shard uses the key of its root.
const (
	ToHeader  = "X-Container-Sync-To"
	KeyHeader = "X-Container-Sync-Key"
)

// InheritedHeader marks a shard whose destination the sharder has stored, and that may not be in the sync store yet.
const InheritedHeader = "X-Container-Sysmeta-Sync-Inherited"

// Store manages the lists on all devices of a node.
type Store struct {
	fs   host.FS
	root string // directory of the devices
}

// New returns a Store for the devices in the given directory.
func New(fsys host.FS, devices string) *Store { return &Store{fsys, path.Clean(devices)} }

// Update adds a container to the list if it is synced, and removes it otherwise. For a
// container that never had sync headers, it costs one database read.
func (s *Store) Update(ctx context.Context, c *store.Container) error {
	var meta broker.Metadata
	deleted, isRoot := false, true
	err := c.View(ctx, func(x *broker.ContainerTx) (err error) {
		if meta, err = x.Metadata(); err != nil {
			return err
		}
		if isRoot, err = x.IsRoot(); err != nil {
			return err
		}
		info, err := x.Info()
		deleted = err == nil && info.Deleted()
		return err
	})
	if swift.Is(err, swift.NotFound) {
		return s.Remove(c.File())
	}
	if err != nil {
		return err
	}
	to, hasTo := meta[ToHeader]
	key, hasKey := meta[KeyHeader]
	switch {
	case !hasTo && !hasKey:
		return nil
	case !deleted && to.Value != "" && (key.Value != "" || !isRoot):
		return s.add(c.File())
	}
	return s.Remove(c.File())
}

// entry returns the path of the entry for a database file.
func (s *Store) entry(file string) (string, error) {
	below := strings.TrimPrefix(strings.TrimPrefix(file, s.root), "/")
	device, rest, ok := strings.Cut(below, "/"+broker.ContainersDir+"/")
	if !ok || strings.Contains(device, "/") || strings.Count(rest, "/") != depth {
		return "", swift.E("syncstore.entry", file, swift.Invalid, errors.New("is not a container database on these devices"))
	}
	return path.Join(s.root, device, Dir, rest), nil
}

func isNotExist(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, host.ErrNotDir)
}

// tries limits the attempts to create an entry. Its directory may vanish when another
// container in it is removed concurrently.
const tries = 5

// add creates the entry durably.
func (s *Store) add(file string) error {
	entry, err := s.entry(file)
	if err != nil {
		return err
	}
	for range tries {
		if _, err = s.fs.Stat(entry); err == nil {
			return nil
		}
		if err = s.create(entry); !isNotExist(err) {
			return err
		}
	}
	return err
}

func (s *Store) create(entry string) error {
	if err := s.fs.MkdirAll(path.Dir(entry), 0o755); err != nil {
		return err
	}
	f, err := s.fs.OpenFile(entry, host.ReadWrite|host.Create|host.Exclusive, 0o644)
	if errors.Is(err, fs.ErrExist) { // a dangling link whose container has moved to another file
		return nil
	}
	if err != nil {
		return err
	}
	if err := f.Close(); err != nil {
		return err
	}
	dir := entry
	for range depth + 2 { // up to the device
		dir = path.Dir(dir)
		if err := s.fs.SyncDir(dir); err != nil {
			return err
		}
	}
	return nil
}

// Remove removes the container of a database file from the list, if present. The removal is
// not durable: container-sync skips an entry that a power cut restores, and the
// container-replicator removes it.
func (s *Store) Remove(file string) error {
	entry, err := s.entry(file)
	if err != nil {
		return err
	}
	dir := path.Dir(entry)
	entries, err := s.fs.ReadDir(dir)
	if isNotExist(err) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, e := range entries { // a container that was sharded has names with an epoch
		if err := s.fs.Remove(path.Join(dir, e.Name())); err != nil && !isNotExist(err) {
			return err
		}
	}
	for range depth {
		if err := s.fs.Remove(dir); err != nil {
			if errors.Is(err, host.ErrNotEmpty) || isNotExist(err) {
				return nil
			}
			return err
		}
		dir = path.Dir(dir)
	}
	return nil
}

// Databases yields the database files of a device's synced containers, sorted by name. It
// holds one directory listing at a time, and skips unreadable directories after passing the
// error to report.
func (s *Store) Databases(device string, report func(error)) iter.Seq[string] {
	list := func(dir string) []fs.DirEntry {
		entries, err := s.fs.ReadDir(dir)
		if err != nil && !isNotExist(err) {
			report(err)
		}
		return entries
	}
	return func(yield func(string) bool) {
		root := path.Join(s.root, device, Dir)
		for _, partition := range list(root) {
			for _, suffix := range list(path.Join(root, partition.Name())) {
				for _, hash := range list(path.Join(root, partition.Name(), suffix.Name())) {
					rest := path.Join(partition.Name(), suffix.Name(), hash.Name())
					if !hasDatabase(list(path.Join(root, rest))) {
						continue
					}
					if !yield(path.Join(s.root, device, broker.ContainersDir, rest, hash.Name()+".db")) {
						return
					}
				}
			}
		}
	}
}

func hasDatabase(entries []fs.DirEntry) bool {
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".db") {
			return true
		}
	}
	return false
}
