package decision

import (
	"net/http"
	"slices"

	"apus/impl/assert"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
)

// assertEffects checks what every list of effects guarantees, whichever rule has built it. It reads only
// versions that the rules have read, so it causes no request.
func (p *plan) assertEffects() {
	for i, e := range p.out.Effects {
		earlier, later := p.out.Effects[:i], p.out.Effects[i+1:]
		switch e.Action {
		case Verify:
			assert.That(i == 0 || earlier[i-1].Action == Verify, "a write becomes void only before its first change", p.Kind)
		case Link:
			stores := func(other Effect) bool {
				return other.Target == e.Source && (other.Action == List || other.Action == Copy)
			}
			assert.That(!slices.ContainsFunc(later, stores), "a version is listed before the link leads to it", p.Kind, e.Source)
			discards := func(other Effect) bool { return other.Action == Discard && other.Target == e.Source }
			assert.That(!slices.ContainsFunc(later, discards), "a write does not discard the version that it makes current", e.Source)
		case Erase:
			p.assertErasable(e.Target, earlier)
		case Post:
			p.assertKeepsLock(e)
		case Discard:
			assert.That(len(later) == 0, "a staged version is discarded last, so its tombstone shows that the write has finished", p.Kind)
		}
		if p.replacesCurrent(e) {
			p.assertReplaceable(e, earlier)
		}
	}
}

// replacesCurrent reports whether an effect stores a link, a tombstone or other data under the key's name.
func (p *plan) replacesCurrent(e Effect) bool {
	if e.Action == Copy {
		return p.Suspended
	}
	return e.Target.IsZero() && (e.Action == Link || e.Action == Erase)
}

// assertReplaceable checks an effect that replaces the current object.
func (p *plan) assertReplaceable(e Effect, earlier []Effect) {
	assert.That(e.Action == Copy || e.At.After(p.cur.Modified), "a link or tombstone is dated after what it replaces", p.Kind, e.At, p.cur.Modified)
	if archives := func(other Effect) bool { return other.Action == Archive }; !p.cur.plain() || slices.ContainsFunc(earlier, archives) {
		return
	}
	assert.That(p.Suspended || p.Kind == Remove, "while versioning is enabled, a plain object is archived before it is replaced", p.Kind)
	assert.That(!p.protected(p.cur), "a locked plain object is not replaced", p.Kind)
}

// assertErasable checks an effect that deletes the version id. earlier are the effects before it.
func (p *plan) assertErasable(id swift.Timestamp, earlier []Effect) {
	if id.IsZero() {
		return
	}
	assert.That(!p.protected(p.key.Version(id)), "a locked version is not deleted", p.Kind, id)
	assert.That(!p.cur.linksTo(id) || slices.ContainsFunc(earlier, p.replacesCurrent), "a version is deleted after the link has left it", p.Kind, id)
}

// assertKeepsLock checks that a Post effect does not weaken Object Lock. A link is exempt, because its metadata has no
// lock.
func (p *plan) assertKeepsLock(e Effect) {
	o := p.cur
	if !e.Target.IsZero() {
		o = p.key.Version(e.Target)
	}
	assert.That(o.Linked || objectlock.CheckChange(o.Metadata, http.Header(e.Header), p.Bypass, p.now) == nil, "new metadata does not weaken a lock", e.Target)
}

// protected reports whether Object Lock forbids this operation to delete or replace o.
func (p *plan) protected(o Object) bool {
	return o.Exists && objectlock.Of(o.Metadata).Protects(p.Bypass, p.now)
}
