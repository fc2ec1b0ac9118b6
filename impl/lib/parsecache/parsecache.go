// Package parsecache keeps the parsed forms of bucket settings, which every request would otherwise parse again.
package parsecache

import "sync"

const (
	// generationBytes bounds the source text of one generation of a Cache.
	generationBytes = 1 << 20
	// entryBytes is charged for each entry, and so bounds their number.
	entryBytes = 512
)

// Cache maps stored text to its parsed form, which callers must not modify. The text is
// the key, so entries are never stale. When the young generation is full it replaces the old
// one, and the entries that were not used in the meantime are dropped.
type Cache[T any] struct {
	mu         sync.Mutex
	young, old map[cacheKey]cacheEntry[T]
	youngBytes int
}

type cacheKey struct{ bucket, stored string }

type cacheEntry[T any] struct {
	value *T
	bytes int
}

// Get returns the cached value, or that of parse, which also returns the size of its source text.
func (c *Cache[T]) Get(bucket, stored string, parse func() (*T, int, error)) (*T, error) {
	key := cacheKey{bucket, stored}
	c.mu.Lock()
	entry, found := c.young[key]
	if !found {
		if entry, found = c.old[key]; found {
			c.addLocked(key, entry)
		}
	}
	c.mu.Unlock()
	if found {
		return entry.value, nil
	}
	value, size, err := parse()
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.addLocked(key, cacheEntry[T]{value, size + entryBytes})
	return value, nil
}

func (c *Cache[T]) addLocked(key cacheKey, entry cacheEntry[T]) {
	if c.young == nil || c.youngBytes+entry.bytes > generationBytes {
		c.young, c.old, c.youngBytes = map[cacheKey]cacheEntry[T]{}, c.young, 0
	}
	c.young[key] = entry
	c.youngBytes += entry.bytes
}
