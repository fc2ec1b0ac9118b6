package sharder

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"time"

	"apus/impl/db/broker"
	"apus/impl/db/replicator"
	"apus/impl/event"
	"apus/impl/swift"
)

// Stats holds the results of a pass, as Swift's recon entry sharding_stats.
type Stats struct {
	replicator.Stats
	Sharding map[string]any `json:"sharding"`
	Duration time.Duration  `json:"-"`
}

// counters lists the counters that recon and the log always have, by category.
func counters() [][]string {
	return [][]string{
		{"visited", "skipped", "completed"}, {"scanned", "found", "min_time", "max_time"}, {"created"},
		{"cleaved", "min_time", "max_time"}, {"misplaced", "found", "placed", "unplaced"},
		{"audit_root", "has_overlap", "num_overlap"}, {"audit_shard"},
	}
}

// keysOf returns the keys of a row of counters.
func keysOf(row []string) []string {
	return append([]string{"attempted", "success", "failure"}, row[1:]...)
}

// tally collects the stats of a pass.
type tally struct {
	events                        *event.Sink
	values                        map[string]map[string]float64
	toShard, toShrink, inProgress []containerStats
}

// containerStats describes one database in recon.
type containerStats map[string]any

func newTally(ev *event.Sink) *tally {
	t := &tally{events: ev, values: map[string]map[string]float64{}}
	for _, row := range counters() {
		t.values[row[0]] = map[string]float64{}
		for _, key := range keysOf(row) {
			t.values[row[0]][key] = 0
		}
	}
	return t
}

func (t *tally) count(category, key string, n int64) { t.values[category][key] += float64(n) }

// emit is like count, for a counter that is also a metric.
func (t *tally) emit(category, key string, n int64) {
	if t.count(category, key, n); n != 0 {
		t.events.EmitCount(event.Count{Name: category + "_" + key, Value: n})
	}
}

func (t *tally) outcome(category string, ok bool) {
	key := "failure"
	if ok {
		key = "success"
	}
	t.emit(category, key, 1)
}

func (t *tally) time(category string, d time.Duration) {
	v, seconds := t.values[category], math.Round(d.Seconds()*1000)/1000
	v["min_time"], v["max_time"] = min(cmp.Or(v["min_time"], seconds), seconds), max(v["max_time"], seconds)
}

func (t *tally) log(ctx context.Context, log *slog.Logger, level slog.Level) {
	for _, row := range counters() {
		var pairs []string
		for _, key := range keysOf(row) {
			pairs = append(pairs, fmt.Sprintf("%s:%.10g", key, t.values[row[0]][key]))
		}
		log.Log(ctx, level, "Since the cycle began "+row[0]+" - "+strings.Join(pairs, " "))
	}
}

// categories returns the stats with at most limit candidates of each kind, or all if it is negative.
func (t *tally) categories(limit int) map[string]any {
	top := func(list []containerStats, by string) map[string]any {
		list = append([]containerStats{}, list...)
		slices.SortStableFunc(list, func(a, b containerStats) int { return cmp.Compare(b[by].(int64), a[by].(int64)) })
		if limit < 0 {
			return map[string]any{"found": len(list), "top": list}
		}
		return map[string]any{"found": len(list), "top": list[:min(limit, len(list))]}
	}
	all := map[string]any{
		"sharding_candidates": top(t.toShard, "object_count"), "shrinking_candidates": top(t.toShrink, "compactible_ranges"),
		"sharding_in_progress": map[string]any{"all": append([]containerStats{}, t.inProgress...)},
	}
	for category, values := range t.values {
		all[category] = values
	}
	return all
}

func (v *visit) describe() containerStats {
	s := containerStats{
		"path": v.file, "node_index": v.index, "account": v.info.Account, "container": v.info.Container, "root": v.rootName(),
		"object_count": v.info.ObjectCount, "tombstones": v.own.Tombstones, "meta_timestamp": v.now().Normal(), "file_size": nil,
	}
	if v.index < 0 {
		s["node_index"] = "handoff"
	}
	if info, err := v.host.FS.Stat(v.file); err == nil {
		s["file_size"] = info.Size()
	}
	return s
}

func (v *visit) noteShardingCandidate() {
	if v.own.State == broker.ShardActive && v.info.ObjectCount >= v.limits.Threshold {
		v.tally.toShard = append(v.tally.toShard, v.describe())
	}
}

func (v *visit) noteShrinkingCandidate() {
	donors := int64(0)
	for _, c := range v.limits.Compactions(v.own, v.shards()) {
		if !c.Begun() {
			donors += int64(len(c.Donors))
		}
	}
	if donors > 0 {
		s := v.describe()
		s["compactible_ranges"] = donors
		v.tally.toShrink = append(v.tally.toShrink, s)
	}
}

// noteProgress records a container that is being cleaved, or was until recon_sharded_timeout ago.
func (v *visit) noteProgress(failure error, took time.Duration) {
	if !v.own.IsCleaving() || v.info.DBState == broker.DBCollapsed {
		return
	}
	s := v.describe()
	if v.info.DBState == broker.DBSharded {
		contexts := v.contexts()
		if len(contexts) == 0 || v.isOlder(contexts[len(contexts)-1].timestamp, v.shardedTimeout) {
			return
		}
		last := contexts[len(contexts)-1]
		ended, _ := swift.ParseTimestamp(last.timestamp) // an invalid one only distorts the figure
		s["total_replicate_time"], s["total_sharding_time"] = v.replicationTime[v.replica.File], ended.Time().Sub(v.own.EpochTime().Time()).Seconds()
	} else if v.own.Epoch != nil && len(v.shards()) > 0 && v.isOlder(*v.own.Epoch, v.shardingTimeout) {
		v.log.Warn("Cleaving has not completed within container_sharding_timeout", "since", v.own.EpochTime().ISO(), "db_state", string(v.info.DBState))
	}
	s["state"], s["db_state"], s["processing_time"], s["error"] = broker.ShardStateName(v.own.State), v.info.DBState, took.Seconds(), nil
	if failure != nil {
		s["error"] = failure.Error()
	}
	for state := broker.ShardFound; state <= broker.ShardActive; state += 10 {
		s[broker.ShardStateName(state)] = len(v.shards(state))
	}
	v.tally.inProgress = append(v.tally.inProgress, s)
}
