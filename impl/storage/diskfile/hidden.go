package diskfile

import (
	"path"
	"slices"
	"sync"

	"apus/impl/rare"
)

// nameState tracks the names of this process that are not durable yet.
type nameState struct {
	mu struct {
		sync.Mutex
		hidden map[string]hiddenFiles // by directory
	}
}

// hiddenFile is a linked file whose name is not durable yet. Readers do not see it unless a
// file that it replaces is gone, which another process may have removed on seeing the new
// name. For the same reason the file is never unlinked after a failure.
type hiddenFile struct {
	replaces []string // files in its directory that it makes obsolete
	failed   bool     // its write returned an error
}

// hiddenFiles holds the hidden files of a directory, by name.
type hiddenFiles map[string]*hiddenFile

// maxFailedDirs limits the number of directories with files of failed writes on a device. At
// the limit, they must be synced before further writes are linked.
const maxFailedDirs = 1 << 10

// replacedBy returns those of files that are current and that file would make obsolete.
func (o *Object) replacedBy(file string, files []string) (replaced []string) {
	before := o.classify(files).Obsolete
	for _, n := range o.classify(append(slices.Clip(files), file)).Obsolete {
		if !slices.Contains(before, n) {
			replaced = append(replaced, n.File)
		}
	}
	return replaced
}

// hide hides a file in dir from readers until show is called. replaces lists the files that it
// makes obsolete.
func (s *nameState) hide(dir, file string, replaces []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.hidden[dir] == nil {
		s.mu.hidden[dir] = hiddenFiles{}
	}
	s.mu.hidden[dir][file] = &hiddenFile{replaces: replaces}
}

func (s *nameState) show(dir, file string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.showLocked(dir, file)
}

func (s *nameState) showLocked(dir, file string) {
	delete(s.mu.hidden[dir], file)
	if len(s.mu.hidden[dir]) == 0 {
		delete(s.mu.hidden, dir)
	}
}

// markFailed records that a file's write has failed, if the file is still hidden.
func (s *nameState) markFailed(dir, file string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if u := s.mu.hidden[dir][file]; u != nil {
		u.failed = true
	}
}

// removed records that this process removed a file, so that its absence is not attributed to
// another process.
func (s *nameState) removed(dir, file string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.showLocked(dir, file)
	for _, u := range s.mu.hidden[dir] {
		u.replaces = slices.DeleteFunc(u.replaces, func(f string) bool { return f == file })
	}
}

// failedIn returns the files of failed writes in dir.
func (s *nameState) failedIn(dir string) (files hiddenFiles) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return filterFailed(s.mu.hidden[dir])
}

func filterFailed(all hiddenFiles) (files hiddenFiles) {
	for file, u := range all {
		if u.failed {
			if files == nil {
				files = hiddenFiles{}
			}
			files[file] = u
		}
	}
	return files
}

// allFailed returns the files of failed writes by directory, or nil if their number cannot
// have reached maxFailedDirs.
func (s *nameState) allFailed() (dirs map[string]hiddenFiles) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.mu.hidden) < maxFailedDirs {
		return nil
	}
	dirs = map[string]hiddenFiles{}
	for dir, all := range s.mu.hidden {
		if files := filterFailed(all); files != nil {
			dirs[dir] = files
		}
	}
	return dirs
}

// showFailed makes the files of failed writes in dir visible, unless they are being written
// again.
func (s *nameState) showFailed(dir string, files hiddenFiles) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for file, u := range files {
		if s.mu.hidden[dir][file] == u {
			s.showLocked(dir, file)
		}
	}
}

// visible returns files, a complete listing of the hash directory, without the hidden files.
func (o *Object) visible(files []string) []string {
	s := &o.dev.names
	if !s.hides(o.Dir) {
		return files
	}
	present := o.withPendingReplay(slices.Clip(files))
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]string, 0, len(files)+1)
	for _, f := range files {
		u := s.mu.hidden[o.Dir][f]
		if u != nil && slices.ContainsFunc(u.replaces, func(old string) bool { return !slices.Contains(present, old) }) {
			rare.ReplacedByUnsure.Hit()
			s.showLocked(o.Dir, f)
			u = nil
		}
		if u == nil {
			out = append(out, f)
		}
	}
	return out
}

func (s *nameState) hides(dir string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.hidden[dir] != nil
}

// syncFailedWrites syncs the names of the object's failed writes and makes them visible. After
// an error they are still not durable.
func (o *Object) syncFailedWrites() error {
	files := o.dev.names.failedIn(o.Dir)
	if files == nil {
		return nil
	}
	if err := o.dev.invalidateHashDir(o.Dir); err != nil {
		return err
	}
	if err := o.dev.syncDirs(o.Dir); err != nil && !notExist(err) {
		return err
	}
	rare.RefusedWriteCounts.Hit()
	o.dev.names.showFailed(o.Dir, files)
	return nil
}

// syncFailedWrites syncs the failed writes of the entire device once they reach maxFailedDirs.
func (d *Device) syncFailedWrites() error {
	dirs := d.names.allFailed()
	if len(dirs) < maxFailedDirs {
		return nil
	}
	for dir := range dirs {
		if err := d.invalidateHashDir(dir); err != nil {
			return err
		}
	}
	if err := d.syncAll(); err != nil {
		return err
	}
	for dir, files := range dirs {
		d.names.showFailed(dir, files)
	}
	return nil
}

// invalidateHashDir invalidates the suffix of a hash directory whose hidden files are about to
// become visible, since it may have been hashed without them. A missing partition is not an
// error.
func (d *Device) invalidateHashDir(dir string) error {
	suffix := path.Dir(dir)
	err := d.invalidateSuffix(path.Dir(suffix), path.Base(suffix))
	if notExist(err) {
		return nil
	}
	return err
}
