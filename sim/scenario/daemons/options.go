package daemons

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"apus/impl/daemon"
	"apus/impl/swift"
	"apus/impl/tools/layout"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

const (
	optionsPassInterval = 10000 * time.Hour // so long that daemons run only on request
	// serverReclaimAge is the reclaim_age of the servers. It is long, so that only the
	// daemon's own setting has an effect.
	serverReclaimAge = 7 * 24 * time.Hour
	// timingSlack is the time that requests may add to a configured duration.
	timingSlack = 200 * time.Millisecond
)

// optionCase tests that a daemon honors an option, or a group of related options.
type optionCase struct {
	kind  daemon.Kind
	name  string // usually that of the option
	nodes int
	do    func(*optionTest)
	lines map[daemon.Kind][]string // options for other sections of the configuration
}

// DaemonOptions tests the options of the background daemons, such as rates, ages, delays and modes,
// each in its own small cluster. It checks the daemon's requests and their timing, the disks
// and the log. The daemon must honor each option to the second, on both sides of the
// threshold.
func DaemonOptions(ctx context.Context, w *engine.World) (*engine.Report, error) {
	o := &optionsRun{world: w, report: &engine.Report{Faults: map[string]int{}, Marks: map[string]int{}}}
	cases := slices.Concat(auditorOptionCases(), updaterOptionCases(), replicatorOptionCases(), expirerOptionCases(), reaperOptionCases())
	for _, c := range cases {
		if !w.Part(c.title()) {
			continue
		}
		if err := o.runCase(ctx, c); err != nil {
			return nil, fmt.Errorf("%s: %w", c.title(), err)
		}
		o.report.Marks["obeyed: "+c.title()]++
	}
	o.report.VirtualTime = w.Elapsed()
	return o.report, nil
}

func (c *optionCase) title() string { return fmt.Sprintf("%s: %s", c.kind, c.name) }

// optionsRun is the state of DaemonOptions.
type optionsRun struct {
	world  *engine.World
	report *engine.Report
}

// optionTest is the state of one case. It prepares data with direct requests to storage nodes.
type optionTest struct {
	*fixture
	report       *engine.Report
	tc           optionCase
	tap          harness.Tap
	log          []timedLogLine // the daemon's log since the start of its pass
	options      string         // of the latest pass
	begun        time.Duration
	expectErrors bool // a fault is active, so the daemon may log errors
}

// timedLogLine is a log line with its time since the start of the pass.
type timedLogLine struct {
	at   time.Duration
	text string
}

// runCase runs a case in a new cluster.
func (o *optionsRun) runCase(ctx context.Context, tc optionCase) error {
	r := &optionTest{tc: tc}
	r.tap.Now = o.world.Elapsed
	c, err := cluster.New(o.world, cluster.Config{
		Nodes: tc.nodes, Replicas: min(tc.nodes, 3), Clients: 1, PartPower: 3, UpdaterInterval: optionsPassInterval, Nets: r.wrapNet, Logged: r.recordLog,
		Repair: cluster.Repair{
			Interval: optionsPassInterval, ReclaimAge: serverReclaimAge, Options: tc.lines,
			Only: append(slices.Sorted(maps.Keys(tc.lines)), tc.kind),
		},
		Tune: func(l *layout.Cluster) {
			harness.Tune(l)
			harness.DisableRedoLog(l)
			harness.SetReclaimAge(l, serverReclaimAge)
		},
	})
	if err != nil {
		return err
	}
	if err = c.Start(ctx); err == nil {
		err = c.StopRepair()
	}
	if err == nil {
		r.fixture = newFixture(ctx, o.world, c, tc.title())
		r.report, r.rng, r.object = o.report, o.rng(tc), swift.Path{Account: cluster.Account, Container: "c"}
		tc.do(r)
		err = r.err
	}
	if err != nil {
		return errors.Join(err, c.Stop())
	}
	o.report.Violations = append(o.report.Violations, harness.Shutdown(c)...)
	return nil
}

func (o *optionsRun) rng(tc optionCase) *rand.Rand { return o.world.Stream("obeyed " + tc.title()) }

// must records a violation unless ok is true, and returns ok.
func (r *optionTest) must(ok bool, format string, args ...any) bool {
	if r.report.Checks++; !ok && r.err == nil {
		r.report.Violations = append(r.report.Violations, engine.Violation{
			Check: "obeyed/" + string(r.tc.kind), Message: fmt.Sprintf("with %s: ", r.options) + fmt.Sprintf(format, args...),
		})
	}
	return ok
}

// expectRate checks that processing a number of items took as long as the rate implies. The
// daemon may or may not wait after the last item.
func (r *optionTest) expectRate(what string, took time.Duration, items int, perSecond float64) {
	least, most := time.Duration(0), time.Duration(0)
	if perSecond > 0 {
		least, most = fromSeconds(float64(items-1)/perSecond), fromSeconds(float64(items)/perSecond)
	}
	r.expectDuration(what, took, least, most)
}

// expectDuration checks that took is within a range.
func (r *optionTest) expectDuration(what string, took, least, most time.Duration) {
	r.must(took >= least && took <= most+timingSlack, "%s took %v, not between %v and %v", what, took, least, most)
}

func fromSeconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
