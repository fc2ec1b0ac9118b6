package scenario

import (
	"context"
	"fmt"
	"slices"

	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

// Round is the number of consecutive seeds of [Targeted] that cover every kind of run.
const Round = 64

// Stride is the distance between the seeds of [Mix] that run [Targeted]. The others run [General].
const Stride = 5

// targeted is the order in which [Targeted] runs the scenarios other than [General], and the presets that hit coverage
// marks of their own. Those that check the most in the least time come first. Those that take ten times as long as the others appear once.
var targeted = [Round]string{
	"random", "conformance", "s3", "conformance", "aborted-requests", "backend-api", "s3", "misplaced-objects",
	"conformance", "node-crashes", "s3", "lost-fragments", "node-crashes", "random", "backend-api", "random",
	"daemon-options", "ring-rebalance", "races", "sharded", "backend", "conditional-writes", "missed-writes", "daemon-statistics",
	"lost-fragments", "conflicting-rings", "node-crashes", "memcached", "shared-databases", "backend-api", "ring-rebalance", "conditional-writes",
	"aborted-downloads", "random", "races", "linearizability", "idle", "resource-budgets", "crash-points", "random",
	"heal", "random", "crash-points", "random", "container-sync", "random", "majority-down", "random",
	"aborted-requests", "node-crashes", "misplaced-objects", "random", "conflicting-rings", "sharded", "random", "daemon-options",
	"daemon-statistics", "random", "backend", "node-crashes", "random", "memcached", "shared-databases", "random",
}

// targetedScenario returns the scenario that a seed of [Targeted] runs.
func targetedScenario(seed uint64, _ map[string]string) string { return targeted[seed%Round] }

// mixScenario returns the scenario that a seed of [Mix] runs. Every seed runs [Targeted] if an
// option is given that [General] does not have.
func mixScenario(seed uint64, options map[string]string) string {
	if seed%Stride == 0 {
		return targetedScenario(seed/Stride, options)
	}
	for name := range options {
		if !slices.Contains(generalEntry().Options, name) {
			return targetedScenario(seed, options)
		}
	}
	return General
}

// rotation returns a scenario each of whose seeds runs another one.
func rotation(choose func(seed uint64, options map[string]string) string, doc string) *Entry {
	chosen := func(w *engine.World) *Entry { return Registry()[choose(w.Seed, w.Options)] }
	return &Entry{
		Doc: doc, Options: append([]string{engine.PartsOption, "match"}, randomOptions()...),
		Run: func(ctx context.Context, w *engine.World) (*engine.Report, error) { return chosen(w).Run(ctx, w) },
		Settle: func(w *engine.World) (map[string]string, error) {
			if settle := chosen(w).Settle; settle != nil {
				return settle(w)
			}
			return w.Options, nil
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
