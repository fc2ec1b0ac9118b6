package decision

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"time"

	"apus/impl/queue/expiry"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// plan is one call of Decide. This file has the steps that its rules share.
type plan struct {
	Op
	key Key
	cur Object
	now time.Time
	out Outcome
	// refusal is the first reason that a step has found to refuse the operation. It overrides the rule's verdict.
	refusal Verdict
}

// refuse makes Decide refuse the operation with v, unless an earlier step has refused it. The rule continues to run.
func (p *plan) refuse(v Verdict) { p.refusal = cmp.Or(p.refusal, v) }

// add appends an effect. A proxy that uses no record, such as one of an earlier release, may lock an object after this
// decision has read it. So a Link or Erase names the lock guards (objectlock.GuardHeader) that the decision has seen on
// the object that it replaces, and object servers refuse it if they have a newer one.
func (p *plan) add(e Effect) {
	if e.Action == Link || e.Action == Erase {
		replaced := p.cur
		if !e.Target.IsZero() {
			replaced = p.key.Version(e.Target)
		}
		h := merged(http.Header(e.Header))
		objectlock.SetCheckedAgainst(h, replaced.Metadata.Values(objectlock.GuardHeader))
		e.Header = Header(h)
	}
	p.out.Effects = append(p.out.Effects, e)
}

// verify puts a Verify effect for the object o before all other effects. If another request finishes this write later,
// and a proxy that uses no record has locked o meanwhile, the write becomes void before it has changed anything.
func (p *plan) verify(o Object, target swift.Timestamp) {
	p.out.Effects = slices.Insert(p.out.Effects, 0, Effect{Action: Verify, Target: target, At: o.Modified})
}

// check evaluates the operation's condition on an object. It returns Done if the condition holds, and otherwise the
// refusal.
func (p *plan) check(o Object) Verdict {
	c := p.If
	matches := func(list string) bool { return o.Exists && web.MatchesAny(list, []string{o.ETag}) }
	equals := func(want string, have int64) bool { return want == "" || want == strconv.FormatInt(have, 10) }
	deleteAt, _ := expiry.ParseSeconds(o.Metadata.Get("X-Delete-At"))
	switch {
	case !o.Exists && c.Match+c.Size+c.Modified != "":
		return NotFound
	case !o.Exists:
		return Done
	case o.Unreadable && !o.Linked && c.Match+c.NoneMatch != "":
		return Unreadable
	case c.Match != "" && !matches(c.Match), matches(c.NoneMatch) && c.NoneMatch != "":
		return ConditionFailed
	case !equals(c.Size, o.Size), !equals(c.Modified, o.Written.CeilSeconds()), !equals(c.DeleteAt, deleteAt):
		return ConditionFailed
	case !c.Written.IsZero() && c.Written != o.Written:
		return ConditionFailed
	}
	return Done
}

// destroy must be called by every step that deletes or replaces data. It does not delete o itself. It refuses the
// operation if Object Lock protects o, and adds the Verify effect that repeats this check if the write is finished
// late.
func (p *plan) destroy(o Object, target swift.Timestamp) {
	if !o.Exists || o.Linked {
		return
	}
	if objectlock.Of(o.Metadata).Protects(p.Bypass, p.now) {
		p.out.Err = objectlock.ErrLocked
		p.refuse(Locked)
	}
	p.verify(o, target)
}

// erase deletes a version. It also writes the tombstone of one that does not exist, whose row may remain.
func (p *plan) erase(v Object) {
	p.destroy(v, v.ID)
	p.add(Effect{Action: Erase, Target: v.ID, At: p.after(v.Floor)})
}

// eraseNulls deletes the null versions in the versions container, other than except. It spares a hidden one, which is
// not the null version that clients see, if that has a retention or a legal hold, even one that has ended.
func (p *plan) eraseNulls(except swift.Timestamp) {
	for i, id := range p.key.Nulls() {
		if id == except {
			continue
		}
		v := p.key.Version(id)
		hidden := i > 0 || p.cur.plain()
		if hadLock := v.Metadata.Get(objectlock.RetentionHeader)+v.Metadata.Get(objectlock.HoldHeader) != ""; !hidden || !hadLock {
			p.erase(v)
		}
	}
}

// vacate prepares for a write with the timestamp at that replaces the current object. Only a plain object needs this.
// With versioning enabled, it is archived as a version. With versioning suspended it will be lost, so Object Lock must
// allow that.
func (p *plan) vacate(at swift.Timestamp) {
	switch {
	case !p.cur.plain():
	case p.Suspended:
		p.destroy(p.cur, swift.Timestamp{})
	default:
		p.requireCopyable(p.cur)
		p.verify(p.cur, swift.Timestamp{})
		stamp := p.cur.Written // preserves Last-Modified
		// The copy must supersede an earlier copy or a tombstone under the same ID.
		if earlier := p.key.Version(p.cur.ID); !earlier.Modified.IsZero() {
			stamp = swift.NewTimestamp(max(stamp.Ticks(), earlier.Floor.Ticks())+1, 0)
		}
		p.add(Effect{Action: Archive, Target: p.cur.ID, Source: at, At: stamp, Null: p.S3})
	}
}

// requireCopyable refuses an operation whose copy of an object would fail for good, and so block the key.
func (p *plan) requireCopyable(o Object) {
	if o.Unreadable {
		p.refuse(Unreadable)
	} else if o.TooLarge {
		p.refuse(TooLarge)
	}
}

// keepOneNull deletes the null versions that a new version or delete marker replaces.
func (p *plan) keepOneNull() {
	if p.Suspended {
		p.eraseNulls(p.out.ID)
	} else if p.S3 && p.cur.plain() { // it has become the null version in the versions container
		p.eraseNulls(p.cur.ID)
	}
}

// link makes a version current on behalf of a client, with the client's metadata.
func (p *plan) link(v Object, at swift.Timestamp) {
	p.add(Effect{Action: Link, Source: v.ID, At: at.Link(), Header: expiringAfter(merged(p.Header, v.Link), at)})
}

// moveLink makes next the current version, or removes the key's object if next is a delete marker or does not exist.
// The write is dated just after the state that it replaces, and so overtakes no upload in progress.
func (p *plan) moveLink(next Object) {
	at := p.cur.Floor
	if p.cur.Modified.IsZero() { // the tombstone has been reclaimed, but its row may not be
		at = p.after(at)
	}
	switch {
	case next.Exists && next.Unreadable:
		p.refuse(Unreadable)
	case next.Exists && !next.Marker:
		p.add(Effect{Action: Link, Source: next.ID, At: at.MovedLink(0), Header: Header(next.Link)})
		p.out.Current = next.ID
	case p.cur.Exists:
		p.add(Effect{Action: Erase, At: swift.TombstoneAfter(at, p.now)})
	}
}

// merged returns a new header with the fields of all headers. Later ones take precedence.
func merged(headers ...http.Header) http.Header {
	all := http.Header{}
	for _, h := range headers {
		maps.Copy(all, h)
	}
	return all
}

// expiringAfter postpones an X-Delete-At that has passed during the request, because object servers refuse such a write.
func expiringAfter(h http.Header, at swift.Timestamp) Header {
	if seconds, ok := expiry.ParseSeconds(h.Get("X-Delete-At")); ok && seconds <= at.CeilSeconds() {
		h.Set("X-Delete-At", expiry.FormatTime(max(seconds, at.Ticks()/swift.TicksPerSecond+1)))
	}
	return Header(h)
}

// written returns Outcome.Written.
func (p *plan) written() swift.Timestamp {
	at := p.cur.Written
	if p.out.Verdict == Outdated {
		at = p.Timestamp
	}
	for _, e := range p.out.Effects {
		if e.Target.IsZero() && (e.Action == Link || e.Action == Erase || e.Action == Copy) {
			at = e.At
		}
	}
	return at
}
