package scale

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"

	"apus/ci/bench/load"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/host/real"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
)

// groups is the number of sets of partitions that fill writes one after the other.
//
// Within a set it writes in the random order of a client's uploads, because the inodes of a partition would otherwise
// be adjacent, and a pass far too cheap. All partitions at once would make XFS rewrite their directories many times.
// Consecutive partitions are in different sets, so that those of a sample share few blocks of inodes.
const groups = 16

func objectName(i int) string { return fmt.Sprintf("object-%08d", i) }

func objectPath(i int) swift.Path {
	return swift.Path{Account: "AUTH_admin", Container: bucket, Object: objectName(i)}
}

func objectBody(i int) []byte { return fmt.Appendf(nil, "%0*d", objectSize, i) }

// store writes objects as the object server does, but without syncs and without rows in the bucket's listing.
type store struct {
	host  *host.Host
	disk  *disk
	swift *config.Swift
	ring  *ring.Ring
	// metadata is that of object 0, which the server has written.
	metadata     diskfile.Metadata
	count        int
	perPartition []int
}

// unsynced is a file system on which diskfile does not wait for its writes.
type unsynced struct {
	host.FS
	host.XFS
	host.Committer
}

func (unsynced) Commit(string, func() error, func() error) error { return nil }

func newStore(n *node) (*store, error) {
	s := &store{host: real.New("bench", slog.New(slog.DiscardHandler)), disk: n.disk}
	fs := s.host.FS
	s.host.FS = unsynced{fs, fs.(host.XFS), fs.(host.Committer)}
	conf, err := config.Load(fs, filepath.Join(n.etc, "swift.conf"))
	if err != nil {
		return nil, err
	}
	if s.swift, err = config.ReadSwift(conf); err != nil {
		return nil, err
	}
	if s.ring, err = ring.Load(fs, filepath.Join(n.etc, "object.ring.gz")); err != nil {
		return nil, err
	}
	s.perPartition = make([]int, s.ring.Partitions())
	s.extend(1)
	files, _ := filepath.Glob(filepath.Join(n.disk.dir, "objects/*/*/*/*.data")) // the pattern is valid
	if len(files) != 1 {
		return nil, fmt.Errorf("the device has %d objects instead of one", len(files))
	}
	f, err := fs.OpenFile(files[0], host.ReadOnly, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	s.metadata, err = diskfile.ReadMetadata(f)
	return s, err
}

func (s *store) partition(i int) uint32 { return s.ring.Partition(s.swift.Hasher.Hash(objectPath(i))) }

// extend records that there are count objects, and returns the numbers of the new ones by group.
func (s *store) extend(count int) (objects [groups][]int) {
	for ; s.count < count; s.count++ {
		p := s.partition(s.count)
		objects[p%groups] = append(objects[p%groups], s.count)
		s.perPartition[p]++
	}
	return objects
}

// fill adds objects until there are count. The node must be stopped.
func (s *store) fill(ctx context.Context, r *load.Run, count int) error {
	for group, objects := range s.extend(count) {
		if err := s.fillGroup(ctx, group, objects); err != nil {
			return err
		}
		if err := s.disk.remount(); err != nil { // so that the caches do not grow to the size of the device
			return err
		}
		r.Logf("filling to %d objects: %d of %d, %d MiB written", count, group+1, groups, s.disk.stats().written>>20)
	}
	return nil
}

// fillGroup writes objects, and then the suffix hashes of their group's partitions.
func (s *store) fillGroup(ctx context.Context, group int, objects []int) error {
	cfg := diskfile.DefaultConfig()
	cfg.Devices.Root, cfg.LogSize, cfg.Preallocate = filepath.Dir(s.disk.dir), 0, false
	m := diskfile.New(s.host, s.swift.Hasher, cfg, nil)
	defer m.Close() // it has no log to checkpoint
	d, err := m.Device(filepath.Base(s.disk.dir))
	for i := 0; i < len(objects) && err == nil; i++ {
		if err = ctx.Err(); err == nil {
			err = s.write(d, objects[i])
		}
	}
	for p := group; p < len(s.perPartition) && err == nil; p += groups {
		_, err = d.Hashes(ctx, s.swift.Policies.Default(), uint32(p), nil)
	}
	return err
}

func (s *store) write(d *diskfile.Device, i int) error {
	w, err := d.Object(s.swift.Policies.Default(), s.partition(i), objectPath(i)).Create(objectSize)
	if err != nil {
		return err
	}
	defer w.Close()
	if _, err := w.Write(objectBody(i)); err != nil {
		return err
	}
	s.metadata[diskfile.KeyETag] = w.ETag()
	return w.Commit(s.metadata.Timestamp(), s.metadata)
}
