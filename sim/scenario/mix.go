package scenario

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"apus/sim/engine"
	"apus/sim/scenario/general"
	"apus/sim/scenario/harness"
)

// Round is the number of consecutive seeds of [Targeted] that cover every kind of run.
const Round = 64

// Stride is the distance between the seeds of [Mix] that run [Targeted]. The others run [General].
const Stride = 5

// targeted is the order in which [Targeted] runs the scenarios other than [General], and the presets that hit coverage
// marks of their own. Those that check the most in the least time come first. Those that take ten times as long as the others appear once.
var targeted = [Round]string{
	"random", "conformance", "s3", "conformance", "aborted-downloads", "backend-api", "s3", "misplaced-objects",
	"conformance", "node-crashes", "s3", "lost-fragments", "races", "random", "resource-budgets", "linearizability",
	"conflicting-rings", "ring-rebalance", "node-crashes", "sharded", "backend", "conditional-writes", "missed-writes", "random",
	"lost-fragments", "conflicting-rings", "node-crashes", "memcached", "backend", "backend-api", "ring-rebalance", "lost-fragments",
	"aborted-downloads", "iam", "races", "random", "idle", "backend-api", "crash-points", "random",
	"heal", "random", "crash-points", "managed", "container-sync", "random", "majority-down", "random",
	"aborted-downloads", "node-crashes", "misplaced-objects", "random", "conflicting-rings", "sharded", "random", "expirer-and-reaper",
	"health-report", "random", "backend", "node-crashes", "managed", "memcached", "backend", "random",
}

// targetedScenario returns the scenario that a seed of [Targeted] runs.
func targetedScenario(seed uint64, options map[string]string) string {
	if asksForRandom(options) {
		return Random
	}
	return targeted[seed%Round]
}

// randomOptions returns the options that make every seed of [Default], [Mix] and [Targeted] run [Random].
func randomOptions() []string {
	return []string{general.PlanOption, general.ProfileOption, general.ShardingOption}
}

func asksForRandom(options map[string]string) bool {
	return slices.ContainsFunc(randomOptions(), func(name string) bool { _, given := options[name]; return given })
}

// mixScenario returns the scenario that a seed of [Mix] runs. Every seed runs [Targeted] if an
// option is given that [General] does not have.
func mixScenario(seed uint64, options map[string]string) string {
	if seed%Stride == 0 || asksForRandom(options) {
		return targetedScenario(seed/Stride, options)
	}
	for name := range options {
		if !slices.Contains(generalEntry().Options, name) {
			return targetedScenario(seed, options)
		}
	}
	return General
}

// period is the number of consecutive seeds of [Default] that have one of [Targeted]. Every second period has one of [Long].
const period = 32

// The seeds of each period that run [Access]. They are consecutive, so that they differ in the proxy's options.
const firstAccess, lastAccess = 19, 22

// defaultScenario returns the scenario that a seed of [Default] runs. Small cases get most of the time. If an
// option rules them out, the other seeds are those of [Mix].
func defaultScenario(seed uint64, options map[string]string) string {
	given := func(name string) bool { _, ok := options[name]; return ok }
	switch {
	case slices.ContainsFunc([]string{general.CaseOption, general.CasesOption, general.DeploymentOption, general.ChangeOption, general.EventsOption, general.ReplicationOption}, given):
		return Cases
	case seed%period == 0:
		return targetedScenario(seed/period, options)
	case given("match") || given(harness.EncryptionOption) || asksForRandom(options):
		return mixScenario(seed, options)
	case seed%(2*period) == 13:
		return Long
	case seed%period == 4:
		return "backend"
	case seed%period >= firstAccess && seed%period <= lastAccess:
		return Access
	}
	return Cases
}

// DefaultKind is like [Kind] for [Default].
func DefaultKind(seed uint64) string {
	if seed%period == 0 {
		return Kind(seed / period * Stride)
	}
	return fmt.Sprint(defaultScenario(seed, nil), " ", seed%4) // so that mutation testing tries several of its seeds
}

// DefaultSeeds returns seeds of [Default] that include every kind of run.
func DefaultSeeds() (seeds []uint64) {
	enough := map[string]int{Cases: 40, Long: 8, "backend": 100, Access: 12}
	for seed := uint64(1); seed <= Round*period; seed++ {
		if name := defaultScenario(seed, nil); seed%period == 0 {
			seeds = append(seeds, seed)
		} else if enough[name]--; enough[name] >= 0 {
			seeds = append(seeds, seed)
		}
	}
	return seeds
}

// rotation returns a scenario each of whose seeds runs another one.
func rotation(choose func(seed uint64, options map[string]string) string, doc string) *Entry {
	chosen := func(w *engine.World) *Entry { return Registry()[choose(w.Seed, w.Options)] }
	return &Entry{
		Doc: doc, Options: append([]string{engine.PartsOption, "match", harness.EncryptionOption}, randomOptions()...),
		Run: func(ctx context.Context, w *engine.World) (*engine.Report, error) { return chosen(w).Run(ctx, w) },
		Pick: func(job engine.Job) engine.Job {
			job.Scenario = choose(job.Seed, job.Options)
			if Registry()[job.Scenario].strict { // the other options are meant for the other seeds
				job.Options = maps.Clone(job.Options)
				maps.DeleteFunc(job.Options, func(name, _ string) bool { return name != engine.PartsOption })
			}
			return job
		},
	}
}

// Kind returns a label that is equal for seeds of [Mix] that run the same kind of test.
func Kind(seed uint64) string {
	switch name := mixScenario(seed, nil); name {
	case General:
		return fmt.Sprint(name, " ", seed%Stride) // so that mutation testing tries several of its seeds
	case "conformance", "s3":
		return fmt.Sprint(name, " ", seed%harness.ConformanceShards) // each shard runs different cases
	default:
		return name
	}
}
