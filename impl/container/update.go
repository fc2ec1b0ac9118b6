package container

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"strconv"

	"apus/impl/db/broker"
	"apus/impl/db/replicatorrpc"
	"apus/impl/db/server"
	"apus/impl/db/store"
	"apus/impl/lib/groupcommit"
	"apus/impl/lib/panics"
	"apus/impl/swift"
	"apus/impl/web"
)

// update handles UPDATE, which merges a JSON list of rows into a container.
func (s *Server) update(ctx context.Context, req *web.Request) *web.Response {
	c, errResp := s.parseWrite(req, 4)
	if errResp != nil {
		return errResp
	}
	b := s.container(c.Target)
	body, leave, errResp := s.ReadBody(req)
	if errResp != nil {
		return errResp
	}
	defer leave()
	if _, err := s.ensure(ctx, req, b, c); err != nil {
		return s.Fail(req, err)
	}
	items, err := parseRows(body)
	if err == nil && swift.HoldsQueues(c.Account) && len(items) <= groupcommit.MaxBatch { // rows for which clients wait
		err = putItems(ctx, b, items)
	} else if err == nil {
		err = b.MergeItems(ctx, items, "")
	}
	if err != nil {
		return s.Fail(req, err)
	}
	return web.NewResponse(http.StatusAccepted)
}

// putItems stores a few rows through the write-ahead log, which is faster than a transaction. They share its syncs.
func putItems(ctx context.Context, b *store.Container, items []broker.Item) error {
	var g panics.Group
	for _, item := range items {
		g.Go(func() error {
			if row, ok := item.Row().(*broker.Object); ok {
				return b.PutObject(ctx, *row)
			}
			return b.MergeItems(ctx, []broker.Item{item}, "")
		})
	}
	return g.Wait()
}

// parseRows parses the body of an UPDATE.
func parseRows(body []byte) ([]broker.Item, error) {
	items, err := broker.ParseItems(body)
	if err != nil {
		return nil, swift.E("container.UPDATE", "", swift.Invalid, err)
	}
	return items, nil
}

// ensure auto-creates the container if it is missing, and reports whether it did. It returns
// an error of kind NotFound if the request may not create it, and of kind Invalid if the
// request names no policy.
func (s *Server) ensure(ctx context.Context, req *web.Request, b *store.Container, c writeRequest) (created bool, err error) {
	exists, err := b.Exists(ctx)
	if err != nil || exists {
		return false, err
	}
	if !autoCreate(req, c.Account) {
		return false, swift.E("container.ensure", req.Path, swift.NotFound, fs.ErrNotExist)
	}
	if c.policy < 0 {
		return false, swift.E("container.ensure", req.Path, swift.Invalid, errors.New("X-Backend-Storage-Policy-Index header is required"))
	}
	err = s.create(ctx, b, c)
	return err == nil, err
}

// putShards handles a container PUT with X-Backend-Record-Type: shard. It merges the metadata
// and the JSON list of shard ranges in the body.
func (s *Server) putShards(ctx context.Context, req *web.Request, c writeRequest) *web.Response {
	body, leave, errResp := s.ReadBody(req)
	if errResp != nil {
		return errResp
	}
	defer leave()
	ranges, err := replicatorrpc.ParseShardRanges(body)
	if err != nil {
		return web.Escaped(http.StatusBadRequest, "Invalid body: "+err.Error())
	}
	b, meta := s.container(c.Target), server.Collect(req, "container", s.savedHeaders, c.at)
	created, err := s.ensure(ctx, req, b, c)
	if err == nil {
		err = s.resetSync(ctx, req, b)
	}
	var info *broker.ContainerInfo
	if err == nil {
		err = b.Update(ctx, func(x *broker.ContainerTx) (err error) {
			if err = x.UpdateMetadata(meta, s.Swift.Limits); err != nil {
				return err
			}
			if err = x.MergeShardRanges(ranges); err != nil {
				return err
			}
			info, err = x.Info()
			return err
		})
	}
	if err != nil {
		return s.Fail(req, err)
	}
	if len(meta) > 0 {
		s.updateSyncStore(ctx, b, req)
	}
	status := http.StatusAccepted
	if created {
		status = http.StatusCreated
	}
	resp := web.NewResponse(status)
	resp.Header.Set(swift.BackendStoragePolicyIndex, strconv.Itoa(info.Policy))
	return resp
}
