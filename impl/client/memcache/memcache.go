// Package memcache implements the proxies' cache. [Local] stores entries in the process, and
// [Client] stores them in memcached servers as Swift does.
//
// The proxy uses the cache on almost every request, and the client is custom for three
// reasons: Python Swift proxies must find the same entries on the same servers of the hash
// ring; concurrent gets are batched into one command; and all I/O goes through [host.Net], so
// that it can be simulated.
package memcache

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"apus/impl/host"
	"apus/impl/lib/lru"
)

// entryOverhead is the estimated size of an entry in addition to its key and value.
const entryOverhead = 200

// Local is an in-process cache. When it is full, it evicts the least recently used entries.
type Local struct {
	max   int
	clock host.Clock

	mu      sync.Mutex // makes Incr and the deletion of an expired entry atomic
	entries lru.Cache[string, entry]
}

type entry struct {
	value   []byte
	expires time.Time // zero: never
}

// NewLocal returns a cache that holds up to about maxBytes.
func NewLocal(maxBytes int64, clock host.Clock) *Local {
	return &Local{max: int(maxBytes), clock: clock}
}

// Get returns the value of key, unless it has expired or been evicted. The caller must not
// modify it.
func (c *Local) Get(_ context.Context, key string) ([]byte, bool) {
	now := c.clock.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	e, ok := c.getLocked(key, now)
	return e.value, ok
}

// GetEach calls Get for each key.
func (c *Local) GetEach(ctx context.Context, keys ...string) [][]byte {
	values := make([][]byte, len(keys))
	for i, key := range keys {
		values[i], _ = c.Get(ctx, key)
	}
	return values
}

var errLarge = errors.New("memcache: the value is larger than the cache")

// Set stores a copy of value.
func (c *Local) Set(_ context.Context, key string, value []byte, ttl time.Duration) error {
	e := entry{value: append([]byte(nil), value...)}
	if ttl > 0 {
		e.expires = c.clock.Now().Add(ttl)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.putLocked(key, e) {
		return errLarge
	}
	return nil
}

// Delete removes key.
func (c *Local) Delete(_ context.Context, key string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries.Delete(key)
}

const decimal = 10

// Incr adds delta to a counter. The counter is stored as decimal digits, as in memcached.
func (c *Local) Incr(_ context.Context, key string, delta int64, ttl time.Duration) (int64, error) {
	now := c.clock.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	e, ok := c.getLocked(key, now)
	if !ok {
		e.value = []byte("0")
		if ttl > 0 {
			e.expires = now.Add(ttl)
		}
	}
	n, err := strconv.ParseInt(string(e.value), decimal, 64)
	if err != nil {
		return 0, fmt.Errorf("memcache: value of %q is not a counter", key)
	}
	n = max(0, n+delta)
	e.value = strconv.AppendInt(nil, n, decimal) // readers may hold the old one
	c.putLocked(key, e)
	return n, nil
}

// getLocked returns the entry of key. It deletes one that has expired.
func (c *Local) getLocked(key string, now time.Time) (entry, bool) {
	e, ok := c.entries.Get(key)
	if ok && !e.expires.IsZero() && !now.Before(e.expires) {
		c.entries.Delete(key)
		return entry{}, false
	}
	return e, ok
}

func (c *Local) putLocked(key string, e entry) (stored bool) {
	return c.entries.Put(key, e, len(key)+len(e.value)+entryOverhead, c.max)
}
