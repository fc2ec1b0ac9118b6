package info

import (
	"bytes"
	"context"
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"time"

	"apus/impl/assert"
	"apus/impl/lib/lru"
	"apus/impl/perturb"
	"apus/impl/policy"
	"apus/impl/web"
)

// Common holds the settings and state shared by all requests to one proxy.
type Common struct {
	// SkipAccount and SkipContainer are the fractions of lookups, from 0 to 1, that bypass the
	// shared cache, so that even a constantly used entry is refreshed.
	SkipAccount, SkipContainer float64
	// SkipNamespaces is the same for the updating namespaces of sharded containers.
	SkipNamespaces float64
	// Policies tells which containers are strongly consistent. It may be nil.
	Policies *policy.Set

	decodeCache decodeCache
	leases      leases
}

// Begin attaches c to a request. Call it once, when the request arrives.
func Begin(req *web.Request, c *Common) { cacheOf(req).common = c }

// Metric names for the outcomes of a shared cache lookup.
const (
	cacheMiss     = "miss"
	cacheSkipped  = "skip"
	cacheDisabled = "disabled"
)

// useCache reports whether to query the shared cache, and returns the metric name to use if
// that yields no entry.
func useCache(req *web.Request, container bool) (use bool, state string) {
	switch {
	case req.Meta.Cache == nil:
		return false, cacheDisabled
	case skipCache(req, container), perturb.InfoCacheSkipped.Taken():
		return false, cacheSkipped
	}
	return true, cacheMiss
}

// cachedAccount returns an account's entry in the shared cache, or nil if there is none or the
// cache is bypassed.
func cachedAccount(ctx context.Context, req *web.Request, key string) (entry []byte, state string) {
	use, state := useCache(req, false)
	if !use {
		return nil, state
	}
	if v, ok := cacheOf(req).prefetched.get(key); ok {
		return v, state
	}
	entry, _ = req.Meta.Cache.Get(ctx, key)
	return entry, state
}

// cachedContainer returns a container's entry in the shared cache. Callers usually need the
// account next, so it prefetches that entry too.
func cachedContainer(ctx context.Context, req *web.Request, key, account string) (entry []byte, state string) {
	use, state := useCache(req, true)
	if !use {
		return nil, state
	}
	if _, known := cacheOf(req).accounts.get(account); known {
		entry, _ = req.Meta.Cache.Get(ctx, key)
		return entry, state
	}
	v := req.Meta.Cache.GetEach(ctx, key, account)
	cacheOf(req).prefetched.set(account, v[1])
	return v[0], state
}

func skipCache(req *web.Request, container bool) bool {
	c := cacheOf(req).common
	switch {
	case c == nil:
		return false
	case container:
		return withProbability(c.SkipContainer)
	}
	return withProbability(c.SkipAccount)
}

// withProbability returns true with probability p.
func withProbability(p float64) bool { return p > 0 && rand.Float64() < p }

func storeShared(ctx context.Context, req *web.Request, key string, v any, ttl time.Duration) {
	if req.Meta.Cache == nil || ttl <= 0 {
		return
	}
	if b, err := json.Marshal(v); err == nil {
		_ = req.Meta.Cache.Set(ctx, key, b, ttl) // on failure it is simply looked up again
	}
}

// decoded returns the decoded entry, or nil if it is invalid. Entries rarely change, so
// results are memoized by their bytes.
func decoded[T any](req *web.Request, key string, entry []byte, decode func([]byte) *T) *T {
	c := cacheOf(req).common
	if c == nil {
		return decode(entry)
	}
	if v, ok := c.decodeCache.find(key, entry).(*T); ok {
		if assert.Thorough() {
			assert.That(reflect.DeepEqual(v, decode(entry)), "no request modifies shared info", key)
		}
		return v
	}
	v := decode(entry)
	if v != nil {
		c.decodeCache.add(key, entry, v)
	}
	return v
}

// decodeCache memoizes decoded shared cache entries.
type decodeCache struct {
	entries lru.Cache[string, decodedEntry]
}

// decodedEntry is a decoded value and the bytes it came from.
type decodedEntry struct {
	entry []byte
	value any
}

// Limits of a decodeCache: the number of entries, and the bytes of their keys and raw values.
// An entry takes about 1 KiB, but clients control the length of names.
const (
	maxDecodedEntries = 8192
	maxDecodedBytes   = 8 << 20
)

func (r *decodeCache) find(key string, entry []byte) any {
	have, ok := r.entries.Get(key)
	if !ok || !bytes.Equal(have.entry, entry) {
		return nil
	}
	return have.value
}

func (r *decodeCache) add(key string, entry []byte, value any) {
	const minCost = maxDecodedBytes / maxDecodedEntries
	r.entries.Put(key, decodedEntry{entry, value}, max(len(key)+len(entry), minCost), maxDecodedBytes)
}
