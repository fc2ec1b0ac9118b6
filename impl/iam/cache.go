package iam

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/lib/lru"
)

const (
	// MaxAge is the longest time for which a proxy that can read the records uses an outdated one.
	MaxAge = 10 * time.Second
	// refreshAge is the age at which one request reads a record again, while the others continue.
	refreshAge = MaxAge / 2
	// loadTimeout is less than MaxAge, because an entry's age counts from the beginning of its read.
	loadTimeout = 8 * time.Second
	// retryAge is how long the absence of a record, or a failure to read it, is remembered.
	retryAge = time.Second
	// maxMisses bounds the concurrent reads of names that are not cached, which anyone can cause.
	maxMisses = 32
	// maxQueued bounds the reads that wait for their turn, or have it.
	maxQueued = 32 * maxMisses
	// absentBytes bounds the memory for names that do not exist. They displace nothing else.
	absentBytes = 4 << 20
	entryBytes  = 256
)

// moment is a reading of a cache's stopwatch.
type moment = time.Duration

// cache holds values for at most MaxAge, or for its grace period while they cannot be loaded.
type cache[K comparable, V any] struct {
	grace  time.Duration
	clock  host.Stopwatch
	misses chan struct{}
	queued atomic.Int32

	mu              sync.Mutex
	present, absent entrySet[K, V]
	loads           map[K]*load[V]
}

type entry[V any] struct {
	value *V // nil if it does not exist
	read  moment
	bytes int
	// failed is when the last attempt to replace the entry ended, or zero.
	failed moment
	// err is why the value could not be read.
	err error
}

// load is a read in progress, which all requests for its key share. Its entry is valid once done is closed.
type load[V any] struct {
	done chan struct{}
	entry[V]
}

// loader returns a value, or nil if it does not exist, and the memory that it and its key take.
type loader[V any] func(context.Context) (value *V, bytes int, err error)

func newCache[K comparable, V any](grace time.Duration, bytes int) *cache[K, V] {
	return &cache[K, V]{
		grace: grace, clock: host.StartStopwatch(), misses: make(chan struct{}, maxMisses), loads: map[K]*load[V]{},
		present: entrySet[K, V]{limit: bytes}, absent: entrySet[K, V]{limit: absentBytes},
	}
}

// usable reports whether a request can use an entry without starting a load or waiting for one. loading says whether
// another request is already reading the entry again.
//
// An entry older than refreshAge makes one request read it again, while the others use it until MaxAge. After a failed
// read, it stays in use for the grace period, and one request tries again each retryAge.
func (c *cache[K, V]) usable(e entry[V], now moment, loading bool) bool {
	switch age := now - e.read; {
	case e.value == nil:
		return now-max(e.read, e.failed) < retryAge
	case age < refreshAge:
		return true
	case e.failed == 0, now-e.failed >= retryAge+loadTimeout: // an old failure does not show that the outage continues
		return loading && age < MaxAge
	default:
		return age < max(MaxAge, c.grace) && (loading || now-e.failed < retryAge)
	}
}

// assertFresh checks the limits on which revocation relies.
func (c *cache[K, V]) assertFresh(e entry[V], now moment) {
	if age := now - e.read; e.value != nil && age >= MaxAge {
		assert.That(e.failed != 0, "a record outlives MaxAge only after a read of it has failed", age)
		assert.That(age < c.grace, "no record is used after its grace period", age)
	}
}

func (c *cache[K, V]) assertStoredOnceLocked(key K) {
	_, present := c.present.Get(key)
	_, absent := c.absent.Get(key)
	assert.That(!present || !absent, "a record is not cached as both present and absent")
}

// get returns the value for a key, or nil if none exists, and the moment at which its read began. It uses the cached
// entry if that is fresh enough and was read at since or later; 0 accepts any. Otherwise it calls read, or waits for
// the request that is already doing so. If that read fails, get returns the cached value for as long as the grace
// period lasts.
func (c *cache[K, V]) get(ctx context.Context, key K, since moment, read loader[V]) (*V, moment, error) {
	for {
		c.mu.Lock()
		old, cached := c.present.Get(key)
		if !cached {
			old, cached = c.absent.Get(key)
		}
		l, now := c.loads[key], c.clock.Elapsed()
		cached = cached && old.read >= since
		if cached && c.usable(old, now, l != nil) {
			c.assertFresh(old, now)
			c.mu.Unlock()
			return old.value, old.read, old.err
		}
		if l == nil {
			l = &load[V]{done: make(chan struct{}), read: now, err: errors.New("the read has panicked")}
			c.loads[key] = l
			c.mu.Unlock()
			c.load(ctx, key, l, old.value == nil, read)
		} else {
			c.mu.Unlock()
		}
		select {
		case <-l.done:
		case <-ctx.Done():
			return nil, 0, ctx.Err()
		}
		switch {
		case l.err == nil && l.read >= since:
			return l.value, l.read, nil
		// The shared read began before since, so another is needed.
		case l.err == nil:
		case cached && old.value != nil && c.clock.Elapsed()-old.read < max(MaxAge, c.grace):
			return old.value, old.read, nil
		default:
			return nil, 0, l.err
		}
	}
}

var errBusy = errors.New("too many unknown keys are being looked up")

// load reads a value for all requests that wait for it, and so continues if the request that started it is canceled.
// miss says that no value is cached. Anyone can cause such reads by sending unknown keys, so they are limited by
// maxMisses and maxQueued, and fail with errBusy beyond that.
func (c *cache[K, V]) load(ctx context.Context, key K, l *load[V], miss bool, read loader[V]) {
	defer c.finish(key, l)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), loadTimeout)
	defer cancel()
	if miss {
		defer c.queued.Add(-1)
		if c.queued.Add(1) > maxQueued {
			l.err = errBusy
			return
		}
		select {
		case c.misses <- struct{}{}:
			defer func() { <-c.misses }()
		case <-ctx.Done():
			l.err = errBusy
			return
		}
	}
	l.value, l.bytes, l.err = read(ctx)
}

// finish stores the result of a load, and wakes the requests that wait for it. A failure does not replace a cached
// value, but is noted in its entry. Without a cached value, the error itself is cached.
func (c *cache[K, V]) finish(key K, l *load[V]) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer close(l.done)
	if c.loads[key] != l { // forget has been called
		return
	}
	delete(c.loads, key)
	defer c.assertStoredOnceLocked(key)
	switch old, cached := c.present.Get(key); {
	case l.err == nil && l.value != nil:
		assert.That(!cached || old.read <= l.read, "a cached record is never replaced by an earlier read")
		c.absent.Delete(key)
		c.present.store(key, l.entry)
	case l.err == nil:
		c.present.Delete(key)
		c.absent.store(key, l.entry)
	case cached:
		old.failed = c.clock.Elapsed()
		c.present.store(key, old)
	case l.err != errBusy: // it has cost no read, and does not know the size of its key
		c.absent.store(key, entry[V]{read: l.read, failed: c.clock.Elapsed(), bytes: l.bytes, err: l.err})
	}
}

// forget drops a key's entry, so that later requests read the value again. The result of a load in progress is not
// cached either, because it may predate the change that the caller has made.
func (c *cache[K, V]) forget(key K) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.present.Delete(key)
	c.absent.Delete(key)
	delete(c.loads, key)
}

// entrySet holds entries that take up to limit bytes together.
type entrySet[K comparable, V any] struct {
	lru.Cache[K, entry[V]]
	limit int
}

func (t *entrySet[K, V]) store(key K, e entry[V]) { t.Put(key, e, e.bytes+entryBytes, t.limit) }
