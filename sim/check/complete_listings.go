package check

import (
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/sim/model"
)

// CompleteListings checks the pages of container listings in a cluster that repairs itself, under
// any faults within the budget. The rules are the same for sharded and unsharded containers:
//
//   - "skipped": a page has every name, or its subdir, that falls between the marker and the end of
//     the page and whose PUT has spread, unless the name may have been deleted or expired since;
//   - "deleted": a page has no name whose DELETE has spread, unless it may have been written since.
//
// An ordinary listing needs only one replica, so it promises nothing about a write that some
// replica may lack. A write has spread once nothing was impaired from its start until Facts.Settle
// after its end, or else for Facts.Heal at any later time. From then on it does not matter how many
// replicas respond, or whether a disk is wiped: a replica that is restored or created by replication
// must not be used before it is complete. The exception is a container PUT during a fault, which may
// create an empty replica, as in Swift. The write must then spread again.
//
// An S3 listing merges all replicas that respond. It also has a write that reached only one of them,
// if nothing has been impaired for twice Facts.Settle, in which time the updaters make a pass.
//
// Together with the order and marker rules of ListingAnswers, it follows that a sequence of pages
// has each name that existed throughout exactly once.
func CompleteListings(h *model.History) []Violation {
	c := &completeness{history: h, facts: &h.Facts, homes: newContainerHistory(h)}
	paths, by := h.ByObject()
	versions := newLegacy(h)
	for _, o := range h.Ops {
		if o.Kind == model.ContainerPut && !h.Facts.Quiet(o.Start, o.End) {
			c.riskyPuts = append(c.riskyPuts, o)
		}
	}
	var found []Violation
	for _, o := range h.Ops {
		q, err := url.ParseQuery(o.Req.Query)
		if o.Kind != model.ContainerGet || o.Resp.Rows == nil || err != nil {
			continue
		}
		for _, p := range paths {
			if p.Parent() != o.Path() || versions.versioned(p) {
				continue
			}
			entry, due := entryOf(p.Object, q, o.Resp.Rows)
			listed := slices.ContainsFunc(o.Resp.Rows, func(r model.Row) bool { return string(r.Name+r.Subdir) == entry })
			if !due || listed && entry != p.Object || listed && slices.ContainsFunc(o.Resp.Rows, func(r model.Row) bool { return string(r.Subdir) == entry }) {
				continue
			}
			switch w := c.contradiction(o, by[p], listed); {
			case w == nil:
			case listed:
				found = append(found, violation("listing", "deleted", o, []*model.Op{w}, "the page has %q, which was deleted", entry))
			default:
				found = append(found, violation("listing", "skipped", o, []*model.Op{w}, "the page lacks %q, which existed throughout", entry))
			}
		}
	}
	return found
}

// entryOf returns the name or subdir that represents an object in a page, and whether that is
// within the page.
func entryOf(name string, q url.Values, page []model.Row) (entry string, due bool) {
	rest, ok := strings.CutPrefix(name, q.Get("prefix"))
	entry = name
	if _, below, found := strings.Cut(rest, q.Get("delimiter")); found && q.Get("delimiter") != "" {
		entry = name[:len(name)-len(below)]
	}
	reverse, low, high := isTrue(q.Get("reverse")), q.Get("marker"), q.Get("end_marker")
	if reverse {
		low, high = high, low
	}
	if !ok || entry <= low || high != "" && name >= high {
		return entry, false
	}
	if limit, err := strconv.Atoi(q.Get("limit")); err != nil || len(page) < limit {
		return entry, true
	}
	if len(page) == 0 {
		return entry, false
	}
	last := string(page[len(page)-1].Name + page[len(page)-1].Subdir)
	return entry, entry == last || (entry < last) != reverse
}

type completeness struct {
	history   *model.History
	facts     *model.Facts
	homes     *containerHistory
	riskyPuts []*model.Op // of containers, during faults
}

// contradiction returns a write that proves that a name should be listed if it is not, or the
// reverse. It returns nil if there is none.
func (c *completeness) contradiction(listing *model.Op, ops []*model.Op, listed bool) *model.Op {
	for _, w := range ops {
		proves := w.Kind.PutsObject() && w.Resp.Status == http.StatusCreated
		if listed {
			proves = w.Kind == model.ObjectDelete
		}
		if !proves || w.Outcome != model.OK || !c.hasSpread(w, listing) || !c.homes.existed(w.Path(), w.Start, listing.End) {
			continue
		}
		undoes := func(o *model.Op) bool {
			_, _, expiring := expires(o, c.facts)
			opposite := listed && o.Kind.PutsObject() || !listed && (o.Kind.DeletesObject() || expiring)
			return opposite && o.Outcome != model.Failed && o.Start <= listing.End && o.Until() >= w.Start-2*c.facts.Skew
		}
		// A manifest names its segments, so its deletion also removes what has replaced one.
		inManifest := func(o *model.Op) bool { return o.Kind.PutsObject() && c.deletedWithManifest(o, listing) }
		if !slices.ContainsFunc(ops, undoes) && (listed || !slices.ContainsFunc(ops, inManifest)) {
			return w
		}
	}
	return nil
}

// deletedWithManifest reports whether the object that put wrote is a segment that may have been deleted
// together with its manifest before the listing ended.
func (c *completeness) deletedWithManifest(put, listing *model.Op) bool {
	return slices.ContainsFunc(c.history.Ops, func(d *model.Op) bool {
		return d.Kind == model.ManifestDelete && d.Outcome != model.Failed && d.Start <= listing.End &&
			slices.ContainsFunc(c.history.Ops, func(m *model.Op) bool {
				return m.Kind == model.ManifestPut && m.Path() == d.Path() && hasPart(c.history.Values[m.Req.Value], put.Req.Value)
			})
	})
}

// hasSpread reports whether every replica had the write w when a listing began.
func (c *completeness) hasSpread(w, listing *model.Op) bool {
	since, direct := w.End, true
	for _, p := range c.riskyPuts {
		if p.Path() == listing.Path() && p.End > w.Start && p.Start <= listing.End {
			since, direct = max(since, p.End), false
		}
	}
	f := c.facts
	quietFor := func(from, length time.Duration) bool {
		return from >= since && from+length <= listing.Start && f.Quiet(from, from+length)
	}
	if listing.Req.S3 && w.End+f.Settle <= listing.Start && f.Quiet(listing.Start-f.Settle, listing.End) {
		return true
	}
	return direct && f.Quiet(w.Start, w.End) && quietFor(since, f.Settle) || quietFor(since, f.Heal) ||
		slices.ContainsFunc(f.Impaired, func(i model.Impairment) bool { return quietFor(i.To+f.Settle+1, f.Heal) })
}
