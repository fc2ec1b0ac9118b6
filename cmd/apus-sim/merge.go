package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"apus/cmd/version"
	"apus/sim/engine"
	"apus/sim/scenario"
)

func mergeCommand() *cobra.Command {
	m := newMerger()
	cmd := &cobra.Command{
		Use:   "merge DIR...",
		Short: "Combine the shards of a campaign into one report",
		Long: `Combine the results of run --shard into one report, with failures grouped by cause.
Each DIR is the --out directory of a shard, or of a run that resumed a shard. The
summary is that of apus-sim run, and summary.txt in --out lists every failing seed.

Duplicate shards and shards of different campaigns are refused. If a shard is
missing, unfinished or damaged, the report says so and the exit code is 2.`,
		Example: "  apus-sim merge out/shard-*\n  apus-sim merge --json out/shard-* | jq '.causes[].example.replay'",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return errors.New("merge requires the --out directory of each shard; for example: apus-sim merge out/shard-*")
			}
			return nil
		},
		RunE: m.run,
	}
	cmd.Flags().BoolVar(&m.json, "json", false, "print the report as one JSON object")
	cmd.Flags().BoolVar(&m.reachAll, "reach-all", false, "fail if no shard hit a coverage mark; see apus-sim marks")
	cmd.Flags().StringVar(&m.out, "out", "out/merge", "output directory")
	return cmd
}

// merger is one invocation of merge. It keeps one bit for each passing seed.
type merger struct {
	json, reachAll bool
	out            string

	campaign *manifest // the run with the lowest first seed
	done     seedSet
	failed   seedSet
	repeated int // results for seeds that already had one
	sum      summary
	problems []string // reasons why the campaign is incomplete
}

func newMerger() *merger {
	return &merger{done: seedSet{}, failed: seedSet{}, problems: []string{}}
}

func (m *merger) run(cmd *cobra.Command, dirs []string) error {
	runs, err := loadCampaign(dirs)
	if err != nil {
		return err
	}
	m.campaign = runs[0]
	if m.reachAll && !slices.Contains([]string{scenario.Default, scenario.Mix, scenario.Targeted}, m.campaign.Scenario) {
		return fmt.Errorf("--reach-all requires scenario %s; %s alone cannot hit all coverage marks", scenario.Mix, m.campaign.Scenario)
	}
	if err := m.read(cmd.Context(), runs); err != nil {
		return err
	}
	if m.json {
		return cmp.Or(printJSON(cmd.OutOrStdout(), m.report()), m.outcome())
	}
	if groups := m.sum.causes.sorted(); len(groups) > 1 { // the summary shows only one
		for _, group := range groups[:min(len(groups), maxListed)] {
			fmt.Fprintln(safe(cmd.ErrOrStderr()), group.headline())
		}
	}
	for i, problem := range m.problems {
		if i > 0 { // the first one is the outcome
			m.sum.note("incomplete: %s", problem)
		}
	}
	m.sum.note("campaign: scenario %s, commit %s, %d shards", m.campaign.Scenario, m.campaign.Commit, m.campaign.Shard.count)
	return m.sum.conclude(cmd, cmd.OutOrStdout(), m.out, m.outcome())
}

// outcome returns the error with which the command ends.
func (m *merger) outcome() error {
	switch {
	case len(m.problems) > 0:
		return fmt.Errorf("the campaign is incomplete: %s", m.problems[0])
	case m.sum.seeds == 0:
		return errors.New("no seed finished in any shard; increase --stop-after")
	case m.sum.failed > 0:
		return errFound
	case m.reachAll:
		return m.sum.coverage.check()
	}
	return nil
}

// loadCampaign returns the manifests of the directories, ordered by first seed. It fails unless
// they are distinct runs of one campaign.
func loadCampaign(dirs []string) (runs []*manifest, err error) {
	seen := map[[2]uint64]*manifest{}
	for _, dir := range dirs {
		run, err := loadManifest(dir)
		if err != nil {
			return nil, err
		}
		runs = append(runs, run)
		if err := runs[0].checkSameCampaign(run); err != nil {
			return nil, err
		}
		key := [2]uint64{run.Shard.index, run.First}
		if other := seen[key]; other != nil {
			return nil, fmt.Errorf("%s and %s both hold shard %s from seed %d; give only one of them", other.dir, dir, run.Shard, run.First)
		}
		seen[key] = run
	}
	slices.SortStableFunc(runs, func(a, b *manifest) int { return cmp.Compare(a.First, b.First) })
	return runs, nil
}

// read adds up the results of all runs and checks that each shard is complete.
func (m *merger) read(ctx context.Context, runs []*manifest) error {
	m.sum.begin()
	m.sum.coverage, m.sum.commit, m.sum.engine = newCoverage(), m.campaign.Commit, m.campaign.Engine
	if m.campaign.Commit != version.Commit() {
		m.sum.note("the shards ran commit %s, but this binary is commit %s; replay with the binary that ran them", m.campaign.Commit, version.Commit())
	}
	latest := map[uint64]*manifest{} // by shard
	for _, run := range runs {
		if err := m.readResults(ctx, run); err != nil {
			return err
		}
		latest[run.Shard.index] = run
		m.sum.wall = max(m.sum.wall, run.Wall, time.Nanosecond)
	}
	m.sum.failed = 0
	for _, group := range m.sum.causes {
		m.sum.failed += group.Count
	}
	if m.repeated > 0 {
		m.sum.note("%d results repeat a seed; each seed is counted once", m.repeated)
	}
	var missing []string
	for i := range m.campaign.Shard.count {
		if run := latest[i+1]; run != nil {
			m.checkShard(run)
		} else {
			missing = append(missing, shard{i + 1, m.campaign.Shard.count}.String())
		}
	}
	if len(missing) > 0 {
		m.problem("missing shards: %s", abbreviate(missing))
	}
	return nil
}

// readResults reads the results of one run, a line at a time.
func (m *merger) readResults(ctx context.Context, run *manifest) error {
	name := filepath.Join(run.dir, resultsName)
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	reader := bufio.NewReader(file)
	valid, invalid, firstInvalid := 0, 0, 0
	for number := 1; ; number++ {
		line, err := reader.ReadBytes('\n')
		if err := ctx.Err(); err != nil {
			return err
		}
		if errors.Is(err, io.EOF) {
			if len(line) > 0 {
				m.sum.note("%s: ignored the truncated last line", name)
			}
			break
		}
		if err != nil {
			return err
		}
		var result engine.Result
		if json.Unmarshal(line, &result) != nil || !run.expects(result.Job) {
			invalid, firstInvalid = invalid+1, cmp.Or(firstInvalid, number)
			continue
		}
		valid++
		m.add(run, &result)
	}
	switch {
	case invalid > 0:
		m.problem("%s:%d: not a result of shard %s (%d such lines); run the shard again", name, firstInvalid, run.Shard, invalid)
	case run.State != stateRunning && valid != run.Results:
		m.problem("%s has %d results, but the run wrote %d; copy it again", name, valid, run.Results)
	}
	return nil
}

// add counts each seed once. A resumed run repeats the seeds that had finished out of order.
// Such a seed has failed if any of its runs has.
func (m *merger) add(run *manifest, result *engine.Result) {
	if m.done.has(result.Seed) {
		m.repeated++
	} else {
		m.done.add(result.Seed)
		m.sum.add(result)
	}
	if result.Failed() && !m.failed.has(result.Seed) {
		m.failed.add(result.Seed)
		s := settings{options: options{files: run.OptionFiles}, limit: run.Limit}
		m.sum.causes.add(result, jobDir(filepath.Join(run.dir, seedDirName(result.Seed)), result.Job), s.replayLine(result.Job))
	}
}

// checkShard reports the seeds that a shard has not run. run is the shard's latest run.
func (m *merger) checkShard(run *manifest) {
	next, end := run.Shard.next(m.campaign.First, m.done), run.end()
	if end != 0 && next >= end {
		return
	}
	resume := run.Shard.resumeFlags(next, end)
	switch {
	case next < run.First || run.State == stateFinished:
		m.problem("shard %s in %s has no result for seed %d; resume with %s", run.Shard, run.dir, next, resume)
	case run.State == stateStopped:
		m.sum.note("shard %s was stopped by --stop-after or --fail-fast; resume with %s", run.Shard, resume)
	default:
		m.problem("shard %s in %s is unfinished (%s); resume with %s", run.Shard, run.dir, run.State, resume)
	}
}

func (m *merger) problem(format string, args ...any) {
	m.problems = append(m.problems, fmt.Sprintf(format, args...))
}

// report returns the output of --json.
func (m *merger) report() map[string]any {
	c, s := m.campaign, &m.sum
	return map[string]any{
		"commit": c.Commit, "engine": c.Engine, "scenario": c.Scenario, "shards": c.Shard.count, "first": c.First,
		"complete": len(m.problems) == 0, "problems": m.problems, "notes": append([]string{}, s.notes...), "causes": s.causes.sorted(),
		"seeds": s.seeds, "failed": s.failed, "violations": s.violations, "requests": s.requests, "events": s.events, "checks": s.checks,
		"virtual_time": s.virtual, "wall": s.wall, "cpu": s.cpu, "max_rss": s.maxRSS,
		"faults": s.faults, "counters": s.marks, "marks": s.coverage.runs, "missed_marks": s.coverage.missed(),
	}
}
