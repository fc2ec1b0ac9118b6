// Package parsecache keeps the parsed forms of bucket settings, which every request would otherwise parse again.
package parsecache

import "apus/impl/lib/lru"

const (
	// maxBytes bounds the source text of the entries of a Cache.
	maxBytes = 2 << 20
	// entryBytes is charged for each entry, and so bounds their number.
	entryBytes = 512
)

// Cache maps stored text to its parsed form, which callers must not modify. The text is
// the key, so entries are never stale. The zero value is ready for concurrent use.
type Cache[T any] struct{ entries lru.Cache[cacheKey, *T] }

type cacheKey struct{ bucket, stored string }

// Get returns the cached value, or that of parse, which also returns the size of its source text.
func (c *Cache[T]) Get(bucket, stored string, parse func() (*T, int, error)) (*T, error) {
	key := cacheKey{bucket, stored}
	if value, ok := c.entries.Get(key); ok {
		return value, nil
	}
	value, size, err := parse()
	if err != nil {
		return nil, err
	}
	c.entries.Put(key, value, min(size+entryBytes, maxBytes), maxBytes) // even the largest setting is cached
	return value, nil
}
