package s3token

import (
	"time"

	"apus/impl/host"
	"apus/impl/lib/lru"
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

// maxCachedKeys is the number of access keys in a cache.
const maxCachedKeys = 20_000

// cache holds entries by access key. Only a valid signature adds one.
type cache struct {
	lifetime time.Duration
	entries  lru.Cache[string, *entry]
}

// get returns the entry of an access key, or nil if there is none or it has expired.
func (c *cache) get(accessKey string) *entry {
	e, _ := c.entries.Get(accessKey)
	if e == nil || e.age.Elapsed() >= min(c.lifetime, e.lifetime) {
		return nil
	}
	return e
}

// set replaces the entry of an access key. e may be nil.
func (c *cache) set(accessKey string, e *entry) {
	c.entries.Put(accessKey, e, 1, maxCachedKeys)
}
