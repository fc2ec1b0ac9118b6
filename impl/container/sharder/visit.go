package sharder

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"apus/impl/config"
	"apus/impl/db/broker"
	"apus/impl/db/misplaced"
	"apus/impl/db/replicator"
	"apus/impl/db/store"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/rare"
	"apus/impl/ring"
	"apus/impl/swift"
)

// visit is the processing of one database in one pass.
type visit struct {
	*pass
	state   // as of the last load
	replica replicator.Replica
	db      *store.Container
	log     *slog.Logger

	partition uint32 // where the container belongs
	primaries []*ring.Device
	index     int // of the replica among the primaries; -1 on a handoff

	decided    bool // the current step made a decision
	rootBehind bool // the root has an older version of the own range
}

func (v *visit) isStrong() bool { return v.swift.Policies.IsStrong(v.info.Policy) }

// skipOrdinary reports whether a database needed no sharding in the last pass, and has not changed.
func (p *pass) skipOrdinary(replica replicator.Replica) bool {
	version, known, err := p.pool.ContainerFile(replica.File).Version()
	if err != nil || !known || !p.ordinary[version] {
		return false
	}
	p.stillOrdinary[version] = true
	p.tally.count("visited", "skipped", 1)
	return true
}

func (p *pass) visit(ctx context.Context, replica replicator.Replica) {
	v := &visit{pass: p, replica: replica, db: p.pool.ContainerFile(replica.File), log: p.host.Log.With("db", replica.File)}
	var version broker.Version
	known := false
	err := v.transact(ctx, v.db.View, func(x *broker.ContainerTx) (err error) {
		version, known, err = x.Version()
		return err
	})
	if swift.Is(err, swift.NotFound) { // removed since it was listed
		return
	}
	if err == nil {
		v.locate()
		if v.noteShardingCandidate(); !v.isEnabled() {
			if known && v.info.ObjectCount < v.limits.Threshold {
				p.stillOrdinary[version] = true
			}
			p.tally.count("visited", "skipped", 1)
			return
		}
		p.tally.count("visited", "attempted", 1)
		watch := host.StartStopwatch()
		err = v.process(ctx)
		v.noteProgress(err, watch.Elapsed())
	}
	if ctx.Err() != nil {
		return
	}
	if p.tally.outcome("visited", err == nil); err != nil {
		v.log.Error("Cannot process container", "error", err.Error())
	}
}

// load refreshes the snapshot.
func (v *visit) load(ctx context.Context) error {
	return v.transact(ctx, v.db.View, func(*broker.ContainerTx) error { return nil })
}

// update runs fn in a write transaction and refreshes the snapshot.
func (v *visit) update(ctx context.Context, fn func(*broker.ContainerTx) error) error {
	return v.transact(ctx, v.db.Update, fn)
}

type transactor func(context.Context, func(*broker.ContainerTx) error) error

func (v *visit) transact(ctx context.Context, run transactor, fn func(*broker.ContainerTx) error) error {
	var now state
	err := run(ctx, func(x *broker.ContainerTx) (err error) {
		if err = fn(x); err == nil {
			now, err = readState(x)
		}
		return err
	})
	if err == nil {
		v.state = now
	}
	return err
}

// merge merges shard ranges into the database.
func (v *visit) merge(ctx context.Context, ranges ...broker.ShardRange) error {
	if len(ranges) == 0 {
		return nil
	}
	return v.update(ctx, func(x *broker.ContainerTx) error { return x.MergeShardRanges(ranges) })
}

func (v *visit) locate() {
	v.log = v.log.With("container", swift.QuotePath(v.own.Name))
	v.partition, v.primaries = v.nodesOf(v.own.Path())
	if v.index = slices.Index(v.primaries, v.replica.Device); v.partition != v.replica.Partition {
		v.index = -1
	}
}

// peers returns the primaries other than this replica.
func (v *visit) peers() []*ring.Device {
	if v.index < 0 {
		return v.primaries
	}
	return slices.Delete(slices.Clone(v.primaries), v.index, v.index+1)
}

// home returns the replica under the partition where its peers are.
func (v *visit) home() replicator.Replica {
	return replicator.Replica{Device: v.replica.Device, Partition: v.partition, File: v.replica.File}
}

// isEnabled reports whether the sharder is responsible for the container. The reconciler's queues
// are written and emptied by daemons that do not follow shards. The decision log gains a row with
// each split, including its own.
func (v *visit) isEnabled() bool {
	flag := v.metadata[shardingHeader].Value
	byDefault := v.autoShard && v.autoShardAll && flag == "" && v.info.Account != misplaced.Account && v.info.Account != logAccount &&
		(v.hasOwn || v.info.ObjectCount >= v.limits.Threshold)
	return byDefault || config.Truth(flag) || len(v.shards()) > 0 || v.info.DBState == broker.DBSharding
}

// process runs all steps. A step that fails on other nodes does not hold up the later ones.
func (v *visit) process(ctx context.Context) error {
	if ok, err := v.audit(ctx); err != nil {
		return err
	} else if !ok {
		return v.replayDecisions(ctx)
	}
	watch := host.StartStopwatch()
	if err := v.moveMisplaced(ctx); err != nil {
		return err
	}
	v.timing("move_misplaced", watch)
	if v.isRoot {
		v.createMissingDonors(ctx)
	}
	undecided := v.decide(ctx, v.planSplit)
	if err := v.shard(ctx); err != nil {
		return errors.Join(undecided, err)
	}
	watch = host.StartStopwatch()
	switch {
	case v.isRoot && v.info.DBState == broker.DBSharded && (!v.info.Deleted() || v.isAbandoned()):
		v.noteShrinkingCandidate()
		v.decided = false
		undecided = errors.Join(undecided, v.decide(ctx, v.planShards))
		if v.decided { // so that the peers do not learn of an acceptor before its donors, which looks like an overlap
			_, err := v.session.Replicate(ctx, v.replica, "")
			undecided = errors.Join(undecided, err)
		}
		v.notifyShards(ctx)
		v.timing("send_sr", watch)
	case !v.isRoot && !v.info.Deleted():
		undecided = errors.Join(undecided, v.updateRoot(ctx))
		v.timing("update_root", watch)
	}
	return undecided
}

// isAbandoned reports whether the container was deleted more than reclaim_age ago.
func (v *visit) isAbandoned() bool {
	return v.info.Deleted() && v.isPastReclaimAge(v.info.DeleteTimestamp.Normal())
}

// shard advances the sharding or shrinking of the container, if that has been decided.
func (v *visit) shard(ctx context.Context) error {
	if v.info.DBState == broker.DBUnsharded && v.own.IsCleaving() && len(v.shards()) > 0 {
		watch := host.StartStopwatch()
		if err := v.db.BeginSharding(ctx); err != nil {
			return err
		}
		rare.RootShardedAgain.HitIf(v.isRoot && v.fileEpoch() != "")
		v.timing("set_state", watch)
		v.log.Info("Began cleaving", "state", broker.ShardStateName(v.own.State))
		if err := v.load(ctx); err != nil {
			return err
		}
	}
	if v.info.DBState != broker.DBSharding || !v.hasOwn {
		return nil
	}
	if !v.own.IsCleaving() {
		return v.absorbRetiring(ctx)
	}
	defer v.timing("cleave", host.StartStopwatch())
	created, err := v.createShards(ctx)
	if err == nil && (created || v.decided) {
		// The peers learn of the shards, and this replica of any ranges that conflict with them.
		if _, err = v.session.Replicate(ctx, v.replica, ""); err == nil {
			err = v.load(ctx)
		}
	}
	if err != nil {
		return err
	}
	return v.cleave(ctx)
}

func (v *visit) timing(name string, watch host.Stopwatch) {
	v.events.EmitTiming(event.Timing{Name: "sharder.sharding." + name, Duration: watch.Elapsed()})
}

// warnPeriodically logs a warning about the database at most once per periodic_warnings_interval.
func (v *visit) warnPeriodically(msg string, args ...any) {
	if v.warnedSince.Elapsed() >= v.warningsInterval {
		clear(v.warned)
		v.warnedSince = host.StartStopwatch()
	}
	if key := [2]string{v.replica.File, msg}; !v.warned[key] {
		v.warned[key] = true
		v.log.Warn(msg, args...)
	}
}
