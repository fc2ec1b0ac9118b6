package check

import (
	"strconv"

	"apus/impl/swift"
	"apus/sim/model"
)

// Deletions checks a cluster in which an expirer and replicators run. The violation kinds are:
//
//   - "resurrected": a live object is older than an acknowledged DELETE of it;
//   - "undeserved": a tombstone matches neither a client's DELETE nor an expiry time that a
//     client set;
//   - "early": the expiry time of a tombstone is in the future;
//   - "anew": the tombstone of an expiry hides an acknowledged write that came after the
//     write that set the expiry and finished before the expiry time.
//
// now is the time at which the disks were read.
func Deletions(h *model.History, records []Record, hasher swift.Hasher, now swift.Timestamp) (found []Violation) {
	order, byHash := newOrder(h, records), recordsByHash(records)
	var many []*model.Op // operations that delete objects under other names
	for _, o := range h.Ops {
		if o.Outcome != model.Failed && (o.Kind == model.ManifestDelete || o.Kind == model.BulkDelete) {
			many = append(many, o)
		}
	}
	paths, by := h.ByObject()
	for _, p := range paths {
		newest := newestOf(byHash[hasher.Hash(p)])
		if newest == nil || order.legacy.stacked(p) || order.legacy.versioned(p) {
			continue
		}
		if !newest.Tombstone {
			found = append(found, resurrected(order, newest, by[p])...)
			continue
		}
		found = append(found, checkTombstone(order, p, newest, append(many[:len(many):len(many)], by[p]...), now)...)
	}
	return found
}

func resurrected(order *order, r *Record, ops []*model.Op) []Violation {
	for _, o := range ops {
		if o.Kind == model.ObjectDelete && o.Outcome == model.OK && o.Resp.Status == 204 && r.Timestamp.Before(order.bounds(o).Low) {
			return []Violation{violation("deletions", "resurrected", o, nil, "the deleted object has reappeared: %s", describe([]*Record{r}))}
		}
	}
	return nil
}

// checkTombstone checks a tombstone that is the newest state of an object.
func checkTombstone(order *order, p swift.Path, r *Record, ops []*model.Op, now swift.Timestamp) []Violation {
	var expirySetter *model.Op // the write that set the expiry time of the tombstone
	var due int64              // the earliest that this time can be
	for _, o := range ops {
		b := order.bounds(o)
		if (o.Kind.DeletesObject() || o.Path() != p) && o.Outcome != model.Failed && !r.Timestamp.Before(b.Low) && !r.Timestamp.After(b.High) {
			return nil
		}
		low, high, ok := expires(o, order.facts)
		// The expirer dates a tombstone between the write and its expiry time, and records when it did so.
		spans := b.Low.Before(r.Timestamp) && r.Timestamp.Time().Unix() <= high && low <= r.Timestamp.DeletedAt().Time().Unix()
		if ok && o.Outcome != model.Failed && spans && (expirySetter == nil || b.Low.After(order.bounds(expirySetter).Low)) {
			expirySetter, due = o, low
		}
	}
	fail := func(kind, text string, ops ...*model.Op) []Violation {
		v := Violation{Property: "deletions", Kind: kind, Path: p.String(), At: order.facts.Healed, Text: text + "; " + describe([]*Record{r})}
		for _, o := range ops {
			v.Ops, v.Text = append(v.Ops, o.ID), v.Text+"; "+o.String()
		}
		return []Violation{v}
	}
	if expirySetter == nil {
		return fail("undeserved", "no client deleted the object or set it to expire at "+strconv.FormatInt(r.Timestamp.Time().Unix(), 10))
	}
	if due > now.Time().Unix() {
		return fail("early", "the object was deleted before its expiry time", expirySetter)
	}
	for _, o := range ops {
		_, _, ends := expires(o, order.facts)
		if o.Kind.PutsObject() && o.Outcome == model.OK && o.Resp.Status == 201 && !ends &&
			order.bounds(o).Low.After(order.bounds(expirySetter).High) && order.bounds(o).High.Time().Unix() < due {
			return fail("anew", "the object was overwritten without an expiry time, but was still expired", expirySetter, o)
		}
	}
	return nil
}
