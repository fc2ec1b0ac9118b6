package auditor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"apus/impl/client/backend"
	"apus/impl/config"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// Dark data is objects that appear in no container listing. The watcher queries every replica
// of the container, and of the shard that would hold the object. An object is dark only if all
// of them respond and none lists it. It is never dark while its listing may be stale or
// changing:
//
//   - it was written, or has arrived on this device, less than grace_age ago, by the clock of this
//     node or of any container server;
//   - an update of its listing is pending on a device of this node;
//   - the container is missing, is being sharded, or has another storage policy, in which
//     case the reconciler moves the object;
//   - its shard has been compacted into a container that was searched earlier.
//
// Pending updates on other nodes are not visible, so grace_age must be longer than any outage
// of a node with undelivered updates.

// darkConfig holds the options of the dark_data watcher.
type darkConfig struct {
	action string // "log", "quarantine" or "delete"
	grace  time.Duration
}

func readDarkData(opts, own *config.Section) darkConfig {
	section := func(key string) *config.Section {
		if _, ok := own.Lookup(key); ok {
			return own
		}
		return opts
	}
	c := darkConfig{
		action: section("action").String("action", "log"),
		grace:  section("grace_age").Seconds("grace_age", 7*24*time.Hour),
	}
	if !slices.Contains([]string{"log", "quarantine", "delete"}, c.action) {
		section("action").Fail("action", "must be log, quarantine or delete")
	}
	return c
}

type darkData struct {
	*Auditor
	cfg                 darkConfig
	client              *backend.Client
	unknown, good, dark int64
}

func newDarkData(a *Auditor, cfg darkConfig) *darkData {
	return &darkData{Auditor: a, cfg: cfg, client: backend.New(a.host.NodeNet(), backend.Config{
		ConnTimeout: 5 * time.Second, NodeTimeout: 15 * time.Second,
	})}
}

const watcherPrefix = "[audit-watcher dark_data] "

func (w *darkData) end() {
	w.client.Close()
	w.host.Log.Info(fmt.Sprintf(watcherPrefix+"total unknown %d ok %d dark %d", w.unknown, w.good, w.dark))
}

func (w *darkData) observe(ctx context.Context, _ *diskfile.Device, o *diskfile.Object, seen diskfile.AuditResult) error {
	dir, err := w.host.FS.Stat(o.Dir)
	if err != nil {
		w.unknown++
		return nil
	}
	graceEnd := seen.Timestamp.Time().Add(w.cfg.grace)
	if arrived := dir.ModTime().Add(w.cfg.grace); arrived.After(graceEnd) { // container sync and the reconciler write with old timestamps
		graceEnd = arrived
	}
	if !graceEnd.Before(w.host.Clock.Now()) {
		w.good++
		return nil
	}
	switch w.findRow(ctx, o, graceEnd) {
	case listed:
		w.good++
		return nil
	case indeterminate:
		w.unknown++
		return nil
	}
	w.dark++
	return w.act(ctx, o, seen)
}

// act applies the configured action to a dark object.
func (w *darkData) act(ctx context.Context, o *diskfile.Object, seen diskfile.AuditResult) error {
	name := o.Path.String()
	isRecord := o.Path.Account == swift.SharderAccount || o.Path.Account == swift.IdentitiesAccount
	if w.cfg.action == "log" || isRecord || w.mayBeLocked(o, seen) {
		w.host.Log.Info(watcherPrefix + "reporting dark data " + name)
		return nil
	}
	reason := errors.New("object is in no container listing (found by the dark_data watcher)")
	err := o.Discard(seen, reason, w.cfg.action == "delete")
	if swift.Is(err, swift.Conflict) {
		return nil // the object was overwritten concurrently
	}
	if err != nil {
		return err
	}
	w.host.Log.LogAttrs(ctx, slog.LevelInfo, watcherPrefix+map[string]string{
		"quarantine": "quarantining dark data ", "delete": "deleting dark data ",
	}[w.cfg.action]+name)
	return nil
}

// mayBeLocked reports whether an object has a lock, or is a part that a locked version may need. Only buckets
// with object lock have parts containers with a suffix.
func (w *darkData) mayBeLocked(o *diskfile.Object, seen diskfile.AuditResult) bool {
	if _, role := objectlock.BucketOf(o.Path.Container); role == objectlock.Parts {
		return !strings.HasSuffix(o.Path.Container, "+segments")
	}
	h := http.Header{}
	for name, value := range seen.Metadata {
		h.Set(name, value)
	}
	return !objectlock.IsLink(h) && objectlock.Of(h).Protects(false, w.host.Clock.Now())
}

// verdict is the result of searching the listings for an object.
type verdict int

const (
	indeterminate verdict = iota
	listed
	unlisted
)

// findRow searches the container and its shards for a row of the object.
func (w *darkData) findRow(ctx context.Context, o *diskfile.Object, graceEnd time.Time) verdict {
	if w.hasPendingUpdate(o) {
		return indeterminate
	}
	r, err := w.rings.Ring("container")
	if err != nil {
		return indeterminate
	}
	q := rowQuery{object: o.Path.Object, policy: o.Policy.Index, graceEnd: graceEnd}
	searched, v := w.searchShards(ctx, r, o.Path.Parent(), q)
	if v != unlisted {
		return v
	}
	if found, v := w.searchRetired(ctx, r, searched, q); v != unlisted || !found {
		return v
	}
	_, v = w.searchShards(ctx, r, o.Path.Parent(), q) // the row may have left a retired shard meanwhile
	return v
}

// searchRetired searches the former shards of the root searched[0]. A proxy with cached shard ranges
// can send a row to one of them, where it stays until a sharder moves it. found reports whether there are any.
func (w *darkData) searchRetired(ctx context.Context, r *ring.Ring, searched []swift.Path, q rowQuery) (found bool, v verdict) {
	q.records = "shard"
	shards, v := w.query(ctx, r, searched[0], q)
	q.records, q.mayBeGone = "object", true
	for _, s := range shards {
		if v == unlisted && !slices.Contains(searched, s) {
			found = true
			_, v = w.query(ctx, r, s, q)
		}
	}
	return found, v
}

// searchShards searches a root and its current shards, and returns them. A database is searched before its
// shards, which is the direction in which rows are moved, so a row in transit is not missed.
func (w *darkData) searchShards(ctx context.Context, r *ring.Ring, root swift.Path, q rowQuery) ([]swift.Path, verdict) {
	containers := []swift.Path{root}
	for i := 0; i < len(containers); i++ {
		shards, v := w.search(ctx, r, containers[i], q)
		if v != unlisted {
			return nil, v
		}
		for _, s := range shards {
			switch at := slices.Index(containers, s); {
			case at < 0:
				containers = append(containers, s)
			case at < i: // a donor has moved its rows there, possibly after it was searched
				return nil, indeterminate
			}
		}
	}
	return containers, unlisted
}

// query sends a query to the replicas of a container, until one has the row.
func (w *darkData) query(ctx context.Context, r *ring.Ring, c swift.Path, q rowQuery) ([]swift.Path, verdict) {
	part := r.Partition(w.swift.Hasher.Hash(c))
	var results []replicaResult
	for _, node := range r.Primaries(part) {
		a := w.queryReplica(ctx, node, part, c, q)
		if results = append(results, a); a.listed {
			return nil, listed
		}
	}
	return combineResults(results, q)
}

// search looks for the row in one container and returns the shards that may have it instead. A
// container with shards may still hold the row itself, and while shards are split or shrunk the one
// that takes updates is not the one that is listed.
func (w *darkData) search(ctx context.Context, r *ring.Ring, c swift.Path, q rowQuery) ([]swift.Path, verdict) {
	query := func(records, states string) ([]swift.Path, verdict) {
		q.records, q.states = records, states
		return w.query(ctx, r, c, q)
	}
	listing, v := query("auto", "listing")
	if v != unlisted || len(listing) == 0 {
		return nil, v
	}
	if _, v := query("object", "listing"); v != unlisted {
		return nil, v
	}
	updating, v := query("auto", "updating")
	return append(listing, updating...), v
}

// hasPendingUpdate reports whether this node has a pending update for the object's listing. It
// returns true if it cannot tell.
func (w *darkData) hasPendingUpdate(o *diskfile.Object) bool {
	names, err := w.disks.Devices()
	if err != nil {
		return true
	}
	for _, name := range names {
		d, err := w.disks.Device(name)
		if err != nil {
			return true
		}
		if pending, err := d.HasPendingUpdate(o.Policy, o.Path); pending || err != nil {
			return true
		}
	}
	return false
}

// rowQuery is the query sent to each replica of a container.
type rowQuery struct {
	object    string
	policy    int
	records   string    // X-Backend-Record-Type
	states    string    // of the shard ranges
	graceEnd  time.Time // time by which the listing should have the object
	mayBeGone bool      // the container may have been deleted
}

// replicaResult is one replica's response to a rowQuery.
type replicaResult struct {
	ok         bool // the replica sent a valid response
	gone       bool // it has no such container, as the query permits
	listed     bool
	shards     []swift.Path
	policy     string
	state      string // sharding state
	serverTime time.Time
}

// combineResults merges the replicas' results into a verdict. If the object is certainly
// unlisted, it also returns the shards to query next.
func combineResults(results []replicaResult, q rowQuery) ([]swift.Path, verdict) {
	if len(results) == 0 {
		return nil, indeterminate
	}
	var shards []swift.Path
	for _, a := range results {
		if a.listed {
			return nil, listed
		} else if a.gone {
			continue
		}
		if !a.ok || a.policy != strconv.Itoa(q.policy) || a.state == "sharding" || !a.serverTime.After(q.graceEnd) {
			return nil, indeterminate
		}
		for _, s := range a.shards {
			if !slices.Contains(shards, s) {
				shards = append(shards, s)
			}
		}
	}
	return shards, unlisted
}

// maxRow limits the size of a response with one row.
const maxRow = 1 << 20

func (w *darkData) queryReplica(ctx context.Context, node *ring.Device, part uint32, c swift.Path, q rowQuery) replicaResult {
	params := url.Values{
		"format": {"json"}, "prefix": {q.object}, "limit": {"1"}, "includes": {q.object}, "states": {q.states},
	}
	h := http.Header{}
	h.Set("User-Agent", "object-auditor "+w.host.Name)
	h.Set(swift.BackendAllowReservedNames, "true")
	h.Set(swift.BackendRecordType, q.records)
	if q.records == "shard" { // "includes" would select only one of the ranges that have held the name
		_, last := utf8.DecodeLastRuneInString(q.object)
		params = url.Values{"format": {"json"}, "marker": {q.object[:len(q.object)-last]}, "end_marker": {q.object + "\x01"}}
		h.Set(swift.BackendIncludeDeleted, "true")
	}
	resp, err := w.client.Do(ctx, &backend.Request{
		Method: http.MethodGet, Addr: node.Addr(), Header: h, RawQuery: params.Encode(),
		Path: "/" + node.Device + "/" + strconv.FormatUint(uint64(part), 10) + c.String(),
	})
	if err != nil {
		return replicaResult{}
	}
	if !resp.OK() {
		resp.Discard()
		return replicaResult{gone: q.mayBeGone && resp.Status == http.StatusNotFound}
	}
	return parseResult(resp, q)
}

func parseResult(resp *web.Response, q rowQuery) replicaResult {
	text, err := resp.ReadAll(maxRow)
	var rows []struct {
		Name string `json:"name"`
	}
	if err == nil && len(text) > 0 {
		err = json.Unmarshal(text, &rows)
	}
	at, dated := web.ParseDate(resp.Header.Get("Date"))
	if err != nil || !dated {
		return replicaResult{}
	}
	a := replicaResult{
		ok: true, serverTime: at,
		policy: resp.Header.Get(swift.BackendStoragePolicyIndex), state: resp.Header.Get(swift.BackendShardingState),
	}
	if resp.Header.Get(swift.BackendRecordType) != "shard" {
		a.listed = len(rows) > 0 && rows[0].Name == q.object
		return a
	}
	if len(rows) == 0 && q.records != "shard" { // invalid: some shard must own the name
		return replicaResult{}
	}
	for _, r := range rows {
		account, container, ok := strings.Cut(r.Name, "/")
		if !ok {
			return replicaResult{}
		}
		a.shards = append(a.shards, swift.Path{Account: account, Container: container})
	}
	return a
}
