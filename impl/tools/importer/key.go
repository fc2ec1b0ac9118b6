package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"

	"apus/impl/client/s3"
	"apus/impl/replicate/copier"
	"apus/impl/s3/imports"
	"apus/impl/swift"
)

// difference is how a comparison has found a key to differ.
type difference string

func (d difference) Error() string { return string(d) }

var (
	// errUnconfirmed means that the listings suggest a deletion or a difference, which only a read of the key itself can confirm.
	errUnconfirmed = errors.New("the key must be read again")
	errListedOnly  = errors.New("the source lists the key, but does not have all that it lists")
	// errReplan means that an attempt has learnt something that changes its plan.
	errReplan = errors.New("the plan for the key has changed")
)

const (
	// maxChanges is how often a pass starts again with a key that changes at the source, before it leaves that to the next.
	maxChanges = 3
	// maxTaken limits the timestamps that are tried for a key, beyond two for each version.
	maxTaken = 100
)

// equalizer makes one key equal.
type equalizer struct {
	*pass
	key
	dates
	// listed is what the listing of the whole source has of the key.
	listed []s3.Version
	// confirmed reports that the key has been read by itself.
	confirmed bool
	// stale holds the IDs of the copies whose metadata differs, and recopied those of their sources.
	stale, recopied map[string]bool
}

// equalize makes a key equal, or compares it. After any failure it reads both sides again, since a write may have taken effect.
func (p *pass) equalize(ctx context.Context, k key) error {
	defer p.keys.Acquire(ctx, k.name)()
	e := &equalizer{pass: p, key: k, listed: k.source, stale: map[string]bool{}, recopied: map[string]bool{}}
	e.dates = dates{roundsUp: p.state.RoundsUp, taken: map[swift.Timestamp]bool{}}
	failures, changes := 0, 0
	for reread := k.misplaced; ctx.Err() == nil; reread = true {
		err := e.attempt(ctx, reread)
		switch {
		case errors.Is(err, errUnconfirmed), errors.Is(err, errReplan):
		case errors.Is(err, errListedOnly):
			return p.leave(err)
		case errors.Is(err, copier.ErrChanged):
			if changes++; changes == maxChanges {
				return p.leave(err)
			}
		case s3.IsTransient(err), s3.HasCode(err, imports.ConflictCode, "NoSuchUpload"): // another run may have aborted it
			if failures++; failures == s3.MaxAttempts || s3.Pause(ctx, failures) != nil {
				return err
			}
		default:
			return err
		}
	}
	return ctx.Err()
}

// leave gives up a key that the source does not have as it lists it.
func (p *pass) leave(reason error) error {
	if p.mode.isFinal() {
		return difference(reason.Error())
	}
	p.count(func(r *Result) { r.Changing++ })
	return nil
}

func (e *equalizer) attempt(ctx context.Context, reread bool) (err error) {
	if e.confirmed = reread; reread {
		if e.source, err = e.From.Key(ctx, e.versioned, e.name); err != nil {
			return err
		} else if e.contradictsListing() { // if the source has deleted something, the next listing confirms that
			return errListedOnly
		} else if e.destination, err = e.To.Key(ctx, e.versioned, e.name); err != nil {
			return err
		}
	}
	p, err := e.plan(ctx)
	switch {
	case err != nil:
		return err
	case !e.confirmed && (len(p.remove) > 0 || len(p.add) > 0 && e.mode == comparing):
		return errUnconfirmed
	case e.mode == comparing && len(p.add)+len(p.remove) > 0:
		return difference(fmt.Sprintf("%d versions are missing or differ, and %d are only at the destination", len(p.add), len(p.remove)))
	}
	if err := e.reconcile(ctx, p.pairs); err != nil {
		return err
	}
	for _, v := range p.remove {
		if err := e.remove(ctx, v); err != nil {
			return err
		}
	}
	return e.addAll(ctx, p.add)
}

// addAll copies versions in their order. One whose ID a deleted version has had moves to the next, as may those after it.
func (e *equalizer) addAll(ctx context.Context, all []addition) error {
	var previous swift.Timestamp
	moved := false
	for len(all) > 0 {
		a := all[0]
		if moved {
			a.at = slices.MaxFunc([]swift.Timestamp{a.at, e.after(previous, a.Version)}, swift.Timestamp.Compare)
		}
		err := e.add(ctx, a)
		if err == nil {
			previous, all = a.at, all[1:]
			continue
		} else if !s3.HasCode(err, imports.ConflictCode) || len(e.taken) >= maxTaken+2*len(e.source) {
			return err
		}
		if e.taken[a.at] = true; !e.versioned || !e.isDeleted(ctx, a.at) {
			return errReplan
		}
		moved, previous = true, a.at
	}
	if moved { // they may have passed a copy that should follow them
		return errReplan
	}
	return nil
}

// isDeleted reports whether the destination is known to have neither a version nor a delete marker with an ID.
func (e *equalizer) isDeleted(ctx context.Context, id swift.Timestamp) bool {
	_, err := e.To.Head(ctx, s3.Version{Key: e.name, ID: id.Normal()})
	return s3.Status(err) == http.StatusNotFound
}

// contradictsListing reports whether the source lacks the key that it has listed or, in a final pass, any of its versions.
func (e *equalizer) contradictsListing() bool {
	if len(e.source) == 0 || !e.mode.isFinal() {
		return len(e.source) == 0 && len(e.listed) > 0
	}
	has := map[string]bool{}
	for _, v := range e.source {
		has[v.ID] = true
	}
	return slices.ContainsFunc(e.listed, func(v s3.Version) bool { return v.ID != "" && !has[v.ID] })
}

func (e *equalizer) plan(ctx context.Context) (p plan, err error) {
	source := e.source
	usable := slices.DeleteFunc(slices.Clone(e.destination), func(v s3.Version) bool { return e.stale[v.ID] })
	if e.versioned {
		if n := len(usable); n > 0 && usable[n-1].ID == nullID { // from before the source had versioning
			e.nullAt, err = e.To.LastWrite(ctx, e.name)
		}
		p = align(currentLast(source), usable, e.dates)
		p.remove = append(p.remove, slices.DeleteFunc(slices.Clone(e.destination), func(v s3.Version) bool { return !e.stale[v.ID] })...)
		return p, err
	}
	var last swift.Timestamp
	switch {
	case len(source) == 0:
		return plan{remove: e.destination}, nil
	case len(usable) > 0 && isCopyOf(usable[0], source[0]):
		return plan{pairs: []pair{{source[0], usable[0]}}}, nil
	case e.confirmed || len(e.destination) > 0:
		last, err = e.To.LastWrite(ctx, e.name)
	}
	return plan{add: []addition{{source[0], e.after(last, source[0])}}}, err
}

func dated(at swift.Timestamp) http.Header {
	return http.Header{imports.TimestampHeader: {at.Normal()}}
}

func (e *equalizer) add(ctx context.Context, a addition) (err error) {
	verified := true
	if a.Marker {
		err = e.To.Delete(ctx, s3.Version{Key: e.name}, dated(a.at))
	} else {
		job := copier.Job{
			From: e.From, To: e.To, Version: a.Version, Header: dated(a.at), Unchecked: e.Unchecked,
			Progress: func(n int) { e.Progress.Bytes.Add(int64(n)) },
		}
		verified, err = job.Copy(ctx)
	}
	if err != nil {
		return err
	}
	e.count(func(r *Result) {
		if r.Copied, r.CopiedBytes = r.Copied+1, r.CopiedBytes+a.Size; !verified {
			r.Unverified++
		}
	})
	return nil
}

// remove deletes a copy. The source has deleted its version, so any lock that it had has ended or been lifted there.
func (e *equalizer) remove(ctx context.Context, v s3.Version) error {
	var h http.Header
	if !e.versioned {
		last, err := e.To.LastWrite(ctx, e.name)
		if err != nil {
			return err
		}
		h = dated(swift.NewTimestamp(last.Ticks()+step, 0))
	} else if e.settings.locked && !v.Marker {
		h = s3.Bypass()
		if err := e.To.SetHold(ctx, v, false); err != nil && s3.Status(err) != http.StatusNotFound {
			return err
		}
	}
	err := e.To.Delete(ctx, v, h)
	if err == nil {
		e.count(func(r *Result) { r.Removed++ })
	}
	return err
}

// attributes is what no listing shows of a version.
type attributes struct {
	*s3.Object
	tags url.Values
}

// reconcile compares the attributes of copies, and corrects them unless the pass only compares.
func (e *equalizer) reconcile(ctx context.Context, pairs []pair) error {
	var redated, renamed, unretained int64
	for _, p := range pairs {
		if sameID := e.versioned && p.copy.ID == p.source.ID; !sameID && p.copy.Modified != p.source.Modified {
			redated++
		}
		if p.copy.ID != p.source.ID {
			renamed++
		}
		if e.mode == copying || p.source.Marker {
			continue
		}
		want, err := e.attributes(ctx, e.From, p.source, true)
		if err != nil {
			return err
		}
		if e.settings.defaultRetention.covers(p.source, e.To.Clock.Now()) && want.Lock.Mode == "" {
			unretained++
		}
		have, err := e.attributes(ctx, e.To, p.copy, false)
		if err == nil {
			err = e.correct(ctx, p.copy, have, want)
		}
		if err != nil {
			return err
		}
	}
	if e.mode == comparing {
		e.count(func(r *Result) {
			r.Redated, r.NewIDs, r.Unretained = r.Redated+redated, r.NewIDs+renamed, r.Unretained+unretained
		})
	}
	return nil
}

// attributes reads those of a version. A foreign store may omit tags and locks from the header, so it is asked for them.
func (e *equalizer) attributes(ctx context.Context, b *s3.Bucket, v s3.Version, foreign bool) (a attributes, err error) {
	if a.Object, err = b.Head(ctx, v); err == nil && (foreign || a.HasTags) {
		if a.tags, err = b.Tags(ctx, v); err == nil && a.HasTags && len(a.tags) == 0 {
			err = copier.ErrChanged
		}
	}
	if err == nil && foreign && e.settings.locked {
		var lock s3.Lock // whichever response shows one is right
		lock, err = b.Lock(ctx, v)
		a.Lock = s3.Lock{Retention: cmp.Or(lock.Retention, a.Lock.Retention), Hold: lock.Hold || a.Lock.Hold}
	}
	if isMutable := v.ID == "" || v.ID == nullID; copier.IsGone(err) || err == nil && isMutable && a.ETag != v.ETag && v.ETag != "" {
		return a, copier.ErrChanged
	}
	return a, err
}

// correct gives a copy the attributes of its source. Only a new copy can have other metadata.
func (e *equalizer) correct(ctx context.Context, v s3.Version, have, want attributes) error {
	differs := func(what string) error {
		return difference(fmt.Sprintf("the version %s differs in its %s", cmp.Or(want.ID, nullID), what))
	}
	if !s3.SameMetadata(have.Object, want.Object) {
		if e.mode == comparing || e.recopied[want.ID] {
			return differs("metadata")
		}
		e.stale[v.ID], e.recopied[want.ID] = true, true
		return errReplan
	}
	soon := e.To.Clock.Now().Add(copier.LockMargin)
	for _, a := range []struct {
		name   string
		same   bool
		update func() error
	}{
		{"tags", maps.EqualFunc(have.tags, want.tags, slices.Equal), func() error { return e.To.SetTags(ctx, v, want.tags) }},
		{"retention", have.Lock.At(soon) == want.Lock.At(soon), func() error { return e.To.SetRetention(ctx, v, want.Lock.At(soon)) }},
		{"legal hold", have.Lock.Hold == want.Lock.Hold, func() error { return e.To.SetHold(ctx, v, want.Lock.Hold) }},
	} {
		if a.same {
			continue
		} else if e.mode == comparing {
			return differs(a.name)
		} else if err := a.update(); err != nil {
			return err
		}
		e.count(func(r *Result) { r.Updated++ })
	}
	return nil
}
