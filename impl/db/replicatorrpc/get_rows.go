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

// GetRows requests a page of the rows that the caller's replica may lack, from the file that the
// server's replica cleaves. The sharder needs them to fill a shard from a majority of replicas.
//
// The server first merges Ranges, so that it redirects later updates of those rows to the shard.
// Every response has [AcceptHeader]. The status is 200 with a list of rows, 404 if there is no
// replica, or 503.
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

func (a *arguments) getRows() GetRows {
	call := GetRows{Ranges: a.shardRanges(0)}
	if len(a.list) < 2 || len(a.list[1]) > maxPoints<<6 || json.Unmarshal(a.list[1], &call.RowQuery) != nil ||
		call.Limit < 1 || call.Limit > MaxRowsPage {
		a.fail(1, "a query for 1 to 10000 rows")
	}
	return call
}

func (s *Server) getRows(ctx context.Context, c *store.Container, call GetRows) (*web.Response, error) {
	if c == nil {
		return nil, invalid("get_rows is for containers")
	}
	text, err := call.read(ctx, c)
	resp := web.Text(http.StatusOK, string(text), "application/json")
	if err != nil {
		resp = web.NewResponse(http.StatusServiceUnavailable)
		if hidden, herr := c.Hidden(ctx); swift.Is(err, swift.NotFound) && herr == nil && !hidden {
			resp = web.NewResponse(http.StatusNotFound)
		} else if ctx.Err() == nil {
			s.host.Log.Warn("Cannot read rows for the sharder", "db", c.File(), "error", err.Error())
		}
	}
	resp.Header.Set(AcceptHeader, "yes")
	return resp, nil
}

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
