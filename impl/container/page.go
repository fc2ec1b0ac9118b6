package container

import (
	"context"
	"net/http"
	"time"

	"apus/impl/db/broker"
	"apus/impl/db/merge"
	"apus/impl/db/server"
	"apus/impl/web"
)

// stalledAfter is how long a replica may lag behind in cleaving before ordinary listings ignore its old rows. It
// is well below the usual reclaim_age.
const stalledAfter = 24 * time.Hour

// getPage responds with a merge.Page: the shard ranges at the start of a span, and the rows of this replica,
// from one snapshot. A deleted container responds too.
func (s *Server) getPage(ctx context.Context, req *web.Request, q server.ReadRequest) *web.Response {
	policy, errResp := s.Policy(req)
	if errResp != nil {
		return errResp
	}
	var stalled time.Time
	if !majorityRead(req) {
		stalled = s.Host.Clock.Now().Add(-stalledAfter)
	}
	resp, err := s.snapshot(ctx, req, q.Target, func(x *broker.ContainerTx) (*web.Response, error) {
		want := merge.ParsePageRequest(req.Header, q.List.Limit, q.List.Reverse)
		ranges, next, err := x.ShardsAt(want.First(), want.Reverse)
		if err != nil {
			return nil, err
		}
		w := merge.NewPageWriter(server.Buffer(), pageRanges(ranges), next, &want)
		err = x.ViewRows(ranges, stalled, func(file *broker.ContainerTx) error {
			return writeRun(w, file, max(policy, 0), want, q.List.AllowReserved)
		})
		if err != nil {
			return nil, err
		}
		h := http.Header{merge.PageHeader: {"true"}, "Content-Type": {"application/octet-stream"}}
		if partial, err := lacksRetiringRows(x, ranges); err != nil {
			return nil, err
		} else if partial {
			h.Set(merge.PartialPageHeader, "true")
		}
		return server.BufferResponse(http.StatusOK, h, w.Bytes()), nil
	})
	if err != nil {
		return s.Fail(req, err)
	}
	return resp
}

// lacksRetiringRows reports whether the rows of the ranges are still in the retiring files of other replicas, and
// this one has none. A node that becomes a primary during sharding receives only the fresh file.
func lacksRetiringRows(x *broker.ContainerTx, ranges []broker.ShardRange) (bool, error) {
	if state, err := x.DBState(); err != nil || state != broker.DBSharded {
		return false, err
	}
	own, err := x.OwnShardRange(false)
	if err != nil {
		return false, err
	}
	return own.IsCleaving() && !merge.HasHandedOver(own.Name, pageRanges(append(ranges, *own))), nil
}

func pageRanges(ranges []broker.ShardRange) (out []merge.Range) {
	for _, r := range ranges {
		out = append(out, merge.Range{
			Name: r.Name, Lower: r.Lower, Upper: r.Upper, Timestamp: r.Timestamp, State: r.State, StateTimestamp: r.StateTimestamp, Deleted: r.Deleted,
		})
	}
	return out
}

// writeRun writes the objects of one file, and then the tombstones among them.
func writeRun(w *merge.PageWriter, x *broker.ContainerTx, policy int, want merge.PageRequest, allowReserved bool) error {
	var last []byte
	n, o := 0, broker.ListOptions{
		Limit: want.Limit, Prefix: want.Prefix, Delimiter: want.Delimiter, Path: want.Path, Reverse: want.Reverse, AllowReserved: allowReserved,
	}
	add := func(r *broker.ObjectRow) {
		contentType, size := listedTypeAndSize(r)
		w.Add(&merge.Record{
			Name: r.Name, Hash: r.ETag, ContentType: contentType, Bytes: size,
			Data: r.DataTimestamp, Type: r.ContentTypeTimestamp, Meta: r.LastModified,
		})
		if n++; n == want.Limit {
			last = append(last, r.Name...)
		}
	}
	if err := x.EachIn(policy, o, want.From, want.To, false, add); err != nil {
		return err
	}
	if w.EndList(); last != nil {
		want.StopAfter(string(last))
	}
	o.Delimiter, o.Path = "", nil
	defer w.EndList()
	return x.EachIn(policy, o, want.From, want.To, true, add)
}
