package effect

import (
	"net/http"
	"strings"
	"sync"
)

// Permit records what a client's request has been authorized to do. The sub-requests that filters send for it with their
// own rights must stay inside, so a filter that omits a check fails instead of acting. The zero value permits nothing.
// A Permit is safe for concurrent use.
type Permit struct {
	mu sync.Mutex
	// Most requests concern one key, which needs no map.
	firstKey Target
	first    permission
	others   map[Target]*permission
}

// permission is what a permit holds for one key, or for the keys with a prefix that ends in a slash.
type permission struct {
	reads, changes bool
	// expected describes the objects for which the key has been authorized; see [Permit.Expect].
	expected func(http.Header) bool
	// opens reports whether the client may see an object of the key; see [Permit.Guard].
	opens func(http.Header) bool
}

func (p *permission) allows(changes bool) bool {
	if changes {
		return p.changes
	}
	return p.reads
}

// Add permits reading a key, or else changing it.
func (p *Permit) Add(on Target, changes bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	have := p.ensureLocked(on)
	have.reads, have.changes = have.reads || !changes, have.changes || changes
	if changes && have != &p.first {
		p.ensureLocked(on.bucket()).changes = true
	}
}

// Covers reports whether reading a key, or changing it, is permitted. Filters keep their own state in a bucket's
// settings and in its versions container, so a permitted change of any of its keys covers those.
func (p *Permit) Covers(on Target, changes bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if on.Key == "" {
		have := p.others[on.bucket()]
		return !changes || have != nil && have.changes || p.first.changes && p.firstKey.bucket() == on.bucket()
	}
	allows := func(key Target) bool {
		have := p.findLocked(key)
		return have != nil && have.allows(changes)
	}
	if on = on.Current(); allows(on) {
		return true
	}
	for on.Prefix = true; on.Key != ""; on.Key = on.Key[:len(on.Key)-1] {
		if strings.HasSuffix(on.Key, "/") && allows(on) {
			return true
		}
	}
	return false
}

// Expect records that a key may be read only because of its object's metadata. A later read can find another
// object, after an overwrite or on a stale replica. matches reports whether a header is of such an object as the first.
func (p *Permit) Expect(on Target, matches func(http.Header) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ensureLocked(on).expected = matches
}

// Accepts reports whether a read has found what Expect has described. A request that changes the key can find anything.
func (p *Permit) Accepts(on Target, object http.Header) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	have := p.findLocked(on.Current())
	return have == nil || have.expected == nil || have.changes || have.expected(object)
}

// Guard records that the right to read a key does not extend to every object that the key may have. opens reports whether it
// extends to the object with a header. The decision thus rests on the very response that the client would get.
func (p *Permit) Guard(on Target, opens func(http.Header) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ensureLocked(on).opens = opens
}

// Guards reports whether a key has a guard.
func (p *Permit) Guards(on Target) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	have := p.findLocked(on.Current())
	return have != nil && have.opens != nil
}

// Opens reports whether the guard of a key, if it has one, lets the client see an object.
func (p *Permit) Opens(on Target, object http.Header) bool {
	var opens func(http.Header) bool
	p.mu.Lock()
	if have := p.findLocked(on.Current()); have != nil {
		opens = have.opens
	}
	p.mu.Unlock() // opens may authorize again
	return opens == nil || opens(object)
}

func (p *Permit) findLocked(key Target) *permission {
	if key == p.firstKey {
		return &p.first
	}
	return p.others[key]
}

func (p *Permit) ensureLocked(on Target) *permission {
	key := on.Current()
	if key.Prefix = on.Prefix; p.firstKey == (Target{}) {
		p.firstKey = key
	}
	have := p.findLocked(key)
	if have == nil {
		if have = new(permission); p.others == nil {
			p.others = map[Target]*permission{}
		}
		p.others[key] = have
	}
	return have
}
