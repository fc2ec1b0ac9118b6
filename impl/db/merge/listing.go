package merge

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"apus/impl/assert"
	"apus/impl/perturb"
)

// Query holds the parameters of a container listing.
type Query struct {
	Limit             int
	Marker, EndMarker string
	Prefix, Delimiter string
	Path              *string // nil without the parameter
	Reverse           bool
	// First, if not empty, is the lowest name that any replica lists. List then skips the tombstones before it,
	// which in a queue are all that it has had within reclaim_age.
	First string
	// Probe, if not nil, queries the object servers for whether an object exists. It resolves
	// names on which replicas without tombstones differ; ok is false if it cannot.
	Probe func(name string) (exists, ok bool)
}

// resolvePath returns q with the prefix and delimiter that its path implies.
func (q Query) resolvePath() Query {
	if q.Path != nil {
		q.Prefix, q.Delimiter = *q.Path, "/"
		if q.Prefix != "" {
			q.Prefix = strings.TrimRight(q.Prefix, "/") + "/"
		}
	}
	return q
}

// Entry is an object or, if Subdir is set, a subdirectory.
type Entry struct {
	Object
	Subdir string
}

// MarshalJSON writes the entry as a container server does.
func (e Entry) MarshalJSON() ([]byte, error) {
	if e.Subdir != "" {
		return json.Marshal(map[string]string{"subdir": e.Subdir})
	}
	return json.Marshal(e.Object)
}

// Fetch returns each replica's rows for a query, which has neither delimiter nor path.
type Fetch func(Query) ([]Report, error)

// Pages are short after a jump past a subdirectory, since the next one may follow at once, and double
// from there, so that a run of tombstones takes few rounds.
const (
	minPage  = 16
	lastRune = "\U0010FFFF"
)

// List returns the listing of the merged replicas. No page that it fetches is longer than maxPage.
func List(q Query, majority, maxPage int, fetch Fetch) ([]Entry, error) {
	q = q.resolvePath()
	l := listing{Query: q, entries: []Entry{}}
	page := Query{Limit: q.Limit, Marker: q.Marker, EndMarker: q.EndMarker, Prefix: q.Prefix, Reverse: q.Reverse}
	if !q.Reverse {
		page.Marker = max(page.Marker, markerBefore(q.First))
	}
	for len(l.entries) < q.Limit {
		page.Limit = pageLimit(max(page.Limit, minPage), maxPage)
		reports, err := fetch(page)
		if err != nil {
			return nil, err
		}
		last, more, err := l.addPage(reports, majority, page.Limit)
		if err != nil {
			return nil, err
		}
		if !more {
			break
		}
		page.Marker, page.Limit = last, 2*page.Limit
		if past := l.pastSubdir(last); l.compare(past, last) > 0 {
			page.Marker, page.Limit = past, minPage
		}
	}
	assert.That(len(l.entries) <= max(q.Limit, 0), "a merged listing is within its limit")
	return l.entries, nil
}

// pageLimit returns the number of rows to request from each replica.
func pageLimit(want, maxPage int) int {
	return min(want, maxPage, perturb.Choose(perturb.ShortListingPage, maxPage, 2))
}

// listing collects the result of List.
type listing struct {
	Query
	entries []Entry
	subdir  string // the last one that had a live object
}

// compare orders names as they are listed.
func (l *listing) compare(a, b string) int {
	if l.Reverse {
		a, b = b, a
	}
	return strings.Compare(a, b)
}

// addPage merges one page of each replica. A full page gives no information about names beyond its last, so the
// merge ends at the first such name, which is returned; more is false if no page was full.
func (l *listing) addPage(reports []Report, majority, size int) (last string, more bool, err error) {
	timestamped, byTimestamp := mergeable(reports, majority)
	if byTimestamp {
		reports = timestamped
	}
	byName := map[string][]*Row{} // one for each report; nil where it has no row
	for i, r := range reports {
		for j := range r.Rows {
			row := &r.Rows[j]
			if byName[row.Name] == nil {
				byName[row.Name] = make([]*Row, len(reports))
			}
			byName[row.Name][i] = row
		}
		if n := len(r.Rows); n >= size && (!more || l.compare(r.Rows[n-1].Name, last) < 0) {
			last, more = r.Rows[n-1].Name, true
		}
	}
	for _, name := range slices.SortedFunc(maps.Keys(byName), l.compare) {
		if len(l.entries) >= l.Limit || more && l.compare(name, last) > 0 {
			break
		}
		if l.subdir != "" && l.subdirOf(name) == l.subdir {
			continue
		}
		row := mergeRows(byName[name])
		if !byTimestamp {
			if row, err = l.voteOnRows(reports, byName[name], majority); err != nil {
				return "", false, err
			}
		}
		if !row.Deleted {
			l.add(row.Object)
		}
	}
	return last, more, nil
}

// mergeRows takes the newest data, content type and metadata timestamp, each on its own.
func mergeRows(rows []*Row) Row {
	var out Row
	for _, r := range rows {
		if r == nil {
			continue
		}
		if r.DataTimestamp > out.DataTimestamp {
			out.Name, out.Bytes, out.Hash, out.Deleted, out.DataTimestamp = r.Name, r.Bytes, r.Hash, r.Deleted, r.DataTimestamp
		}
		if r.ContentTypeTimestamp > out.ContentTypeTimestamp {
			out.ContentType, out.ContentTypeTimestamp = r.ContentType, r.ContentTypeTimestamp
		}
		out.LastModified = max(out.LastModified, r.LastModified)
	}
	return out
}

// voteOnRows takes the most recently modified row. Unless all replicas list the object or none does, a probe
// or else a vote decides whether it exists.
func (l *listing) voteOnRows(reports []Report, rows []*Row, majority int) (Row, error) {
	var newest Row
	listed := make([]bool, len(rows))
	for i, r := range rows {
		if listed[i] = r != nil && !r.Deleted; listed[i] && r.LastModified >= newest.LastModified {
			newest = *r
		}
	}
	exists, decided := vote(reports, listed, majority)
	if l.Probe != nil && slices.Contains(listed, true) && slices.Contains(listed, false) {
		if found, ok := l.Probe(newest.Name); ok {
			exists, decided = found, true
		}
	}
	if !decided {
		return Row{}, ErrUndecided
	}
	newest.Deleted = !exists
	return newest, nil
}

// add lists a live object, or the subdirectory that it is in.
func (l *listing) add(o Object) {
	switch object, subdir := l.admit(o.Name); {
	case object:
		l.entries = append(l.entries, Entry{Object: o})
	case subdir:
		l.entries = append(l.entries, Entry{Subdir: l.subdir})
	}
}

// admit reports whether a live object is listed itself, or as the subdirectory l.subdir, or not at all.
func (l *listing) admit(name string) (object, subdir bool) {
	group := l.subdirOf(name)
	switch {
	case l.Path != nil && name == l.Prefix:
		return false, false
	case group == "" || l.Path != nil && group == name:
		return true, false
	}
	l.subdir = group
	lower := l.Marker
	if l.Reverse {
		lower = l.EndMarker
	}
	return false, l.Path == nil && group != lower
}

// subdirOf returns name up to and including the first delimiter after the prefix; empty without one.
func (l *listing) subdirOf(name string) string {
	rest, ok := strings.CutPrefix(name, l.Prefix)
	at := strings.Index(rest, l.Delimiter)
	if !ok || l.Delimiter == "" || at < 0 {
		return ""
	}
	return name[:len(l.Prefix)+at+len(l.Delimiter)]
}

// pastSubdir returns a marker that skips the rest of name's subdirectory, if that is already
// listed.
func (l *listing) pastSubdir(name string) string {
	switch {
	case l.subdir == "" || l.subdirOf(name) != l.subdir:
		return name
	case l.Reverse:
		return l.subdir
	}
	return l.subdir + lastRune
}
