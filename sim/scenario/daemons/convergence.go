package daemons

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/tools/layout"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

const (
	manualPassInterval = 10000 * time.Hour // so long that daemons run only on request
	passReclaimAge     = 24 * time.Hour
	// maxPassCases is the number of cases in a run. Each has its own cluster.
	maxPassCases = 24
)

// passCase is a prepared state and the expected effect of one pass of one daemon on it.
type passCase struct {
	name string
	do   func(*passRun) // prepares the state and runs the daemon
	want []string       // the expected observations: see [passRun.observe]
}

// passCases returns all cases of Convergence.
func passCases() []passCase {
	return slices.Concat(syncTargetCases(), syncRowCases(), reconcilerPassCases(), replicatorCases(), malformedRPCCases(), auditorCases(), updaterCases(), remountCases(), misconfigurationCases(), diskCases())
}

// Convergence prepares one state after another, each in a small cluster whose daemons are stopped,
// and runs one pass of one daemon. The daemon's requests, log lines and metrics, and the
// resulting state on disk, must match the table exactly.
func Convergence(ctx context.Context, w *engine.World) (*engine.Report, error) {
	report := &engine.Report{Marks: map[string]int{}}
	cases := passCases()
	w.Stream("settled").Shuffle(len(cases), func(i, j int) { cases[i], cases[j] = cases[j], cases[i] })
	for _, c := range cases[:min(maxPassCases, len(cases))] {
		if !w.Part(c.name) {
			continue
		}
		s := &passRun{world: w, report: report, sums: map[string]int64{}}
		if err := s.run(ctx, c); err != nil {
			return nil, fmt.Errorf("%s: %w", c.name, err)
		}
		report.Marks["settled: "+c.name]++
	}
	report.VirtualTime = w.Elapsed()
	return report, nil
}

// passRun is the state of one case.
type passRun struct {
	*fixture
	world      *engine.World
	report     *engine.Report
	tap        passTap
	unlistable unlistableDir
	section    []string         // observations since the last call of nextSection
	observed   []string         // observations of the finished sections, in order
	sums       map[string]int64 // totals of the work that nodes divide among themselves
}

func (s *passRun) config() cluster.Config {
	return cluster.Config{
		Clients: 1, PartPower: 5, UpdaterInterval: manualPassInterval, Nets: s.tap.wrapNet, Disks: s.disks,
		Repair: cluster.Repair{Interval: manualPassInterval, ReclaimAge: passReclaimAge},
		Files:  map[string]string{"container-sync-realms.conf": realmsConf},
		Tune: func(l *layout.Cluster) {
			harness.Tune(l)
			harness.SetReclaimAge(l, passReclaimAge)
			l.Object = append(l.Object, harness.NoBlockChecksums) // diskCases checks files as Swift writes them
			l.Container = append(l.Container, "allowed_sync_hosts = 10.0.1.1")
			l.Policies = []layout.Policy{{Name: "gold", Replicas: 3}, {Name: "silver", Replicas: 3}}
		},
	}
}

func (s *passRun) disks(process string, disks host.FS) host.FS {
	if s.unlistable.dir == "" || !strings.HasPrefix(process, s.unlistable.process) {
		return disks
	}
	return &unlistableFS{disks, s.unlistable}
}

func (s *passRun) run(ctx context.Context, c passCase) error {
	return s.withCluster(ctx, c.name, func() error {
		if c.do(s); ctx.Err() != nil {
			return ctx.Err()
		}
		if s.err != nil {
			s.observe("setup failed: %v", s.err)
		}
		s.check(c)
		return nil
	})
}

// withCluster calls do with a new cluster whose daemons are stopped.
func (s *passRun) withCluster(ctx context.Context, name string, do func() error) error {
	cl, err := cluster.New(s.world, s.config())
	if err != nil {
		return err
	}
	if err = cl.Start(ctx); err == nil {
		err = cl.StopRepair()
	}
	if err == nil {
		s.fixture = newFixture(ctx, s.world, cl, name)
		s.object.Object = "o"
		err = do()
	}
	if err != nil {
		return errors.Join(err, cl.Stop())
	}
	s.report.Violations = append(s.report.Violations, harness.Shutdown(cl)...)
	return nil
}

// check compares the observations with those that the case expects.
func (s *passRun) check(c passCase) {
	s.report.Checks++
	for what, n := range s.sums {
		s.observe("reports %s: %d", what, n)
	}
	s.nextSection("")
	if !slices.Equal(s.observed, c.want) {
		s.report.Violations = append(s.report.Violations, engine.Violation{
			Check:   "settled/" + c.name,
			Message: "unexpected: " + without(s.observed, c.want) + "\nmissing: " + without(c.want, s.observed),
		})
	}
}

// nextSection ends the current section and starts one with the given title. Observations
// within a section are sorted.
func (s *passRun) nextSection(title string) {
	slices.Sort(s.section)
	for i := 0; i < len(s.section); {
		n := i
		for n < len(s.section) && s.section[n] == s.section[i] {
			n++
		}
		line := s.section[i]
		if n-i > 1 {
			line = fmt.Sprint(n-i, " × ", line)
		}
		s.observed, i = append(s.observed, line), n
	}
	if s.section = nil; title != "" {
		s.observed = append(s.observed, title+":")
	}
}

// without formats the lines of all that are not in others.
func without(all, others []string) string {
	return "\n  " + strings.Join(slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(others, s) }), "\n  ")
}

// observe records an effect of the case. Repeated observations are merged with a count.
func (s *passRun) observe(format string, args ...any) {
	s.section = append(s.section, fmt.Sprintf(format, args...))
}

// keepOnly limits what the case compares with its expected lines. Of the requests, log lines and
// other effects observed in the current section, it keeps those that start with one of the prefixes.
func (s *passRun) keepOnly(prefixes ...string) {
	s.section = slices.DeleteFunc(s.section, func(line string) bool {
		return !slices.ContainsFunc(prefixes, func(b string) bool { return strings.HasPrefix(line, b) })
	})
}

// pass runs one pass of a daemon on a node and records its requests, log lines and metrics.
func (s *passRun) pass(kind daemon.Kind, node int, options map[string]string) {
	if s.err != nil {
		return
	}
	time.Sleep(invalidationLag)
	s.tap.begin()
	result, err := s.c.Pass(s.ctx, node, kind, 0, options)
	if s.err = s.ctx.Err(); err != nil {
		s.observe("fails: %v", err)
	}
	seen, open := s.tap.end()
	s.section = append(s.section, seen...)
	if open != 0 {
		s.observe("leaves %d connections open", open)
	}
	for _, l := range result.Lines {
		s.sumSyncReport(&l)
		if text := describeLogLine(l); text != "" {
			s.observe("%s", text)
		}
	}
	for _, c := range result.Counts {
		if !strings.Contains(c.Name, ".info.") { // skip the cache metrics of the daemon's internal client
			s.observe("counts %s%s", c.Scope, c.Name)
		}
	}
	for _, d := range result.Timings {
		s.observe("times %s%s", d.Scope, d.Name)
	}
	for range result.Quarantines {
		s.observe("quarantines")
	}
}

// sumSyncReport totals the counts in the container-sync reports of all nodes, because the ring
// determines which node sends which object.
func (s *passRun) sumSyncReport(l *cluster.Line) {
	if !strings.HasPrefix(l.Text, "Container sync report: ") {
		return
	}
	l.Attrs = slices.DeleteFunc(l.Attrs, func(a slog.Attr) bool {
		if strings.HasPrefix(a.Key, "sync_point") {
			return false
		}
		if n := a.Value.Int64(); !strings.HasPrefix(a.Key, "time ") && n > 0 {
			s.sums[a.Key] += n
		}
		return true
	})
}
