package sharder

import (
	"cmp"
	"math"
	"strings"
	"time"

	"apus/impl/config"
	"apus/impl/container/shardranges"
	"apus/impl/swift"
)

// options holds the options of the section container-sharder, except those of replication.
type options struct {
	limits        shardranges.Limits
	autoShard     bool
	autoShardAll  bool
	takeoverDelay time.Duration
	fromMajority  bool

	scanBatch, cleaveBatch, rowBatch int
	newQuorum, existingQuorum        int // 0: automatic

	interval, statsInterval, warningsInterval time.Duration
	reclaimAge                                time.Duration
	shardedTimeout, shardingTimeout           time.Duration
	candidatesLimit                           int
}

func readOptions(s *config.Section) options {
	return options{
		limits:           shardranges.ReadLimits(s),
		autoShard:        s.Bool("auto_shard", false),
		autoShardAll:     s.Bool("auto_shard_all_containers", false),
		takeoverDelay:    s.Seconds("auto_shard_takeover_delay", 10*time.Minute),
		fromMajority:     s.Bool("cleave_from_majority", true),
		scanBatch:        int(s.Int("shard_scanner_batch_size", 10, 1, math.MaxInt32)),
		cleaveBatch:      int(s.Int("cleave_batch_size", 2, 1, math.MaxInt32)),
		rowBatch:         int(s.Int("cleave_row_batch_size", 10000, 1, math.MaxInt32)),
		newQuorum:        readQuorum(s, "shard_replication_quorum"),
		existingQuorum:   readQuorum(s, "existing_shard_replication_quorum"),
		interval:         cmp.Or(s.Seconds("interval", 30*time.Second), 30*time.Second),
		statsInterval:    s.Seconds("stats_interval", time.Hour),
		warningsInterval: s.Seconds("periodic_warnings_interval", 24*time.Hour),
		reclaimAge:       readReclaimAge(s),
		shardedTimeout:   s.Seconds("recon_sharded_timeout", 12*time.Hour),
		shardingTimeout:  ReadTimeout(s),
		candidatesLimit:  int(s.Int("recon_candidates_limit", 5, math.MinInt32, math.MaxInt32)),
	}
}

// ReadTimeout reads how long the sharding of a container may take before it is reported as stuck.
func ReadTimeout(s *config.Section) time.Duration {
	return s.Seconds("container_sharding_timeout", 48*time.Hour)
}

// readReclaimAge returns the time after which either the sharder or the replicator reclaims deletions.
func readReclaimAge(s *config.Section) time.Duration {
	const week = 7 * 24 * time.Hour
	return min(s.Seconds("reclaim_age", week), s.Sibling("container-replicator").Seconds("reclaim_age", week))
}

// readQuorum reads a number of replicas, or "auto" as 0. Swift's 0 becomes 1.
func readQuorum(s *config.Section, key string) int {
	if strings.EqualFold(strings.TrimSpace(s.String(key, "auto")), "auto") {
		return 0
	}
	return max(int(s.Int(key, 1, 0, math.MaxInt32)), 1)
}

// quorum returns the number of replicas that must receive the rows of a new or an existing shard.
func (o options) quorum(replicas int, existing bool) int {
	switch {
	case existing && o.existingQuorum > 0:
		return min(o.existingQuorum, replicas)
	case o.newQuorum > 0:
		return min(o.newQuorum, replicas)
	}
	return swift.WriteQuorum(replicas)
}
