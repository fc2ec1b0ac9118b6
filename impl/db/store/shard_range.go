package store

import (
	"context"

	"apus/impl/db/broker"
	"apus/impl/swift"
)

// ShardRanges lists shard ranges by upper bound, state, lower bound and name.
func (c *Container) ShardRanges(ctx context.Context, f broker.ShardFilter) ([]broker.ShardRange, error) {
	var out []broker.ShardRange
	err := c.View(ctx, func(x *broker.ContainerTx) (err error) { out, err = x.ShardRanges(f); return err })
	return out, err
}

// AllShardRanges lists all shard ranges for replication, including the own range and deleted
// ones.
func (c *Container) AllShardRanges(ctx context.Context) ([]broker.ShardRange, error) {
	return c.ShardRanges(ctx, broker.ShardFilter{IncludeDeleted: true, IncludeOwn: true})
}

// MergeShardRanges merges ranges: bounds by their timestamp, usage by the meta timestamp, and
// state and epoch by the state timestamp and then by the state. Use MergeRemoteShardRanges for
// ranges from other replicas.
func (c *Container) MergeShardRanges(ctx context.Context, ranges []broker.ShardRange) error {
	return c.Update(ctx, func(x *broker.ContainerTx) error { return x.MergeShardRanges(ranges) })
}

// MergeRemoteShardRanges is like MergeShardRanges, for ranges from another replica. It ignores
// a remote own shard range that would clear the epoch of the local one.
func (c *Container) MergeRemoteShardRanges(ctx context.Context, ranges []broker.ShardRange, source string) error {
	// Every replication pass repeats this, so it must not sync the directory if nothing changes.
	return c.update(ctx, "Update", func(t *broker.Tx) error { return t.Container().MergeRemoteShardRanges(ranges, source) })
}

// ShardingInitiated reports whether the container has begun to be split or
// shrunk.
func (c *Container) ShardingInitiated(ctx context.Context) (bool, error) {
	var initiated bool
	err := c.View(ctx, func(x *broker.ContainerTx) (err error) { initiated, err = x.ShardingInitiated(); return err })
	return initiated, err
}

// DBState derives the state from the existing files and the own shard range.
func (c *Container) DBState(ctx context.Context) (broker.DBState, error) {
	state := broker.DBNotFound
	err := c.View(ctx, func(x *broker.ContainerTx) (err error) { state, err = x.DBState(); return err })
	if swift.Is(err, swift.NotFound) {
		return broker.DBNotFound, nil
	}
	return state, err
}
