package sharder

import (
	"context"
	"net/http"
	"slices"

	"apus/impl/db/broker"
	"apus/impl/swift"
)

// notifyShards tells the shards of a root that they must shard or shrink, which they would
// otherwise learn at their next audit.
func (v *visit) notifyShards(ctx context.Context) {
	for _, r := range v.shards(broker.ShardSharding) {
		v.notify(ctx, r.Path(), r)
	}
	if !v.decided && !(v.autoShard && v.index == 0) {
		return
	}
	acceptors := v.shards(broker.ShardActive)
	if v.own.State == broker.ShardActive {
		acceptors = append(acceptors, v.own)
	}
	for _, donor := range v.shards(broker.ShardShrinking) {
		i := slices.IndexFunc(acceptors, func(r broker.ShardRange) bool { return r.Includes(donor) })
		if i < 0 {
			continue
		}
		acceptor := acceptors[i]
		if acceptor.Name != v.own.Name {
			v.notify(ctx, acceptor.Path(), acceptor)
			// The donor reports this estimate with its deletion, so that the root's usage does not dip.
			acceptor.SetUsage(acceptor.ObjectCount+donor.ObjectCount, acceptor.BytesUsed+donor.BytesUsed, acceptor.Tombstones, v.now())
		}
		v.notify(ctx, donor.Path(), donor, acceptor)
	}
}

// updateRoot sends the shard's ranges to its root if the own range has changed since it last did.
// Usage is measured only on primaries, and not before the shard has been cleaved into.
func (v *visit) updateRoot(ctx context.Context) error {
	if v.hasOwn && v.own.State >= broker.ShardCleaved && v.index >= 0 {
		now := v.host.ConfirmedNow()
		reclaimed, err := v.db.Reclaim(ctx, swift.TimestampOf(now.Add(-v.reclaimAge)), swift.TimestampOf(now.Add(-2*v.reclaimAge)))
		if err == nil {
			err = v.load(ctx)
		}
		if err != nil {
			return err
		}
		if own := v.own; own.ObjectCount != v.info.ObjectCount || own.BytesUsed != v.info.BytesUsed || own.Tombstones != reclaimed.Remaining {
			own.SetUsage(v.info.ObjectCount, v.info.BytesUsed, reclaimed.Remaining, v.now())
			if err := v.merge(ctx, own); err != nil {
				return err
			}
		}
	}
	if !v.hasOwn || v.own.Reported != 0 && !v.rootBehind {
		return nil
	}
	own := v.own
	if err := v.putRanges(ctx, v.root, http.Header{"Referer": {swift.QuotePath(own.Name)}}, v.stored()...); err != nil {
		if ctx.Err() == nil {
			v.log.Warn("Failed to update the root", "error", err.Error())
		}
		return nil
	}
	own.Reported = 1
	return v.merge(ctx, own)
}
