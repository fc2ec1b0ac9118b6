package events

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"apus/impl/s3/notification"
	"apus/impl/swift"
	ref "apus/sim/reference"
)

// ticksDigits is the length of the first part of a sequencer, which is the time of the key's timestamp.
const ticksDigits = 14

// Order returns an error if two acknowledged writes of a key in a strong policy do not overlap, and the later has the lower sequencer.
func (h *History) Order() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, key := range h.keys() {
		writes := h.writesOf(key)
		for _, a := range writes {
			for _, b := range writes {
				first, second := h.sequencer(a), h.sequencer(b)
				if !h.Strong || first == "" || second == "" || !a.End.Before(b.Start) || first < second {
					continue
				}
				// The deletion of a version can leave the key's timestamp alone. Such deletions commute, and have no order.
				if removals := a.deletes() && b.deletes() && a.VersionID != "" && b.VersionID != ""; !removals || first[:ticksDigits] != second[:ticksDigits] {
					return fmt.Errorf("%v has the sequencer %s, and the later %v has %s", a, first, b, second)
				}
			}
		}
	}
	return nil
}

// sequencer returns the lowest sequencer of an acknowledged write, or "". A repeated completion describes the write of an earlier one.
func (h *History) sequencer(w *Write) (lowest string) {
	if !w.acknowledged() || h.repeats(w) {
		return ""
	}
	for _, e := range h.events {
		if e.Tag == w.tag && e.Key == w.Key && h.mismatch(e, w) == "" {
			lowest = min(cmp.Or(lowest, e.Sequencer), e.Sequencer)
		}
	}
	return lowest
}

func entriesOf(listing []ref.Entry, key string) []ref.Entry {
	return slices.DeleteFunc(slices.Clone(listing), func(e ref.Entry) bool { return e.Key != key })
}

// LostExpirations returns an error if the listing of versions shows a deletion that no client has requested, and that has given no event.
func (h *History) LostExpirations(listing []ref.Entry) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, r := range h.Rules {
		for _, key := range h.keys() {
			if !h.expires || h.deletions > 0 || slices.Contains(h.segments, key) {
				continue
			}
			for _, want := range h.expirations(r, key, entriesOf(listing, key)) {
				matches := func(e Event) bool { return e.Name == want.Name && (want.Version == "" || e.Version == want.Version) }
				if r.selects(key, want.Name) && !slices.ContainsFunc(h.taken(r, key), matches) {
					return fmt.Errorf("%q is listed as %v, but the rule %v has no event %s with the version %q", key, entriesOf(listing, key), r, want.Name, want.Version)
				}
			}
		}
	}
	return nil
}

// expirations returns the names and versions of the events that the object-expirer must have given for a key.
func (h *History) expirations(r *Rule, key string, entries []ref.Entry) (want []Event) {
	writes := h.writesOf(key)
	for _, w := range writes {
		if w.deletes() || !w.acknowledged() || !h.covers(r, w) {
			continue
		}
		id := w.version()
		isListed := slices.ContainsFunc(entries, func(e ref.Entry) bool { return e.ID == id })
		isLast := !slices.ContainsFunc(writes, func(o *Write) bool { return o != w && (!o.acknowledged() || !o.End.Before(w.Start)) })
		removed := slices.ContainsFunc(writes, func(o *Write) bool { return o.deletes() && o.VersionID == id })
		switch {
		case !h.versioned && isLast && len(entries) == 0:
			want = append(want, Event{Name: notification.Expire})
		case id != "" && id != ref.Null && !isListed && !removed:
			want = append(want, Event{Name: notification.Expire, Version: id})
		case isLast && len(entries) > 0 && entries[0].Marker && !slices.ContainsFunc(writes, (*Write).deletes):
			want = append(want, Event{Name: notification.ExpireMarker, Version: entries[0].ID})
		}
	}
	return want
}

// Final returns an error if the events of a key in a strong policy, in the order of their sequencers, do not lead to its entries in the
// listing of versions. It also returns the number of keys that it has checked.
func (h *History) Final(listing []ref.Entry) (checked int, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	changes := slices.DeleteFunc(notification.Names(), notification.Name.Tags)
	for _, r := range h.Rules {
		for _, key := range h.keys() {
			if !h.Strong || h.deletions > 0 || !r.selects(key, changes...) || !h.follows(r, key) {
				continue
			}
			checked++
			entries := entriesOf(listing, key)
			if why := h.differs(key, replay(h.taken(r, key)), r, entries); why != "" {
				return checked, fmt.Errorf("%q is listed as %v, but for the rule %s %s", key, entries, r.ID, why)
			}
		}
	}
	return checked, nil
}

// follows reports whether a rule must have reported the last write of a key, and the deletion of each version that it may have reported.
func (h *History) follows(r *Rule, key string) bool {
	writes := h.writesOf(key)
	return isOpen(r.certain) && !slices.ContainsFunc(writes, func(w *Write) bool {
		if h.covers(r, w) {
			return false
		} else if w.deletes() && w.VersionID != "" {
			return w.Result.Indefinite() || !w.End.Before(r.possible[0].from)
		}
		return !slices.ContainsFunc(writes, func(o *Write) bool {
			changesKey := !o.deletes() || o.VersionID+o.IfMatch == ""
			return changesKey && o.Kind != ref.DeleteSLO && h.sequencer(o) != "" && h.covers(r, o) && o.Start.After(w.End)
		})
	})
}

// state is what a consumer knows of a key.
type state struct {
	versions []Event // those that have created the remaining versions and delete markers, the newest last
	// unlinked reports that the last event has deleted the key without a marker, and wasUnlinked that any has.
	unlinked, wasUnlinked bool
	// removedLast reports that the last event has deleted a version.
	removedLast bool
}

// hasID reports whether an event has created a version. The Swift API calls the null version by its timestamp.
func (e Event) hasID(id string) bool {
	if e.Version != "" && e.Version != ref.Null {
		return id == e.Version
	}
	at, err := swift.ParseTimestamp(id)
	return err != nil || strings.HasPrefix(e.Sequencer, fmt.Sprintf("%0*X", ticksDigits, at.Ticks()))
}

func replay(events []Event) (s state) {
	slices.SortStableFunc(events, func(a, b Event) int { return strings.Compare(a.Sequencer, b.Sequencer) })
	for _, e := range slices.DeleteFunc(events, func(e Event) bool { return e.Name.Tags() }) {
		s.versions = slices.DeleteFunc(s.versions, func(v Event) bool { return v.hasID(e.Version) })
		removes := e.Name == notification.Delete || e.Name == notification.Expire
		if s.removedLast = removes && e.Version != ""; !s.removedLast {
			s.unlinked, s.wasUnlinked = removes, s.wasUnlinked || removes
		}
		if !removes {
			s.versions = append(s.versions, e)
		}
	}
	return s
}

// differs returns how the result of a replay differs from the entries of a key, or "".
func (h *History) differs(key string, s state, r *Rule, entries []ref.Entry) string {
	for _, v := range s.versions {
		if !slices.ContainsFunc(entries, func(e ref.Entry) bool { return v.hasID(e.ID) }) && !h.mayBeOverwritten(v) {
			return fmt.Sprintf("no event follows %v", v)
		}
	}
	i := slices.IndexFunc(entries, func(e ref.Entry) bool { return e.Latest })
	if i < 0 || h.versioned && s.unlinked { // the Swift API can delete the link, after which S3 lists the newest version as the latest
		return ""
	}
	current, writes := entries[i], h.writesOf(key)
	isLarge := slices.ContainsFunc(writes, func(w *Write) bool { return w.Kind == ref.PutSLO || w.Kind == ref.PutSymlink })
	n := slices.IndexFunc(s.versions, func(v Event) bool {
		return v.hasID(current.ID) && v.Name.Creates() != current.Marker && (current.Marker || isLarge || v.ETag == current.ETag)
	})
	restored := slices.ContainsFunc(writes, func(w *Write) bool { return w.Kind == ref.Restore })
	switch {
	case n >= 0 && n == len(s.versions)-1:
	case n >= 0 && restored && s.removedLast: // the version with the newest ID becomes current, whichever was restored
	case n < 0 && h.versioned && (h.mayBeUnreported(r, writes, current) || s.wasUnlinked && current.ID == ref.Null):
	case len(s.versions) == 0:
		return "the events leave nothing"
	default:
		return fmt.Sprintf("the events end with %v", s.versions[len(s.versions)-1])
	}
	return ""
}

// mayBeOverwritten reports whether an event has created a null version that can be gone without an event of its own. A write that was
// not acknowledged may have overwritten it, and been replaced in turn. While versioning is suspended, a restore in the Swift API overwrites it.
func (h *History) mayBeOverwritten(v Event) bool {
	writes := h.writesOf(v.Key)
	i := slices.IndexFunc(writes, func(w *Write) bool { return w.tag == v.Tag })
	return h.versioned && i >= 0 && v.hasID(ref.Null) && slices.ContainsFunc(writes, func(w *Write) bool {
		if w == writes[i] || w.acknowledged() && w.End.Before(writes[i].Start) {
			return false
		}
		return w.Kind == ref.Restore && h.suspended || w.isReplacedDoubt(writes) && (!w.deletes() || w.VersionID == "")
	})
}

// isReplacedDoubt reports whether a write was not acknowledged, and another of its key may have followed it.
func (w *Write) isReplacedDoubt(writes []*Write) bool {
	return !w.acknowledged() && slices.ContainsFunc(writes, func(o *Write) bool {
		return o != w && (!o.deletes() || o.VersionID == "") && (!o.acknowledged() || !o.End.Before(w.Start))
	})
}

// mayBeUnreported reports whether a version can be that of a write from before the rule, or of one that was not acknowledged and has been replaced.
func (h *History) mayBeUnreported(r *Rule, writes []*Write, v ref.Entry) bool {
	return slices.ContainsFunc(writes, func(w *Write) bool {
		etag, _ := h.content(w)
		if w.deletes() != v.Marker || w.deletes() && w.VersionID != "" || etag != "" && etag != v.ETag && w.Kind == ref.Put {
			return false
		}
		return !h.covers(r, w) || w.isReplacedDoubt(writes)
	})
}
