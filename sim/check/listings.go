package check

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/swift"
	"apus/sim/model"
)

// Listings checks the container databases after all faults have healed and the updaters have
// no work left. The merged rows of all replicas of a container (the newest row of a name wins)
// must match the objects on the disks (the newest record of a name wins):
//
//   - "missing": every live object has a row;
//   - "ghost": every row has a live object;
//   - "wrong": the row has the size, ETag and Content-Type of the object.
//
// Replicas may differ from each other if nothing replicates databases; Replicas checks the
// rows that each must have regardless. A row need not have reached all replicas, so a row that
// was only in quarantined databases may be missing.
func Listings(h *model.History, records []Record, rows, quarantined []Row, hasher swift.Hasher) []Violation {
	byHash := recordsByHash(records)
	merged, once := mergeRows(rows), mergeRows(slices.Concat(rows, quarantined))
	paths, _ := h.ByObject()
	for p := range merged {
		if p.Account != QueueAccount {
			paths = append(paths, p)
		}
	}
	slices.SortFunc(paths, func(a, b swift.Path) int { return strings.Compare(a.String(), b.String()) })
	var found []Violation
	for _, p := range slices.Compact(paths) {
		newest := newestOf(byHash[hasher.Hash(p)])
		if kind, _ := compareRow(newest, once[p]); kind == "" && len(quarantined) > 0 {
			continue
		}
		if kind, text := compareRow(newest, merged[p]); kind != "" {
			found = append(found, Violation{Property: "listings", Kind: kind, Path: p.String(), At: h.Facts.Healed,
				Text: text + "; " + describe(byHash[hasher.Hash(p)])})
		}
	}
	return found
}

// mergeRows keeps the newest row of each name. At the same timestamp a
// deletion wins, as in Swift.
func mergeRows(rows []Row) map[swift.Path]*Row {
	merged := map[swift.Path]*Row{}
	for i := range rows {
		r := &rows[i]
		p := r.ObjectPath()
		old := merged[p]
		if old == nil || r.Timestamp.After(old.Timestamp) || r.Timestamp == old.Timestamp && r.Deleted {
			merged[p] = r
		}
	}
	return merged
}

func compareRow(rec *Record, row *Row) (kind, text string) {
	live := rec != nil && !rec.Tombstone
	listed := row != nil && !row.Deleted
	switch {
	case live && !listed:
		return "missing", "the object exists but is in no listing"
	case listed && !live:
		return "ghost", fmt.Sprintf("%s lists the object with timestamp %s, but it does not exist", row.Device, row.Timestamp.Normal())
	case !live:
		return "", ""
	}
	etag, _, _ := strings.Cut(row.ETag, ";")
	want := rec.MD5
	if target := rec.Metadata["X-Object-Sysmeta-Symlink-Target-Etag"]; target != "" && strings.HasPrefix(row.ETag, target) && strings.Contains(row.ETag, "; slo_etag=") {
		want = target // the link that completes a large object is listed with the ETag of its manifest
	}
	// As in Swift, an override outlasts a POST that changes the content type.
	wantType := cmp.Or(rec.Metadata["X-Object-Sysmeta-Container-Update-Override-Content-Type"], rec.Metadata["Content-Type"])
	if row.Size != rec.Size || strings.TrimSpace(etag) != want || mediaType(row.Type) != mediaType(wantType) ||
		model.ValueOfType(row.Type) != model.ValueOfType(wantType) {
		return "wrong", fmt.Sprintf("the row on %s has %d bytes, %s, %s; the object has %d bytes, %s, %s",
			row.Device, row.Size, row.ETag, row.Type, rec.Size, rec.MD5, rec.Metadata["Content-Type"])
	}
	return "", ""
}

func mediaType(contentType string) string {
	kind, _, _ := strings.Cut(contentType, ";")
	return kind
}

// ListingAnswers checks every listing that a client received, under any faults:
//
//   - "order", "limit", "marker", "prefix", "delimiter": the listing obeys its query
//     parameters;
//   - "ghost": each row names something that a client had begun to write;
//   - "row": each object row is consistent: its size, hash and Content-Type belong to one
//     value that was written under that name.
//
// Rows may be missing or stale, because listings are updated after the objects and are served
// by one replica. See FreshListings for the guarantee in fault-free runs.
func ListingAnswers(h *model.History) []Violation {
	l := &listingChecker{h: h, copies: newCopies(h), written: map[swift.Path][]*model.Op{}}
	for _, o := range h.Ops {
		if o.Kind.PutsObject() || o.Kind == model.ContainerPut {
			l.written[o.Path()] = append(l.written[o.Path()], o)
		}
	}
	for _, o := range h.Ops {
		if (o.Kind == model.ContainerGet || o.Kind == model.AccountGet) && o.Resp.Rows != nil {
			l.checkResponse(o)
		}
	}
	return l.found
}

type listingChecker struct {
	h       *model.History
	copies  *copies
	written map[swift.Path][]*model.Op
	found   []Violation
}

func (l *listingChecker) fail(kind string, o *model.Op, format string, args ...any) {
	l.found = append(l.found, violation("listing", kind, o, nil, format, args...))
}

func (l *listingChecker) checkResponse(o *model.Op) {
	q, err := url.ParseQuery(o.Req.Query)
	if err != nil {
		return
	}
	if limit, err := strconv.Atoi(q.Get("limit")); err == nil && len(o.Resp.Rows) > limit {
		l.fail("limit", o, "%d rows, the limit is %d", len(o.Resp.Rows), limit)
	}
	last := ""
	for i, r := range o.Resp.Rows {
		name := string(r.Name) + string(r.Subdir)
		if i > 0 && (name == last || (name < last) != isTrue(q.Get("reverse"))) {
			l.fail("order", o, "%q follows %q", name, last)
		}
		last = name
		l.checkParams(o, q, r)
		if r.Subdir == "" {
			l.origin(o, r)
		}
	}
}

// isTrue reports whether Swift treats s as a true parameter value.
func isTrue(s string) bool {
	switch strings.ToLower(s) {
	case "true", "1", "yes", "on", "t", "y":
		return true
	}
	return false
}

// checkParams checks one row against the query parameters. A subdir may sort before the marker
// if names in it sort after the marker.
func (l *listingChecker) checkParams(o *model.Op, q url.Values, r model.Row) {
	name, prefix, delimiter := string(r.Name), q.Get("prefix"), q.Get("delimiter")
	low, high := q.Get("marker"), q.Get("end_marker")
	if isTrue(q.Get("reverse")) {
		low, high = high, low
	}
	if r.Subdir != "" {
		sub := string(r.Subdir)
		rest, ok := strings.CutPrefix(sub, prefix)
		if !ok || delimiter == "" || strings.Index(rest, delimiter) != len(rest)-len(delimiter) {
			l.fail("delimiter", o, "subdir %q does not follow from prefix %q and delimiter %q", sub, prefix, delimiter)
		}
		if sub == q.Get("marker") {
			l.fail("marker", o, "subdir %q repeats the marker", sub)
		}
		return
	}
	rest, ok := strings.CutPrefix(name, prefix)
	switch {
	case !ok:
		l.fail("prefix", o, "%q does not begin with %q", name, prefix)
	case delimiter != "" && strings.Contains(rest, delimiter):
		l.fail("delimiter", o, "%q should be rolled up into a subdir at delimiter %q", name, delimiter)
	case low != "" && name <= low, high != "" && name >= high:
		l.fail("marker", o, "%q is not between %q and %q", name, low, high)
	}
}

// origin checks that a client wrote the value that the row describes.
func (l *listingChecker) origin(o *model.Op, r model.Row) {
	p := swift.Path{Account: string(o.Account), Container: string(o.Container), Object: string(r.Name)}
	if o.Kind == model.AccountGet {
		p = swift.Path{Account: string(o.Account), Container: string(r.Name)}
	}
	begun := false
	for _, w := range l.written[p] {
		if w.Start > o.End || w.Outcome == model.Failed {
			continue
		}
		begun = true
		if o.Req.S3 {
			r.ContentType = w.Req.Value.ContentType()
		}
		if o.Kind == model.AccountGet || l.describes(r, l.h.Values[w.Req.Value]) {
			return
		}
	}
	if !begun {
		l.fail("ghost", o, "%q was never written", r.Name)
		return
	}
	l.fail("row", o, "%q with %d bytes, hash %s and type %s matches no written value", r.Name, r.Bytes, r.Hash, r.ContentType)
}

// describes reports whether a row matches a value. The hash of a large object is that of its
// manifest, which the checker does not know.
func (l *listingChecker) describes(r model.Row, v model.Value) bool {
	if v.Copy {
		base, ok := l.copies.value(v.ID, r.Hash)
		return ok && model.ValueOfType(r.ContentType) == v.ID && r.Bytes == base.Size
	}
	return model.ValueOfType(r.ContentType) == v.ID && r.Bytes == v.Size && (v.Parts != nil || r.Hash == v.ETag)
}

// FreshListings checks, for a fault-free run, that a listing is current ("stale") for every
// name whose writes all finished more than slack before the listing began. Slack must cover
// updates that a container server was too slow to accept and that the updater delivers later.
// The check skips listings with a limit, names for which a DELETE may have restored an older
// version, and containers that may have been missing during that time.
func FreshListings(h *model.History, slack time.Duration) []Violation {
	if !h.Facts.FaultFree {
		return nil
	}
	paths, by := h.ByObject()
	versions, homes := newLegacy(h), newContainerHistory(h)
	var found []Violation
	for _, o := range h.Ops {
		q, err := url.ParseQuery(o.Req.Query)
		if o.Kind != model.ContainerGet || o.Resp.Rows == nil || q.Has("limit") || err != nil {
			continue
		}
		shown := map[string]bool{}
		for _, r := range o.Resp.Rows {
			shown[string(r.Name)+string(r.Subdir)] = true
		}
		for _, p := range paths {
			if p.Parent() != o.Path() || !inListing(p.Object, q) || versions.stacked(p) || !homes.existed(p, o.Start-slack, o.End) {
				continue
			}
			live, known := liveAt(by[p], o.Start-slack, h)
			if known && live != shown[p.Object] {
				found = append(found, violation("listing", "stale", o, nil, "%q: live is %t, listed is %t", p.Object, live, shown[p.Object]))
			}
		}
	}
	return found
}

// inListing reports whether a listing with this query would include name itself if the object
// existed.
func inListing(name string, q url.Values) bool {
	low, high := q.Get("marker"), q.Get("end_marker")
	if isTrue(q.Get("reverse")) {
		low, high = high, low
	}
	rest, ok := strings.CutPrefix(name, q.Get("prefix"))
	return ok && (low == "" || name > low) && (high == "" || name < high) &&
		(q.Get("delimiter") == "" || !strings.Contains(rest, q.Get("delimiter")))
}

// liveAt reports whether the object existed at the given time. known is true if the last
// writes had finished by then and their order is certain.
func liveAt(ops []*model.Op, at time.Duration, h *model.History) (live, known bool) {
	var last *model.Op
	var over time.Duration // latest end of the writes so far
	for _, o := range ops {
		if !o.Kind.WritesObject() || o.Kind == model.ObjectPost || o.Outcome == model.Failed {
			continue
		}
		if o.Until() >= at || o.Kind == model.ManifestDelete {
			return false, false
		}
		if last != nil && over+2*h.Facts.Skew >= o.Start {
			return false, false
		}
		last, over = o, max(over, o.Until())
	}
	return last != nil && last.Kind.PutsObject(), last != nil
}
