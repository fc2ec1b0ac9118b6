package container

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"maps"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/db/broker"
	"apus/impl/db/merge"
	"apus/impl/db/replicatorrpc"
	"apus/impl/db/server"
	"apus/impl/db/store"
	"apus/impl/db/voters"
	"apus/impl/lib/caspaxos"
	"apus/impl/lib/quorum"
	"apus/impl/storage/ballast"
	"apus/impl/swift"
	"apus/impl/web"
)

// This file serves the requests of strongly consistent policies; see package quorum. Export and
// import also serve info.RequireStableRows, in any policy.

// votersOf returns the voting state of the device in a request's path, and the partition.
func (s *Server) votersOf(req *web.Request) (d voters.Device, partition string, errResp *web.Response) {
	device, rest, _ := strings.Cut(strings.TrimPrefix(req.Path, "/"), "/")
	partition, _, _ = strings.Cut(rest, "/")
	if _, err := strconv.ParseUint(partition, 10, 32); err != nil {
		return d, "", web.Plain(http.StatusBadRequest, "Invalid path: %s", swift.QuotePath(req.Path))
	}
	return voters.Device{FS: s.Host.FS, Path: path.Join(s.Devices(), device), Parser: &s.votersParser, Indexes: &s.voterIndexes}, partition, s.CheckDevice(device)
}

// isOutdated reports whether a proxy must not write the state of a mounted device back to the other replicas.
func (s *Server) isOutdated(device string) bool {
	return s.readOnly.Check(path.Join(s.Devices(), device)) != nil
}

// vote handles a membership request for a partition.
func (s *Server) vote(_ context.Context, req *web.Request) *web.Response {
	d, partition, errResp := s.votersOf(req)
	if errResp != nil {
		return errResp
	}
	var call caspaxos.Request
	if errResp := s.readJSON(req, &call); errResp != nil {
		return errResp
	}
	result, err := d.Vote(partition, &call)
	return s.jsonResponse(req, result, err)
}

func (s *Server) readJSON(req *web.Request, v any) *web.Response {
	body, release, errResp := s.ReadBody(req)
	if errResp != nil {
		return errResp
	}
	defer release()
	if err := json.Unmarshal(body, v); err != nil {
		return web.Plain(http.StatusBadRequest, "Invalid body of %s: %v", req.Method, err)
	}
	return nil
}

func (s *Server) jsonResponse(req *web.Request, v any, err error) *web.Response {
	var text []byte
	if err == nil {
		text, err = json.Marshal(v)
	}
	if err != nil {
		return s.Fail(req, err)
	}
	return web.Text(http.StatusOK, string(text), "application/json")
}

// voting adds the device's vote to the responses of a method, if the request asks for it. The device
// counts if it has been a voter throughout the request.
func (s *Server) voting(method server.Method) server.Method {
	return func(ctx context.Context, req *web.Request) *web.Response {
		if req.Header[quorum.Header] == nil {
			return method(ctx, req)
		}
		d, partition, errResp := s.votersOf(req)
		if errResp != nil {
			return errResp
		}
		if s.isOutdated(path.Base(d.Path)) {
			return web.NoStorage(path.Base(d.Path))
		}
		var resp *web.Response
		membership := d.Throughout(&s.memberships, partition, func() { resp = method(ctx, req) })
		if t, invalid := server.Split(req, 4, 5); invalid == nil && resp.Status < http.StatusInternalServerError {
			if err := s.container(t).SyncFailedWrites(ctx); err != nil { // a power cut must not change the vote
				resp.Discard()
				return s.Fail(req, err)
			}
		}
		v, _ := quorum.Parse(resp.Header) // a HEAD has set the state
		v.Config = quorum.ConfigOf(membership)
		resp.Header.Set(quorum.Header, v.String())
		quorum.NameVoters(resp.Header, membership)
		return resp
	}
}

// setState describes the container's existence and settings in the response to a HEAD that asks for a vote.
func setState(req *web.Request, h http.Header, x *broker.ContainerTx, info *broker.ContainerInfo) error {
	if req.Header[quorum.Header] == nil {
		return nil
	}
	meta, err := x.Metadata()
	state, sum := quorum.State{Data: info.PutTimestamp, Type: info.DeleteTimestamp, Deleted: info.Deleted()}, fnv.New64a()
	for _, name := range slices.Sorted(maps.Keys(meta)) {
		fmt.Fprintf(sum, "%q%q%s", name, meta[name].Value, meta[name].Timestamp)
		if at, _ := swift.ParseTimestamp(meta[name].Timestamp); at.After(state.Meta) { // an invalid one is zero
			state.Meta = at
		}
	}
	state.Digest = fmt.Sprintf("%d.%x", info.Policy, sum.Sum64())
	h.Set(quorum.Header, quorum.Vote{State: state}.String())
	return err
}

// maxCountsLag is how old the counts may be with which a proxy renews its lease on a container's settings. Each
// proxy does that 20 times a second, and current counts would take a write transaction each time.
const maxCountsLag = time.Second

// viewSettings reads a container for a request with quorum.SettingsHeader.
func (s *Server) viewSettings(ctx context.Context, db *store.Container, fn func(*broker.ContainerTx) error) error {
	needsRows := false
	err := db.ViewLagging(ctx, maxCountsLag, func(x *broker.ContainerTx) error {
		info, err := x.Info()
		if err != nil {
			return err
		}
		// After a DELETE, the rows decide whether the container exists.
		if needsRows = !s.Swift.Policies.IsStrong(info.Policy) || !info.PutTimestamp.After(info.DeleteTimestamp); needsRows {
			return nil
		}
		return fn(x)
	})
	if err == nil && needsRows {
		return db.ViewStale(ctx, fn)
	}
	return err
}

// rowsDigest returns the value of quorum.DigestHeader for a container that knows of no shards.
func rowsDigest(info *broker.ContainerInfo) string {
	return fmt.Sprint(info.Hash, ".", info.Policy, ".", info.ObjectCount, ".", info.BytesUsed)
}

// listIfUnchanged responds with an ordinary listing if the rows still have the given digest, and otherwise with 412.
// A request for a page always gets 412, so that its sender merges the pages of a quorum.
func (s *Server) listIfUnchanged(ctx context.Context, req *web.Request, q server.ReadRequest, digest string) *web.Response {
	resp, err := s.view(ctx, req, q.Target, func(x *broker.ContainerTx, info *broker.ContainerInfo) (*web.Response, error) {
		sharded, err := x.KnowsShards()
		if err != nil {
			return nil, err
		}
		if sharded || info.DBState.HasShards() || rowsDigest(info) != digest || req.Header[merge.PageHeader] != nil {
			return web.NewResponse(http.StatusPreconditionFailed), nil
		}
		resp, err := s.listObjects(x, info, req, q)
		if err == nil {
			resp.Header.Set(quorum.DigestHeader, digest)
		}
		return resp, err
	})
	if err != nil {
		return s.Fail(req, err)
	}
	return resp
}

// exported is the body of an import: some rows of a replica, or else its existence and settings.
type exported struct {
	Rows     []broker.Item       `json:"rows,omitempty"`
	Settings *replicatorrpc.Sync `json:"settings,omitempty"`
}

// export responds with the rows whose names the body lists, or with the settings if it lists none.
func (s *Server) export(ctx context.Context, req *web.Request) *web.Response {
	t, errResp := server.Split(req, 4, 4)
	var names []string
	if errResp == nil {
		errResp = s.CheckDevice(t.Device)
	}
	if errResp == nil && s.isOutdated(t.Device) {
		errResp = web.NoStorage(t.Device)
	}
	if errResp == nil {
		errResp = s.readJSON(req, &names)
	}
	if errResp != nil {
		return errResp
	}
	slices.Sort(names)
	var out exported
	view := s.container(t).ViewStale // which is current in all but rows, and works on a full disk
	if len(names) > 0 {
		view = s.container(t).View
	}
	err := view(ctx, func(x *broker.ContainerTx) error {
		info, err := x.Tx().ReplicationInfo()
		switch {
		case err != nil:
		case len(names) > 0:
			if out.Rows, err = x.RowsNamed(names); err == nil && countNames(out.Rows) < len(names) {
				err = swift.E("container.EXPORT", req.Path, swift.Conflict, fmt.Errorf("some of %d rows have moved", len(names)))
			}
		default:
			out.Settings = &replicatorrpc.Sync{
				ID: info.ID, CreatedAt: info.CreatedAt, PutTimestamp: info.PutTimestamp, DeleteTimestamp: info.DeleteTimestamp,
				Policy: &replicatorrpc.SyncPolicy{StatusChangedAt: info.StatusChangedAt, Count: info.Count, Index: info.Policy},
			}
			out.Settings.Metadata, err = x.Metadata()
		}
		return err
	})
	return s.jsonResponse(req, out, err)
}

func countNames(rows []broker.Item) int {
	names := map[string]bool{}
	for _, r := range rows {
		names[r.Object().Name] = true
	}
	return len(names)
}

// importState merges the result of another replica's export, as replication would.
func (s *Server) importState(ctx context.Context, req *web.Request) *web.Response {
	t, errResp := server.Split(req, 4, 4)
	var in exported
	if errResp == nil {
		errResp = s.CheckDevice(t.Device)
	}
	if errResp == nil {
		errResp = s.readJSON(req, &in)
	}
	if errResp == nil && len(in.Rows) > 0 && !s.Swift.Policies.HasStrong() { // a DELETE needs the settings, and a strong listing the rows
		errResp = s.CheckSpace(t.Device, ballast.Upload)
	}
	if errResp != nil {
		return errResp
	}
	b, err := s.container(t), error(nil)
	if in.Settings == nil || in.Settings.Policy == nil {
		err = b.MergeItems(ctx, in.Rows, "")
	} else if err = s.adopt(ctx, b, *in.Settings); err == nil {
		s.updateSyncStore(ctx, b, req)
		err = b.Update(ctx, func(*broker.ContainerTx) error { return nil }) // makes the commit of a failed attempt durable
	}
	if err != nil {
		return s.Fail(req, err)
	}
	return web.Empty(http.StatusOK)
}

// adopt merges the settings of another replica, and first creates the database if it is missing.
func (s *Server) adopt(ctx context.Context, b *store.Container, other replicatorrpc.Sync) error {
	err := s.replication.Adopt(ctx, b, other)
	if !swift.Is(err, swift.NotFound) {
		return err
	}
	put, _ := swift.ParseTimestamp(other.PutTimestamp) // zero if rows have created the database
	deleted, _ := swift.ParseTimestamp(other.DeleteTimestamp)
	err = b.Create(ctx, broker.ContainerInit{
		PutTimestamp: put, DeleteTimestamp: deleted, Policy: other.Policy.Index, Metadata: other.Metadata, Limits: s.Swift.Limits,
	})
	if err != nil && !swift.Is(err, swift.Conflict) {
		return err
	}
	return s.replication.Adopt(ctx, b, other)
}
