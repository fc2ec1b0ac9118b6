// Package ringbuilderanalyzer implements swift-ring-builder-analyzer, which shows how a ring
// converges after each round of changes in a scenario file.
package ringbuilderanalyzer

import (
	"context"
	"fmt"
	"math"

	"github.com/spf13/pflag"

	"apus/impl/host"
	"apus/impl/ring/builder"
	"apus/impl/tools"
)

const help = `Usage: swift-ring-builder-analyzer [-c] SCENARIO_FILE

Applies the changes of each round of the scenario and rebalances until the ring
converges. Prints the result of each rebalance.

The file is JSON:

  {"part_power": 12, "replicas": 3, "overload": 0.1, "random_seed": 203488,
   "rounds": [
     [["add", "r1z2-10.20.30.40:6200/sda", 8000],
      ["add", "r1z2-10.20.30.41:6200/sda", 8000],
      ["add", "r1z2-10.20.30.42:6200/sda", 8000]],
     [["set_weight", 0, 4000]],
     [["add", "r1z2-10.20.30.43:6200/sda", 8000], ["remove", 0]],
     [["save", "result.builder"]]]}

Options:
  -h, --help   show this help message and exit
  -c, --check  only check the file
`

// maxScenario is far more than a scenario needs.
const maxScenario = 256 << 20

// Run runs swift-ring-builder-analyzer.
func Run(ctx context.Context, h *host.Host, args []string, std tools.Std) int {
	f := pflag.NewFlagSet("swift-ring-builder-analyzer", pflag.ContinueOnError)
	check := f.BoolP("check", "c", false, "")
	if code, done := tools.Options(f, args, help, std); done {
		return code
	}
	if f.NArg() != 1 {
		fmt.Fprintln(std.Err, "swift-ring-builder-analyzer: error: one SCENARIO_FILE is required; -h shows its format")
		return tools.ExitUsage
	}
	text, err := host.ReadText(h.FS, std.Abs(f.Arg(0)), maxScenario)
	if err != nil {
		fmt.Fprintf(std.Err, "Error opening scenario %s: %v\n", f.Arg(0), err)
		return tools.ExitError
	}
	s, err := parse(text)
	if err != nil {
		fmt.Fprintf(std.Err, "Invalid scenario %s: %v\n", f.Arg(0), err)
		return tools.ExitError
	}
	if !*check {
		err = s.run(ctx, h, std)
	}
	if err != nil {
		fmt.Fprintf(std.Err, "swift-ring-builder-analyzer: %v\n", err)
		return tools.ExitError
	}
	return tools.ExitOK
}

// minPartHours is irrelevant, because it is treated as elapsed after every rebalance.
const minPartHours = 1

func (s *scenario) run(ctx context.Context, h *host.Host, std tools.Std) error {
	b, err := builder.New(h.Clock.Now, s.partPower, s.replicas, minPartHours)
	if err == nil {
		err = b.SetOverload(s.overload)
	}
	if err != nil {
		return err
	}
	for i, round := range s.rounds {
		fmt.Fprintf(std.Out, "Round %d\n", i+1)
		for j, change := range round {
			if err := change(b, h.FS, std); err != nil {
				return fmt.Errorf("round %d, command %d: %w", i+1, j+1, err)
			}
		}
		if err := s.converge(ctx, b, std); err != nil {
			return fmt.Errorf("round %d: %w", i+1, err)
		}
	}
	return nil
}

// converge rebalances until the ring stops improving.
func (s *scenario) converge(ctx context.Context, b *builder.Builder, std tools.Std) error {
	var last float64
	for n := 1; ; n++ {
		if err := ctx.Err(); err != nil {
			return err
		}
		result, err := b.Rebalance(builder.SeedNumber(s.seed))
		if err != nil {
			return err
		}
		b.PretendMinPartHoursPassed()
		fmt.Fprintf(std.Out, "\tRebalance %d: moved %d parts, balance is %.6f, %d removed devs\n", n, result.Changed, result.Balance, result.Removed)
		if n > 1 && converged(result, last) {
			return nil
		}
		last = result.Balance
	}
}

// converged reports whether another rebalance is unlikely to help. The balance is meaningless
// while a device without weight still holds partitions.
func converged(result builder.Result, last float64) bool {
	if result.Changed == 0 && result.Removed == 0 {
		return true
	}
	stuckAtMax := last == builder.MaxBalance && result.Balance == builder.MaxBalance
	return math.Abs(result.Balance-last) < 1 && !stuckAtMax
}
