package proxy

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"apus/impl/client/info"
	"apus/impl/db/merge"
	"apus/impl/proxy/fanout"
	"apus/impl/swift"
)

// readPages returns the pages of the replicas of the database "account/container". It asks all primaries, since
// a quorum that had a row may have lost a disk. Unless the database is required, it need not exist.
func (l *shardedListing) readPages(name string, want merge.PageRequest, required bool) ([]merge.Page, error) {
	p, err := swift.ParsePath("/" + name)
	if err != nil || !p.IsContainer() {
		return nil, fmt.Errorf("shard %q is not a container", name)
	}
	containers, err := l.rings.Ring(fanout.ServerContainer)
	if err != nil {
		return nil, err
	}
	h := l.header.Clone()
	want.SetHeaders(h)
	get := fanout.GetRequest{
		Method: http.MethodGet, Entity: p.String(), RawQuery: want.Values().Encode(), Header: h,
		Nodes: l.nodes(containers, p), Server: fanout.ServerContainer, TxnID: l.req.Meta.TxnID,
	}
	poll := l.fan.Poll(get)
	if l.strong {
		return l.readVotedPages(poll, p, required)
	}
	results := poll.AllPrimaries(l.ctx)
	if l.majority && !poll.HasMajority(results) {
		return nil, fmt.Errorf("%s: %w", p, errNoMajority)
	}
	failed := func(a fanout.Result) bool { return a.Status != http.StatusOK }
	if results = slices.DeleteFunc(results, failed); required && len(results)-countPartial(results) < poll.Majority() {
		results = append(results, slices.DeleteFunc(poll.Handoffs(l.ctx), failed)...)
	}
	if required && len(results) == 0 {
		return nil, fmt.Errorf("no node has responded with a replica of %s", p)
	}
	stable := info.RequiresStableRows(l.req)
	pages, plain, err := parsePages(results, stable)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", p, err)
	}
	sufficient := len(plain) == 0 || len(pages) >= poll.Majority()
	if sufficient && stable {
		results = slices.DeleteFunc(results, isPlain)
		l.mu.Lock()
		l.voted, l.differ = append(l.voted, votedPages{poll, results, slices.Clone(pages)}), true
		l.mu.Unlock()
	}
	if len(plain) > 0 && len(pages)-countPartial(results) < poll.Majority() {
		more, err := l.plainPages(poll, name, plain, want)
		if err != nil && !sufficient {
			return nil, fmt.Errorf("%s: %w", p, err)
		}
		pages = append(pages, more...)
	}
	return pages, nil
}

// countPartial counts the pages that lack the rows of a retiring file, which a former primary may still have.
func countPartial(results []fanout.Result) (n int) {
	for _, a := range results {
		if a.Header.Get(merge.PartialPageHeader) != "" {
			n++
		}
	}
	return n
}

// isPlain reports whether a server has responded to a request for a page with an ordinary listing.
func isPlain(a fanout.Result) bool { return a.Header.Get(merge.PageHeader) == "" }

// parsePages decodes the results that are pages, and returns the others. Unless allRows is set, it skips
// rows that it has seen.
func parsePages(results []fanout.Result, allRows bool) (pages []merge.Page, plain []fanout.Result, err error) {
	for i, a := range results {
		if isPlain(a) {
			plain = append(plain, a)
			continue
		}
		seen := slices.ContainsFunc(results[:i], func(b fanout.Result) bool { return merge.SameRows(a.Body, b.Body) })
		page, err := merge.ParsePage(a.Body, allRows || !seen)
		if err != nil {
			return nil, nil, err
		}
		pages = append(pages, page)
	}
	return pages, plain, nil
}

// plainPages builds pages from the listings of Python Swift servers, which lack tombstones and shard ranges. It
// requests the ranges after the rows, so that they name the shard of any row that had left.
func (l *shardedListing) plainPages(poll *fanout.Poll, name string, listings []fanout.Result, want merge.PageRequest) (pages []merge.Page, err error) {
	h := l.header.Clone()
	h.Del(merge.PageHeader)
	h.Set(swift.BackendRecordType, "shard")
	h.Set(swift.BackendIncludeDeleted, "true")
	q := want.Values()
	q.Set("states", "auditing") // includes the own range
	for _, a := range poll.Requery(l.ctx, listings, http.MethodGet, q.Encode(), h) {
		var page merge.Page
		if a.Status != http.StatusOK {
			continue
		}
		if err := json.Unmarshal(a.Body, &page.Ranges); err != nil {
			return nil, err
		}
		// Without tombstones, the frozen rows of a cleaved range would bring deleted names back.
		frozen := merge.HasHandedOver(name, want.Select(page.Ranges))
		if page.Ranges = slices.DeleteFunc(page.Ranges, func(r merge.Range) bool { return r.Name == name }); !frozen {
			i := slices.IndexFunc(listings, func(b fanout.Result) bool { return b.Node == a.Node })
			run, err := plainRun(listings[i].Body)
			if err != nil {
				return nil, err
			}
			page.Runs = []merge.Run{run}
		}
		pages = append(pages, page)
	}
	if len(pages) == 0 || l.majority && len(pages) < min(len(listings), poll.Majority()) {
		return nil, fmt.Errorf("%d of %d replicas have responded with their shard ranges", len(pages), len(listings))
	}
	return pages, nil
}

// plainRun converts a JSON listing, which has one timestamp for each object.
func plainRun(listing []byte) (run merge.Run, err error) {
	var objects []merge.Object
	if err := json.Unmarshal(listing, &objects); err != nil {
		return run, err
	}
	for _, o := range objects {
		modified, err := time.Parse("2006-01-02T15:04:05.999999", o.LastModified)
		if err != nil {
			return run, err
		}
		at := swift.TimestampOf(modified)
		run.Objects = append(run.Objects, merge.Record{
			Name: []byte(o.Name), Hash: []byte(o.Hash), ContentType: []byte(o.ContentType), Bytes: o.Bytes, Data: at, Type: at, Meta: at,
		})
	}
	return run, nil
}
