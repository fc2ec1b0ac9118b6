package general

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"apus/sim/engine"
	ref "apus/sim/reference"
)

// bucketHistory is what the requests of a toolCase have done since its bucket was created.
type bucketHistory struct {
	ledger   ref.Ledger
	written  []string      // the keys of all writes, whatever their responses
	failed   []string      // the keys of the writes that may or may not have taken effect
	listings []*ref.Record // of versions, in this round
	// broken holds the versioned keys of an eventual policy of which a write may have failed on some replicas. Any of their versions
	// may be or become current; see docs/known-issues.md.
	broken []string
	// unsettled reports that a write may have left work for the daemons.
	unsettled bool
	removed   bool
	// filesBefore holds the files of objects that a single node had before the bucket.
	filesBefore []string
}

// enter adds a request to the history. pruned marks the deletion of a version that was listed as noncurrent.
func (c *toolCase) enter(rec *ref.Record, pruned bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.run.count(engine.Workload{Responses: 1})
	if rec.Kind == ref.ListVersions && rec.Result.OK() && !c.mayBeStale() {
		c.listings = append(c.listings, rec)
	}
	if rec.Kind.Reads() {
		return
	}
	if c.run.count(engine.Workload{Writes: 1}); !pruned {
		c.ledger.Add(rec)
	}
	if rec.Key != "" && !slices.Contains(c.written, rec.Key) {
		c.written = append(c.written, rec.Key)
	}
	c.removed = c.removed || rec.Kind == ref.DeleteBucket && rec.Result.OK()
	failed := rec.Result.Indefinite() && rec.Effect != ref.Discarded
	if failed {
		c.failed = append(c.failed, rec.Key)
	}
	if partial := failed && !c.policy.Strong || c.mayBeStale(); partial && c.versioned.Load() {
		c.broken = append(c.broken, rec.Key)
	}
	c.unsettled, c.leftovers = c.unsettled || failed, c.leftovers || failed
}

// verify reports the error of an invariant as a violation.
func (c *toolCase) verify(check string, err error) {
	if c.run.report.Checks++; err != nil {
		c.violate(check, "%v", err)
	}
}

// checkStatus reports a request that has failed without a reason, and marks one that must have changed nothing.
// tooLarge reports that no disk had room for it.
func (c *toolCase) checkStatus(rec *ref.Record, tooLarge bool) {
	// Otherwise some replicas may have had room.
	unanimous := tooLarge || c.run.deployment == singleNode
	switch status := rec.Result.Status; {
	case status == ref.Malformed && !c.crashed.Load():
		c.violate("model/malformed", "%v", rec)
	case !rec.Result.Indefinite():
	case c.full != nil && c.needsSpace(rec.Op) && status == http.StatusInsufficientStorage:
		if c.policy.Strong {
			rec.Effect = ref.Discarded
		}
	case !c.exact:
	case c.full == nil:
		c.violate("available/error", "%v, although nothing fails and there is no other client", rec)
	case !c.needsSpace(rec.Op):
		c.violate("space/unavailable", "%v, although the disks are only full", rec)
	case unanimous && c.policy.Strong: // Swift responds with 503
		c.violate("space/status", "%v; a write that does not fit must get 507", rec)
	}
}

// checkListings checks the listings of versions of a round that has ended.
func (c *toolCase) checkListings() {
	for _, list := range c.listings {
		c.verify("tools/noncurrent", c.ledger.CheckNoncurrent(list))
	}
	c.listings = nil
}

// inspector returns a client for the requests of a check, between rounds.
func (c *toolCase) inspector() *client {
	c.exact = true
	return &client{toolCase: c, rng: c.run.world.Stream(fmt.Sprint(c.stream, ", check ", c.steps.Load()))}
}

// expect sends a request that must succeed, or else have one of some statuses.
func (c *client) expect(ctx context.Context, op ref.Op, statuses ...int) *ref.Record {
	rec := c.do(ctx, op)
	if rec.Result.Truncated || !rec.Result.OK() && !slices.Contains(statuses, rec.Result.Status) {
		c.violate("tools/refused", "%v", rec)
	}
	return rec
}

// readAll checks that the listings, the keys and the history agree in a bucket at rest. The listings come first,
// because a GET may repair a row.
func (c *toolCase) readAll(ctx context.Context) {
	reader := c.inspector()
	objects := reader.expect(ctx, ref.Op{Kind: ref.List})
	versions := objects
	if c.versioned.Load() {
		versions = reader.expect(ctx, ref.Op{Kind: ref.ListVersions})
	}
	for _, key := range c.written {
		get := reader.expect(ctx, ref.Op{Kind: ref.Get, Key: key}, http.StatusNotFound)
		if c.run.failed() {
			return
		}
		c.verify("tools/resurrected", c.ledger.CheckOrigin(get))
		if !c.mayBeStale() {
			c.checkKey(get, objects, versions)
		}
	}
	if c.run.failed() || versions == objects || c.mayBeStale() {
		return
	}
	for _, e := range versions.Result.Listing.Entries {
		if !e.Marker && reader.rng.IntN(3) == 0 {
			c.verify("tools/resurrected", c.ledger.CheckOrigin(reader.readListedVersion(ctx, e.Key, e.ID)))
		}
	}
	c.checkListings()
}

// readListedVersion reads a version that a listing has shown. It must exist, unless it may be that of an undecided write.
func (c *client) readListedVersion(ctx context.Context, key, id string) *ref.Record {
	get := ref.Op{Kind: ref.Get, Key: key, VersionID: id}
	if c.undecided() && slices.Contains(c.failed, key) {
		return c.expect(ctx, get, http.StatusNotFound)
	}
	return c.expect(ctx, get)
}

// checkKey compares a GET of a key at rest with its history and with the two listings.
func (c *toolCase) checkKey(get, objects, versions *ref.Record) {
	intact := !slices.Contains(c.broken, get.Key)
	if intact {
		c.verify("tools/lost", c.ledger.CheckCurrent(get))
	}
	if c.undecided() {
		return
	}
	if c.verify("tools/listing", ref.CheckListed(objects, get)); intact {
		c.verify("tools/listing", ref.CheckListed(versions, get))
	}
}

// create creates the bucket, and begins a new history with the same keys.
func (c *toolCase) create(ctx context.Context) {
	c.bucketHistory = bucketHistory{written: c.written, filesBefore: c.run.objectFiles()}
	c.versioned.Store(false)
	c.creations++
	c.inspector().expect(ctx, ref.Op{Kind: ref.CreateBucket})
	time.Sleep(settleTime)
}

// recreate checks that the deletion of the bucket has lost no object, and that the next one of its name inherits none.
func (c *toolCase) recreate(ctx context.Context) {
	for _, key := range c.written {
		gone := &ref.Record{Kind: ref.Get, Key: key, Result: ref.Result{Status: http.StatusNotFound, Code: "NoSuchBucket"}}
		if !slices.Contains(c.broken, key) {
			c.verify("tools/lost", c.ledger.CheckCurrent(gone))
		}
	}
	c.create(ctx)
	c.readAll(ctx)
	for _, kind := range []ref.Kind{ref.ListVersions, ref.ListUploads} {
		if rec := c.inspector().expect(ctx, ref.Op{Kind: kind}); rec.Result.OK() && len(rec.Result.Listing.Entries) > 0 {
			c.violate("tools/resurrected", "%v in a new bucket", rec)
		}
	}
}
