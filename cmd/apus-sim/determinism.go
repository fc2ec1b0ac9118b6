package main

import (
	"context"
	"fmt"
	"iter"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"apus/sim/engine"
)

func determinismCommand(s *settings) *cobra.Command {
	var seeds, first uint64
	var runs, busy int
	var planted bool
	cmd := &cobra.Command{
		Use:   "determinism",
		Short: "Check that each seed replays identically, under CPU load",
		Long: `Run each seed several times while other processes load the CPUs, and compare the
event traces. Every second run receives the seed's fault plan and workload (or
its list of parts) as explicit input, as it would from replay --plan or shrink,
and writes an event log, as replay does.`,
		Example: `  apus-sim determinism
  apus-sim determinism --seeds 5 --runs 2 --scenario linearizability --busy 0`,
		Args: noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			farm, err := s.farm()
			if err != nil {
				return err
			}
			ctx, cancel := context.WithCancel(cmd.Context())
			defer cancel()
			stop, err := startCPULoad(ctx, busy)
			if err != nil {
				return err
			}
			defer stop()
			logs, err := os.MkdirTemp("", "apus-sim-determinism")
			if err != nil {
				return err
			}
			defer os.RemoveAll(logs)
			p := &determinismCheck{cmd: cmd, s: s, logs: logs, runs: runs, planted: planted, hashes: map[uint64][]string{}, parts: map[uint64]string{}}
			if seeds == 0 || runs < 1 {
				return fmt.Errorf("--seeds %d --runs %d: both must be at least 1", seeds, runs)
			}
			err = checkSeedRange(first, seeds)
			for run := range runs {
				if err == nil {
					err = farm.Run(ctx, p.jobs(run, first, seeds), p.record)
				}
			}
			if err == nil {
				err = cmd.Context().Err()
			}
			if err != nil {
				return err
			}
			return p.report()
		},
	}
	s.flags(cmd)
	cmd.Flags().Uint64Var(&seeds, "seeds", 50, "number of seeds")
	seedFlag(cmd.Flags(), &first, "first", 1, "the first seed")
	cmd.Flags().IntVar(&runs, "runs", 3, "runs per seed, each in a new process")
	cmd.Flags().IntVar(&busy, "busy", runtime.NumCPU(), "number of background processes that load the CPUs")
	cmd.Flags().BoolVar(&planted, "planted", false, "self-test: succeed only if runs differ")
	return cmd
}

// determinismCheck collects the trace hashes of repeated runs.
type determinismCheck struct {
	cmd     *cobra.Command
	s       *settings
	logs    string // the directory of the event logs
	runs    int
	planted bool
	hashes  map[uint64][]string
	parts   map[uint64]string // list of parts by seed, for runs that report one
	total   int
	crashed int // runs that crashed or hung
}

// jobs yields one job for each seed. In every second run, the job gets the parts that the
// previous run has reported as an explicit option.
func (p *determinismCheck) jobs(run int, first, seeds uint64) iter.Seq[engine.Job] {
	return func(yield func(engine.Job) bool) {
		for i := range seeds {
			job := p.s.job(first + i)
			if run%2 == 1 {
				if parts, some := p.parts[job.Seed]; some {
					job = withOptions(job, engine.PartsOption, parts)
				}
				job.EventLog = p.eventLog(job.Seed)
			}
			if !yield(job) {
				return
			}
		}
	}
}

func (p *determinismCheck) eventLog(seed uint64) string {
	return filepath.Join(p.logs, fmt.Sprint(seed))
}

func (p *determinismCheck) record(r engine.Result) {
	_ = os.Remove(p.eventLog(r.Seed)) // only every second run has one
	p.total++
	if r.Report == nil {
		p.crashed++
		r.Job = p.s.job(r.Seed)
		printFinding(p.cmd.OutOrStdout(), p.s, &r, "nothing")
		return
	}
	if parts := r.Report.Artifacts[engine.PartsArtifact]; parts != nil {
		p.parts[r.Seed] = string(parts)
	}
	p.hashes[r.Seed] = append(p.hashes[r.Seed], fmt.Sprintf("%s, %d events", r.Report.TraceHash, r.Report.Events))
}

// report prints the summary. A run counts as identical if it agrees with most runs of its
// seed.
func (p *determinismCheck) report() error {
	out := p.cmd.OutOrStdout()
	var seeds []uint64
	for seed := range p.hashes {
		seeds = append(seeds, seed)
	}
	slices.Sort(seeds)
	identical := 0
	for _, seed := range seeds {
		counts := map[string]int{}
		most := 0
		for _, hash := range p.hashes[seed] {
			counts[hash]++
			most = max(most, counts[hash])
		}
		if most > 1 || p.runs == 1 {
			identical += most
		}
		if len(counts) > 1 && !p.planted {
			fmt.Fprintf(out, "seed %d differs: %q\n", seed, p.hashes[seed])
		}
	}
	if p.planted && p.crashed == 0 {
		if identical == p.total {
			return fmt.Errorf("a planted difference was not noticed in %d runs", p.total)
		}
		fmt.Fprintf(out, "planted: a difference was noticed in %d of %d runs\n", p.total-identical, p.total)
		return nil
	}
	fmt.Fprintf(out, "engine: %s\n", engine.Engine)
	fmt.Fprintf(out, "exact: %d of %d runs identical\n", identical, p.total)
	if identical != p.total {
		return errFound
	}
	return nil
}

// startCPULoad starts n processes that saturate the CPUs, to show that runs do not depend on
// wall-clock timing.
func startCPULoad(ctx context.Context, n int) (stop func(), err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var started []*exec.Cmd
	stop = func() {
		cancel()
		for _, cmd := range started {
			_ = cmd.Wait() // killed
		}
	}
	for range n {
		cmd := exec.CommandContext(ctx, self, "spin")
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // it would otherwise outlive this process
		if err := cmd.Start(); err != nil {
			stop()
			return nil, err
		}
		started = append(started, cmd)
	}
	return stop, nil
}

func spinCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "spin",
		Hidden: true,
		Args:   noArguments,
		RunE: func(*cobra.Command, []string) error {
			signal.Reset() // let signals terminate the process
			parent := os.Getppid()
			for x := 1; ; x++ {
				if x&(1<<24-1) == 0 && os.Getppid() != parent {
					return nil
				}
			}
		},
	}
}
