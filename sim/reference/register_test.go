package reference

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// request is a request for the key "k" in a history of registers. Its step is its position, from 1. It
// begins after the previous one has ended.
type request struct {
	op     Op
	status int
	value  int // the step whose content a read has returned
	lasts  int // the number of following requests that it overlaps
}

func checkRegisters(history ...request) error {
	g, begin := NewRegisters([]string{"k"}, true), time.Unix(1_800_000_000, 0)
	for i, q := range history {
		r := &Record{Op: q.op, Start: begin.Add(time.Duration(i) * time.Minute), Result: Result{Status: q.status, Fields: map[Field]string{}}}
		r.Step, r.Size, r.Key, r.End = i+1, size, "k", r.Start.Add(time.Duration(q.lasts)*time.Minute+time.Second)
		etag := Generate(q.value, size).MD5
		if r.Result.with(ETag, etag); q.op.Kind == List {
			r.Result.Listing = &Listing{}
			if q.value != 0 {
				r.Result.Listing.Entries = []Entry{{Key: "k", ETag: etag}}
			}
		}
		g.Add(r)
	}
	return g.Check()
}

func TestRegisters(t *testing.T) {
	answered := func(op Op, status int) request { return request{op: op, status: status} }
	read := func(value int) request { return request{op: Op{Kind: Get}, status: 200, value: value} }
	list := func(value int) request { return request{op: Op{Kind: List}, status: 200, value: value} }
	var (
		put, failed     = answered(Op{Kind: Put}, 200), answered(Op{Kind: Put}, 503)
		slow            = request{op: put.op, status: 200, lasts: 3}
		remove, missing = answered(Op{Kind: Delete}, 204), answered(Op{Kind: Get}, 404)
		copied          = answered(Op{Kind: Copy}, 200)
		create          = answered(Op{Kind: Put, IfNoneMatch: "*"}, 200)
	)
	replace := func(step int) request { return answered(Op{Kind: Put, IfMatch: Generate(step, size).MD5}, 200) }
	for _, c := range []struct {
		name    string
		anomaly string // the step of the read that is reported, or ""
		history []request
	}{
		{"sequential requests", "", []request{missing, put, read(2), list(2), put, read(5), remove, missing, list(0)}},
		{"a stale read", "#3 ", []request{put, put, read(1), read(2), read(1)}},
		{"a stale HEAD", "#3 ", []request{put, put, {op: Op{Kind: Head}, status: 200, value: 1}}},
		{"a lost write", "#2 ", []request{put, missing}},
		{"a deleted object", "#3 ", []request{put, remove, read(1)}},
		{"a read of a later write", "#1 ", []request{read(2), put}},
		{"a slow read of an overwritten state", "", []request{put, {op: Op{Kind: Get}, status: 200, value: 1, lasts: 2}, put, read(3)}},
		{"old, then new during a write", "", []request{put, slow, read(1), read(2)}},
		{"new, then old during a write", "#4 ", []request{put, slow, read(2), read(1)}},
		{"either order of overlapping writes", "", []request{{op: put.op, status: 200, lasts: 1}, put, read(1)}},
		{"both orders of overlapping writes", "#4 ", []request{{op: put.op, status: 200, lasts: 1}, put, read(1), read(2)}},
		{"a failed write without effect", "", []request{put, failed, read(1)}},
		{"a failed write that takes effect late", "", []request{failed, put, read(2), read(1)}},
		{"a write without a response", "", []request{answered(put.op, 0), missing, read(1)}},
		{"a failed write that comes and goes", "#4 ", []request{put, failed, read(2), read(1)}},
		{"a failed write that takes effect twice", "#5 ", []request{failed, read(1), put, read(3), read(1)}},
		{"a refused write that is visible", "#3 ", []request{put, answered(put.op, 412), read(2)}},
		{"a corrupt upload that is visible", "#2 ", []request{answered(Op{Kind: Put, Corrupt: true}, 503), read(1)}},
		{"a Swift write with 409 may take effect", "", []request{answered(Op{Kind: Put, Swift: true}, 409), read(1)}},
		{"an S3 write with 409 may not", "#2 ", []request{answered(put.op, 409), read(1)}},
		{"a Swift DELETE with 404 deletes", "#3 ", []request{put, answered(Op{Kind: Delete, Swift: true}, 404), read(1)}},
		{"a copy has any content", "", []request{put, copied, read(9), read(9)}},
		{"a copy has two contents", "#3 ", []request{copied, read(8), read(9)}},
		{"conditions that hold", "", []request{create, replace(1), read(2), remove, create}},
		{"a condition on an overwritten object", "#3 ", []request{put, put, replace(1)}},
		{"two creations", "#2 ", []request{create, create}},
		{"a slow upload after a conditional write", "", []request{put, {op: put.op, status: 200, lasts: 1}, replace(1), read(2)}},
		{"a slow upload that a conditional write has hidden", "#4 ", []request{put, {op: put.op, status: 200, lasts: 1}, replace(1), read(3)}},
		{"a failed read", "", []request{put, answered(Op{Kind: Get}, 503)}},
		{"a read of an old version", "", []request{put, put, {op: Op{Kind: Get, VersionID: "v1"}, status: 200, value: 1}}},
		{"a stale listing", "#3 ", []request{put, put, list(1)}},
		{"a listing without the key", "#2 ", []request{put, list(0)}},
		{"a listing with a deleted key", "#3 ", []request{put, remove, list(1)}},
		{"a listing of another prefix", "", []request{put, answered(Op{Kind: List, Query: Query{Prefix: "x"}}, 200)}},
		{"a listing after a marker", "", []request{put, answered(Op{Kind: List, Query: Query{After: "k"}}, 200)}},
		{"a listing lags during a write", "", []request{put, slow, read(2), list(1)}},
		{"listings go back during a write", "#4 ", []request{put, slow, list(2), list(1)}},
	} {
		t.Run(c.name, func(t *testing.T) {
			if err := checkRegisters(c.history...); c.anomaly == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, `"k" is not linearizable: `+c.anomaly)
			}
		})
	}
}

func TestRegistersLimitFailedWrites(t *testing.T) {
	failed := request{op: Op{Kind: Put}, status: 503}
	require.NoError(t, checkRegisters(slices.Repeat([]request{failed}, maxPending)...))
	require.ErrorAs(t, checkRegisters(slices.Repeat([]request{failed}, maxPending+1)...), new(Undefined))
}
