// Package replicatorrpc implements the server side of database replication: how account and
// container servers handle REPLICATE /device/partition/hash. A request body is a JSON list of
// an operation's name and its arguments:
//
//	["sync", point, hash, id, created_at, put_timestamp, delete_timestamp,
//	 metadata[, status_changed_at, count, storage_policy_index]]
//	["merge_syncs", [{"remote_id": …, "sync_point": …}, …]]
//	["merge_items", [{"ROWID": …, "name": …, …}, …], id]
//	["complete_rsync", id[, file name]]
//	["rsync_then_merge", id]
//	["merge_shard_ranges", [{"name": …, …}, …]]     containers only
//	["get_shard_ranges"]                            containers only
//	["get_rows", [{"name": …, …}, …], {…}]          containers, between apus nodes only; see [GetRows]
//	["versions", [hash, …]]                         between apus nodes only
//
// A replicator sends "sync" first. A 404 means that the server has no replica: the replicator
// rsyncs its file into the device's tmp directory, named by its id, and then sends
// "complete_rsync". A 200 carries a summary of the server's replica, which shows whether the
// two are in sync. If they are not, the replicator sends rows ("merge_items", then
// "merge_syncs") or, if they differ greatly, the entire file and "rsync_then_merge". The
// server responds 202 to a change, 204 to a file operation, and 404 if a required file is
// missing or a conflicting one exists.
//
// # File transfer without rsync
//
// An apus server responds to "sync" with the header X-Backend-Accept-Database: yes. The
// replicator can then send the file by REPLICATE as well: the header X-Backend-Database-Id
// gives its name in tmp, and the body is the file. A 201 means that the entire file is
// durable, and Etag is the MD5 of the received bytes.
//
// # Versions
//
// An apus server also supports "versions", for many databases of one device at once. It
// responds with a list of strings, each of which changes whenever the contents of its database do. A string
// is empty if the database does not exist or has unmerged rows. See [Versions].
//
// # Replicas being removed
//
// A 503 in response to "sync" means that the server's replica is about to be removed, provided
// that all primaries have its contents (see store.Database.RemoveIf). The replicator must
// neither count on that replica nor send a file in its place.
package replicatorrpc

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"strings"

	"apus/impl/db/broker"
	"apus/impl/db/store"
	"apus/impl/host"
	"apus/impl/swift"
	"apus/impl/web"
)

// Database is the interface shared by account and container databases.
type Database interface {
	Exists(context.Context) (bool, error)
	Missing(context.Context) (bool, error)
	Version() (v broker.Version, known bool, err error)
	ReplicationInfo(context.Context) (*broker.ReplicationInfo, error)
	UpdateMetadata(context.Context, broker.Metadata, *swift.Limits) error
	MergeTimestamps(ctx context.Context, created, put, del swift.Timestamp) error
	Sync(ctx context.Context, remoteID string, incoming bool) (int64, error)
	MergeSyncs(ctx context.Context, points []broker.SyncPoint, incoming bool) error
	MergeItems(ctx context.Context, items []broker.Item, source string) error
	Replace(ctx context.Context, tmp, remoteID, name string) error
	MergeFrom(ctx context.Context, tmp, remoteID string) (id string, err error)
}

var (
	_ Database = (*store.Account)(nil)
	_ Database = (*store.Container)(nil)
)

// Server handles REPLICATE requests for the databases of one kind.
type Server struct {
	host    *host.Host
	pool    *store.Pool
	devices string // directory of the device directories
	datadir string // broker.AccountsDir or broker.ContainersDir
	bodies  BodyLimiter
}

// New returns a Server. It does not access the disk.
func New(h *host.Host, pool *store.Pool, devices, datadir string) *Server {
	return &Server{h, pool, devices, datadir, NewBodyLimiter()}
}

// Serve handles one request. The caller must have checked that the device is mounted and has
// free space. An error means a server failure or a malformed body.
func (s *Server) Serve(ctx context.Context, device, partition, hash string, req *web.Request) (*web.Response, error) {
	if id, isFile := req.Header[IDHeader]; isFile {
		return s.receive(device, id[0], req)
	}
	body, release, err := s.bodies.Read(req)
	if err != nil {
		return nil, err
	}
	defer release()
	return s.handle(ctx, device, partition, hash, body)
}

// handle parses the body of a call and dispatches it. The calls that deal with a missing database themselves are served
// here, and the others by run.
func (s *Server) handle(ctx context.Context, device, partition, hash string, body []byte) (*web.Response, error) {
	call, err := Parse(body, hash)
	if err != nil {
		return nil, err
	}
	tmp := path.Join(s.devices, device, "tmp")
	d, c := s.database(device, partition, hash)
	switch call := call.(type) {
	case Versions:
		return s.versions(device, partition, call.Hashes)
	case GetRows:
		return s.getRows(ctx, c, call)
	case CompleteRsync:
		file := path.Join(tmp, call.ID)
		return s.fileResponse(file, d.Replace(ctx, file, call.ID, call.Name))
	case RsyncThenMerge:
		file := path.Join(tmp, call.ID)
		id, merr := d.MergeFrom(ctx, file, call.ID)
		resp, err := s.fileResponse(file, merr)
		if merr == nil {
			resp.Header.Set(IDHeader, id)
		}
		return resp, err
	}
	// The replicator may be about to send a file, and rsync does not create directories.
	if err := s.host.FS.MkdirAll(tmp, 0o755); err != nil {
		return nil, swift.E("replication.Serve", tmp, swift.NoDevice, err)
	}
	resp, err := s.run(ctx, d, c, call)
	switch {
	case swift.Is(err, swift.Corrupt): // it has just been quarantined
		resp, err = web.NewResponse(http.StatusNotFound), nil
	case swift.Is(err, swift.NotFound):
		resp, err = notFoundResponse(ctx, d)
	}
	if _, isSync := call.(Sync); isSync && err == nil {
		resp.Header.Set(AcceptHeader, "yes")
	}
	return resp, err
}

// database returns the database with the given hash. c is the same database if it is a
// container, and otherwise nil.
func (s *Server) database(device, partition, hash string) (d Database, c *store.Container) {
	file := path.Join(s.devices, device, s.datadir, partition, hash[len(hash)-3:], hash, hash+".db")
	if s.datadir == broker.ContainersDir {
		c = s.pool.ContainerFile(file)
		return c, c
	}
	return s.pool.AccountFile(file), nil
}

// versions responds with the versions of the given databases, without opening them in SQLite. The version is "" for a
// database that is missing, has unmerged rows or cannot be read. See [Versions] for the form of hashes.
func (s *Server) versions(device, partition string, hashes []string) (*web.Response, error) {
	out := make([]string, len(hashes))
	for i, hash := range hashes {
		partition := partition
		if own, rest, ok := strings.Cut(hash, "/"); ok {
			partition, hash = own, rest
		}
		d, _ := s.database(device, partition, hash)
		if v, known, err := d.Version(); err == nil && known {
			out[i] = hex.EncodeToString(v[:])
		}
	}
	text, err := json.Marshal(out)
	if err != nil {
		return nil, err
	}
	return web.Text(http.StatusOK, string(text), "application/json"), nil
}

// fileResponse returns the response to "complete_rsync" or "rsync_then_merge", given the operation's error. After a
// failure it removes the received file from tmp, because no later call will use it: the sender either sends the file
// again, or no longer needs to, as when another node has supplied the database first.
func (s *Server) fileResponse(file string, err error) (*web.Response, error) {
	if err != nil {
		_ = s.host.FS.Remove(file) // otherwise the replicator eventually removes it
		_ = s.host.FS.Remove(file + "-journal")
	}
	if swift.Is(err, swift.NotFound) || swift.Is(err, swift.Conflict) {
		return web.NewResponse(http.StatusNotFound), nil
	}
	if err != nil {
		return nil, err
	}
	return web.NewResponse(http.StatusNoContent), nil
}

// notFoundResponse responds to a call that has found no database. If the database is missing, the status is 404, which
// makes a replicator send its whole file. If it is only hidden while its removal is being decided, or has been restored
// meanwhile, the status is 503; see "Replicas being removed" in the package comment.
func notFoundResponse(ctx context.Context, d Database) (*web.Response, error) {
	switch missing, err := d.Missing(ctx); {
	case err != nil:
		return nil, err
	case missing:
		return web.NewResponse(http.StatusNotFound), nil
	}
	return web.NewResponse(http.StatusServiceUnavailable), nil
}

// run handles a call on a database that must exist. c is the same database if it is a
// container, and otherwise nil.
func (s *Server) run(ctx context.Context, d Database, c *store.Container, call Call) (*web.Response, error) {
	if exists, err := d.Exists(ctx); err != nil {
		return nil, err
	} else if !exists {
		return notFoundResponse(ctx, d)
	}
	var err error
	switch call := call.(type) {
	case Sync:
		return s.sync(ctx, d, c, call)
	case MergeSyncs:
		err = d.MergeSyncs(ctx, call.Points, true)
	case MergeItems:
		err = d.MergeItems(ctx, call.Items, call.Source)
	case MergeShardRanges:
		if c == nil {
			return nil, invalid("merge_shard_ranges is for containers")
		}
		err = c.MergeRemoteShardRanges(ctx, call.Ranges, "repl_req")
	case GetShardRanges:
		if c == nil {
			return nil, invalid("get_shard_ranges is for containers")
		}
		return shardRanges(ctx, c)
	case Unknown:
		return nil, invalid("unknown operation %.40q", call.Op)
	default:
		panic(fmt.Sprintf("replication: unhandled call type %T", call))
	}
	if err != nil {
		return nil, err
	}
	return web.NewResponse(http.StatusAccepted), nil
}

// shardRanges responds to "get_shard_ranges" with a JSON list, which is [] rather than null if there are none.
func shardRanges(ctx context.Context, c *store.Container) (*web.Response, error) {
	ranges, err := c.AllShardRanges(ctx)
	if err != nil {
		return nil, err
	}
	if ranges == nil {
		ranges = []broker.ShardRange{}
	}
	text, err := json.Marshal(ranges)
	if err != nil {
		return nil, err
	}
	return web.Text(http.StatusOK, string(text), "application/json"), nil
}
