package label

import (
	"context"
	"errors"
	"io/fs"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"

	"apus/impl/host"
)

// Data describes what one kind of server stores on a device.
type Data struct {
	Server          string   // "account", "container" or "object"
	Extensions      []string // of the files that Inspect understands; a sample prefers the first, which has the content
	LogDir          string   // of the write-ahead log, if any
	NeedsAttributes bool
	// Inspector returns a function that judges files of the device in dir without changing
	// them, and one that releases its resources.
	Inspector func(dir string) (inspect func(file string) Condition, done func())
}

// Condition is the result of inspecting a file.
type Condition int

// Conditions.
const (
	Intact       Condition = iota
	Misplaced              // its name does not have the hash of its directory
	NoAttributes           // it has no metadata at all
	Corrupt
	Unknown // it is gone, busy, unreadable or too large; it does not count
)

// Sample counts files by their condition.
type Sample [Unknown]int

// Size returns the number of files.
func (s Sample) Size() int { return s[Intact] + s[Misplaced] + s[NoAttributes] + s[Corrupt] }

const (
	sampleSize = 32
	// A sample ends early if its first goodSample files are intact.
	goodSample = 8
	// perPartition spreads a sample, because damage to one partition says little about the device.
	perPartition = 2
	// hashDepth is the depth of hash directories below a partition.
	hashDepth = 2
)

// Sample inspects one file each of some randomly chosen hash directories, until ctx ends.
func (d Device) Sample(ctx context.Context) (s Sample) {
	inspect, done := d.Data.Inspector(d.Dir)
	defer done()
	partitions, _ := d.partitions()
	seen := map[string]bool{}
	complete := func() bool { return ctx.Err() != nil || len(seen) >= sampleSize || s == Sample{Intact: goodSample} }
	for _, quota := range []int{perPartition, sampleSize} {
		for _, partition := range partitions {
			if complete() {
				return s
			}
			left := quota
			_, _ = d.walk(partition, hashDepth, func(dir, file string) bool { // unreadable directories are skipped
				if seen[dir] {
					return true
				}
				if c := inspect(file); c != Unknown {
					s[c]++
				}
				seen[dir] = true
				left--
				return left > 0 && !complete()
			})
		}
	}
	return s
}

// isEmpty reports whether the device certainly holds no data of the server, even in its log.
func (d Device) isEmpty() bool {
	partitions, err := d.partitions()
	if err != nil {
		return false
	}
	for _, partition := range partitions {
		if all, err := d.walk(partition, hashDepth, func(_, _ string) bool { return false }); !all || err != nil {
			return false
		}
	}
	if d.Data.LogDir == "" {
		return true
	}
	log, err := d.list(path.Join(d.Dir, d.Data.LogDir))
	return err == nil && !slices.ContainsFunc(log, func(name string) bool { return path.Ext(name) == ".log" })
}

// partitions returns the partition directories of all storage policies in random order.
func (d Device) partitions() (all []string, err error) {
	dirs, err := d.dataDirs(d.Dir)
	for _, dir := range dirs {
		more, lerr := d.list(dir)
		all, err = append(all, more...), errors.Join(err, lerr)
	}
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all, err
}

// dataDirs returns the directories in parent that have the server's data, one for each storage policy.
func (d Device) dataDirs(parent string) ([]string, error) {
	dirs, err := d.list(parent)
	return slices.DeleteFunc(dirs, func(dir string) bool {
		base, _, _ := strings.Cut(path.Base(dir), "-")
		return base != d.Data.Server+"s"
	}), err
}

// walk calls visit with one data file of each hash directory that is depth levels below dir,
// and reports whether visit has always returned true.
func (d Device) walk(dir string, depth int, visit func(dir, file string) bool) (all bool, err error) {
	names, err := d.list(dir)
	if depth == 0 {
		for _, ext := range d.Data.Extensions {
			if at := slices.IndexFunc(names, func(name string) bool { return path.Ext(name) == ext }); at >= 0 {
				return visit(dir, names[at]), err
			}
		}
		return true, err
	}
	for _, name := range names {
		if path.Ext(name) != "" { // such as hashes.pkl
			continue
		}
		all, werr := d.walk(name, depth-1, visit)
		if err = errors.Join(err, werr); !all {
			return false, err
		}
	}
	return true, err
}

// list returns the paths in a directory in random order; none if there is no such directory.
func (d Device) list(dir string) (paths []string, err error) {
	entries, err := d.FS.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, host.ErrNotDir) {
		return nil, nil
	}
	for _, i := range rand.Perm(len(entries)) {
		paths = append(paths, path.Join(dir, entries[i].Name()))
	}
	return paths, err
}

// A search for the newest file examines searchWidth entries of each directory, and enters the most recently
// modified first. Its effort is the number of directories that it may enter.
const (
	searchWidth    = 1024
	quickSearch    = 32
	thoroughSearch = 16 << 10
)

// lastWritten estimates when a client's write last reached a device that has no label, or an old one.
func (d Device) lastWritten(labelled bool, now, enough time.Time, effort int) time.Time {
	at := d.newestFile(now, enough, effort)
	if labelled || d.Data.Server == "object" || at.After(enough) {
		return at
	}
	// All databases of a device can be dormant in a busy cluster, whereas object writes reach every device.
	if d.Data = (Data{Server: "object", Extensions: []string{".data", ".ts"}}); d.isEmpty() {
		return now
	}
	if other := d.newestFile(now, enough, effort); other.After(at) {
		return other
	}
	return at
}

// newestFile estimates when data was last written, up to now. It stops at a file that is newer than enough.
// Directories only guide the search, because daemons and copying change their times too.
func (d Device) newestFile(now, enough time.Time, effort int) (newest time.Time) {
	type entry struct {
		name string
		at   time.Time
	}
	var search func(names []string, depth int)
	search = func(names []string, depth int) {
		var dirs []entry
		for _, name := range names[:min(len(names), searchWidth)] {
			switch info, err := d.FS.Stat(name); {
			case err != nil:
			case depth >= 0 && info.IsDir():
				dirs = append(dirs, entry{name, info.ModTime()})
			case depth < 0 && info.ModTime().After(newest) && !info.ModTime().After(now):
				newest = info.ModTime()
			}
		}
		slices.SortStableFunc(dirs, func(a, b entry) int { return b.at.Compare(a.at) })
		for _, dir := range dirs {
			if effort == 0 || newest.After(enough) {
				return
			}
			below, _ := d.list(dir.name) // an unreadable directory proves nothing
			effort--
			search(slices.DeleteFunc(below, func(name string) bool { return !d.leadsToData(name, depth) }), depth-1)
		}
	}
	partitions, _ := d.partitions()
	search(partitions, hashDepth)
	return newest
}

// leadsToData reports whether an entry of a directory that is depth levels above the hash directories
// is one that a client's write creates or changes.
func (d Device) leadsToData(name string, depth int) bool {
	ext := path.Ext(name)
	if depth > 0 {
		return ext == ""
	}
	return ext == ".pending" || slices.Contains(d.Data.Extensions, ext)
}
