// Package lru is a bounded cache that evicts the least recently used entries.
//
// Each entry has a cost, such as its size in bytes, because clients control the size of most of
// what apus caches. The cache has no clock and starts no goroutine, and its evictions depend
// only on the order of the calls, so a simulation can replay them.
package lru

import (
	"container/list"
	"sync"

	"apus/impl/assert"
)

// Cache maps keys to values. The zero value is an empty cache, ready for concurrent use.
type Cache[K comparable, V any] struct {
	mu      sync.Mutex
	entries map[K]*list.Element
	recent  list.List // of *entry[K, V], most recently used first
	cost    int
}

type entry[K comparable, V any] struct {
	key   K
	value V
	cost  int
}

// Get returns the value of key, and marks it as the most recently used.
func (c *Cache[K, V]) Get(key K) (value V, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	element, ok := c.entries[key]
	if !ok {
		return value, false
	}
	c.recent.MoveToFront(element)
	return element.Value.(*entry[K, V]).value, true
}

// Put replaces the value of key, and evicts entries until the total cost is at most limit. If
// cost alone exceeds limit, Put only deletes key, and returns false.
func (c *Cache[K, V]) Put(key K, value V, cost, limit int) (stored bool) {
	assert.That(cost > 0, "every entry of a cache has a cost")
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deleteLocked(key)
	if cost > limit {
		return false
	}
	for c.cost+cost > limit {
		c.deleteLocked(c.recent.Back().Value.(*entry[K, V]).key)
	}
	if c.entries == nil {
		c.entries = map[K]*list.Element{}
	}
	c.entries[key] = c.recent.PushFront(&entry[K, V]{key, value, cost})
	c.cost += cost
	assert.That(len(c.entries) == c.recent.Len() && c.cost >= cost, "a cache accounts for each entry once")
	return true
}

// Delete removes key, if it is present.
func (c *Cache[K, V]) Delete(key K) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deleteLocked(key)
}

func (c *Cache[K, V]) deleteLocked(key K) {
	if element, ok := c.entries[key]; ok {
		c.cost -= c.recent.Remove(element).(*entry[K, V]).cost
		delete(c.entries, key)
	}
}

// Len returns the number of entries.
func (c *Cache[K, V]) Len() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.entries)
}

// Cost returns the total cost of the entries.
func (c *Cache[K, V]) Cost() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cost
}
