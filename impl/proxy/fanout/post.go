package fanout

import (
	"context"
	"net/http"
	"sync/atomic"

	"apus/impl/rare"
	"apus/impl/swift"
)

// Post is like Each for an object POST. If only some primaries have the object, it tries
// handoffs in place of the others, because the object was written there while they were down.
// The result is never 404 if any node reports that it has stored the POST.
func (f *Fanout) Post(ctx context.Context, r EachRequest) Result {
	r.stored = new(atomic.Bool)
	results := f.Each(ctx, r)
	quorum := swift.WriteQuorum(len(results))
	found := countStatus(results, http.StatusAccepted)
	if found > 0 && found < quorum {
		rare.PostToHandoffs.Hit()
		quorum = swift.WriteQuorum(r.Nodes.Replicas())
		more := r.Nodes.handoffsOnly(countStatus(results, http.StatusNotFound))
		extra := r
		extra.Nodes, extra.Count = more, more.Replicas()
		extra.Headers = unacceptedHeaders(r.Headers, results, extra.Count)
		results = append(results, f.Each(ctx, extra)...)
		checkDistinct(results)
	}
	a := Best(results, quorum, nil)
	if a.Status == http.StatusNotFound && (found > 0 || r.stored.Load()) {
		rare.PostUnsure.Hit()
		return Result{Status: http.StatusServiceUnavailable}
	}
	return a
}

func countStatus(results []Result, status int) int {
	n := 0
	for i := range results {
		if results[i].Status == status {
			n++
		}
	}
	return n
}

// unacceptedHeaders returns up to n of the headers whose requests were not accepted.
func unacceptedHeaders(headers []http.Header, results []Result, n int) []http.Header {
	var out []http.Header
	for i, h := range headers {
		if len(out) < n && (i >= len(results) || results[i].Status != http.StatusAccepted) {
			out = append(out, h)
		}
	}
	return out
}
