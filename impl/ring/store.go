package ring

import (
	"context"
	"path"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/host"
	"apus/impl/swift"
)

const (
	// ReloadInterval is the interval between checks of a ring file for changes.
	ReloadInterval = 15 * time.Second
	// staleAfter is the time since the last check after which callers wait for a check in
	// progress. A ring that has been idle may have missed any number of changes.
	staleAfter = 2 * ReloadInterval
	// maxReloadWait limits that wait, from the start of the check, so that a hung disk delays
	// the other callers only once.
	maxReloadWait = 5 * time.Second
)

// Store caches the rings of one directory, and checks at most every 15 seconds whether a file
// has been replaced. If a replacement cannot be read, the previous ring stays in use.
type Store struct {
	fs  host.FS
	dir string
	// Report, if set before first use, is called for every reloaded ring (with a nil err) and
	// every replacement that could not be read.
	Report func(name string, err error)

	// Check, if set before first use, validates a loaded ring for use under its name, for
	// example that its replica count matches the policy's number of fragments. A ring that
	// fails is treated as unreadable.
	Check func(name string, r *Ring) error

	mu struct {
		sync.Mutex
		slots map[string]*slot
	}
}

// slot is the cache entry for one ring file.
type slot struct {
	current atomic.Pointer[loaded]
	busy    chan struct{}           // capacity 1; held while checking the file
	recheck atomic.Pointer[recheck] // nil unless one is in progress
}

// recheck is a check of the file of a ring that is already cached.
type recheck struct {
	since host.Stopwatch
	wait  func(limit time.Duration) // returns when the check has ended, or after limit
}

// loaded is a ring together with the state of its file at the last check.
type loaded struct {
	ring  *Ring
	since host.Stopwatch
	mtime time.Time
	size  int64
}

// NewStore returns a Store for the rings in dir, each in "<name>.ring.gz".
func NewStore(fs host.FS, dir string) *Store {
	s := &Store{fs: fs, dir: dir}
	s.mu.slots = map[string]*slot{}
	return s
}

// Ring returns the named ring: "account", "container", "object", "object-1", …. It returns an
// error only if the ring has never been read successfully. While another caller checks the file,
// it returns the cached ring, but first waits up to 5 seconds for the result if the previous
// check was more than 30 seconds ago.
func (s *Store) Ring(name string) (*Ring, error) {
	sl := s.slot(name)
	cached := sl.current.Load()
	if cached == nil {
		return s.refresh(name, sl)
	}
	if cached.since.Elapsed() < ReloadInterval {
		return cached.ring, nil
	}
	ctx, end := context.WithCancel(context.Background())
	defer end()
	own := &recheck{host.StartStopwatch(), func(limit time.Duration) { _ = host.Sleep(ctx, limit) }}
	if sl.recheck.CompareAndSwap(nil, own) {
		defer sl.recheck.Store(nil)
		return s.refresh(name, sl)
	}
	if other := sl.recheck.Load(); other != nil && cached.since.Elapsed() > staleAfter {
		other.wait(maxReloadWait - other.since.Elapsed())
	}
	return sl.current.Load().ring, nil
}

// refresh checks the file and updates the slot, unless another caller has just done so.
func (s *Store) refresh(name string, sl *slot) (*Ring, error) {
	sl.busy <- struct{}{}
	defer func() { <-sl.busy }()
	cached := sl.current.Load()
	if cached != nil && cached.since.Elapsed() < ReloadInterval {
		return cached.ring, nil
	}
	fresh, err := s.reload(name, cached)
	if err != nil {
		if cached == nil {
			return nil, err
		}
		s.report(name, err)
		stale := *cached // keep mtime and size: a repaired file is read as soon as it is seen
		stale.since = host.StartStopwatch()
		fresh = &stale
	}
	sl.current.Store(fresh)
	return fresh.ring, nil
}

// reload reads the file, unless it is unchanged since cached was loaded.
func (s *Store) reload(name string, cached *loaded) (*loaded, error) {
	file := path.Join(s.dir, name+".ring.gz")
	info, err := s.fs.Stat(file)
	if err != nil {
		return nil, swift.E("ring.Store", file, swift.Other, err)
	}
	fresh := &loaded{since: host.StartStopwatch(), mtime: info.ModTime(), size: info.Size()}
	if cached != nil && cached.mtime.Equal(fresh.mtime) && cached.size == fresh.size {
		fresh.ring = cached.ring
		return fresh, nil
	}
	// A file replaced between Stat and Load is read again at the next check.
	if fresh.ring, err = Load(s.fs, file); err != nil {
		return nil, err
	}
	if s.Check != nil {
		if err := s.Check(name, fresh.ring); err != nil {
			return nil, swift.E("ring.Store", file, swift.Invalid, err)
		}
	}
	if cached != nil {
		s.report(name, nil)
	}
	return fresh, nil
}

func (s *Store) report(name string, err error) {
	if s.Report != nil {
		s.Report(name, err)
	}
}

func (s *Store) slot(name string) *slot {
	s.mu.Lock()
	defer s.mu.Unlock()
	sl := s.mu.slots[name]
	if sl == nil {
		sl = &slot{busy: make(chan struct{}, 1)}
		s.mu.slots[name] = sl
	}
	return sl
}
