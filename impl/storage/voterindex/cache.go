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
// caspaxos.Standing in place calls Touch. The files that have changed are then read again. The zero value is
// ready for concurrent use.
type Cache struct {
	dirs   sync.Map // a *directory for each path
	parser caspaxos.Parser
}

// To detect bit rot, the files of an unchanged directory are read again in turn: one each rereadPause, or faster
// if a round would take longer than maxRereadRound.
const rereadPause, maxRereadRound = time.Second, time.Hour

// maxFileSize leaves room for the records of losses.
const maxFileSize = 1024 * caspaxos.MaxFileSize

type directory struct {
	lock    chan struct{}
	version host.Version // zero unless files is complete
	files   []file       // in ascending order
	index   *caspaxos.Index
	next    int            // the position of the last file that was read again
	reread  host.Stopwatch // since then
	parser  *caspaxos.Parser
}

// file is what a Cache keeps of a ballots file. One that cannot be read has the zero standing. So has one
// that shares its partition number with a pending split, for which an index has no other place.
type file struct {
	partition uint32
	splitting bool // a file of this name with SplitSuffix exists
	version   host.Version
	standing  caspaxos.Standing
	packed    packedMembership
}

// Read returns the index of a directory.
func (c *Cache) Read(fsys host.FS, dir string) (index *caspaxos.Index, err error) {
	err = c.with(fsys, dir, func(d *directory) {
		if d.index == nil {
			partitions, standings := make([]uint32, len(d.files)), make([]caspaxos.Standing, len(d.files))
			for i, f := range d.files {
				partitions[i], standings[i] = f.partition, f.standing
			}
			d.index = caspaxos.NewIndex(partitions, standings)
		}
		index = d.index
	})
	return index, err
}

// with calls do with the locked entry of a directory, after bringing it up to date.
func (c *Cache) with(fsys host.FS, dir string, do func(*directory)) error {
	found, _ := c.dirs.LoadOrStore(dir, &directory{lock: make(chan struct{}, 1), reread: host.StartStopwatch(), parser: &c.parser})
	d := found.(*directory)
	d.lock <- struct{}{}
	defer func() { <-d.lock }()
	version := host.VersionOf(fsys, dir) // first, so that a change during the reads is noticed next time
	if version == (host.Version{}) || version != d.version {
		d.version = host.Version{}
		if err := d.readChanged(fsys, dir); err != nil {
			return err
		}
		d.version = version
	}
	d.readDue(fsys, dir)
	do(d)
	return nil
}

// readChanged lists the directory, and reads the files that are new or have another version.
func (d *directory) readChanged(fsys host.FS, dir string) error {
	partitions, splitting, err := list(fsys, dir)
	if err != nil {
		return err
	}
	files, known := make([]file, len(partitions)), d.files
	for i, p := range partitions {
		for len(known) > 0 && known[0].partition < p {
			known = known[1:]
		}
		version := host.VersionOf(fsys, fileName(dir, p))
		switch {
		case splitting[p]:
			files[i] = file{partition: p, splitting: true}
		case len(known) > 0 && known[0].partition == p && known[0].isCurrent(version):
			files[i] = known[0]
		default:
			files[i] = d.readFile(fsys, dir, p, version)
		}
	}
	d.files, d.index = files, nil
	return nil
}

// isCurrent is false for a file without a standing, because the reason may have been a passing error.
func (f *file) isCurrent(version host.Version) bool {
	return version != host.Version{} && version == f.version && f.standing != caspaxos.Standing{}
}

// readDue reads the files whose turn it is again.
func (d *directory) readDue(fsys host.FS, dir string) {
	pause := min(rereadPause, maxRereadRound/time.Duration(max(len(d.files), 1)))
	for range min(int(d.reread.Elapsed()/pause), len(d.files)) {
		d.next, d.reread = (d.next+1)%len(d.files), host.StartStopwatch()
		old := d.files[d.next]
		if old.splitting {
			continue
		}
		if f := d.readFile(fsys, dir, old.partition, host.Version{}); f.standing != old.standing {
			d.files[d.next], d.index = f, nil
			d.version = host.Version{} // the other files may have changed too
		}
	}
}

func fileName(dir string, partition uint32) string {
	return dir + "/" + strconv.FormatUint(uint64(partition), 10)
}

// readFile reads a file that had the given version just before.
func (d *directory) readFile(fsys host.FS, dir string, partition uint32, version host.Version) file {
	f := file{partition: partition, version: version}
	text, err := host.ReadFile(fsys, fileName(dir, partition), maxFileSize)
	if m, invalid := d.parser.Parse(text, "-"); err == nil && invalid == nil { // the name matches no promise
		if f.standing = m.Membership.Standing(); f.standing != (caspaxos.Standing{}) {
			f.packed = pack(m.Membership)
		}
	}
	return f
}

// SplitSuffix marks a ballots file whose split is pending. A file of a higher partition power may have its former name.
const SplitSuffix = ".split"

// List returns the partitions that have a file, in ascending order. That includes a file that is being split.
func List(fsys host.FS, dir string) (partitions []uint32, err error) {
	partitions, _, err = list(fsys, dir)
	return partitions, err
}

func list(fsys host.FS, dir string) (partitions []uint32, splitting map[uint32]bool, err error) {
	entries, err := fsys.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}
	splitting = map[uint32]bool{}
	for _, e := range entries {
		name, pending := strings.CutSuffix(e.Name(), SplitSuffix)
		if n, err := strconv.ParseUint(name, 10, 32); err == nil {
			if partitions = append(partitions, uint32(n)); pending {
				splitting[uint32(n)] = true
			}
		}
	}
	slices.Sort(partitions)
	return slices.Compact(partitions), splitting, nil
}

// Touch changes the version of a directory. If that fails, caches notice the change as they would bit rot.
func Touch(fsys host.FS, dir string) {
	name := path.Join(dir, ".changed")
	if f, err := fsys.OpenFile(name, host.ReadWrite|host.Create, 0o644); err == nil {
		_ = f.Close() // nothing was written to it
	}
	_ = fsys.Remove(name)
}
