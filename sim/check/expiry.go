package check

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"apus/impl/swift"
	"apus/sim/model"
)

// An object whose PUT or POST set an expiry time returns 404 from that second on, by the clock
// of the proxy that serves the request: every request carries its time to the object servers,
// whose clocks do not matter. Facts.Skew is therefore the only tolerance needed. The object
// stays on the disks and in listings until an expirer deletes it, and none runs here; a
// request with X-Open-Expired still sees it. A POST replaces the expiry time along with all
// other metadata. Versions have no expiry time; only the links to them do.

// QueueAccount is the account in which Swift queues objects that will expire.
const QueueAccount = ".expiring_objects"

// expires returns inclusive bounds, in Unix seconds, on the expiry time set by the write o. ok
// is false if o sets none.
func expires(o *model.Op, facts *model.Facts) (low, high int64, ok bool) {
	if at, err := strconv.ParseInt(o.Req.Header.Get("X-Delete-At"), 10, 64); err == nil {
		return at, at, true
	}
	after, err := strconv.ParseInt(o.Req.Header.Get("X-Delete-After"), 10, 64)
	if err != nil {
		return 0, 0, false
	}
	high = math.MaxInt64
	if until := o.Until(); until != model.Forever {
		high = facts.Wall(until+facts.Skew).Unix() + after
	}
	return facts.Wall(o.Start-facts.Skew).Unix() + after, high, true
}

// opensExpired reports whether o is a read that also returns expired objects.
func opensExpired(o *model.Op) bool { return o.Req.Header.Get("X-Open-Expired") != "" }

// mayHaveExpired reports whether the write p, or a later write that replaced it, may have
// expired before the operation by finished.
func (o *order) mayHaveExpired(p, by *model.Op, ops []*model.Op) bool {
	if opensExpired(by) {
		return false
	}
	for _, w := range ops {
		if !w.Kind.WritesObject() || w.Outcome == model.Failed || w.Start > by.End || o.bounds(w).Before(o.bounds(p)) {
			continue
		}
		if low, _, ok := expires(w, o.facts); ok && low <= o.facts.Wall(by.End+o.facts.Skew).Unix() {
			return true
		}
	}
	return false
}

// expiry checks the X-Delete-At of a response: it must not have passed, and it must be the one
// set by the PUT or POST whose metadata the response has.
func (c *integrity) expiry(o *model.Op, id model.ValueID) {
	facts := &c.h.Facts
	stated, err := strconv.ParseInt(o.Resp.Header.Get("X-Delete-At"), 10, 64)
	if err == nil && !opensExpired(o) && !facts.Wall(o.Start-facts.Skew-time.Millisecond).Before(time.Unix(stated, 0)) {
		c.fail("expired", o, nil, "the response returned an object that expired at %d", stated)
	}
	if o.Req.Signed || o.Resp.Version() != "" {
		return // the source of the metadata is unknown, or the expiry time is the link's
	}
	w := c.writers[id]
	if post := metaID(o.Resp.Header, "X-Object-Meta-Post"); post != 0 && c.writers[post] != nil {
		w = c.writers[post]
	}
	low, high, ok := expires(w, facts)
	if ok != (err == nil) || ok && (stated < low || stated > high) {
		c.fail("expiry", o, []*model.Op{w}, "X-Delete-At is %q, which does not match the write", o.Resp.Header.Get("X-Delete-At"))
	}
}

// Queued checks that, after all updates are delivered, the expirer's queue has a row for every
// object that will expire ("unqueued"). It considers the newest state of an object, if all
// devices with that state agree on its metadata. Obsolete rows may remain, because the expirer
// checks the object itself.
func Queued(h *model.History, records []Record, rows []Row, hasher swift.Hasher) []Violation {
	paths, _ := h.ByObject()
	found := Unqueued(paths, records, rows, hasher)
	for i := range found {
		found[i].At = h.Facts.Healed
	}
	return found
}

// Unqueued is like [Queued] for the objects with the given paths.
func Unqueued(paths []swift.Path, records []Record, rows []Row, hasher swift.Hasher) (found []Violation) {
	queue := map[string]bool{}
	for p, r := range mergeRows(rows) {
		queue[p.Object] = queue[p.Object] || p.Account == QueueAccount && !r.Deleted
	}
	byHash := recordsByHash(records)
	for _, p := range paths {
		have := byHash[hasher.Hash(p)]
		r := newestOf(have)
		at, err := strconv.ParseInt(deleteAt(r), 10, 64)
		if err != nil || !metadataAgrees(have, r) {
			continue
		}
		if entry := fmt.Sprintf("%010d-%s", at, p.String()[1:]); !queue[entry] {
			found = append(found, Violation{Property: "listings", Kind: "unqueued", Path: p.String(),
				Text: fmt.Sprintf("the object expires at %d but has no row in the expirer queue; %s", at, describe(have))})
		}
	}
	return found
}

// deleteAt returns the X-Delete-At of a live record, or "" if it has none.
func deleteAt(r *Record) string {
	if r == nil || r.Tombstone {
		return ""
	}
	return r.Metadata["X-Delete-At"]
}

// metadataAgrees reports whether all records with the timestamp of r have the same metadata.
func metadataAgrees(records []*Record, r *Record) bool {
	for _, o := range records {
		if o.Damage != "" || o.Timestamp == r.Timestamp && (o.Tombstone != r.Tombstone || o.MetaTimestamp != r.MetaTimestamp) {
			return false
		}
	}
	return true
}
