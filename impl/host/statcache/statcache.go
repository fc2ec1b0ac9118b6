// Package statcache caches what has been read from a file or directory for as long as it keeps its
// [host.Version]. Every hit is validated by a Stat, so changes by other processes are seen at once.
//
// A value is cached by its third read within MaxAge. A name that is read less often costs no extra system call.
package statcache

import (
	"sync"
	"time"

	"apus/impl/host"
)

const (
	// maxEntries bounds a cache, which is emptied when it is full.
	maxEntries = 4096
	// uncachedReads is the number of reads within MaxAge that are only counted.
	uncachedReads = 2
	// MaxAge bounds the time for which a cached value hides bit rot or the shutdown of an ext4 file system,
	// which change no version.
	MaxAge = 10 * time.Second
)

// Cache maps paths to values, which callers must not modify. The zero value is ready for concurrent use.
type Cache[V any] struct {
	mu      sync.Mutex
	entries map[string]entry[V]
}

type entry[V any] struct {
	value   *V // nil while reads are only counted
	reads   int
	version host.Version
	age     host.Stopwatch
}

// Get returns the cached value if it is current. Otherwise the caller reads the value, and may then
// pass it to Put with the returned version.
func (c *Cache[V]) Get(fsys host.FS, name string) (value *V, version host.Version) {
	e := c.lookUp(name)
	if e.reads < uncachedReads {
		return nil, version
	}
	version = host.VersionOf(fsys, name)
	if e.value != nil && e.version == version {
		return e.value, version
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.entries, name)
	return nil, version
}

// Peek returns the cached value, which may be outdated, or nil.
func (c *Cache[V]) Peek(name string) *V { return c.lookUp(name).value }

// Put stores a value that was read after Get had returned version. It drops a value that may be from a later
// version, because a remount can bring the earlier one back.
func (c *Cache[V]) Put(fsys host.FS, name string, version host.Version, value V) {
	e := c.lookUp(name)
	if e.reads == 0 {
		e.age = host.StartStopwatch()
	}
	e.value, e.reads = nil, e.reads+1
	if version != (host.Version{}) && version == host.VersionOf(fsys, name) {
		e = entry[V]{new(value), uncachedReads, version, host.StartStopwatch()}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries == nil {
		c.entries = map[string]entry[V]{}
	} else if len(c.entries) >= maxEntries {
		clear(c.entries)
	}
	c.entries[name] = e
}

// lookUp returns the zero value for a missing or expired entry.
func (c *Cache[V]) lookUp(name string) entry[V] {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e, ok := c.entries[name]; ok && e.age.Elapsed() < MaxAge {
		return e
	}
	return entry[V]{}
}
