// Package shardranges makes the decisions about the shard ranges of a container that the
// container-sharder and swift-manage-shard-ranges have in common: where to split, what to compact,
// and whether ranges have gaps or overlaps. Lists of ranges are in the order of
// [broker.ContainerTx.ShardRanges].
package shardranges

import (
	"fmt"
	"math"

	"apus/impl/config"
)

// Limits are the sizes that decide when containers are split and shards are compacted.
type Limits struct {
	Threshold        int64 // shard_container_threshold: objects from which a container is split
	RowsPerShard     int64 // objects in a new shard
	MinimumShardSize int64 // a smaller last shard is joined to the one before it
	ShrinkThreshold  int64 // a shard with fewer rows is a donor
	ExpansionLimit   int64 // maximum rows of an acceptor and its donors
	MaxShrinking     int   // donors per acceptor; not positive is unlimited
	MaxExpanding     int   // acceptors per pass; negative is unlimited
}

// ReadLimits reads the limits from the section container-sharder. It does not validate them
// against each other.
func ReadLimits(s *config.Section) Limits {
	const most = math.MaxInt64 / 100
	l := Limits{
		Threshold:    s.Int("shard_container_threshold", 1_000_000, 1, most),
		MaxShrinking: int(s.Int("max_shrinking", 1, math.MinInt32, math.MaxInt32)),
		MaxExpanding: int(s.Int("max_expanding", -1, math.MinInt32, math.MaxInt32)),
	}
	percent := func(key string, def float64) int64 {
		return int64(s.Float(key, def, 0, 100) / 100 * float64(l.Threshold))
	}
	l.ShrinkThreshold = s.Int("shrink_threshold", percent("shard_shrink_point", 10), -most, most)
	l.ExpansionLimit = s.Int("expansion_limit", percent("shard_shrink_merge_point", 75), -most, most)
	l.RowsPerShard = s.Int("rows_per_shard", max(l.Threshold/2, 1), 1, most)
	l.MinimumShardSize = s.Int("minimum_shard_size", max(l.RowsPerShard/5, 1), 1, most)
	return l
}

// Validate rejects limits with which shards would be split and compacted forever.
func (l Limits) Validate() error {
	for _, c := range []struct {
		small, relation, large string
		a, b                   int64
	}{
		{"minimum_shard_size", "<=", "rows_per_shard", l.MinimumShardSize, l.RowsPerShard},
		{"shrink_threshold", "<=", "minimum_shard_size", l.ShrinkThreshold, l.MinimumShardSize},
		{"rows_per_shard", "<", "shard_container_threshold", l.RowsPerShard, l.Threshold},
		{"expansion_limit", "<", "shard_container_threshold", l.ExpansionLimit, l.Threshold},
	} {
		if c.a > c.b || c.a == c.b && c.relation == "<" {
			return fmt.Errorf("%s (%d) must be %s %s (%d)", c.small, c.a, c.relation, c.large, c.b)
		}
	}
	return nil
}
