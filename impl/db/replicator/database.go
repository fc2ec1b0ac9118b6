package replicator

import (
	"context"
	"fmt"
	"slices"
	"time"

	"apus/impl/assert"
	"apus/impl/db/broker"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/perturb"
	"apus/impl/rare"
	"apus/impl/ring"
	"apus/impl/swift"
)

// dbTask is the replication of one database.
type dbTask struct {
	job
	*pass
	db         *database
	info       *broker.ReplicationInfo // as read at the start
	tombstones int64                   // that were left at the start
	homePart   uint32                  // the partition where it belongs
	wrongPart  bool                    // it is stored in another partition
	maybeSelf  bool                    // one of nodes may be the device that it is on
	nodes      []*ring.Device          // primaries of homePart
	synced     []*ring.Device          // the nodes that are up to date
	// forSharder is set for [Session.Replicate].
	forSharder bool
}

// replicate runs all steps for one database.
func (p *pass) replicate(ctx context.Context, j job) {
	watch := host.StartStopwatch()
	p.tally.add("attempts", func(s *Stats) *int64 { return &s.Attempted })
	s := &dbTask{job: j, pass: p, db: p.open(j.file)}
	o, err := s.run(ctx)
	if ctx.Err() != nil {
		return // the outcome is unknown
	}
	if err != nil {
		if broker.IsFull(err) {
			p.full.add(j.device.Device)
		} else {
			p.host.Log.Error("ERROR reading db", "db", j.file, "error", err.Error())
		}
		p.tally.failed(p.ring.Primaries(j.part.number)...)
		p.events.Tick("", "failures")
		j.part.markUnreadable()
	}
	j.part.done(o)
	p.events.EmitTiming(event.Timing{Name: "timing", Duration: watch.Elapsed()})
}

func (s *dbTask) run(ctx context.Context) (o outcome, err error) {
	exists, done, err := s.prepare(ctx)
	if done || err != nil {
		return outcome{held: exists}, err
	}
	results := s.exchange(ctx)
	if ctx.Err() != nil {
		return outcome{held: true}, ctx.Err()
	}
	s.checkExchanged(results)
	s.introduceCopies(ctx, results)
	o = summarize(results)
	for _, node := range s.nodes {
		if node == s.device && !s.wrongPart || slices.ContainsFunc(results, func(x *peer) bool { return x.node == node && x.ok }) {
			s.synced = append(s.synced, node)
		}
	}
	if s.db.container != nil && !s.forSharder {
		s.afterContainer(ctx, results)
	}
	failed := s.failures(results)
	if !s.belongs() {
		removed, err := s.revert(ctx, results)
		o.held = !removed
		if err != nil && ctx.Err() == nil {
			s.host.Log.Error("Failed to delete db", "db", s.file, "error", err.Error())
			failed = s.nodes
		}
	}
	if s.fingerprint != nil && s.belongs() && !slices.ContainsFunc(results, func(x *peer) bool { return !x.inSync }) {
		assert.That(len(s.synced) == len(s.nodes), "later passes skip only a database that all primaries have", s.file)
		s.syncCache.markInSync(*s.fingerprint)
	}
	s.tally.failed(failed...)
	s.tally.succeeded(max(len(results)-len(failed), 0))
	return o, nil
}

// eventTombstoneAge is the reclaim age in the queues of events, each of which leaves a tombstone. A stale replica then only repeats events.
const eventTombstoneAge = time.Hour

// prepare reclaims old tombstones and reads the replication info. If done is true, there is
// nothing to replicate: the database is gone, or will be removed once its deletion is reported
// to the account. Replicating it to peers that have already removed theirs would never end.
func (s *dbTask) prepare(ctx context.Context) (exists, done bool, err error) {
	now := s.host.ConfirmedNow()
	age, syncAge := swift.TimestampOf(now.Add(-s.reclaimAge)), swift.TimestampOf(now.Add(-2*s.reclaimAge))
	reclaimable := false
	reclaimed, err := s.db.Reclaim(ctx, age, syncAge)
	if s.tombstones = reclaimed.Remaining; err == nil {
		if s.info, err = s.db.ReplicationInfo(ctx); err == nil {
			s.db.RequireID(s.info.ID)
			reclaimable, err = s.db.Reclaimable(ctx, now, s.reclaimAge)
		}
	}
	if err == nil && s.info.Account == swift.EventsAccount && s.info.ContainerReplication != nil && s.reclaimAge > eventTombstoneAge {
		_, err = s.db.Reclaim(ctx, swift.TimestampOf(now.Add(-eventTombstoneAge)), syncAge)
	}
	switch {
	case swift.Is(err, swift.NotFound): // removed meanwhile
		return false, true, nil
	case err != nil:
		return !swift.Is(err, swift.Corrupt), true, err
	case reclaimable:
		removed, err := s.db.RemoveIfReclaimed(ctx, now, s.reclaimAge)
		if removed {
			s.recordRemoval()
		}
		return !removed, true, err
	}
	s.locate()
	return true, false, nil
}

// locate finds the partition that the database belongs in, and its primaries.
func (s *dbTask) locate() {
	path := swift.Path{Account: s.info.Account}
	if s.info.ContainerReplication != nil {
		path.Container = s.info.Container
	}
	s.homePart = s.ring.Partition(s.swift.Hasher.Hash(path))
	s.nodes = s.ring.Primaries(s.homePart)
	if s.wrongPart = s.homePart != s.part.number; s.wrongPart {
		s.host.Log.Error(fmt.Sprintf("Found db that should be on partition %d; will replicate out and remove", s.homePart), "db", s.file)
	}
}

// belongs reports whether the database is in the right partition on one of its primaries.
func (s *dbTask) belongs() bool { return !s.wrongPart && slices.Contains(s.nodes, s.device) }

// peers returns the devices to compare with, starting after this one so that replicators do
// not all contact the same device first. A database in the wrong partition may belong on this
// very device.
func (s *dbTask) peers() []*ring.Device {
	at := slices.Index(s.nodes, s.device)
	if at < 0 {
		return s.nodes
	}
	rest := slices.Concat(s.nodes[at+1:], s.nodes[:at])
	if s.wrongPart {
		rest = append(rest, s.device)
	}
	return rest
}

// exchange replicates to each peer. An unmounted device is replaced by the next handoff, which
// is the same for all replicators and may be this device.
func (s *dbTask) exchange(ctx context.Context) []*peer {
	var results []*peer
	var handoffs []*ring.Device
	todo, unmounted := slices.Clone(s.peers()), 0
	if perturb.DatabasePeersReversed.Taken() {
		slices.Reverse(todo)
	}
	if s.forSharder { // it replicates one database at a time
		results = s.replicateAtOnce(ctx, todo)
	}
	for i := 0; i < len(todo) && ctx.Err() == nil; i++ {
		if i == len(results) {
			results = append(results, &peer{dbTask: s, node: todo[i]})
			results[i].replicate(ctx)
		}
		x := results[i]
		if x.ok {
			s.events.Tick("", "successes")
		} else {
			s.events.Tick("", "failures")
		}
		if x.unmounted {
			s.host.Log.Error("ERROR Remote drive not mounted", "node", x.addr(), "device", x.node.Device, "db", s.file)
			if handoffs == nil {
				handoffs = s.handoffs()
			}
			if unmounted++; unmounted > len(handoffs) {
				s.host.Log.Error("ERROR There are not enough handoff nodes to reach replica count", "partition", s.homePart)
			} else if next := handoffs[unmounted-1]; next != s.device {
				rare.DatabaseStandIn.Hit()
				todo = append(todo, next)
			}
		}
	}
	return results
}

func (s *dbTask) replicateAtOnce(ctx context.Context, nodes []*ring.Device) (results []*peer) {
	var wg panics.WaitGroup
	for _, node := range nodes {
		x := &peer{dbTask: s, node: node}
		results = append(results, x)
		wg.Go(func() { x.replicate(ctx) })
	}
	wg.Wait()
	return results
}

// handoffs returns as many handoffs of the partition as it has primaries.
func (s *dbTask) handoffs() (all []*ring.Device) {
	for d := range s.ring.Handoffs(s.homePart) {
		if all = append(all, d); len(all) == len(s.nodes) {
			break
		}
	}
	return all
}

// failures returns the devices that could not be brought up to date.
func (s *dbTask) failures(results []*peer) (failed []*ring.Device) {
	for _, x := range results {
		if !x.ok {
			failed = append(failed, x.node)
		}
	}
	return failed
}

// summarize derives the state of the replicas from the peers' responses.
func summarize(results []*peer) outcome {
	o := outcome{held: true}
	for _, x := range results {
		switch {
		case x.ok:
		case x.missing:
			o.missing++
			o.lacking = append(o.lacking, x.node.ID)
		case x.hasReplica:
			o.outdated++
			o.lacking = append(o.lacking, x.node.ID)
		default:
			o.unknown = append(o.unknown, x.node.ID)
		}
	}
	return o
}

// revert removes the local database if enough devices have all its contents.
func (s *dbTask) revert(ctx context.Context, results []*peer) (removed bool, err error) {
	if err := assert.Check(s.part.number != s.homePart || !slices.Contains(s.ring.Primaries(s.part.number), s.device),
		"a primary never reverts its replica", s.file); err != nil {
		return false, err
	}
	if keep, err := s.mustKeep(ctx); keep || err != nil {
		return false, err
	}
	if keep, err := s.mayVote(); keep || err != nil {
		return false, err
	}
	s.maybeSelf = !s.wrongPart && s.handoffDelete > 0 && s.machine.MayBeAlias(s.host.Net, s.device, s.nodes)
	if !s.enoughReplicas(results) {
		return false, nil
	}
	if s.db.container != nil && !s.wrongPart {
		if err := s.voters(s.device).Discard(partitionName(s.homePart)); err != nil {
			return false, err
		}
	}
	removed, err = s.db.RemoveIf(ctx, func(now *broker.ReplicationInfo) bool {
		if now.ContainerReplication != nil && now.ShardMaxRow != s.info.ShardMaxRow &&
			!slices.ContainsFunc(results, func(x *peer) bool { return x.sentShardRow == now.ShardMaxRow }) {
			return false // the peers may not have the latest shard ranges
		}
		for _, x := range results {
			if x.ok = x.ok && x.confirms(ctx, now); x.ok {
				x.confirmed = now
			}
		}
		rare.DatabaseKept.HitIf(!s.enoughReplicas(results))
		return s.enoughReplicas(results) && s.checkConfirmed(results, now) == nil
	})
	if removed {
		rare.DatabaseHandedOver.Hit()
		s.recordRemoval()
	}
	if swift.Is(err, swift.NotFound) {
		err = nil
	}
	return removed, err
}

// enoughReplicas reports whether the database may be removed: all primaries have it, or
// handoff_delete of them. If a primary may be this very device, all must confirm, which this
// device cannot do while the database is hidden.
func (s *dbTask) enoughReplicas(results []*peer) bool {
	good := 0
	for _, x := range results {
		if x.ok {
			good++
		}
	}
	need := len(results)
	if s.handoffDelete > 0 && s.handoffDelete < s.ring.Replicas() && !s.maybeSelf {
		need = s.handoffDelete
	}
	return good > 0 && good >= need
}

// recordRemoval counts a removal and updates the sync store.
func (s *dbTask) recordRemoval() {
	s.tally.add("removes."+s.device.Device, func(s *Stats) *int64 { return &s.Remove })
	if s.SyncStore != nil && s.db.container != nil {
		if err := s.SyncStore.Remove(s.file); err != nil {
			s.host.Log.Error("Failed to remove sync_store entry", "db", s.file, "error", err.Error())
		}
	}
}
