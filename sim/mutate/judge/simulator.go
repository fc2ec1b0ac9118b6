package judge

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"apus/sim/engine"
	"apus/sim/engine/overlay"
)

// seedDetectors returns a detector for each simulator seed. They share one binary.
func (j *Judge) seedDetectors(simOverlay string) ([]*detector, error) {
	state, err := j.hasher.hashProgram(scenarioPackage, overlayPackage)
	if err != nil {
		return nil, err
	}
	binary := filepath.Join(j.Dir, "apus-sim")
	compiled := j.compileOnce("the simulator", func(ctx context.Context) *exec.Cmd {
		return overlay.Compile(ctx, simOverlay, binary, "./cmd/apus-sim")
	})
	var out []*detector
	for i, seed := range j.Seeds {
		out = append(out, &detector{
			j: j, name: fmt.Sprintf("seed %d", seed), kind: j.Kind(uint64(seed)), number: i, state: j.Scenario + " " + state, compile: compiled, extraTime: 10 * time.Second,
			run: func(ctx context.Context, _ string, arguments []string, limit time.Duration, maxEvents int64) (result, error) {
				return j.simulate(ctx, binary, engine.Job{Scenario: j.Scenario, Seed: uint64(seed), MaxEvents: maxEvents}, arguments, limit)
			},
		})
	}
	return out, nil
}

func (j *Judge) simulate(ctx context.Context, binary string, job engine.Job, arguments []string, limit time.Duration) (result, error) {
	farm := j.Farm(binary, limit)
	command := farm.Command
	farm.Command = func(job engine.Job) []string { return slices.Concat(command(job), arguments) }
	r, err := farm.One(ctx, job)
	if err != nil {
		return result{}, err
	}
	out := result{CPU: r.CPU}
	if r.Report != nil {
		out.Trace, out.events = r.Report.TraceHash, r.Report.Events
	}
	if r.Failed() {
		out.Failed = j.Describe(&r)
	}
	return out, nil
}
