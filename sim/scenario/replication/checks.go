package replication

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"apus/impl/s3/replication"
	"apus/impl/swift"
	"apus/sim/driver"
	ref "apus/sim/reference"
)

// Violation is the error of a check that has failed. Any other error means that a site has not responded.
type Violation struct {
	Check string
	error
}

func violation(check, format string, args ...any) error {
	return Violation{"replication/" + check, fmt.Errorf(format, args...)}
}

// copied is a version or a delete marker of the destination.
type copied struct {
	ref.Entry
	source string // its ID at the source; empty for a delete marker with an ID of its own
}

func listVersions(ctx context.Context, b *driver.Bucket) ([]ref.Entry, error) {
	list := b.Do(ctx, ref.Op{Kind: ref.ListVersions}, driver.Delivery{})[0].Result
	if list.Status == http.StatusForbidden {
		return nil, ErrDenied
	} else if list.Listing == nil {
		return nil, fmt.Errorf("ListObjectVersions of %s gets %v", b.Name, list)
	}
	slices.Reverse(list.Listing.Entries)
	return list.Listing.Entries, nil
}

// observe lists the destination, and checks that it has kept all that it had.
func (p *Pair) observe(ctx context.Context) error {
	entries, err := listVersions(ctx, p.To)
	if err != nil {
		return errors.New("at the destination, " + err.Error()) // which has no policy that would excuse ErrDenied
	}
	var now []copied
	for _, e := range entries {
		c := copied{e, e.ID}
		if i := slices.IndexFunc(p.seen, func(c copied) bool { return c.Key == e.Key && c.ID == e.ID }); i >= 0 {
			c.source = p.seen[i].source
		} else if !p.KeepsIDs {
			if c.source = p.To.Inspect(ctx, http.MethodHead, e.Key, e.ID, 0).Source; c.source == "" && !e.Marker {
				return fmt.Errorf("the destination does not name the source of %v", e)
			}
		}
		now = append(now, c)
	}
	for _, old := range p.seen {
		if !slices.ContainsFunc(now, func(c copied) bool { return c.Key == old.Key && c.ID == old.ID }) {
			return violation("deleted", "%v has disappeared from the destination", old.Entry)
		}
	}
	p.seen = now
	return nil
}

// place returns the index in p.seen of the last copy of a version, or -1.
func (p *Pair) place(v versionID) int {
	for i, c := range slices.Backward(p.seen) {
		if c.Key == v.key && c.source == v.id {
			return i
		}
	}
	return -1
}

// awaited returns the acknowledged writes since a time that the rule covers, and whose copies have not been seen yet.
func (p *Pair) awaited(since time.Time) []write {
	return slices.DeleteFunc(p.history(), func(w write) bool {
		isSelected := w.creates() && p.covers(w.Key, w.marks()) && w.reached.After(since)
		return !isSelected || p.done[w.version()] || w.marks() && !p.KeepsIDs
	})
}

// Sample checks the progress, and the status of one version, against the destination. It reports whether copies are outstanding.
func (p *Pair) Sample(ctx context.Context) (outstanding bool, err error) {
	p.turns++
	progress, result := p.From.Progress(ctx, p.turns)
	if !result.OK() {
		return result.Indefinite(), nil
	}
	since := progress.Since
	if !p.Existing { // the promise begins with the acknowledgement of the rule, which follows Since
		if since = slices.MaxFunc([]time.Time{since, p.Applies()}, time.Time.Compare); p.Applies().IsZero() {
			return false, nil
		}
	}
	awaited := p.awaited(since)
	claims := make([]string, len(awaited))
	for i, w := range awaited {
		if w.End.Add(p.Skew).Before(progress.Before) {
			claims[i] = fmt.Sprintf("the progress is complete from %s to %s", progress.Since.Format(time.StampMicro), progress.Before.Format(time.StampMicro))
		} else if i == p.turns%len(awaited) && p.From.Inspect(ctx, http.MethodHead, w.Key, w.version().id, p.turns).Replication == replication.Completed {
			claims[i] = "its status is " + replication.Completed
		}
	}
	if err := p.observe(ctx); err != nil {
		return true, err
	}
	for i, w := range awaited {
		v := w.version()
		isDone := p.place(v) >= 0
		if !isDone && claims[i] != "" {
			status := p.From.Inspect(ctx, http.MethodHead, v.key, v.id, p.turns).Status
			if isDone = status == http.StatusNotFound; status == http.StatusOK || status == http.StatusMethodNotAllowed {
				return false, violation("early", "the destination lacks the version of %v, acknowledged at %s, although %s", &w.Record, w.End.Format(time.StampMicro), claims[i])
			}
		}
		if p.done == nil {
			p.done = map[versionID]bool{}
		}
		p.done[v], outstanding = isDone, outstanding || !isDone
	}
	return outstanding && progress.Pending > 0 || progress.Scanning, nil
}

// CheckDeletions checks that the destination has lost nothing, and has only what the source may have sent. No write may be in progress.
func (p *Pair) CheckDeletions(ctx context.Context) error {
	if err := p.observe(ctx); err != nil {
		return err
	}
	for _, c := range p.seen {
		switch {
		case !p.covers(c.Key, false):
			return violation("differs", "the destination has %v, which is outside the rule", c.Entry)
		case !c.Marker:
		case !p.Markers:
			return violation("deleted", "the destination has %v, although the rule selects no delete markers", c.Entry)
		case !p.Expires && !p.any(c.Key, func(w write) bool { return w.mayHaveMarked(c.source) }):
			return violation("deleted", "the destination has %v, which no client has created at the source", c.Entry)
		}
	}
	return nil
}

// mustHave reports whether the destination must get a version that the source lists.
func (p *Pair) mustHave(e ref.Entry) bool {
	if !p.covers(e.Key, e.Marker) {
		return false
	}
	for _, w := range p.history() {
		if w.creates() && w.version() == (versionID{e.Key, e.ID}) {
			return p.Existing || w.reached.After(p.Applies())
		}
	}
	if !p.Strong || e.Marker && p.Expires {
		return false
	}
	at, _ := swift.ParseTimestamp(e.ID) // zero for the null version
	predates := p.any(e.Key, func(w write) bool { return w.Result.Indefinite() && w.Start.Before(p.Applies()) })
	return p.Existing || !predates && at.Time().After(p.Applies().Add(p.Skew))
}

// ErrDenied means that the bucket's policy keeps its owner from comparing it.
var ErrDenied = errors.New("the owner may not read the source")

// Compare checks that the destination of a bucket at rest has each selected version, and returns their number.
func (p *Pair) Compare(ctx context.Context) (compared int, err error) {
	progress, result := p.From.Progress(ctx, 0)
	if result.Status == http.StatusForbidden {
		return 0, ErrDenied
	} else if !result.OK() || progress.Pending > 0 || progress.Scanning {
		return 0, violation("differs", "the progress is %+v (%v)", progress, result)
	}
	if err := p.CheckDeletions(ctx); err != nil {
		return 0, err
	}
	entries, err := listVersions(ctx, p.From)
	if err != nil {
		return 0, err
	}
	last := map[string]int{} // by key, the place of the previous version's copy
	for _, e := range slices.DeleteFunc(entries, func(e ref.Entry) bool { return !p.mustHave(e) }) {
		place, err := p.find(ctx, e)
		if previous, ok := last[e.Key]; err != nil {
			return 0, err
		} else if place >= 0 && ok && place <= previous {
			return 0, violation("differs", "at the destination, %v precedes the older %v", e, p.seen[previous].Entry)
		} else if place >= 0 {
			last[e.Key], compared = place, compared+1
		}
		if e.Latest && !p.isCurrent(e, place) {
			return 0, violation("differs", "%v is not current at the destination, which has %v", e, p.seen)
		}
	}
	return compared, nil
}

// find returns the place of a version's copy if it is equal, and -1 if it cannot be compared.
func (p *Pair) find(ctx context.Context, e ref.Entry) (place int, err error) {
	place = p.place(versionID{e.Key, e.ID})
	if e.Marker && (place >= 0 || !p.KeepsIDs) {
		return place, nil
	}
	want := p.From.Inspect(ctx, http.MethodGet, e.Key, e.ID, 0)
	if want.Status == http.StatusForbidden {
		return 0, ErrDenied
	} else if want.Status == http.StatusNotFound && !p.Strong { // the model judges a row without an object
		return -1, nil
	}
	err = violation("differs", "the destination lacks %v, and has %v", e, p.seen)
	posted := p.any(e.Key, func(w write) bool { return w.Kind == ref.Post })
	for i, c := range p.seen {
		if mayBeNull := e.ID == ref.Null && c.Key == e.Key; i != place && !mayBeNull { // its copy has its time as the ID
			continue
		}
		have := p.To.Inspect(ctx, http.MethodGet, c.Key, c.ID, 0)
		if have.Replication, have.Source = want.Replication, want.Source; posted {
			have.Metadata = want.Metadata
		}
		if have == want && want.Status == http.StatusOK {
			return i, nil
		}
		err = violation("differs", "%v is %+v at the source, and %+v at the destination", e, want, have)
	}
	return 0, err
}

// isCurrent reports whether the copy of a key's current version is current too, or the source may have removed newer ones.
func (p *Pair) isCurrent(e ref.Entry, place int) bool {
	removes := func(w write) bool { return w.Kind == ref.Restore || w.Kind == ref.Delete && !w.marks() }
	if p.Expires || p.any(e.Key, removes) || !p.Strong && p.any(e.Key, func(w write) bool { return w.Result.Indefinite() }) {
		return true
	} else if place >= 0 {
		return p.seen[place].Latest
	}
	return !e.Marker || !slices.ContainsFunc(p.seen, func(c copied) bool { return c.Key == e.Key && c.Latest && !c.Marker })
}
