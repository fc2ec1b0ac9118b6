package replicatorrpc

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/db/broker"
)

func TestGetRows(t *testing.T) {
	n := newNode(t, broker.ContainersDir)
	shard := broker.NewShardRange(".shards_a/1", "", "", at(5))
	call := func(q RowQuery) (status int, names string) {
		status, text := n.call(body("get_rows", []broker.ShardRange{shard}, q))
		items, _ := broker.ParseItems([]byte(text)) // an error response has no rows
		for _, item := range items {
			names += item.Object().Name
		}
		return status, names
	}
	page := broker.RowRange{Limit: 10}
	status, _ := call(RowQuery{RowRange: page})
	require.Equal(t, http.StatusNotFound, status)

	n.create(1, 0)
	for _, name := range []string{"a", "b", "c"} {
		require.NoError(t, n.container().PutObject(bg, row(name, 2)))
	}
	for _, k := range []struct {
		name   string
		query  RowQuery
		status int
		want   string
	}{
		{"no sync point", RowQuery{RowRange: page}, http.StatusOK, "abc"},
		{"same hash", RowQuery{RowRange: page, Hash: n.info().Hash}, http.StatusOK, ""},
		{"sync point", RowQuery{RowRange: page, Points: []broker.SyncPoint{{RemoteID: n.info().ID, SyncPoint: 2}}}, http.StatusOK, "c"},
		{"sync point of another replica", RowQuery{RowRange: page, Points: []broker.SyncPoint{{RemoteID: "x", SyncPoint: 2}}}, http.StatusOK, "abc"},
		{"limit too large", RowQuery{Limit: MaxRowsPage + 1}, http.StatusBadRequest, ""},
	} {
		status, names := call(k.query)
		require.Equal(t, k.status, status, k.name)
		require.Equal(t, k.want, names, k.name)
	}
	ranges, err := n.container().AllShardRanges(bg)
	require.NoError(t, err)
	require.Equal(t, []broker.ShardRange{shard}, ranges)
}
