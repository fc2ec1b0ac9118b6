package voterindex

import (
	"errors"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"apus/impl/host"
	"apus/impl/lib/caspaxos"
)

// Cache holds the index of each directory of ballots files, for as long as the directory keeps its host.Version.
// Creating, replacing or removing a file changes that, and so does another disk. A writer that changes a
// caspaxos.Standing in place calls Touch. The zero value is ready for concurrent use.
type Cache struct {
	dirs sync.Map // a *directory for each path
}

// To detect bit rot, the files of an unchanged directory are read again in turn: one each rereadPause, or faster
// if a round would take longer than maxRereadRound.
const rereadPause, maxRereadRound = time.Second, time.Hour

// maxFileSize leaves room for the records of losses.
const maxFileSize = 1024 * caspaxos.MaxFileSize

type directory struct {
	lock       chan struct{}
	version    host.Version // zero unless the other fields are valid
	partitions []uint32
	standings  []caspaxos.Standing
	index      *caspaxos.Index
	next       int            // the position of the next file to read again
	reread     host.Stopwatch // since the last one
}

// Read returns the index of a directory. A file that cannot be read has the zero standing.
func (c *Cache) Read(fsys host.FS, dir string, parser *caspaxos.Parser) (*caspaxos.Index, error) {
	found, _ := c.dirs.LoadOrStore(dir, &directory{lock: make(chan struct{}, 1)})
	d := found.(*directory)
	d.lock <- struct{}{}
	defer func() { <-d.lock }()
	read := func(partition uint32) caspaxos.Standing {
		text, err := host.ReadFile(fsys, path.Join(dir, strconv.FormatUint(uint64(partition), 10)), maxFileSize)
		if m, invalid := parser.Parse(text, "-"); err == nil && invalid == nil { // the name matches no promise
			return m.Membership.Standing()
		}
		return caspaxos.Standing{}
	}
	version := host.VersionOf(fsys, dir) // first, so that a change during the reads is noticed next time
	if version != (host.Version{}) && version == d.version && d.isIntact(read) {
		return d.index, nil
	}
	d.version = host.Version{}
	partitions, err := list(fsys, dir)
	if err != nil {
		return nil, err
	}
	d.partitions, d.standings = partitions, make([]caspaxos.Standing, len(partitions))
	for i, p := range partitions {
		d.standings[i] = read(p)
	}
	d.version, d.index, d.reread = version, caspaxos.NewIndex(d.partitions, d.standings), host.StartStopwatch()
	return d.index, nil
}

// isIntact reads the files that are due again, and reports whether their standings are unchanged.
func (d *directory) isIntact(read func(uint32) caspaxos.Standing) bool {
	pause := min(rereadPause, maxRereadRound/time.Duration(max(len(d.partitions), 1)))
	for range min(int(d.reread.Elapsed()/pause), len(d.partitions)) {
		d.next, d.reread = (d.next+1)%len(d.partitions), host.StartStopwatch()
		if read(d.partitions[d.next]) != d.standings[d.next] {
			return false
		}
	}
	return true
}

// list returns the partitions that have a file, in ascending order. That includes a file that is being split.
func list(fsys host.FS, dir string) (partitions []uint32, err error) {
	entries, err := fsys.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, e := range entries {
		if n, err := strconv.ParseUint(strings.TrimSuffix(e.Name(), ".split"), 10, 32); err == nil {
			partitions = append(partitions, uint32(n))
		}
	}
	slices.Sort(partitions)
	return slices.Compact(partitions), nil
}

// Touch changes the version of a directory. If that fails, caches notice the change as they would bit rot.
func Touch(fsys host.FS, dir string) {
	name := path.Join(dir, ".changed")
	if f, err := fsys.OpenFile(name, host.ReadWrite|host.Create, 0o644); err == nil {
		_ = f.Close() // nothing was written to it
	}
	_ = fsys.Remove(name)
}
