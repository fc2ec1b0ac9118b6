package replicatorrpc

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"

	"apus/impl/db/broker"
	"apus/impl/db/store"
	"apus/impl/swift"
	"apus/impl/web"
)

// GetRows is the call with which a sharder fills a shard from a majority of the container's replicas, and not only from
// its own. It requests a page of the rows that the caller's replica may lack. The server reads them from the file that
// its own sharder cleaves (copies into shards); see broker.ContainerTx.ViewSource.
//
// The server first merges Ranges, so that it redirects later updates of those rows to the shard. Every response has
// [AcceptHeader]. The status is 200 with a list of rows, 404 if there is no replica, or 503.
type GetRows struct {
	Ranges []broker.ShardRange
	RowQuery
}

// RowQuery is the second argument of "get_rows".
type RowQuery struct {
	broker.RowRange
	// Hash and Points are the hash and the incoming sync points of the caller's file.
	Hash   string             `json:"hash"`
	Points []broker.SyncPoint `json:"points"`
}

// MaxRowsPage is the largest limit of a RowQuery.
const MaxRowsPage = 10000

// getRows parses the arguments of "get_rows": a list of shard ranges, and a RowQuery. The query may have 64 bytes for
// each of maxPoints sync points.
func (a *arguments) getRows() GetRows {
	call := GetRows{Ranges: a.shardRanges(0)}
	if len(a.list) < 2 || len(a.list[1]) > maxPoints<<6 || json.Unmarshal(a.list[1], &call.RowQuery) != nil ||
		call.Limit < 1 || call.Limit > MaxRowsPage {
		a.fail(1, "a query for 1 to 10000 rows")
	}
	return call
}

// getRows responds to a [GetRows] call. c is nil on an account server.
//
// The status tells the calling sharder whether this device counts toward the majority that it must read:
//   - 200 carries the rows, and counts.
//   - 404 means that the device has no replica. It counts too, because the device has no rows that the shard could
//     miss.
//   - 503 means that the device may have rows but cannot return them, and does not count.
//
// A replica that the replicator has hidden in order to remove it (see store.Database.RemoveIf) looks missing. It gets
// 503 nevertheless, because it still has its rows, and is restored if the removal is called off.
func (s *Server) getRows(ctx context.Context, c *store.Container, call GetRows) (*web.Response, error) {
	if c == nil {
		return nil, invalid("get_rows is for containers")
	}
	text, err := call.read(ctx, c)
	resp := web.Text(http.StatusOK, string(text), "application/json")
	if err != nil {
		resp = web.NewResponse(http.StatusServiceUnavailable)
		if missing, _ := c.Missing(ctx); missing && swift.Is(err, swift.NotFound) { // if that check fails, missing is false
			resp = web.NewResponse(http.StatusNotFound)
		} else if ctx.Err() == nil {
			s.host.Log.Warn("Cannot read rows for the sharder", "db", c.File(), "error", err.Error())
		}
	}
	// The header shows that this server knows "get_rows". A server that does not, such as Python Swift's, responds with
	// 400 or 500 and without the header, and the caller then goes on without that server's rows.
	resp.Header.Set(AcceptHeader, "yes")
	return resp, nil
}

// read merges the call's shard ranges into c, and then returns the requested page of rows as a JSON list. It leaves out
// what the caller already has: all rows if the two files have the same hash, and otherwise the rows up to the caller's
// sync point for this replica.
func (call GetRows) read(ctx context.Context, c *store.Container) ([]byte, error) {
	if len(call.Ranges) > 0 {
		if err := c.MergeRemoteShardRanges(ctx, call.Ranges, "get_rows"); err != nil {
			return nil, err
		}
	}
	var items []broker.Item
	err := c.View(ctx, func(x *broker.ContainerTx) error {
		return x.ViewSource(func(source *broker.ContainerTx) error {
			info, err := source.Tx().ReplicationInfo()
			if err != nil || info.Hash == call.Hash {
				return err
			}
			rows := call.RowRange
			rows.Since = -1
			if i := slices.IndexFunc(call.Points, func(p broker.SyncPoint) bool { return p.RemoteID == info.ID }); i >= 0 {
				rows.Since = call.Points[i].SyncPoint
			}
			if rows.Since < info.MaxRow {
				items, err = source.RowsInRange(rows)
			}
			return err
		})
	})
	if err != nil {
		return nil, err
	}
	return json.Marshal(append([]broker.Item{}, items...))
}
