package container

import (
	"bytes"
	"context"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"time"

	"apus/impl/config"
	"apus/impl/db/broker"
	"apus/impl/db/merge"
	"apus/impl/db/server"
	"apus/impl/lib/quorum"
	"apus/impl/swift"
	"apus/impl/web"
)

func (s *Server) head(ctx context.Context, req *web.Request) *web.Response {
	q, errResp := s.ParseReadRequest(req, 4, 5, 0)
	if errResp != nil {
		return errResp
	}
	reservation, err := s.reserve(ctx, req, q.Target)
	if err != nil {
		return s.Fail(req, err)
	}
	resp, err := s.view(ctx, req, q.Target, func(x *broker.ContainerTx, info *broker.ContainerInfo) (*web.Response, error) {
		if info.Deleted() {
			resp := notFound(info)
			return resp, setState(req, resp.Header, x, info)
		}
		h, err := s.fullHeaders(x, info)
		if err != nil {
			return nil, err
		}
		h.Set("Content-Type", q.Format+"; charset=utf-8")
		resp := web.Empty(http.StatusNoContent)
		resp.Header = h
		if req.Header[quorum.DigestHeader] != nil && h[merge.KnowsShardsHeader] == nil && !info.DBState.HasShards() {
			h.Set(quorum.DigestHeader, rowsDigest(info))
		}
		return resp, setState(req, h, x, info)
	})
	if err != nil {
		return s.Fail(req, err)
	}
	if reservation != "" {
		resp.Header.Set(merge.Reservation, reservation)
	}
	return resp
}

func (s *Server) get(ctx context.Context, req *web.Request) *web.Response {
	q, errResp := s.ParseReadRequest(req, 4, 5, s.Swift.Limits.ContainerListingLimit)
	if errResp != nil {
		return errResp
	}
	if _, _, _, errResp := shardParams(req); errResp != nil {
		return errResp
	}
	if digest := req.Header.Get(quorum.DigestHeader); digest != "" {
		return s.listIfUnchanged(ctx, req, q, digest)
	}
	if config.Truth(req.Header.Get(merge.PageHeader)) {
		return s.getPage(ctx, req, q)
	}
	resp, err := s.view(ctx, req, q.Target, func(x *broker.ContainerTx, info *broker.ContainerInfo) (*web.Response, error) {
		if server.WantsState(req) {
			return s.listState(x, info, req, q)
		}
		kind := strings.ToLower(req.Header.Get(swift.BackendRecordType))
		elsewhere, err := x.ShardedElsewhere(info)
		if err != nil {
			return nil, err
		}
		if kind == "shard" || kind == "auto" && (info.DBState.HasShards() || elsewhere) {
			return s.listShards(x, info, req, q)
		}
		resp, err := s.listObjects(x, info, req, q)
		if err == nil && elsewhere {
			resp.Header.Set(merge.ShardedElsewhereHeader, "true")
		}
		return resp, err
	})
	if err != nil {
		return s.Fail(req, err)
	}
	return resp
}

// view runs fn on a snapshot of the container, even if it is deleted but still has a database.
// A majority read, and one of the rows' digest, waits for locks and pending rows; other reads may
// return slightly stale data instead.
func (s *Server) view(ctx context.Context, req *web.Request, t server.Target,
	fn func(*broker.ContainerTx, *broker.ContainerInfo) (*web.Response, error)) (*web.Response, error) {
	return s.snapshot(ctx, req, t, func(x *broker.ContainerTx) (*web.Response, error) {
		info, err := x.Info()
		if err != nil {
			return nil, err
		}
		return fn(x, info)
	})
}

// snapshot is view without the container's info.
func (s *Server) snapshot(ctx context.Context, req *web.Request, t server.Target,
	fn func(*broker.ContainerTx) (*web.Response, error)) (resp *web.Response, err error) {
	b := s.container(t)
	read := b.ViewStale
	if majorityRead(req) || req.Header[quorum.DigestHeader] != nil {
		read = b.ViewCurrent // two processes serve requests during a reload
	} else if req.Header[quorum.SettingsHeader] != nil {
		read = func(ctx context.Context, fn func(*broker.ContainerTx) error) error { return s.viewSettings(ctx, b, fn) }
	}
	err = read(ctx, func(x *broker.ContainerTx) (err error) {
		resp, err = fn(x)
		return err
	})
	if err != nil && resp != nil { // the transaction failed after fn returned
		resp.Abandon()
		resp = nil
	}
	if swift.Is(err, swift.NotFound) {
		return notFound(&broker.ContainerInfo{}), nil
	}
	return resp, err
}

// listShards handles a GET of shard ranges. For a deleted container it requires
// X-Backend-Override-Deleted.
func (s *Server) listShards(x *broker.ContainerTx, info *broker.ContainerInfo, req *web.Request, q server.ReadRequest) (*web.Response, error) {
	if info.Deleted() && !config.Truth(req.Header.Get(swift.BackendOverrideDeleted)) {
		return notFound(info), nil
	}
	shards, more, errResp := readShardQuery(req, q.List, info.DBState)
	if errResp != nil {
		return errResp, nil
	}
	h, err := s.fullHeaders(x, info)
	if err != nil {
		return nil, err
	}
	maps.Copy(h, more)
	if info.DBState.HasShards() && strings.EqualFold(req.Header.Get(swift.BackendRecordType), "auto") {
		if unlisted, err := x.HasUnlistedRows(); err != nil {
			return nil, err
		} else if unlisted {
			h.Set(merge.UnlistedHeader, "true")
		}
	}
	return getShards(x, shards, q.Format, h)
}

// listObjects handles a GET of objects.
func (s *Server) listObjects(x *broker.ContainerTx, info *broker.ContainerInfo, req *web.Request, q server.ReadRequest) (*web.Response, error) {
	policy, errResp := s.Policy(req)
	if errResp != nil {
		return errResp, nil
	}
	if info.Deleted() {
		return notFound(info), nil
	}
	if policy < 0 {
		policy = info.Policy
	}
	h, err := s.fullHeaders(x, info)
	if err != nil {
		return nil, err
	}
	h.Set(swift.BackendRecordType, "object")
	h.Set(swift.BackendRecordStoragePolicyIndex, strconv.Itoa(policy))
	l, add := listing(q.Format, q.Container)
	if h.Get(merge.KnowsShardsHeader) != "" && config.Truth(req.Header.Get(merge.AcceptPagesHeader)) {
		return l.Response(h), nil
	}
	var subdirs subdirDigest
	if majorityRead(req) {
		add = subdirs.record(add)
	}
	q.List.Filter = swift.ParseListingFilter(req.Header)
	if err := x.EachServed(policy, q.List, add); err != nil {
		return nil, err
	}
	subdirs.setHeader(h)
	return l.Response(h), nil
}

// fullHeaders returns the headers of an existing container, including its stored metadata.
func (s *Server) fullHeaders(x *broker.ContainerTx, info *broker.ContainerInfo) (http.Header, error) {
	meta, err := x.EffectiveMetadata(info)
	if err != nil {
		return nil, err
	}
	h := headers(info)
	server.Restore(h, meta, "container", s.savedHeaders)
	known, err := x.KnowsShards()
	if known {
		h.Set(merge.KnowsShardsHeader, "true")
	}
	return h, err
}

// notFound returns a 404 with the backend headers of a missing or deleted container.
func notFound(info *broker.ContainerInfo) *web.Response {
	resp := web.NewResponse(http.StatusNotFound)
	if backendHeaders(resp.Header, info); info.DBState.HasShards() {
		resp.Header.Set(merge.KnowsShardsHeader, "true")
	}
	return resp
}

func backendHeaders(h http.Header, info *broker.ContainerInfo) {
	h.Set(swift.BackendTimestamp, info.CreatedAt.Internal())
	h.Set(swift.BackendPutTimestamp, info.PutTimestamp.Internal())
	h.Set(swift.BackendDeleteTimestamp, info.DeleteTimestamp.Internal())
	h.Set(swift.BackendStatusChangedAt, info.StatusChangedAt.Internal())
	h.Set(swift.BackendStoragePolicyIndex, strconv.Itoa(info.Policy))
}

func headers(info *broker.ContainerInfo) http.Header {
	h := http.Header{}
	backendHeaders(h, info)
	h.Set("X-Container-Object-Count", strconv.FormatInt(info.ObjectCount, 10))
	h.Set("X-Container-Bytes-Used", strconv.FormatInt(info.BytesUsed, 10))
	h.Set("X-Timestamp", info.CreatedAt.Normal())
	h.Set("X-Put-Timestamp", info.PutTimestamp.Normal())
	h.Set(swift.BackendShardingState, string(info.DBState))
	h.Set("Last-Modified", web.FormatDate(time.Unix(info.PutTimestamp.CeilSeconds(), 0)))
	return h
}

func listing(format, container string) (l *server.Listing, add func(*broker.ObjectRow) error) {
	l = server.NewListing(format, "container", container, "object")
	isJSON := strings.HasSuffix(format, "/json")
	modified := make([]byte, 0, 32)
	return l, func(r *broker.ObjectRow) error {
		if r.Subdir {
			l.Subdir(r.Name)
			return nil
		}
		contentType, size := listedTypeAndSize(r)
		modified = r.LastModified.AppendISO(modified[:0])
		fields := [5]server.Field{
			{Name: "name", Text: r.Name}, {Name: "hash", Text: r.ETag}, {Name: "bytes", Number: &size},
			{Name: "content_type", Text: contentType}, {Name: "last_modified", Text: modified},
		}
		if isJSON {
			fields[0], fields[2] = fields[2], fields[0] // upstream orders the fields differently in JSON and XML
		}
		l.Entry(r.Name, fields[:])
		return nil
	}
}

// listedTypeAndSize returns the content type that clients see, and the size, which for a large
// object comes from swift_bytes.
func listedTypeAndSize(r *broker.ObjectRow) (contentType []byte, size int64) {
	if bytes.IndexByte(r.ContentType, ';') < 0 {
		return r.ContentType, r.Size
	}
	rest, text := swift.SplitSwiftBytes(string(r.ContentType))
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return []byte(rest), n
	}
	return []byte(rest), r.Size
}
