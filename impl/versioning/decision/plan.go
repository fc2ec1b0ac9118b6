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

func (p *plan) refuse(v Verdict) { p.refusal = cmp.Or(p.refusal, v) }

// add appends an effect. Object servers refuse one that replaces data if a proxy that uses no record has just locked that.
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

// verify makes the write void if it is finished late, and such a proxy has locked an object meanwhile.
func (p *plan) verify(o Object, target swift.Timestamp) {
	p.out.Effects = slices.Insert(p.out.Effects, 0, Effect{Action: Verify, Target: target, At: o.Modified})
}

// check evaluates the operation's condition on an object.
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

// destroy refuses the operation if Object Lock protects an object. Every step that deletes or replaces data calls it.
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

// eraseNulls deletes the null versions in the versions container, except one. A hidden one that has had a lock remains.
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

// vacate prepares the write at a timestamp that replaces the current object. A plain one is archived if versioning is enabled.
func (p *plan) vacate(at swift.Timestamp) {
	switch {
	case !p.cur.plain():
	case p.Suspended:
		p.destroy(p.cur, swift.Timestamp{})
	default:
		p.requireCopyable(p.cur)
		p.verify(p.cur, swift.Timestamp{})
		stamp := p.cur.Written // preserves Last-Modified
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

// moveLink makes the next version current. It is dated just after the state that it replaces, and so overtakes no upload.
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
