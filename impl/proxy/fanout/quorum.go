package fanout

import (
	"cmp"
	"net/http"
	"strings"

	"apus/impl/db/merge"
	"apus/impl/lib/quorum"
	"apus/impl/rare"
	"apus/impl/swift"
)

// HaveQuorum reports whether a quorum of the results is in one status class, so that further
// results cannot change the outcome.
func HaveQuorum(results []Result, quorum int) bool {
	for class := 2; class <= 4; class++ {
		if countClass(results, class) >= quorum && len(results) >= quorum {
			return true
		}
	}
	return false
}

func countClass(results []Result, class int) int {
	n := 0
	for i := range results {
		if results[i].Status/100 == class {
			n++
		}
	}
	return n
}

// Best returns the result for the client. It takes the first status class of 2xx, 3xx and 4xx
// that has a quorum, and within it the first result with the highest status. If no class has a
// quorum, it retries with the statuses remapped by overrides. A remapped result counts toward
// the quorum, but is not returned if another can be. Without a quorum the result is 503.
func Best(results []Result, quorum int, overrides map[int]int) Result {
	a := bestWithOverrides(results, quorum, overrides)
	checkBest(a, results, quorum, overrides)
	return a
}

func bestWithOverrides(results []Result, quorum int, overrides map[int]int) Result {
	if a, ok := best(results, quorum, nil); ok {
		return a
	}
	if len(overrides) > 0 {
		counted := make([]Result, len(results))
		avoid := make([]bool, len(results))
		for i, a := range results {
			counted[i] = a
			if to, ok := overrides[a.Status]; ok {
				counted[i], avoid[i] = Result{Status: to}, true
			}
		}
		if a, ok := best(counted, quorum, avoid); ok {
			return a
		}
	}
	return Result{Status: http.StatusServiceUnavailable}
}

func best(results []Result, quorum int, avoid []bool) (Result, bool) {
	for class := 2; class <= 4; class++ {
		if len(results) == 0 || countClass(results, class) < quorum {
			continue
		}
		at := -1
		for i, a := range results {
			if a.Status/100 == class && (avoid == nil || !avoid[i]) && (at < 0 || a.Status > results[at].Status) {
				at = i
			}
		}
		if at >= 0 {
			return results[at], true
		}
	}
	return Result{}, false
}

// pad extends results to length n with 503s.
func pad(results []Result, n int) []Result {
	for len(results) < n {
		results = append(results, Result{Status: http.StatusServiceUnavailable})
	}
	return results
}

// conclusive returns false for a 404 from a handoff, which proves nothing unless it carries a
// tombstone's timestamp.
func conclusive(handoff bool, status int, h http.Header) bool {
	return !handoff || status != http.StatusNotFound || h.Get(swift.BackendTimestamp) != ""
}

// putResult returns the client's result of a PUT, given the responses of n nodes to a complete
// body. A conflict with an equally new or newer object counts towards the quorum, and makes a success 202.
func putResult(results []Result, n int) Result {
	results = pad(results, n)
	var etag, superseded string // of the stored body, and of one that has lost to a newer write
	var conflicts bool
	for i := range results {
		a := &results[i]
		e := strings.Trim(a.get("Etag"), `"`)
		if a.Status == http.StatusConflict {
			superseded, conflicts = cmp.Or(superseded, e), true
		}
		if a.Status/100 != 2 {
			continue
		}
		if etag != "" && e != "" && e != etag {
			return Result{Status: http.StatusInternalServerError}
		}
		if e != "" {
			etag = e
		}
	}
	out := Best(results, swift.WriteQuorum(len(results)), map[int]int{http.StatusConflict: http.StatusAccepted})
	rare.PutShortByOne.HitIf(countClass(results, 2) == swift.WriteQuorum(len(results))-1)
	if out.Status == http.StatusConflict || out.Status/100 == 2 && conflicts {
		out = Result{Status: http.StatusAccepted}
	}
	if etag = cmp.Or(etag, superseded); etag != "" && out.Status/100 == 2 {
		out.Header = StoredHeader(etag, results)
	}
	return out
}

// StoredHeader is the header of the proxy's response to a successful PUT: the ETag, and what any node
// has reported to the proxy and its filters.
func StoredHeader(etag string, results []Result) http.Header {
	h := http.Header{"Etag": {etag}}
	for i := range results {
		for _, name := range [...]string{merge.ContainerDeleted, merge.RowPending, swift.BackendReplacedUploadID} {
			if v := results[i].get(name); v != "" {
				h.Set(name, v)
			}
		}
	}
	if rows := RowVotes(results); rows != nil {
		h[quorum.RowsHeader] = rows
	}
	return h
}

// RowVotes returns all values of quorum.RowsHeader.
func RowVotes(results []Result) (values []string) {
	for i := range results {
		values = append(values, results[i].Header[quorum.RowsHeader]...)
	}
	return values
}

// EarlyPutResult decides a PUT to n nodes from the responses received before the body is read.
// done is false if the body should be sent. ready is the number of nodes waiting for the body.
func EarlyPutResult(results []Result, ready, n, quorum int, ifNoneMatch bool) (a Result, done bool) {
	for _, a := range results {
		if ifNoneMatch && a.Status == http.StatusPreconditionFailed {
			return a, true
		}
	}
	for _, a := range results {
		if a.Status == http.StatusConflict {
			rare.PutTooLate.Hit()
			return Result{Status: http.StatusAccepted}, true
		}
	}
	if ready >= quorum {
		return Result{}, false
	}
	return Best(pad(results, n), quorum, nil), true
}

// TimestampOf returns the timestamp in the first of the named headers that holds a valid one.
func TimestampOf(h http.Header, names ...string) swift.Timestamp {
	for _, name := range names {
		if v := h.Get(name); v != "" {
			if t, err := swift.ParseTimestamp(v); err == nil {
				return t
			}
		}
	}
	return swift.Timestamp{}
}
