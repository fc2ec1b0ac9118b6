package reference

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOverlappingRequests(t *testing.T) {
	var (
		create   = event{op: Op{Kind: CreateBucket}, status: 200}
		locked   = event{op: Op{Kind: CreateBucket, To: Settings{Lock: true}}, status: 200}
		versions = event{op: Op{Kind: PutSetting, Setting: VersioningSetting, To: Settings{Versioning: Enabled}}, status: 200}
		put      = event{op: Op{Kind: Put, Key: "k"}, status: 200}
		get      = Op{Kind: Get, Key: "k"}
		hold     = Op{Kind: PutHold, Key: "k", Hold: true}
		remove   = Op{Kind: Delete, Key: "k", VersionID: "v2"}
	)
	beside := func(op Op, status int) event { return event{op: op, status: status, overlaps: true} }
	read := func(value int) event { return event{op: get, status: 200, value: value} }
	repaired := func(e event) event { e.converge = true; return e }
	for _, c := range []struct {
		name, eventual, strong string
		events                 []event
	}{
		{"4xx beside a write of the key", "", "refused", []event{create, versions, put, beside(put.op, 403)}},
		{"5xx beside a write of the key", "", "unavailable", []event{create, versions, put, beside(put.op, 500)}},
		{"5xx among plain uploads", "unavailable", "unavailable", []event{create, put, beside(put.op, 500)}},
		{"4xx beside a change of settings", "", "refused", []event{create, versions, beside(put.op, 400)}},
		{"4xx beside a write of another key", "refused", "refused", []event{create, versions, put, beside(Op{Kind: Put, Key: "other"}, 403)}},
		{"4xx beside a read", "refused", "refused", []event{create, put, read(2), beside(put.op, 403)}},
		{"a refused write is visible", "content", "content", []event{create, put, beside(Op{Kind: Put, Key: "k", IfNoneMatch: "*"}, 412), read(3)}},
		{"an object is missing during its overwrite", "missing", "missing", []event{create, put, put, beside(get, 404)}},
		{"a Swift read misses a versioned key", "", "missing", []event{create, versions, put, put, beside(Op{Kind: Get, Key: "k", Swift: true}, 404)}},
		{"a Swift deletion misses a versioned key", "", "missing", []event{create, versions, put, put, beside(Op{Kind: Delete, Key: "k", Swift: true}, 404)}},
		{"one replica lacks a hold", "", "attribute", []event{locked, put, beside(hold, 200), read(2)}},
		{"a hold is missing after the repair", "attribute", "attribute", []event{locked, put, beside(hold, 200), repaired(read(2))}},
		{"a hold is bypassed before the repair", "unauthorized", "unauthorized", []event{locked, put, beside(hold, 200), {op: remove, status: 204}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			require.Equal(t, c.eventual, verdict(t, false, c.events), "eventual")
			require.Equal(t, c.strong, verdict(t, true, c.events), "strong")
		})
	}
}
