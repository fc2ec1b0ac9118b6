package syncer

import (
	"context"
	"encoding/binary"
	"errors"
	"net/http"
	"time"

	"apus/impl/assert"
	"apus/impl/client/info"
	"apus/impl/client/internalclient"
	"apus/impl/container/syncstore"
	"apus/impl/db/broker"
	"apus/impl/db/store"
	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/rare"
	"apus/impl/swift"
)

const versionsHeader = "X-Container-Sysmeta-Versions-Container"

// batch is how many rows are read at a time. The sync points are saved after each batch.
const batch = 100

// shardTimeout is how long a container server may take to respond about a shard.
const shardTimeout = 10 * time.Second

// errChanged stops the sync of a container until the next pass.
var errChanged = errors.New("the sync destination has changed")

// job is one container in one pass.
type job struct {
	*Syncer
	settings
	db      *store.Container
	file    string // the retiring file while its rows are sent, and otherwise empty
	remote  *remote
	info    *broker.ContainerInfo // of the file whose rows are sent
	source  swift.Path            // the container of the objects: for a shard, its root
	shards  []broker.ShardRange   // of a root
	to      target
	ordinal int // this node's index among the primaries
	nodes   int
	watch   host.Stopwatch
	done    tally
	checked bool // whether the target was checked against a majority
	stale   bool // the result of that check

	point1, point2 int64         // the sync points as last saved
	stoppedAt      int64         // the row at which the last pass stopped resending, or 0
	firstFailure   time.Duration // spent on the first row of each database file that could not be resent
}

// settings is what container sync needs to know about the container of the objects.
type settings struct {
	destination, key string
	versioned        bool
	policy           int
}

// container syncs c, which is stored on device, if this node is responsible for it.
func (s *Syncer) container(ctx context.Context, c *store.Container, device string, r *remote) error {
	j := &job{Syncer: s, db: c, remote: r, watch: host.StartStopwatch()}
	err := c.View(ctx, j.load)
	if swift.Is(err, swift.NotFound) { // the sync store entry is stale
		return errors.Join(err, s.store.Remove(c.File()))
	}
	if err != nil {
		return err
	}
	c.RequireID(j.info.ID)
	path := swift.Path{Account: j.info.Account, Container: j.info.Container}
	if j.ordinal, j.nodes, err = s.position(path, device); err != nil || j.ordinal < 0 {
		return err
	}
	if j.source != path && !j.info.Deleted() {
		if err := j.useRootSettings(ctx); err != nil {
			return err
		}
	}
	if j.versioned {
		s.skipped()
		s.host.Log.Warn("Skipping container " + j.source.String()[1:] + " with object versioning configured")
		return nil
	}
	if j.info.Deleted() {
		return nil
	}
	if j.to.key = j.key; j.destination == "" || j.key == "" {
		s.skipped()
		return nil
	}
	var reason string
	if j.to.Target, reason = s.realms.Known().Target(j.destination, s.hosts); reason != "" {
		return errors.New(reason)
	}
	if j.to.URL == nil {
		s.skipped()
		return nil
	}
	return errors.Join(j.enrollShards(ctx), j.run(ctx), j.runRetiring(ctx))
}

// load reads the state of the database.
func (j *job) load(x *broker.ContainerTx) (err error) {
	var (
		errs [4]error
		meta broker.Metadata
	)
	j.info, errs[0] = x.Info()
	meta, errs[1] = x.Metadata()
	j.source, errs[2] = x.ListedAs()
	j.shards, errs[3] = x.ShardRanges(broker.ShardFilter{})
	if err := errors.Join(errs[:]...); err != nil {
		return err
	}
	j.settings = settings{meta[syncstore.ToHeader].Value, meta[syncstore.KeyHeader].Value, meta[versionsHeader].Value != "", j.info.Policy}
	return nil
}

// headSource returns the headers of the container of the objects, from a majority if that is set.
func (j *job) headSource(ctx context.Context, majority bool) (http.Header, error) {
	head := internalclient.Request(http.MethodHead, j.source)
	if head.Owner = true; majority {
		info.RequireMajority(head)
	}
	return j.client.Send(ctx, head, nil)
}

// targetIsStale reports whether a majority has another target than this replica, no key, or no container. Rows
// would then overwrite and delete objects in a container that is no longer a mirror. Only the first call checks.
func (j *job) targetIsStale(ctx context.Context) bool {
	if !j.checked {
		h, err := j.headSource(ctx, true)
		// Without a majority, syncing continues, because it is how data leaves a failing cluster.
		// Only objects with a POST wait; see confirmBody.
		j.checked, j.stale = true, internalclient.Status(err) == http.StatusNotFound ||
			err == nil && (h.Get(syncstore.ToHeader) != j.destination || h.Get(syncstore.KeyHeader) == "")
	}
	return j.stale
}

func (j *job) run(ctx context.Context) error {
	start := j.host.Clock.Now()
	j.point1, j.point2 = j.info.SyncPoint1, j.info.SyncPoint2
	err := j.sendRows(ctx)
	switch {
	case err == nil:
		j.add("syncs", func(c *counts) { c.syncs++ })
	case errors.Is(err, errChanged), isReplaced(err):
		err = nil // the next pass resumes from the saved sync points
	}
	j.host.Log.Info("Container sync report: "+j.info.Account+"/"+j.info.Container,
		"time window start", start.Unix(), "time window end", j.host.Clock.Now().Unix(),
		"puts", j.done.puts.Load(), "posts", 0, "deletes", j.done.deletes.Load(), "bytes", j.done.bytes.Load(),
		"sync_point1", j.point1, "sync_point2", j.point2)
	return err
}

// sendRows resends seen rows and sends new ones. Half of container_time is reserved for the new
// rows, even if a seen row overruns, so that rows which keep failing cannot starve them. The seen
// rows get what is left of it.
func (j *job) sendRows(ctx context.Context) error {
	end := j.point1
	cycle, resumes := j.resent[j.info.ID]
	if !resumes || cycle.end > end { // the sync points may have been reset
		cycle = resendCycle{end: end}
	}
	j.stoppedAt = cycle.at
	delete(j.resent, j.info.ID)
	at, err := j.resendSeen(ctx, j.point2, end, j.budget/2)
	if err == nil {
		err = j.sendNew(ctx, max(j.budget, j.elapsed()+j.budget/2))
	}
	if err == nil {
		at, err = j.resendSeen(ctx, at, end, j.budget)
	}
	if cycle.at = max(at, cycle.at); err == nil && cycle.at < cycle.end && cycle.at > j.point2 {
		j.resent[j.info.ID] = cycle
	}
	return err
}

// resendCycle is the progress of resending that takes several passes. Its end is fixed, so that a
// busy container also returns to the rows that have failed.
type resendCycle struct{ at, end int64 }

// elapsed leaves out the first row that could not be resent, which could take all the time in every pass.
func (j *job) elapsed() time.Duration { return j.watch.Elapsed() - j.firstFailure }

// outOfTime reports whether the job has run for limit.
func (j *job) outOfTime(limit time.Duration) bool { return j.elapsed() >= limit }

// resendSeen sends the rows after at and up to end, which this node saw in an earlier pass, in case
// other nodes failed to send them. It continues after a failed row, but does not advance the sync
// point past it, and skips to where the last pass ran out of time. It returns the last row processed.
func (j *job) resendSeen(ctx context.Context, at, end int64, limit time.Duration) (int64, error) {
	good := at == j.point2 // whether all rows so far have succeeded
	for at < end && !j.outOfTime(limit) {
		items, err := j.rowsAfter(ctx, at)
		if err != nil {
			return at, err
		}
		if j.targetIsStale(ctx) {
			return at, errChanged
		}
		keep := j.point2
		if len(items) == 0 || items[0].RowID > end { // the remaining rows were replaced by newer ones
			items, at = nil, end
		}
		for _, item := range items {
			if item.RowID > end || j.outOfTime(limit) {
				break
			}
			rare.SyncRepeated.HitIf(!good)
			begun, allGood := j.watch.Elapsed(), good
			good = j.syncRow(ctx, item.Object()) && good
			if allGood && !good {
				j.firstFailure += j.watch.Elapsed() - begun
			}
			if ctx.Err() != nil {
				return at, ctx.Err()
			}
			if at = item.RowID; good {
				keep = at
			} else if at < j.stoppedAt {
				at = j.stoppedAt
				break
			}
		}
		if good {
			keep = at
		}
		if err := j.save(ctx, j.point1, keep); err != nil {
			return at, err
		}
	}
	return at, nil
}

// sendNew sends this node's share of the new rows. Failures do not matter, because the next
// pass resends all of them.
func (j *job) sendNew(ctx context.Context, limit time.Duration) error {
	for !j.outOfTime(limit) {
		items, err := j.rowsAfter(ctx, j.point1)
		if err != nil || len(items) == 0 {
			return err
		}
		if j.targetIsStale(ctx) {
			return errChanged
		}
		at := j.point1
		var g panics.Group
		g.SetLimit(j.concurrency)
		for _, item := range items {
			if j.outOfTime(limit) || ctx.Err() != nil {
				break
			}
			if o := item.Object(); j.isAssigned(o.Name) {
				g.Go(func() error {
					j.syncRow(ctx, o)
					return nil
				})
			}
			at = item.RowID
		}
		_ = g.Wait() // the functions return no errors
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err := j.save(ctx, at, j.point2); err != nil {
			return err
		}
	}
	return nil
}

// isAssigned reports whether this node is the first to send an object.
func (j *job) isAssigned(name string) bool {
	h := j.swift.Hasher.Hash(swift.Path{Account: j.info.Account, Container: j.info.Container, Object: name})
	return binary.BigEndian.Uint32(h[:4])%uint32(j.nodes) == uint32(j.ordinal)
}

// save advances the sync points, unless they have been reset in the meantime, in which case
// everything must be resent to the new destination.
func (j *job) save(ctx context.Context, point1, point2 int64) error {
	if point1 == j.point1 && point2 == j.point2 {
		return nil
	}
	if err := errors.Join(
		assert.Check(point1 >= j.point1 && point2 >= j.point2, "the sync points of container sync never decrease", j.point1, j.point2, point1, point2),
		assert.Check(point2 == j.point2 || point2 <= j.point1, "only rows that were seen earlier count as resent", j.point1, point2),
	); err != nil {
		return err
	}
	err := j.update(ctx, func(x *broker.ContainerTx) error {
		info, err := x.Info()
		if err != nil {
			return err
		}
		meta, err := x.Metadata()
		if err != nil {
			return err
		}
		if info.SyncPoint1 != j.point1 || info.SyncPoint2 != j.point2 || meta[syncstore.ToHeader].Value != j.destination {
			return errChanged
		}
		return x.SetSyncPoints(point1, point2)
	})
	if err == nil {
		j.point1, j.point2 = point1, point2
	}
	return err
}
