package harness

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"strings"
	"time"

	"apus/faults/budget"
	"apus/faults/catalog"
	"apus/faults/nemesis"
	"apus/faults/plan"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/workload"
)

// Spec describes how a scenario generates its cluster, fault plan and workload.
type Spec struct {
	cluster  func(*engine.World) cluster.Config
	workload func(*engine.World) (cfg workload.Config, profile string)
	rules    budget.Rules
	// faults generates the plan if no profile is given. It may be nil.
	faults func(w *engine.World, t budget.Topology, rules budget.Rules) plan.Plan
	// length is the default duration of the workload and the faults. Zero means FaultDuration.
	length time.Duration
	// shardingOdds makes one in this many seeds shard their containers. Zero means none.
	shardingOdds int
	shards       bool // set by forSeed
}

// Ground holds the constraints that the fault plan of a run must satisfy.
type Ground struct {
	Topology budget.Topology
	Rules    budget.Rules
	Length   time.Duration // all faults end within this time
}

// Ground returns the constraints on the fault plan of a run.
func (s Spec) Ground(w *engine.World) Ground {
	s = s.forSeed(w)
	return Ground{Topology: s.cluster(w).Topology(), Rules: s.rules, Length: s.duration(w)}
}

func (s Spec) duration(w *engine.World) time.Duration {
	return cmp.Or(w.For, s.length, FaultDuration*s.stretch(w))
}

// stretch returns the factor by which a run is slowed down, so that a partition power increase fits in.
func (s Spec) stretch(w *engine.World) time.Duration {
	if w.For == 0 && s.length == 0 && s.relinks(w) {
		return relinkStretch
	}
	return 1
}

// CheckOptions returns an [engine.UsageError] if an option that several scenarios share has an invalid value.
func CheckOptions(w *engine.World) error {
	return engine.Usage(cmp.Or(CheckEncryptionOptions(w), CheckRelinkOption(w), checkKeystoneOption(w), checkShardingOption(w)))
}

// maxDuration limits the duration of a workload, all of whose steps are generated in advance and kept in memory.
const maxDuration = 24 * time.Hour

// inputs generates the plan and the workload, or takes them from the options.
func (s Spec) inputs(w *engine.World) (plan.Plan, *workload.Script, error) {
	if err := CheckOptions(w); err != nil {
		return nil, nil, err
	}
	cfg, profile := s.workload(w)
	if profile == "" {
		profile = defaultProfile
	}
	length := s.duration(w)
	if length > maxDuration {
		return nil, nil, engine.Usage(fmt.Errorf("--for %v: must be at most %v; run more seeds instead", length, maxDuration))
	}
	faults, err := s.plan(w, profile, length)
	if err != nil {
		return nil, nil, err
	}
	if text, given := w.Options[ScriptOption]; given {
		script, err := workload.Load(strings.NewReader(text))
		return faults, script, err
	}
	cfg.Think *= s.stretch(w)
	cfg.Steps = int(length/cfg.Think) * 3 / 4
	if cfg.Steps < 1 {
		return nil, nil, engine.Usage(fmt.Errorf("--for %v: must be at least %v, or the clients of seed %d send no request", length, 2*cfg.Think, w.Seed))
	}
	script, err := workload.Draw(w.Seed, w.Stream("workload"), cfg)
	if s.shards && err == nil {
		script.AddWaves(w.Stream("waves"), cfg, s.warmup(), s.phase(w))
	}
	if _, keystone := s.cluster(w).Topology().Node(keystoneName); keystone && err == nil {
		script.AddProbes(w.Stream("probes"), cfg)
	}
	if err == nil && s.relinks(w) {
		script.AddWitness(w.Stream("witness"), cfg)
	}
	return faults, script, err
}

func (s Spec) plan(w *engine.World, profile string, length time.Duration) (plan.Plan, error) {
	if text, given := w.Options[PlanOption]; given {
		faults, err := plan.Parse(text)
		if err == nil {
			err = faults.Validate(catalog.Vocabulary{})
		}
		return faults, err
	}
	topology := s.cluster(w).Topology()
	if _, given := w.Options[ProfileOption]; s.faults != nil && !given {
		return delayed(s.faults(w, topology, s.rules), s.warmup()), nil
	}
	p, err := nemesis.ByName(profile)
	if err != nil {
		return nil, err
	}
	return delayed(p.Draw(w.Stream("faults"), topology, s.rules, length-s.warmup()), s.warmup()), nil
}

func delayed(p plan.Plan, by time.Duration) plan.Plan {
	for i := range p {
		p[i].At += by
	}
	return p
}

// Settle returns the options of a run with its plan and workload added. Every run receives
// both as options: a run that generated them itself would use memory and random numbers
// differently, and would diverge from one that was given them.
func (s Spec) Settle(w *engine.World) (map[string]string, error) {
	faults, script, err := s.forSeed(w).inputs(w)
	if err != nil {
		return nil, err
	}
	var text bytes.Buffer
	if err := script.Save(&text); err != nil {
		return nil, err
	}
	options := maps.Clone(w.Options)
	options[PlanOption], options[ScriptOption] = faults.String(), text.String()
	delete(options, ProfileOption) // only needed to generate the plan
	return options, nil
}
