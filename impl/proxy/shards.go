package proxy

import (
	"cmp"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"apus/impl/assert"
	"apus/impl/client/info"
	"apus/impl/db/merge"
	"apus/impl/lib/panics"
	"apus/impl/lib/quorum"
	"apus/impl/perturb"
	"apus/impl/swift"
	"apus/impl/web"
)

const maxShardResponse = 64 << 20 // of a listing, or of the list of shards

// inShards reports whether a replica's response shows that rows of the container may be in shards.
func inShards(h http.Header) bool {
	return isSharded(h.Get(swift.BackendShardingState)) || isTrue(h.Get(merge.KnowsShardsHeader)) || isTrue(h.Get(merge.ShardedElsewhereHeader))
}

// shardedListing lists a container that has shards, or had them. It follows one rule: for each name it merges
// the rows of all primaries of every database that may hold the name, and it reads a database after each one
// that names it.
//
// That is enough because the sharder removes a row from a replica only when a quorum of another database has
// it, and a replica returns its rows and its shard ranges from one snapshot. A row that has left by the time
// of one read is therefore found by a later one, however stale any replica's ranges are.
type shardedListing struct {
	*call
	header http.Header // of requests for pages
	// strict includes shards that only take updates: those that are not cleaved yet, and those that have been
	// replaced since retiredAfter, to which proxies with cached namespaces still send rows.
	strict       bool
	retiredAfter time.Time
	majority     bool // a majority of the primaries of each database must respond

	// strong makes the listing strongly consistent. It then keeps the pages of a round for the write-back,
	// as does a listing with info.RequireStableRows.
	strong bool
	mu     sync.Mutex
	voted  []votedPages
	differ bool // the replicas of some database have different rows
}

// retiredGrace is the time that the sharder has to move the last rows out of a replaced shard, before ordinary
// listings ignore it. Majority listings never do.
const retiredGrace = time.Hour

// listShards replaces the body of resp, a listing from the root container alone. It responds with 503 if the
// listing cannot be completed.
func (c *call) listShards(resp *web.Response) *web.Response {
	resp.Discard()
	q := listQuery(c.req.RawQuery, c.swift.Limits.ContainerListingLimit)
	listing, err := c.unionListing(q, resp.Header, info.RequiresMajority(c.req))
	if err != nil {
		c.log().Error("cannot list shards", "container", c.path.String(), "txn", c.req.Meta.TxnID, "err", err)
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	setListing(resp, listing.JSON)
	if listing.Entries < q.Limit && !constrained(c.req.Query()) { // shards report their counts only periodically
		resp.Header.Set("X-Container-Object-Count", strconv.Itoa(listing.Entries))
		if inShards(resp.Header) || !c.namesStrongPolicy(resp.Header.Get(swift.BackendStoragePolicyIndex)) { // it counts the segments of large objects
			resp.Header.Set("X-Container-Bytes-Used", strconv.FormatInt(listing.Bytes, 10))
		}
	}
	return resp
}

// setListing gives a JSON listing to a response whose body has been released.
func setListing(resp *web.Response, body []byte) {
	resp.Status, resp.Body = http.StatusOK, web.Slice(body)
	resp.SetLength(int64(len(body)))
	resp.Header.Set("Content-Type", "application/json; charset=utf-8")
}

// unionListing lists a container and its shards. root is the header of a response from the container.
func (c *call) unionListing(q merge.Query, root http.Header, majority bool) (merge.Listing, error) {
	strong := c.namesStrongPolicy(root.Get(swift.BackendStoragePolicyIndex))
	majority = majority || strong
	l := &shardedListing{call: c, header: c.forwardedHeader(), strict: c.isStrict() || strong, majority: majority, strong: strong}
	if strong {
		l.header[quorum.Header], l.header[info.MajorityHeader] = []string{"0"}, []string{"true"}
	}
	dropListingConditions(l.header)
	// Shards keep the storage policy of their creation, whereas a root can be recreated with another.
	l.header.Set(swift.BackendStoragePolicyIndex, cmp.Or(
		c.req.Header.Get(swift.BackendStoragePolicyIndex), root.Get(swift.BackendStoragePolicyIndex), "0"))
	l.header.Set(swift.BackendRecordType, "object")
	l.header.Set(merge.PageHeader, "true")
	if !majority {
		l.retiredAfter = c.host.Clock.Now().Add(-c.opts.recheckNamespaces - retiredGrace)
	}
	for attempt := 1; ; attempt++ { // the sharder may move a row before it is written back
		listing, err := merge.Union(q, c.swift.Limits.ContainerListingLimit, l.collect)
		if !errors.Is(err, errWriteBack) || attempt == 3 {
			return listing, err
		}
	}
}

// dropListingConditions removes the request headers that apply to the client's response, not to a replica's.
func dropListingConditions(h http.Header) {
	for _, name := range append(web.ConditionHeaders[:], "Range", "Accept") {
		h.Del(name)
	}
}

// isStrict reports whether the request must see rows that Swift ignores until the sharder has run.
func (c *call) isStrict() bool {
	return c.opts.strictSharding || c.req.Meta.StrictContainers || info.RequiresMajority(c.req)
}

// constrained reports whether the query restricts which objects are listed.
func constrained(q url.Values) bool {
	return q.Has("path") || slices.ContainsFunc([]string{"marker", "end_marker", "prefix", "delimiter"}, func(name string) bool { return q.Get(name) != "" })
}

// collect reads the root, and then every database that one already read names for the span of the round. A
// database is read again if another one names it later, as a donor names the root that accepts its rows.
func (l *shardedListing) collect(round *merge.Round) error {
	root := l.path.Account + "/" + l.path.Container
	known := map[string]merge.Range{} // the latest version of each range
	followed := map[[2]string]bool{}  // by the database that named a range, and the range
	waiting := map[string]bool{}
	for batch := []string{root}; len(batch) > 0; batch = l.nextBatch(waiting, known) {
		pages, errs := make([][]merge.Page, len(batch)), make([]error, len(batch))
		var wg panics.WaitGroup
		for i, name := range batch {
			r := known[name]
			wg.Go(func() {
				pages[i], errs[i] = l.readPages(name, round.PageRequest, name == root || r.Cleaved() && r.Deleted == 0)
			})
		}
		wg.Wait()
		for i, name := range batch {
			if errs[i] != nil {
				return errs[i]
			}
			for _, page := range pages[i] {
				if !l.strict && name == root && slices.ContainsFunc(page.Ranges, merge.Range.ReplacesParent) {
					page.Runs = nil // Swift ignores the root's own rows as soon as it lists a shard
				}
				for _, r := range round.Add(page) {
					if old, ok := known[r.Name]; !ok || r.Supersedes(old) {
						known[r.Name] = r
					}
					if edge := [2]string{name, r.Name}; !followed[edge] && l.mayHoldRows(known[r.Name]) {
						followed[edge], waiting[r.Name] = true, true
					}
				}
			}
		}
	}
	assert.That(len(waiting) == 0, "a listing reads every database that may hold its rows")
	return l.stabilizeRows(round.Span)
}

func (l *shardedListing) mayHoldRows(r merge.Range) bool {
	if l.strict {
		return !r.RetiredBefore(l.retiredAfter)
	}
	return r.Cleaved() && r.Deleted == 0
}

// maxBatch limits the databases that one listing reads concurrently.
const maxBatch = 8

// nextBatch removes and returns waiting databases of the earliest stage.
func (l *shardedListing) nextBatch(waiting map[string]bool, known map[string]merge.Range) (batch []string) {
	limit := perturb.Choose(perturb.ShardBatchOfOne, maxBatch, 1)
	maps.DeleteFunc(waiting, func(name string, _ bool) bool { return !l.mayHoldRows(known[name]) })
	for _, name := range slices.SortedFunc(maps.Keys(waiting), func(a, b string) int {
		return cmp.Or(known[a].Stage()-known[b].Stage(), cmp.Compare(known[a].Timestamp, known[b].Timestamp), cmp.Compare(a, b))
	}) {
		if len(batch) == limit || len(batch) > 0 && known[name].Stage() != known[batch[0]].Stage() {
			break
		}
		batch = append(batch, name)
		delete(waiting, name)
	}
	return batch
}

// checkShardsEmpty refuses the deletion of a sharded container that lists an object. Its servers cannot
// decide that: they only know the object counts that the shards last reported.
func (r *reservation) checkShardsEmpty() *web.Response {
	if (!r.inShards() || !r.isStrict()) && !r.isStrong(r.responses) {
		return nil
	}
	resp := r.Serve(r.ctx, r.listingRequest(r.path, url.Values{"limit": {"1"}}))
	body, err := resp.ReadAll(maxShardResponse)
	switch {
	case resp.Status == http.StatusNotFound:
		return nil
	case err != nil || !resp.OK():
		return web.NewResponse(http.StatusServiceUnavailable)
	case string(body) != "[]":
		return web.NewResponse(http.StatusConflict)
	}
	return nil
}

// listingRequest returns a majority read of a container and its shards, whatever the client's rights.
func (c *call) listingRequest(container swift.Path, q url.Values) *web.Request {
	sub := c.req.PreAuthorized(http.MethodGet, "", "SHARDS")
	sub.SetSwift("v1", container)
	sub.SetQuery(q)
	sub.Header.Set(swift.BackendAllowReservedNames, "true")
	info.RequireMajority(sub)
	return sub
}
