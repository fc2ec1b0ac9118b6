package replicator

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path"
	"strconv"
	"strings"
	"time"

	"apus/impl/client/backend"
	"apus/impl/db/broker"
	"apus/impl/db/replicatorrpc"
	"apus/impl/perturb"
	"apus/impl/rare"
	"apus/impl/ring"
	"apus/impl/web"
)

// peer is another device that should have the database, and the result of replicating to it.
type peer struct {
	*dbTask
	node *ring.Device

	ok           bool // it is up to date
	hasReplica   bool // it responded with a summary of its replica
	missing      bool // it reported that it has no replica
	unmounted    bool
	acceptsFiles bool // it accepts files without rsync
	forVote      bool // it will vote on the strength of what it receives
	inSync       bool // there was nothing to exchange
	// copyID is the ID of its replica, if that has just been made from the local file.
	copyID string
	// sentShardRow is the last row of the shard ranges that it has received. It is beyond that of
	// info if ranges of the peers were merged.
	sentShardRow int64
	// confirmed is the last local state of which it has confirmed all rows.
	confirmed *broker.ReplicationInfo
}

func (x *peer) addr() string { return x.node.ReplicationAddr() }

// Limits on the size of a peer's response.
const (
	maxResponseSize = 16 << 20  // metadata, or the versions of all databases of a partition
	maxRangesSize   = 256 << 20 // all shard ranges of a container
)

// rpc makes one call and returns the response and its body.
func (x *peer) rpc(ctx context.Context, timeout time.Duration, call ...any) (*web.Response, []byte, error) {
	return x.rpcLimit(ctx, timeout, maxResponseSize, call...)
}

// rpcLimit is like rpc, for a response body of at most limit bytes.
func (x *peer) rpcLimit(ctx context.Context, timeout time.Duration, limit int64, call ...any) (*web.Response, []byte, error) {
	body, err := json.Marshal(call)
	if err != nil {
		return nil, nil, err
	}
	resp, err := x.client.Do(ctx, x.request(bytes.NewReader(body), int64(len(body)), timeout))
	if err != nil {
		x.logError(ctx, "ERROR reading HTTP response", "node", x.addr(), "device", x.node.Device, "db", x.file, "error", err.Error())
		return nil, nil, err
	}
	text, err := resp.ReadAll(limit)
	return resp, text, err
}

func (x *peer) request(body io.Reader, size int64, timeout time.Duration) *backend.Request {
	hash := strings.TrimSuffix(path.Base(x.file), ".db")
	return &backend.Request{
		Method: "REPLICATE", Addr: x.addr(), NodeTimeout: timeout,
		Path:   "/" + x.node.Device + "/" + strconv.FormatUint(uint64(x.homePart), 10) + "/" + hash,
		Header: http.Header{"User-Agent": {x.kind.name + "-replicator"}, "Content-Type": {"application/json"}},
		Body:   body, ContentLength: size,
	}
}

// send makes a call that modifies the peer, and reports whether it succeeded.
func (x *peer) send(ctx context.Context, timeout time.Duration, call ...any) bool {
	resp, _, err := x.rpc(ctx, timeout, call...)
	if err != nil {
		return false
	}
	if id := resp.Header.Get(replicatorrpc.IDHeader); id != "" {
		x.copyID = id
	}
	if !resp.OK() {
		x.host.Log.Error(fmt.Sprintf("ERROR Bad response %d from %s", resp.Status, x.addr()), "device", x.node.Device, "db", x.file, "call", call[0])
	}
	return resp.OK()
}

// sync sends a summary of the local replica and returns the peer's, or nil if the peer has no
// replica or the call failed.
func (x *peer) sync(ctx context.Context, info *broker.ReplicationInfo) *syncResponse {
	call := []any{"sync", info.MaxRow, info.Hash, info.ID, info.CreatedAt, info.PutTimestamp, info.DeleteTimestamp, info.Metadata}
	// With one policy, the peer needs the count only if objects keep a deleted container alive here.
	undeleted := info.Count > 0 && looseString(info.DeleteTimestamp).timestamp().After(looseString(info.PutTimestamp).timestamp())
	if info.ContainerReplication != nil && (len(x.swift.Policies.All()) > 1 || undeleted) {
		call = append(call, info.StatusChangedAt, info.Count, info.Policy)
	}
	resp, text, err := x.rpc(ctx, 0, call...)
	if err != nil {
		return nil
	}
	x.acceptsFiles = resp.Header.Get(replicatorrpc.AcceptHeader) != ""
	if x.acceptsFiles && x.syncCache != nil {
		x.syncCache.markApusNode(x.addr())
	}
	switch {
	case resp.Status == http.StatusNotFound:
		x.missing = true
	case resp.Status == http.StatusInsufficientStorage:
		x.unmounted = true
	case resp.OK():
		a, err := parseSyncResponse(text)
		if err == nil {
			x.hasReplica = true
			return a
		}
		x.host.Log.Error("Invalid sync response from peer", "node", x.addr(), "device", x.node.Device, "db", x.file, "error", err.Error())
	}
	return nil
}

// confirms reports whether the peer itself confirms that it has all rows of the state now.
func (x *peer) confirms(ctx context.Context, now *broker.ReplicationInfo) bool {
	a := x.sync(ctx, now)
	if a == nil || a.MaxRow < now.LastRow {
		x.copyID = "" // it has the rows under other ROWIDs, if at all
	}
	return a != nil && (a.Hash == now.Hash || a.Point >= now.LastRow)
}

// replicate brings the peer up to date.
func (x *peer) replicate(ctx context.Context) {
	a := x.sync(ctx, x.info)
	switch {
	case a != nil:
		x.ok = x.compare(ctx, a)
	case x.missing:
		x.tally.add("rsyncs", func(s *Stats) *int64 { return &s.Rsync })
		if x.ok = x.sendFile(ctx, "complete_rsync", 0); x.ok {
			rare.DatabaseSentWhole.Hit()
			x.missing = false
		}
	}
}

// compare adopts the peer's newer state and sends the rows that it lacks.
func (x *peer) compare(ctx context.Context, a *syncResponse) bool {
	if err := x.merge(ctx, a); err != nil {
		x.logError(ctx, "ERROR syncing", "node", x.addr(), "device", x.node.Device, "db", x.file, "error", err.Error())
		return false
	}
	if x.db.container != nil {
		done, ok := x.compareShards(ctx, a)
		if done || !ok {
			return ok
		}
	}
	switch {
	case a.Point >= x.info.MaxRow: // the outgoing sync point would be too high for a replica that was restored from a backup
		x.tally.add("no_changes", func(s *Stats) *int64 { return &s.NoChange })
		x.inSync = true
		return true
	case a.Hash == x.info.Hash:
		x.tally.add("hashmatches", func(s *Stats) *int64 { return &s.HashMatch })
		return x.db.MergeSyncs(ctx, []broker.SyncPoint{{RemoteID: a.ID, SyncPoint: a.Point}}, false) == nil
	case x.farBehind(a), x.acceptsFiles && perturb.DatabaseSentAsFile.Taken():
		x.tally.add("remote_merges", func(s *Stats) *int64 { return &s.RemoteMerge })
		return x.sendFile(ctx, "rsync_then_merge", time.Duration(max(x.info.Count, a.MaxRow)/rowsPerSecond)*time.Second)
	}
	if !x.sendRows(ctx, a) {
		return false
	}
	if a.CreatedAt != looseString(x.info.CreatedAt) { // the peer adopts it now that it has the rows
		x.sync(ctx, x.info)
	}
	return true
}

// farBehind reports whether sending the entire file is cheaper than sending rows. It is always
// false for Python Swift: after merging a file, such a node counts its own rows toward the
// sync point for this replica, and would claim to have that many of the following rows.
func (x *peer) farBehind(a *syncResponse) bool {
	return x.acceptsFiles && 2*a.MaxRow < x.info.MaxRow && x.info.MaxRow-a.MaxRow > int64(x.perDiff)
}

// rowsPerSecond is a conservative estimate of a peer's merge rate.
const rowsPerSecond = 2000

// merge adopts the peer's metadata and timestamps, and its storage policy if that is the
// correct one.
func (x *peer) merge(ctx context.Context, a *syncResponse) error {
	if a.Policy != nil && x.info.ContainerReplication != nil && *a.Policy != x.info.Policy &&
		broker.ComparePolicy(x.info.PolicyState(), a.policyState()) > 0 {
		if err := replicatorrpc.AdoptPolicy(ctx, x.db.container, *a.Policy, a.StatusChangedAt.timestamp()); err != nil {
			return err
		}
	}
	times := [3]looseString{looseString(x.info.CreatedAt), a.PutTimestamp, a.DeleteTimestamp}
	if known, err := x.db.Sync(ctx, a.ID, true); err != nil {
		return err
	} else if a.Hash == x.info.Hash || known >= a.MaxRow {
		times[0] = a.CreatedAt // a replica takes an older creation time only with the rows
	}
	if times != [3]looseString{looseString(x.info.CreatedAt), looseString(x.info.PutTimestamp), looseString(x.info.DeleteTimestamp)} {
		if err := x.db.MergeTimestamps(ctx, times[0].timestamp(), times[1].timestamp(), times[2].timestamp()); err != nil {
			return err
		}
	}
	if len(a.metadata) == 0 || a.Metadata == x.info.Metadata {
		return nil
	}
	return x.db.UpdateMetadata(ctx, a.metadata, nil)
}

// sendRows sends the rows after the peer's sync point in at most max_diffs batches, and then the
// incoming sync points, which show how far they include the rows of other replicas.
func (x *peer) sendRows(ctx context.Context, a *syncResponse) bool {
	point := a.Point
	x.tally.add("diffs", func(s *Stats) *int64 { return &s.Diff })
	syncs, err := x.db.Syncs(ctx, true)
	if err != nil {
		return false
	}
	for batch := 0; ; batch++ {
		items, err := x.db.ItemsSince(ctx, point, x.perDiff)
		if err != nil {
			return false
		}
		if len(items) == 0 {
			break
		}
		if batch == x.maxDiffs && !x.forSharder {
			x.tally.add("diff_caps", func(s *Stats) *int64 { return &s.DiffCapped })
			return false
		}
		if !x.send(ctx, 0, "merge_items", items, x.info.ID) {
			return false
		}
		point = items[len(items)-1].RowID
	}
	if syncs == nil {
		syncs = []broker.SyncPoint{}
	}
	if !x.send(ctx, 0, "merge_syncs", syncs) {
		return false
	}
	return x.db.MergeSyncs(ctx, []broker.SyncPoint{{RemoteID: a.ID, SyncPoint: point}}, false) == nil
}
