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

func (c *call) pager(otherwise int) (*pager, error) {
	limit, err := c.integer("MaxItems", otherwise, 1, maxPage)
	marker := c.params.Get("Marker")
	if err == nil && (len(marker) > maxMarker || strings.ContainsFunc(marker, func(r rune) bool { return r <= ' ' || r > '~' })) {
		err = invalid("Marker", marker, "that of the previous page")
	}
	return &pager{after: marker, remaining: limit}, err
}

// includes reports whether the next item belongs to the page.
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

// end adds to a result where the next page begins.
func (p *pager) end(r *result) *result {
	if r.IsTruncated = &p.truncated; p.truncated {
		r.Marker = p.last
	}
	return r
}

// pageOf returns a page of a list that the target holds. Without MaxItems, that is all of it.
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

// markerOf returns the marker of a record among those of its kind.
func markerOf(r *directory.Record) string {
	first := r.Name
	if first.Name = ""; r.Kind == directory.Account {
		first.Account = ""
	}
	return strings.TrimPrefix(r.Name.String(), first.String())
}

// scan calls visit with each record of a kind that follows a marker, for as long as it returns true. It expects that for batch records.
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

// fill returns the selected records of a kind that belong to a page. In a listing of several kinds, their markers have a prefix.
func (c *call) fill(p *pager, like directory.Name, prefix string, selects func(*directory.Record) bool) (page []*directory.Record, err error) {
	after, isWithin := strings.CutPrefix(p.after, prefix)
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
