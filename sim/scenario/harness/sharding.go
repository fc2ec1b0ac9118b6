package harness

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/faults/plan"
	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/swift"
	"apus/impl/tools/layout"
	"apus/sim/check"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/model"
	"apus/sim/workload"
)

// ShardingOption overrides whether a run shards its containers: "off" or "on".
const ShardingOption = "sharding"

const (
	// shardingWarmup is the time without faults at the start, in which the first objects reach all
	// replicas of their containers.
	shardingWarmup = 15 * time.Second
	// shardingLength is the duration of a run of Random with sharding.
	shardingLength = shardingWarmup + 90*time.Second
	// passesPerPhase is the number of passes that a sharder makes with one threshold.
	passesPerPhase = 10
	// calmSharderInterval is the time between passes after the last phase.
	calmSharderInterval = repairInterval
)

// errRangeViolation ends a run in which a snapshot has shown a violation. The final checks would only
// report its consequences, after waiting in vain for the cluster to converge.
var errRangeViolation = errors.New("a snapshot of the shards shows a violation")

func checkShardingOption(w *engine.World) error {
	if v := w.Options[ShardingOption]; !slices.Contains([]string{"", "off", "on"}, v) {
		return fmt.Errorf("the option %s is %q; use on or off", ShardingOption, v)
	}
	return nil
}

// forSeed returns the specification of one run. A run that shards needs all daemons, so it has the
// cluster and the workload of Heal.
func (s Spec) forSeed(w *engine.World) Spec {
	choice := w.Options[ShardingOption]
	if s.shardingOdds == 0 || choice == "off" || choice != "on" && w.Stream("sharding").IntN(s.shardingOdds) != 0 {
		return s
	}
	heal := HealSpec()
	s.shards, s.rules, s.length = true, heal.rules, cmp.Or(s.length, shardingLength)
	s.cluster = func(w *engine.World) cluster.Config {
		cfg := heal.cluster(w)
		cfg.Repair.Options[daemon.ContainerSharder] = SharderOptions(w)
		tuned := cfg.Tune
		cfg.Tune = func(l *layout.Cluster) {
			if tuned(l); l.Policies[0].EC != nil { // the decision logs need a replicated policy
				l.Policies = append(l.Policies, layout.Policy{Name: "silver", Replicas: 3})
			}
		}
		return cfg
	}
	s.workload = func(w *engine.World) (workload.Config, string) {
		cfg, _ := heal.workload(w)
		cfg.Clients, cfg.Containers, cfg.MaxSize, cfg.MaxParts, cfg.Mix[model.ManifestPut] = 2, 1, 64<<10, 3, 2
		return cfg, w.Options[ProfileOption]
	}
	return s
}

// warmup returns the time before the first fault.
func (s Spec) warmup() time.Duration {
	if s.shards {
		return shardingWarmup
	}
	return 0
}

// phase returns the duration of each of the three phases of a run that shards.
func (s Spec) phase(w *engine.World) time.Duration {
	return max(s.duration(w)-s.warmup(), passesPerPhase*time.Second) / 3
}

// SharderOptions returns the options that stay the same during a run. In most runs every replica
// acts as the leader at once.
func SharderOptions(w *engine.World) []string {
	rng := w.Stream("sharder options")
	oneOf := func(key string, values ...int) string { return fmt.Sprint(key, " = ", values[rng.IntN(len(values))]) }
	return []string{
		"auto_shard = true", "auto_shard_all_containers = true", "recon_sharded_timeout = 30", oneOf("auto_shard_takeover_delay", 0, 0, 0, 5),
		oneOf("shard_scanner_batch_size", 1, 2, 10), oneOf("cleave_batch_size", 1, 2, 10), oneOf("cleave_row_batch_size", 1, 3, 10000),
		oneOf("max_shrinking", 1, 2, 10, 10),
	}
}

// shardThreshold returns the number of objects from which containers are split.
func shardThreshold(w *engine.World) int64 { return 9 + w.Stream("shard threshold").Int64N(4) }

// startSharding runs the three phases beside the clients and the faults. Containers are split while
// the threshold is small. Their tombstones outlive the run and count as rows, so an operator makes
// the shards shrink by raising the threshold, and later lowers it again.
func (s *simulation) startSharding(ctx context.Context, stopClients func()) (wait func() error) {
	if !s.spec.shards {
		return func() error { return nil }
	}
	phase, done := s.spec.phase(s.world), make(chan error, 1)
	small := map[string]string{"shard_container_threshold": strconv.FormatInt(shardThreshold(s.world), 10)}
	configure := func(limits map[string]string, interval time.Duration) {
		options := map[string]string{"interval": fmt.Sprint(interval.Seconds())}
		maps.Copy(options, limits)
		s.cluster.Reconfigure(daemon.ContainerSharder, options)
	}
	run := func() error {
		if err := host.Sleep(ctx, shardingWarmup); err != nil {
			return err
		}
		for _, limits := range []map[string]string{small, nil, small} {
			configure(limits, phase/passesPerPhase)
			if err := s.watchPhase(ctx, phase); err != nil {
				return err
			}
		}
		configure(small, calmSharderInterval)
		return nil
	}
	go func() {
		err := run()
		if err != nil {
			stopClients()
		}
		done <- err
	}()
	return func() error { return <-done }
}

// noteCleaving signals that a sharder is about to mark a range as cleaved.
func (s *simulation) noteCleaving(_ string, _ daemon.Kind, _ slog.Level, message string) {
	if message == "Cleaved shard range" {
		select {
		case s.cleaved <- struct{}{}:
		default:
		}
	}
}

// watchPhase checks the shard ranges just before and after the first range of a phase is marked as
// cleaved, and at the end of the phase.
func (s *simulation) watchPhase(ctx context.Context, length time.Duration) error {
	const commitTime = 50 * time.Millisecond
	end := time.Now().Add(length)
	select {
	case <-s.cleaved:
		before := s.cluster.Snapshot()
		err := host.Sleep(ctx, commitTime)
		after := s.cluster.Snapshot()
		if err := cmp.Or(err, s.checkRanges(ctx, before), s.checkRanges(ctx, after)); err != nil {
			return err
		}
	case <-time.After(length):
	case <-ctx.Done():
	}
	return cmp.Or(host.Sleep(ctx, time.Until(end)), s.checkRanges(ctx, s.cluster.Snapshot()))
}

// checkRanges checks the shard ranges in a snapshot of the disks.
func (s *simulation) checkRanges(ctx context.Context, snapshot []host.FS) error {
	seen, now := &check.Seen{}, time.Since(s.start)
	for i, disks := range snapshot {
		if err := scanDatabases(ctx, s.world, s.cluster, s.cluster.Nodes()[i], disks, seen); err != nil {
			return err
		}
	}
	s.rangeViolations = slices.Concat(s.rangeViolations, check.CompetingRanges(seen), check.ShardReplicas(seen))
	mayLoseRows := func(e plan.Event) bool {
		return e.At <= now && (strings.Contains(e.Kind, "disk") || e.Kind == "database-rot" || e.Kind == "boot-clock")
	}
	if !slices.ContainsFunc(s.plan, mayLoseRows) {
		settledBy := func(t time.Duration) swift.Timestamp {
			return swift.TimestampOf(engine.Epoch.Add(s.began + t - s.spec.rules.Settle))
		}
		quorum := swift.WriteQuorum(s.cluster.Ring("container").Replicas())
		s.rangeViolations = slices.Concat(s.rangeViolations, check.CleavedRanges(seen, settledBy(shardingWarmup), quorum), s.keptRows.Check(seen, settledBy(now), quorum))
	}
	if len(s.rangeViolations) > 0 {
		return errRangeViolation
	}
	return nil
}

// threshold returns the shard_container_threshold at the end of the run, or 0 if it does not shard.
func (s *simulation) threshold() int64 {
	if !s.spec.shards {
		return 0
	}
	return shardThreshold(s.world)
}
