package authtoken

import (
	"strings"
	"sync"
	"time"

	"apus/impl/host"
)

// localCache keeps entries in the process. When it is full it evicts the oldest, which are also
// the next to expire, so that a hit needs only a read lock.
type localCache struct {
	maxBytes int
	mu       struct {
		sync.RWMutex
		items map[string]*item
		queue []*item // oldest first; includes replaced items
		bytes int     // of the queue
	}
}

type item struct {
	key   string
	entry *entry
	age   host.Stopwatch
	keep  time.Duration
}

// itemOverhead is the approximate size of an item with its places in the map and the queue.
const itemOverhead = 160

func (it *item) fresh() bool { return it.age.Elapsed() < it.keep }

func (it *item) size() int {
	if it.entry == nil {
		return itemOverhead + len(it.key)
	}
	return itemOverhead + len(it.key) + it.entry.size
}

func newLocalCache(maxBytes int) *localCache {
	c := &localCache{maxBytes: maxBytes}
	c.mu.items = map[string]*item{}
	return c
}

func (c *localCache) get(key string) (*entry, bool) {
	c.mu.RLock()
	it := c.mu.items[key]
	c.mu.RUnlock()
	if it == nil || !it.fresh() {
		return nil, false
	}
	return it.entry, true
}

// put stores e, which may be nil, until age reaches keep.
func (c *localCache) put(key string, e *entry, age host.Stopwatch, keep time.Duration) {
	it := &item{strings.Clone(key), e, age, keep} // key may be part of a request's whole header
	if !it.fresh() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.items[it.key], c.mu.queue = it, append(c.mu.queue, it)
	c.mu.bytes += it.size()
	for len(c.mu.queue) > 0 && (c.mu.bytes > c.maxBytes || !c.mu.queue[0].fresh()) {
		oldest := c.mu.queue[0]
		c.mu.queue[0], c.mu.queue = nil, c.mu.queue[1:]
		c.mu.bytes -= oldest.size()
		if c.mu.items[oldest.key] == oldest {
			delete(c.mu.items, oldest.key)
		}
	}
}
