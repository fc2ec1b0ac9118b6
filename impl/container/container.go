// Package container implements the container server, which serves container databases over
// HTTP to proxies, object servers and daemons. Paths have the form
// /device/partition/account/container[/object]; a PUT or DELETE with an object updates one
// row. Writes are ordered by X-Timestamp, which is required. A container PUT or DELETE
// immediately updates the account servers named in X-Account-Host, X-Account-Device and
// X-Account-Partition; the container-updater later delivers any update that they miss.
package container

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"apus/impl/assert"
	"apus/impl/client/backend"
	"apus/impl/config"
	"apus/impl/container/syncstore"
	"apus/impl/db/broker"
	"apus/impl/db/merge"
	"apus/impl/db/replicatorrpc"
	"apus/impl/db/server"
	"apus/impl/db/store"
	"apus/impl/db/voters"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/lib/quorum"
	"apus/impl/storage/devices"
	"apus/impl/storage/voterindex"
	"apus/impl/swift"
	"apus/impl/web"
)

// Server is the container server.
type Server struct {
	*server.Base
	accounts    *backend.Client
	syncTo      *syncCheck
	syncStore   *syncstore.Store
	replication *replicatorrpc.Server

	savedHeaders map[string]bool
	reservations *reservations
	votersParser caspaxos.Parser
	memberships  voters.Cache
	voterIndexes voterindex.Cache
	readOnly     devices.ReadOnlyCheck
}

var _ web.Handler = (*Server)(nil)

// readSavedHeaders returns the headers that are stored with a container in addition to its
// metadata. allow_versions adds X-Versions-Location, which versioned_writes honors unless
// allow_versioned_writes is false.
func readSavedHeaders(opts *config.Section) map[string]bool {
	return map[string]bool{
		"x-container-read": true, "x-container-write": true,
		"x-container-sync-key": true, "x-container-sync-to": true,
		"x-versions-location": opts.Bool("allow_versions", false),
	}
}

// checkVersionsLocation returns an error response if the proxy relies on an X-Versions-Location that would not be stored.
func (s *Server) checkVersionsLocation(req *web.Request) *web.Response {
	if req.Header[swift.BackendRequireVersions] == nil || s.savedHeaders["x-versions-location"] {
		return nil
	}
	return web.Plain(http.StatusPreconditionFailed, "This cluster does not support the header X-Versions-Location. "+
		"Its proxies need allow_versioned_writes = true in the filter versioned_writes, "+
		"or its container servers allow_versions = true.")
}

// New reads the options devices, mount_check, fallocate_reserve,
// replication_server, conn_timeout, node_timeout, allowed_sync_hosts,
// allow_versions and swift_dir.
func New(h *host.Host, sw *config.Swift, opts *config.Section, ev *event.Sink) (*Server, error) {
	accounts := ReadTimeouts(opts)
	accounts.Log = h.Log
	s := &Server{
		Base:     server.New("container-server", h, sw, opts, ev),
		accounts: backend.New(h.NodeNet(), accounts),
		syncTo:   newSyncCheck(h, opts),

		savedHeaders: readSavedHeaders(opts),
		reservations: newReservations(),
	}
	s.readOnly = devices.ReadOnlyCheck{Host: h, ReclaimAge: opts.Sibling("container-replicator").Seconds("reclaim_age", 7*24*time.Hour)}
	s.syncStore = syncstore.New(h.FS, s.Devices())
	s.replication = replicatorrpc.New(h, s.Pool, s.Devices(), broker.ContainersDir)
	methods := map[string]server.Method{
		http.MethodPut: s.put, http.MethodPost: s.post, http.MethodGet: s.get,
		http.MethodHead: s.head, http.MethodDelete: s.delete,
		"UPDATE": s.update,
	}
	if sw.Policies.HasStrong() {
		methods[quorum.MethodExport], methods[quorum.MethodImport] = s.export, s.importState
		for name, method := range methods {
			methods[name] = s.voting(method)
		}
		methods[caspaxos.MethodVote] = s.vote
	}
	s.SetMethods(methods, s.replication.Serve)
	if !sw.Policies.HasStrong() {
		s.AddUnlistedMethod(quorum.MethodExport, s.export)
		s.AddUnlistedMethod(quorum.MethodImport, s.importState)
	}
	return s, nil
}

// ReadTimeouts reads the timeouts for requests to account servers from opts.
func ReadTimeouts(opts *config.Section) backend.Config {
	return backend.Config{
		ConnTimeout: opts.Seconds("conn_timeout", 500*time.Millisecond),
		NodeTimeout: opts.Seconds("node_timeout", 3*time.Second),
	}
}

// Close closes connections and databases. Call it after all requests have finished.
func (s *Server) Close(context.Context) error {
	s.accounts.Close()
	return s.Pool.Close()
}

func (s *Server) container(t server.Target) *store.Container {
	return s.Pool.Container(t.Device, t.Partition, t.Account, t.Container)
}

// writeRequest is the parsed target and timestamp of a write.
type writeRequest struct {
	server.Target
	at swift.Timestamp
	// policy is the requested policy index, or -1 if there is none.
	policy int
	// deletedAt and staleUntil are the values of merge.DeletedAt and merge.StaleUntil, or zero.
	deletedAt, staleUntil swift.Timestamp
}

func (s *Server) parseWrite(req *web.Request, maxSegments int) (c writeRequest, errResp *web.Response) {
	if c.Target, errResp = server.Split(req, 4, maxSegments); errResp != nil {
		return c, errResp
	}
	if c.at, errResp = server.Timestamp(req); errResp != nil {
		return c, errResp
	}
	if req.Method == http.MethodPut || req.Method == http.MethodPost {
		if errResp = s.checkVersionsLocation(req); errResp != nil {
			return c, errResp
		}
		if errResp = s.checkSyncTo(req); errResp != nil {
			return c, errResp
		}
	}
	if errResp = s.CheckSpace(c.Device, s.priority(req, c.Target)); errResp != nil {
		return c, errResp
	}
	c.policy = -1
	// POST and container DELETE do not change the policy, so they ignore the header.
	if req.Method == http.MethodPost || req.Method == http.MethodDelete && c.Object == "" {
		return c, nil
	}
	c.policy, errResp = s.Policy(req)
	return c, errResp
}

func (s *Server) put(ctx context.Context, req *web.Request) *web.Response {
	c, errResp := s.parseWrite(req, 5)
	if errResp != nil {
		return errResp
	}
	if c.Object != "" {
		return s.putObject(ctx, req, c)
	}
	if strings.EqualFold(req.Header.Get(swift.BackendRecordType), "shard") {
		return s.putShards(ctx, req, c)
	}
	return s.putContainer(ctx, req, c)
}

func (s *Server) putObject(ctx context.Context, req *web.Request, c writeRequest) *web.Response {
	size, errResp := server.IntHeader(req, "X-Size")
	if errResp != nil {
		return errResp
	}
	row := broker.Object{
		Name: c.Object, CreatedAt: c.at.Internal(), Size: size,
		ContentType: req.Header.Get("X-Content-Type"), ETag: req.Header.Get("X-Etag"), Policy: max(c.policy, 0),
		CtypeTimestamp: req.Header.Get("X-Content-Type-Timestamp"), MetaTimestamp: req.Header.Get("X-Meta-Timestamp"),
	}
	for _, name := range []string{"X-Content-Type", "X-Etag"} {
		if _, ok := req.Header[name]; !ok {
			return web.Plain(http.StatusBadRequest, "Missing %s header", name)
		}
	}
	for _, ts := range []string{row.CtypeTimestamp, row.MetaTimestamp} {
		if _, err := swift.ParseTimestamp(ts); ts != "" && err != nil {
			return web.Plain(http.StatusBadRequest, "Invalid timestamp %q", ts)
		}
	}
	leave, err := s.reservations.beginWrite(ctx, c.Target)
	if err != nil {
		return s.Fail(req, err)
	}
	defer leave()
	if refusal := s.refuseIfDeleted(ctx, req, c); refusal != nil {
		return refusal
	}
	return s.putRow(ctx, req, c, row, http.StatusCreated)
}

// putRow updates one row, unless the caller accepts redirects and a shard covers the name.
func (s *Server) putRow(ctx context.Context, req *web.Request, c writeRequest, row broker.Object, status int) *web.Response {
	b := s.container(c.Target)
	redirect, err := s.redirect(ctx, req, b, c.Object)
	if err == nil && redirect == nil {
		err = b.PutObject(ctx, row)
	}
	if swift.Is(err, swift.NotFound) && autoCreate(req, c.Account) {
		if err = s.create(ctx, b, c); err == nil {
			err = b.PutObject(ctx, row)
		}
	}
	switch {
	case err != nil:
		return s.Fail(req, err)
	case redirect != nil:
		return redirect
	}
	return web.NewResponse(status)
}

// create auto-creates a container for its first row. It succeeds if another request created it
// first.
func (s *Server) create(ctx context.Context, b *store.Container, c writeRequest) error {
	err := b.Create(ctx, broker.ContainerInit{PutTimestamp: c.at.WithOffset(0), Policy: max(c.policy, 0), Limits: s.Swift.Limits})
	if swift.Is(err, swift.Conflict) {
		return nil
	}
	return err
}

// autoCreate reports whether a missing container is created implicitly. That is the default in
// Swift's internal accounts, which begin with a dot, except for shards: only the sharder
// creates those, by setting X-Backend-Auto-Create.
func autoCreate(req *web.Request, account string) bool {
	if v := req.Header.Get(swift.BackendAutoCreate); v != "" {
		return config.Truth(v)
	}
	return IsAutoCreated(account)
}

// IsAutoCreated reports whether the containers of an account are created by their first row.
func IsAutoCreated(account string) bool {
	return strings.HasPrefix(account, ".") && !strings.HasPrefix(account, ".shards_")
}

func (s *Server) delete(ctx context.Context, req *web.Request) *web.Response {
	c, errResp := s.parseWrite(req, 5)
	if errResp != nil {
		return errResp
	}
	if c.Object == "" && req.Header[merge.CommittedDeletion] != nil {
		return s.applyDeletion(ctx, req, c)
	} else if c.Object == "" {
		return s.deleteContainer(ctx, req, c)
	}
	return s.putRow(ctx, req, c, broker.DeletedObject(c.Object, c.at, max(c.policy, 0)), http.StatusNoContent)
}

func (s *Server) putContainer(ctx context.Context, req *web.Request, c writeRequest) *web.Response {
	token, createOnly := req.Header.Get(merge.Release), req.Header.Get(merge.CreateOnly) != ""
	defer s.reservations.release(c.Target, token)
	var right claim
	if createOnly {
		if right = s.reservations.claim(c.Target, token); right == claimTaken {
			return web.NewResponse(http.StatusPreconditionFailed)
		}
	}
	policy := c.policy
	if policy < 0 {
		policy = s.Swift.Policies.Default().Index
		if n, err := strconv.Atoi(req.Header.Get(swift.BackendStoragePolicyDefault)); err == nil {
			policy = n
		}
	}
	b, meta := s.container(c.Target), server.Collect(req, "container", s.savedHeaders, c.at)
	c.deletedAt, _ = swift.ParseTimestamp(req.Header.Get(merge.DeletedAt)) // zero if the header is missing
	c.staleUntil, _ = swift.ParseTimestamp(req.Header.Get(merge.StaleUntil))
	var result outcome
	if err := s.resetSync(ctx, req, b); err != nil {
		return s.Fail(req, err)
	}
	update := func(x *broker.ContainerTx) (err error) {
		result, err = s.putExisting(x, c, policy, meta, createOnly, right)
		return err
	}
	err := b.Update(ctx, update)
	if swift.Is(err, swift.NotFound) {
		err = b.Create(ctx, broker.ContainerInit{PutTimestamp: c.at, Policy: policy, Metadata: meta, Limits: s.Swift.Limits})
		switch {
		case err == nil:
			result = outcome{status: http.StatusCreated, info: &broker.ContainerInfo{PutTimestamp: c.at, Policy: policy}}
		case swift.Is(err, swift.Conflict): // another request created it first
			err = b.Update(ctx, update)
		}
	}
	if err != nil {
		return s.Fail(req, err)
	}
	resp := web.NewResponse(result.status)
	if result.info != nil {
		resp.Header.Set(swift.BackendStoragePolicyIndex, strconv.Itoa(result.info.Policy))
	}
	if !resp.OK() {
		return resp
	}
	if createOnly {
		s.reservations.setCreated(c.Target, token)
	}
	if len(meta) > 0 {
		s.updateSyncStore(ctx, b, req)
	}
	if errResp := s.updateAccounts(ctx, req, c.Target, result); errResp != nil {
		return errResp
	}
	return resp
}

// outcome is the result of a transaction.
type outcome struct {
	status int
	info   *broker.ContainerInfo // nil if the response does not describe the container
}

// putExisting applies a PUT to a container that has a database. A deleted container may be
// recreated with another policy. fresh means that a majority has shown that the container does
// not exist, so this replica's state belongs to an earlier container of that name. That holds only
// while the reservation does; otherwise another request may have created the container.
func (s *Server) putExisting(x *broker.ContainerTx, c writeRequest, policy int, meta broker.Metadata, fresh bool, right claim) (outcome, error) {
	info, err := x.Info()
	if err != nil {
		return outcome{}, err
	}
	if fresh && !right.allows(info, c.at) {
		return outcome{http.StatusPreconditionFailed, nil}, nil
	}
	fresh = fresh && c.at.After(info.PutTimestamp)
	removed := info.Deleted() || fresh
	if !removed && c.policy >= 0 && c.policy != info.Policy {
		return outcome{http.StatusConflict, info}, nil
	}
	if removed {
		if c.at.Before(info.DeleteTimestamp) {
			return outcome{http.StatusConflict, nil}, nil
		}
		if err := x.SetPolicy(policy, c.at); err != nil {
			return outcome{}, err
		}
	}
	if fresh {
		err = x.ClearMetadata(c.at, meta)
	} else {
		err = x.ResolveSavedMetadata(info, c.at)
	}
	switch {
	case err != nil || c.deletedAt.IsZero():
	case !info.PutTimestamp.After(c.deletedAt):
		err = x.RemoveStaleMetadata(swift.Timestamp{}, c.staleUntil)
	case info.PutTimestamp == c.at:
		// A write-back or a replicator has delivered this PUT's timestamp, which may hide that of another
		// creation. Only the values that have exactly the timestamp that the proxy read are surely stale.
		err = x.RemoveStaleMetadata(c.staleUntil, c.staleUntil)
	}
	if err == nil {
		err = x.SetPutTimestamp(c.at)
	}
	if err != nil {
		return outcome{}, err
	}
	if info, err = x.Info(); err != nil {
		return outcome{}, err
	}
	if !removed {
		meta.FollowCancellation(info)
	} else if err := x.SetStatusChangedAt(c.at); err != nil {
		return outcome{}, err
	}
	if err := x.UpdateMetadata(meta, s.Swift.Limits); err != nil {
		return outcome{}, err
	}
	if err := checkPut(c, info); err != nil {
		return outcome{}, err
	}
	if removed {
		return outcome{http.StatusCreated, info}, nil
	}
	return outcome{http.StatusAccepted, info}, nil
}

// checkPut verifies the state of a container whose PUT is about to succeed.
func checkPut(c writeRequest, info *broker.ContainerInfo) error {
	unreadable := info.PutTimestamp.IsZero()
	return errors.Join(
		assert.Check(unreadable || !info.Deleted() && !info.PutTimestamp.Before(c.at), "a container exists as of its PUT", c.at, info),
		assert.Check(c.policy < 0 || c.policy == info.Policy, "a container has the storage policy that its PUT names", c.policy, info),
	)
}

func (s *Server) deleteContainer(ctx context.Context, req *web.Request, c writeRequest) *web.Response {
	release := func() { s.reservations.release(c.Target, req.Header.Get(merge.Release)) }
	defer release()
	strict := majorityRead(req) || req.Header[quorum.Header] != nil
	if strict && !s.reservations.mayDelete(c.Target, req.Header.Get(merge.Release)) {
		return web.NewResponse(http.StatusPreconditionFailed)
	}
	var result outcome
	b := s.container(c.Target)
	if err := b.MergeLogged(ctx); err != nil { // two processes serve requests during a reload
		return s.Fail(req, err)
	}
	err := b.Update(ctx, func(x *broker.ContainerTx) error {
		info, err := x.Info()
		if err != nil {
			return err
		}
		// Swift's server accepts a DELETE that is older than the container, and only wipes the
		// metadata.
		outdated := req.Header.Get(merge.Release) != "" && !info.Deleted() && !c.at.After(info.PutTimestamp)
		if empty, err := empty(x, info); err != nil || !empty || outdated {
			result.status = http.StatusConflict
			return err
		}
		// The count of a sharded root may include shards that have shrunk back into it.
		if err := assert.Check(info.ObjectCount <= 0 || info.DBState == broker.DBSharded, "a container with objects is never deleted", info); err != nil {
			return err
		}
		existed := !info.PutTimestamp.IsZero() && !info.Deleted()
		if err := x.MarkDeletedSaving(info, c.at, majorityRead(req)); err != nil {
			return err
		}
		if result.info, err = x.Info(); err != nil {
			return err
		}
		switch {
		case !result.info.Deleted():
			result.status = http.StatusConflict
		case existed:
			result.status = http.StatusNoContent
		default:
			result.status = http.StatusNotFound
		}
		return nil
	})
	if err != nil {
		return s.Fail(req, err)
	}
	if result.status == http.StatusConflict {
		return web.NewResponse(result.status)
	}
	s.reservations.setDeleted(c.Target, true)
	release() // rows need not wait for the account servers
	s.updateSyncStore(ctx, b, req)
	if errResp := s.updateAccounts(ctx, req, c.Target, result); errResp != nil {
		return errResp
	}
	return web.NewResponse(result.status)
}

// empty reports whether there are no objects in any policy, in the database being sharded, or
// in the shards of a root.
func empty(x *broker.ContainerTx, info *broker.ContainerInfo) (bool, error) {
	if empty, err := x.Empty(); err != nil || !empty {
		return false, err
	}
	if info.DBState == broker.DBSharding && info.ObjectCount > 0 {
		return false, nil
	}
	root, err := x.IsRoot()
	if err != nil || !root {
		return err == nil, err
	}
	sharding, err := x.ShardingInitiated()
	if err != nil || !sharding {
		return err == nil, err
	}
	usage, err := x.ShardUsage()
	return err == nil && usage.ObjectCount <= 0, err
}

func (s *Server) post(ctx context.Context, req *web.Request) *web.Response {
	c, errResp := s.parseWrite(req, 4)
	if errResp != nil {
		return errResp
	}
	leave, err := s.reservations.beginWrite(ctx, c.Target)
	if err != nil {
		return s.Fail(req, err)
	}
	defer leave()
	if req.Header.Get(merge.CancelDeletion) != "" {
		return s.cancelDeletion(ctx, req, c)
	}
	status := http.StatusNoContent
	b, meta := s.container(c.Target), server.Collect(req, "container", s.savedHeaders, c.at)
	if err := s.resetSync(ctx, req, b); err != nil && !swift.Is(err, swift.NotFound) {
		return s.Fail(req, err)
	}
	err = b.Update(ctx, func(x *broker.ContainerTx) error {
		info, err := x.Info()
		if err != nil {
			return err
		}
		if info.Deleted() {
			status = http.StatusNotFound
			return nil
		}
		if !config.Truth(req.Header.Get(swift.BackendNoTimestampUpdate)) {
			if err := x.ResolveSavedMetadata(info, c.at); err != nil {
				return err
			}
			if err := x.SetPutTimestamp(c.at); err != nil {
				return err
			}
		}
		meta.FollowCancellation(info)
		return x.UpdateMetadata(meta, s.Swift.Limits)
	})
	if err != nil {
		return s.Fail(req, err)
	}
	if status == http.StatusNoContent {
		if len(meta) > 0 {
			s.updateSyncStore(ctx, b, req)
		}
	}
	return web.NewResponse(status)
}

// VoterCache returns the cache of the devices' memberships, which the recon filter shares.
func (s *Server) VoterCache() *voterindex.Cache { return &s.voterIndexes }
