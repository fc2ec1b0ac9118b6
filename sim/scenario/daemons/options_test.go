package daemons

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/daemon"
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

// TestOptions tests the options of the background daemons, such as rates, ages, delays and modes,
// each in its own small cluster. It checks the daemon's requests and their timing, the disks
// and the log. The daemon must honor each option to the second, on both sides of the
// threshold.
func TestOptions(t *testing.T) {
	for _, c := range slices.Concat(auditorOptionCases(), updaterOptionCases(), replicatorOptionCases(), expirerOptionCases(), reaperOptionCases()) {
		t.Run(c.title(), func(t *testing.T) {
			for seed := range numSeeds(1, 5) {
				report := engine.RunTest(t, seed, c.run)
				require.Positive(t, report.Checks)
			}
		})
	}
}

// numSeeds returns how many seeds a test runs, with and without -short.
func numSeeds(short, long uint64) uint64 {
	if testing.Short() {
		return short
	}
	return long
}

func (c *optionCase) title() string { return fmt.Sprintf("%s: %s", c.kind, c.name) }

// optionTest is the state of one case. It prepares data with direct requests to storage nodes.
type optionTest struct {
	*fixture
	report       *engine.Report
	tc           *optionCase
	options      string // of the latest pass
	delayed      bool   // see delayRequests
	expectErrors bool   // a fault is active, so the daemon may log errors

	mu    sync.Mutex // guards the following, which concern the latest pass
	begun time.Time
	log   []timedLogLine
	sent  []timedRequest
}

// timedRequest is a request of the daemon with its time since the start of the pass.
type timedRequest struct {
	harness.TappedRequest
	At time.Duration
}

// timedLogLine is a log line with its time since the start of the pass.
type timedLogLine struct {
	at   time.Duration
	text string
}

// run runs a case in a new cluster.
func (tc *optionCase) run(ctx context.Context, w *engine.World) (*engine.Report, error) {
	r := &optionTest{tc: tc, report: &engine.Report{}}
	cfg := cluster.Config{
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
	}
	return harness.RunCluster(ctx, w, cfg, r.report, func(c *cluster.Cluster) error {
		if err := c.StopRepair(); err != nil {
			return err
		}
		r.fixture = newFixture(ctx, w, c, tc.title())
		tc.do(r)
		return r.err
	})
}

// must records a violation unless ok is true, and returns ok.
func (r *optionTest) must(ok bool, format string, args ...any) bool {
	if r.report.Checks++; !ok && r.err == nil {
		r.report.Violations = append(r.report.Violations, engine.Violation{
			Check: "obeyed/" + string(r.tc.kind), Message: fmt.Sprintf("with %s: ", r.options) + fmt.Sprintf(format, args...),
		})
	}
	return ok
}

// expectMark returns a function that checks that a coverage mark has been hit in the meantime.
func (r *optionTest) expectMark(hits func() int64, name string) func() {
	before := hits()
	return func() { r.must(hits() > before, "the coverage mark %s was not hit", name) }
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
