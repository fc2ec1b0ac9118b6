package merge

import (
	"bytes"
	"errors"
	"slices"
	"strconv"

	"apus/impl/assert"
	"apus/impl/lib/pyjson"
	"apus/impl/swift"
)

// Round collects the pages of all databases that may hold the first names of a span. Each page may shorten
// the span to the part about which it says everything.
type Round struct {
	PageRequest
	runs []Run
}

// Add adds the page of one replica, and returns the ranges that it names for the span.
func (r *Round) Add(p Page) []Range {
	r.stopAtBound(p.Next)
	for _, run := range p.Runs {
		if n := len(run.Objects); n >= r.Limit {
			r.StopAfter(string(run.Objects[n-1].Name))
		}
	}
	r.runs = append(r.runs, p.Runs...)
	return r.Select(p.Ranges)
}

// jsonSize estimates the size of up to limit entries from the round's longest run.
func (r *Round) jsonSize(limit int) (size int) {
	const perEntry = 112 // the field names, the size and the date
	for _, run := range r.runs {
		n := 0
		for i := range min(limit, len(run.Objects)) {
			o := &run.Objects[i]
			n += perEntry + len(o.Name) + len(o.Hash) + len(o.ContentType)
		}
		size = max(size, n)
	}
	return size
}

// Listing is the result of Union.
type Listing struct {
	JSON    []byte
	Entries int
	Bytes   int64 // of the listed objects
}

// Union returns the listing of a container whose rows are spread over several databases. Of the rows of one name
// the newest wins, as it will when they have met. collect must fill each round; no page is longer than maxPage.
func Union(q Query, maxPage int, collect func(*Round) error) (Listing, error) {
	q = q.resolvePath()
	u := union{Query: q, JSON: []byte{'['}, rest: spanOf(q)}
	for limit := q.Limit; u.Entries < q.Limit && !u.rest.IsEmpty(); {
		r := &Round{Span: u.rest, Limit: pageLimit(limit, maxPage), Prefix: q.Prefix, Path: q.Path, Reverse: q.Reverse}
		if !u.flat && q.Path == nil {
			r.Delimiter = q.Delimiter
		}
		if err := collect(r); err != nil {
			return Listing{}, err
		}
		if r.IsEmpty() {
			return Listing{}, errors.New("a container server returned a page of rows that precede the marker")
		}
		if err := assert.Check(u.rest.includes(r.Span), "a round covers only names that remain to be listed"); err != nil {
			return Listing{}, err
		}
		before, rest := u.Entries, u.rest
		u.flat, u.nested, u.deleted = false, 0, 0
		u.JSON = slices.Grow(u.JSON, r.jsonSize(q.Limit-before))
		if u.merge(r) {
			break
		}
		if err := assert.Check(rest.includes(u.rest), "a listing never returns to names that it has passed"); err != nil {
			return Listing{}, err
		}
		// The next page has room for as many deleted objects again. It is short if it may hold one subdirectory.
		if limit = q.Limit - u.Entries + 2*u.deleted; u.nested > u.deleted {
			limit = min(limit, 2*(u.Entries-before))
		}
		limit = max(limit, minPage)
	}
	assert.That(u.Entries <= max(q.Limit, 0), "the listing of a sharded container is within its limit")
	u.JSON = append(u.JSON, ']')
	return u.Listing, nil
}

// spanOf returns the names that a query can list.
func spanOf(q Query) (s Span) {
	low, high := q.Marker, q.EndMarker
	if q.Reverse {
		low, high = high, low
	}
	if s.To = high; low != "" {
		s.From = After(low)
	}
	if q.Prefix != "" {
		s = s.Intersect(Span{q.Prefix, successor(q.Prefix)})
	}
	return s
}

type union struct {
	listing
	Listing
	rest Span // not yet merged
	flat bool // the next round needs all objects of subdirectories
	// The last round skipped this many objects in listed subdirectories, and outranked by tombstones.
	nested, deleted int
}

// merge lists the names of a round, as far as its pages decide them, and reports whether the listing is complete.
func (u *union) merge(r *Round) (complete bool) {
	var cursors []cursor
	for _, run := range r.runs {
		if c := (cursor{Run: run}); len(run.Objects)+len(run.Tombstones) > 0 {
			if n := len(run.Tombstones); n >= r.Limit {
				c.horizon = run.Tombstones[n-1].Name
			}
			cursors = append(cursors, c)
		}
	}
	for u.Entries < u.Limit {
		name := u.nextName(cursors)
		if name == nil {
			break
		}
		row, state := u.take(cursors, name)
		switch {
		case string(name) < r.From || r.To != "" && string(name) >= r.To:
		case u.subdir != "" && u.subdirOf(string(name)) == u.subdir:
			u.nested++
		case state == rowUndecided:
			u.resumeAt(string(name), true)
			return false
		case state == rowLive:
			u.add(&row)
		case r.Delimiter != "" && u.subdirOf(string(name)) != "": // the pages omit the rest of the subdirectory
			u.resumeAt(string(name), false)
			u.flat, u.deleted = true, u.deleted+maxFlatPage/2
			return false
		default:
			u.deleted++
		}
	}
	if u.Reverse {
		complete, u.rest.To = r.From == u.rest.From, r.From
	} else {
		complete, u.rest.From = r.To == u.rest.To, r.To
	}
	u.skipSubdir()
	return complete
}

// maxFlatPage is the number of rows read from a subdirectory whose first object is deleted.
const maxFlatPage = 1000

// resumeAt makes the next round begin with name, or after it.
func (u *union) resumeAt(name string, inclusive bool) {
	if inclusive == u.Reverse {
		name = After(name)
	}
	if u.Reverse {
		u.rest.To = name
	} else {
		u.rest.From = name
	}
}

// skipSubdir removes the subdirectory that was listed last from the names that remain.
func (u *union) skipSubdir() {
	switch {
	case u.subdir == "" || u.Path != nil:
	case u.Reverse:
		u.rest = u.rest.Intersect(Span{To: u.subdir})
	default:
		u.rest = u.rest.Intersect(Span{From: successor(u.subdir)})
	}
}

// cursor is the unmerged part of a run.
type cursor struct {
	Run
	horizon []byte // the last tombstone, if more may follow
}

func (u *union) precedes(a, b []byte) bool {
	if u.Reverse {
		a, b = b, a
	}
	return bytes.Compare(a, b) < 0
}

// nextName returns the first name of an object in any run, or nil.
func (u *union) nextName(cursors []cursor) (name []byte) {
	for i := range cursors {
		if objects := cursors[i].Objects; len(objects) > 0 && (name == nil || u.precedes(objects[0].Name, name)) {
			name = objects[0].Name
		}
	}
	return name
}

type rowState int

const (
	rowLive rowState = iota
	rowDeleted
	rowUndecided // a run may have a tombstone that did not fit in its page
)

// take merges the rows of a name, and advances the cursors past it.
func (u *union) take(cursors []cursor, name []byte) (row Record, state rowState) {
	var deletedAt *swift.Timestamp
	for i := range cursors {
		c := &cursors[i]
		if len(c.Objects) > 0 && bytes.Equal(c.Objects[0].Name, name) {
			row.merge(&c.Objects[0])
			assert.That(row.covers(&c.Objects[0]), "a listed row is at least as new as that of each replica")
			c.Objects = c.Objects[1:]
			continue
		}
		for len(c.Tombstones) > 0 && u.precedes(c.Tombstones[0].Name, name) {
			c.Tombstones = c.Tombstones[1:]
		}
		switch {
		case len(c.Tombstones) == 0 && c.horizon != nil:
			state = rowUndecided
		case len(c.Tombstones) > 0 && bytes.Equal(c.Tombstones[0].Name, name) && (deletedAt == nil || c.Tombstones[0].Data.After(*deletedAt)):
			deletedAt = &c.Tombstones[0].Data
		}
	}
	if state == rowLive && deletedAt != nil && deletedAt.After(row.Data) {
		state = rowDeleted
	}
	return row, state
}

// merge takes the newest data, content type and metadata timestamp, each on its own.
func (r *Record) merge(other *Record) {
	if r.Name == nil {
		*r = *other
		return
	}
	if other.Data.After(r.Data) {
		r.Data, r.Hash, r.Bytes = other.Data, other.Hash, other.Bytes
	}
	if other.Type.After(r.Type) {
		r.Type, r.ContentType = other.Type, other.ContentType
	}
	if other.Meta.After(r.Meta) {
		r.Meta = other.Meta
	}
}

// add lists a live object, or the subdirectory that it is in, as a container server does.
func (u *union) add(r *Record) {
	object, subdir := true, false
	if u.Delimiter != "" {
		if object, subdir = u.admit(string(r.Name)); !object && !subdir {
			return
		}
	}
	b := u.JSON
	if u.Entries++; u.Entries > 1 {
		b = append(b, ", "...)
	}
	if subdir {
		u.JSON = append(pyjson.AppendListingString(append(b, `{"subdir": `...), []byte(u.subdir)), '}')
		return
	}
	b = strconv.AppendInt(append(b, `{"bytes": `...), r.Bytes, 10)
	b = pyjson.AppendListingString(append(b, `, "hash": `...), r.Hash)
	b = pyjson.AppendListingString(append(b, `, "name": `...), r.Name)
	b = pyjson.AppendListingString(append(b, `, "content_type": `...), r.ContentType)
	u.JSON = append(r.Meta.AppendISO(append(b, `, "last_modified": "`...)), `"}`...)
	u.Bytes += r.Bytes
}
