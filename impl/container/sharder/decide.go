package sharder

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"apus/impl/client/internalclient"
	"apus/impl/container/shardranges"
	"apus/impl/db/broker"
	"apus/impl/host"
	"apus/impl/rare"
	"apus/impl/swift"
)

// decide makes the decision that planner finds necessary, if this replica leads.
func (v *visit) decide(ctx context.Context, planner func(layout) plan) error {
	if !v.autoShard {
		return nil
	}
	if p := planner(v.layout); p.isEmpty() || !v.leads(v.replica.File) && !v.isSearchOverdue(p) {
		return nil
	}
	err := v.agree(ctx, planner)
	switch internalclient.Status(err) {
	case http.StatusPreconditionFailed, http.StatusConflict:
		rare.DecisionLost.Hit()
		v.log.Info("Another replica has made a sharding decision; it is applied in the next pass")
		return nil
	case http.StatusNotImplemented:
		v.warnPeriodically("Automatic sharding needs conditional writes: apus object servers and a policy with at least 3 " +
			"replicas or fragments. Use swift-manage-shard-ranges instead")
		return nil
	}
	if err != nil {
		return fmt.Errorf("no sharding decision: %w", err)
	}
	return nil
}

// replayDecisions merges the decision log into a root that has failed its audit. If the replica that made
// a decision is lost, the others may have learned only a part of it, from the shards.
func (v *visit) replayDecisions(ctx context.Context) error {
	if !v.autoShard || !v.isRoot || !v.leads(v.replica.File) {
		return nil
	}
	return v.agree(ctx, func(layout) plan { return plan{} })
}

// leads reports whether this replica should do the named task, which is due. The first primary does so
// at once, and each later one, and finally a handoff, after one more takeover delay. Safety does not
// depend on this.
func (v *visit) leads(task string) bool {
	since, known := v.stillWaiting[task]
	if !known {
		since, known = v.waiting[task]
	}
	if !known {
		since = host.StartStopwatch()
	}
	v.stillWaiting[task] = since
	return since.Elapsed() >= v.takeoverTime()
}

// takeoverTime returns how long this replica leaves a task to the primaries before it.
func (v *visit) takeoverTime() time.Duration {
	rank := v.index
	if rank < 0 {
		rank = len(v.primaries)
	}
	return time.Duration(rank) * v.takeoverDelay
}

// isSearchOverdue reports whether a plan continues a search that the earlier primaries have left unfinished.
// They may have no rows to search. Unlike leads, it also works in a process that makes only one pass.
func (v *visit) isSearchOverdue(p plan) bool {
	return p.search != nil && len(p.ranges) == 0 && v.isOlder(v.decisionTime(swift.Timestamp{}).Normal(), v.takeoverTime())
}

// agree plans again with all earlier decisions, appends the plan to the decision log, and only then
// merges it. The log that it reads may be an unfinished write that later loses to another, so even
// that is merged only after a conditional write based on it has succeeded.
func (v *visit) agree(ctx context.Context, planner func(layout) plan) error {
	if err := v.ensureLogContainer(ctx); err != nil {
		return err
	}
	log, err := v.logs.read(ctx, v.own.Path())
	if err != nil {
		return err
	}
	// A decision may only seem old because of a wrong clock, and still be known to one replica alone.
	expired := log.expire(func(d decision) bool { return v.isPastReclaimAge(d.Timestamp) })
	unknown := len(expired) > 0 && !v.hasAny(expired[len(expired)-1].Ranges)
	// A replica on a new disk cannot tell whether the log is about an earlier container of this name.
	if err := v.learnFromPeers(ctx, unknown || log.Sequence > 0 && v.with(log.ranges()).own.Epoch == nil); err != nil {
		return err
	}
	known := v.with(log.ranges())
	p := planner(known)
	if p.search != nil {
		found, err := v.search(ctx, *p.search, known.with(p.ranges).decisionTime(v.now()))
		if err != nil {
			return err
		}
		p.ranges = append(p.ranges, found...)
	}
	if len(p.ranges) > 0 {
		log.Decisions = append(log.Decisions, decision{Timestamp: v.now().Normal(), Ranges: p.ranges})
	} else if !v.lacks(log.ranges()) {
		return nil
	}
	if err := v.logs.write(ctx, log); err != nil {
		return err
	}
	v.decided = true
	v.log.Info("Recorded a sharding decision", "sequence", log.Sequence, "ranges", len(p.ranges))
	return v.merge(ctx, log.ranges()...)
}

// learnFromPeers merges the shard ranges of the other replicas, which have the decisions that were
// made by hand or have expired from the log. It needs a majority of the primaries, or all of them.
func (v *visit) learnFromPeers(ctx context.Context, all bool) error {
	var errs []error
	for _, node := range v.peers() {
		ranges, err := v.session.FetchShardRanges(ctx, v.home(), node)
		if err == nil && v.lacks(ranges) {
			err = v.update(ctx, func(x *broker.ContainerTx) error { return x.MergeRemoteShardRanges(ranges, node.ReplicationAddr()) })
		}
		if err != nil {
			errs = append(errs, err)
		}
	}
	if n := len(v.primaries); all && len(errs) > 0 || n-len(errs) < swift.Majority(n) {
		return fmt.Errorf("cannot read the shard ranges of enough replicas: %w", errors.Join(errs...))
	}
	return nil
}

// search finds the next batch of shards among the local rows.
func (v *visit) search(ctx context.Context, s shardranges.Search, now swift.Timestamp) (ranges []broker.ShardRange, err error) {
	v.tally.count("scanned", "attempted", 1)
	watch := host.StartStopwatch()
	found, err := v.limits.Find(s, func(after string, n int64) (name string, err error) {
		err = v.db.View(ctx, func(x *broker.ContainerTx) error {
			return x.ViewSource(func(source *broker.ContainerTx) (err error) { name, err = source.NthName(after, n); return err })
		})
		return name, err
	})
	if v.tally.outcome("scanned", err == nil); err != nil {
		return nil, err
	}
	v.tally.count("scanned", "found", int64(len(found)))
	v.tally.time("scanned", watch.Elapsed()/time.Duration(len(found)))
	for _, f := range found {
		r := broker.NewShardRange(shardranges.ChildName(v.root, v.info.Container, now, f.Index).String(), f.Lower, f.Upper, now)
		r.ObjectCount = f.Objects
		ranges = append(ranges, r)
	}
	return ranges, nil
}
