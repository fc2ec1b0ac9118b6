package signature

import "sync"

// KeyCache remembers version 4 signing keys, whose derivation takes four times as long as checking a
// signature. The zero value is ready to use, and a nil KeyCache remembers nothing.
type KeyCache struct {
	mu   sync.RWMutex
	keys map[keyInputs][]byte
}

// keyInputs holds everything that a signing key depends on, so an entry cannot become stale.
type keyInputs struct{ secret, scope string }

const (
	maxCachedKeys  = 4096 // a full KeyCache starts again
	maxCachedScope = 128  // clients choose the region in the scope
)

// verify checks a signature with the signing key for in, which it takes from the cache or derives. It returns the key
// if the signature is valid, and otherwise nil. Only the key of a valid signature is cached, so a client that lacks the
// secret cannot fill the cache.
func (c *KeyCache) verify(in keyInputs, signed link) []byte {
	key := c.get(in)
	cached := key != nil
	if !cached {
		key = deriveKey(in.secret, in.scope)
	}
	if !equal(signV4(key, signed.text), signed.signature) {
		return nil
	}
	if !cached {
		c.put(in, key)
	}
	return key
}

func (c *KeyCache) get(in keyInputs) []byte {
	if c == nil {
		return nil
	}
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.keys[in]
}

func (c *KeyCache) put(in keyInputs, key []byte) {
	if c == nil || len(in.scope) > maxCachedScope {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.keys == nil || len(c.keys) >= maxCachedKeys {
		c.keys = map[keyInputs][]byte{}
	}
	c.keys[in] = key
}
