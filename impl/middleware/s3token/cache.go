package s3token

import (
	"sync"
	"time"

	"apus/impl/host"
	"apus/impl/web"
)

// entry is what Keystone has said about an access key. It is immutable once cached.
type entry struct {
	user     *user
	secret   string         // empty if Keystone has refused to reveal it
	age      host.Stopwatch // since before Keystone was asked
	lifetime time.Duration  // of the token that described the user
}

// signed reports whether the entry, which may be nil, has the secret that made a signature.
func (e *entry) signed(p *web.Proof) bool { return e != nil && e.secret != "" && p.Check(e.secret) }

// generationKeys is the number of access keys in each of the two generations of a cache.
const generationKeys = 10_000

// cache holds entries by access key. Only a valid signature adds one. When the young generation
// is full or has expired entries, it replaces the old one.
type cache struct {
	lifetime time.Duration
	mu       struct {
		sync.RWMutex
		young, old map[string]*entry
		youngAge   host.Stopwatch
	}
}

// get returns the entry of an access key, or nil if there is none or it has expired.
func (c *cache) get(accessKey string) *entry {
	c.mu.RLock()
	defer c.mu.RUnlock()
	e, ok := c.mu.young[accessKey]
	if !ok {
		e = c.mu.old[accessKey]
	}
	if e == nil || e.age.Elapsed() >= min(c.lifetime, e.lifetime) {
		return nil
	}
	return e
}

// set replaces the entry of an access key. e may be nil.
func (c *cache) set(accessKey string, e *entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.young == nil || len(c.mu.young) >= generationKeys || c.mu.youngAge.Elapsed() >= c.lifetime {
		c.mu.young, c.mu.old, c.mu.youngAge = map[string]*entry{}, c.mu.young, host.StartStopwatch()
	}
	c.mu.young[accessKey] = e
}
