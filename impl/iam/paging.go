package iam

import (
	"slices"
	"strings"

	"apus/impl/iam/directory"
)

// pager selects one page of a listing, by the parameters Marker and MaxItems. Each item has a marker, by which they are sorted.
type pager struct {
	after, last string
	remaining   int
	truncated   bool
}

const (
	defaultPage = 100
	maxPage     = 1000
	maxMarker   = 2000
)

// pager returns a pager for the parameters Marker and MaxItems. otherwise is the page size if MaxItems is missing.
func (c *call) pager(otherwise int) (*pager, error) {
	limit, err := c.integer("MaxItems", otherwise, 1, maxPage)
	marker := c.params.Get("Marker")
	if err == nil && (len(marker) > maxMarker || strings.ContainsFunc(marker, func(r rune) bool { return r <= ' ' || r > '~' })) {
		err = invalid("Marker", marker, "that of the previous page")
	}
	return &pager{after: marker, remaining: limit}, err
}

// includes reports whether the item with a marker belongs to the page, and counts it if so. It must be called once for
// each item, in the order of their markers. The first item that does not fit marks the page as truncated.
func (p *pager) includes(marker string) bool {
	if marker <= p.after {
		return false
	} else if p.remaining == 0 {
		p.truncated = true
		return false
	}
	p.remaining, p.last = p.remaining-1, marker
	return true
}

// end sets IsTruncated in r and, if there are more items, the Marker at which the next page begins. It returns r.
func (p *pager) end(r *result) *result {
	if r.IsTruncated = &p.truncated; p.truncated {
		r.Marker = p.last
	}
	return r
}

// pageOf returns the requested page of items, a list that c.target holds, such as its keys or tags. It also returns a
// result with IsTruncated and Marker set. Without MaxItems, the page has all items. A missing target is an error,
// except for an account, which need not have a record.
func pageOf[T any](c *call, items []T, markerOf func(T) string) ([]T, *result, error) {
	p, err := c.pager(len(items))
	if err == nil && !c.target.Exists() && c.target.Kind != directory.Account {
		err = c.missing(c.target)
	}
	items = slices.SortedFunc(slices.Values(items), func(a, b T) int { return strings.Compare(markerOf(a), markerOf(b)) })
	var page []T
	for _, item := range items {
		if p.includes(markerOf(item)) {
			page = append(page, item)
		}
	}
	return page, p.end(&result{}), err
}

// markerOf returns the marker of a record among those of its kind. It is the end of the record's object name: "alice"
// for "user/AUTH_test/0/alice", and "AUTH_test" for "account/AUTH_test".
func markerOf(r *directory.Record) string {
	first := r.Name
	if first.Name = ""; r.Kind == directory.Account {
		first.Account = ""
	}
	return strings.TrimPrefix(r.Name.String(), first.String())
}

// scan calls visit with each record of like's kind and account that follows the marker after, in order, until visit
// returns false. batch is the number of records that the caller expects to need, and so the size of the first read.
func (c *call) scan(like directory.Name, after string, batch int, visit func(*directory.Record) bool) error {
	if like.Kind == directory.Group {
		return c.scanGroups(after, visit)
	}
	for more := true; more; more, batch = after != "", defaultPage {
		records, next, err := c.store.List(c.ctx, like, after, batch)
		if err != nil || slices.ContainsFunc(records, func(r *directory.Record) bool { return !visit(r) }) {
			return err
		}
		after = next
	}
	return nil
}

// all returns every record of a kind in the account.
func (c *call) all(kind directory.Kind) (records []*directory.Record, err error) {
	err = c.scan(c.account.Child(kind, ""), "", maxPage, func(r *directory.Record) bool {
		records = append(records, r)
		return true
	})
	return records, err
}

// fill returns the records of like's kind for which selects is true and that belong to the page p, and advances p.
//
// A listing of several kinds calls fill for each, with a prefix for its markers, as in "role/admin" and "user/alice".
// It must do so in the order of the prefixes. Other listings pass an empty prefix.
func (c *call) fill(p *pager, like directory.Name, prefix string, selects func(*directory.Record) bool) (page []*directory.Record, err error) {
	after, isWithin := strings.CutPrefix(p.after, prefix)
	// Nothing of this kind belongs to the page if that is full, or if it begins in a later kind.
	if p.truncated || !isWithin && p.after > prefix {
		return nil, nil
	} else if !isWithin {
		after = ""
	}
	err = c.scan(like, after, p.remaining+1, func(r *directory.Record) bool {
		if selects(r) && p.includes(prefix+markerOf(r)) {
			page = append(page, r)
		}
		return !p.truncated
	})
	return page, err
}

// inPath reports whether a record's path begins with the parameter PathPrefix.
func (c *call) inPath(r *directory.Record) bool {
	return strings.HasPrefix(r.Path, c.params.Get("PathPrefix"))
}

// choice returns a parameter that must be one of some values. The first is its default.
func (c *call) choice(param string, values ...string) (string, error) {
	if value := c.params.Get(param); value == "" {
		return values[0], nil
	} else if !slices.Contains(values, value) {
		return "", invalid(param, value, "one of "+strings.Join(values, ", "))
	}
	return c.params.Get(param), nil
}
