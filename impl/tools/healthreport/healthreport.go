// Package healthreport implements "apus health". It queries every storage node for
// the findings of its replicators and auditors, and reports whether all data is fully replicated.
// Package impl/storage/health defines the criteria. "apus repair-voters" acts on the same findings.
package healthreport

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/pflag"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/storage/health"
	"apus/impl/tools"
)

const help = `Usage: apus health [options] [DIR...]

Reports whether every replica of every account, container and object is present, current and
readable, based on what the replicators and auditors of all nodes have recorded. It also checks
that all partitions have their voters and that nodes and proxies have the same rings, and shows
the capacity of each storage policy and the backlog of each target of events or replication.
DIR contains swift.conf and the rings (default /etc/swift).
Run it on any machine that can reach the storage nodes.

The exit status is 0 if the cluster is healthy, 1 if it is degraded or its state is unknown,
and 2 if the check could not be run. Warnings do not affect it.

Options:
  -h, --help            show this help message and exit
  -s DURATION, --since=DURATION
                        treat partitions that were not replicated and audited within DURATION
                        (such as 90m, 12h or 7d) as unknown. The default is one day for
                        replication and 30 days for auditing
  -w DURATION, --wait=DURATION
                        check every 10 seconds until the cluster is healthy, for at most DURATION
  --fresh               with --wait: accept only replica comparisons that began after this
                        command started, and no async pending from before then. Use it after
                        an outage. Earlier audits still count
  -v, --verbose         show all zones and devices
  -j, --json            print JSON
`

// Exit codes.
const (
	exitHealthy    = 0
	exitNotHealthy = 1
	exitError      = 2
)

const (
	day                   = 24 * time.Hour
	defaultReplicationAge = day
	defaultAuditAge       = 30 * day
)

// freshMargin covers the rounding of recorded times and of the nodes' clock offsets.
const freshMargin = 3 * time.Second

// criteria says how recent the checks of a healthy cluster must be.
type criteria struct {
	replicationAge, auditAge time.Duration
	freshAfter               health.UnixTime // 0 without --fresh
}

func (c criteria) cutoffs(now time.Time) health.Cutoffs {
	return health.Cutoffs{
		Compared: max(health.UnixTimeOf(now.Add(-c.replicationAge)), c.freshAfter),
		Audited:  health.UnixTimeOf(now.Add(-c.auditAge)),
		Queued:   c.freshAfter,
	}
}

// Run runs "apus health".
func Run(ctx context.Context, h *host.Host, args []string, std tools.Std) int {
	f := pflag.NewFlagSet("health", pflag.ContinueOnError)
	since := f.StringP("since", "s", "", "")
	wait := f.StringP("wait", "w", "", "")
	fresh := f.Bool("fresh", false, "")
	verbose := f.BoolP("verbose", "v", false, "")
	asJSON := f.BoolP("json", "j", false, "")
	fail := func(err error) int {
		fmt.Fprintf(std.Err, "apus health: %v\n", err)
		return exitError
	}
	err := tools.ParseOptions(f, args)
	if errors.Is(err, pflag.ErrHelp) {
		fmt.Fprint(std.Out, help)
		return exitHealthy
	}
	want := criteria{replicationAge: defaultReplicationAge, auditAge: defaultAuditAge}
	if err == nil && *since != "" {
		want.replicationAge, err = parseDuration("--since", *since)
		want.auditAge = want.replicationAge
	}
	if err == nil && *fresh {
		want.freshAfter = health.UnixTimeOf(h.Clock.Now().Add(freshMargin))
		if *wait == "" {
			err = errors.New("--fresh requires --wait")
		}
	}
	var timeout time.Duration
	if err == nil && *wait != "" {
		timeout, err = parseDuration("--wait", *wait)
	}
	if err != nil {
		return fail(err)
	}
	dirs := f.Args()
	if len(dirs) == 0 {
		dirs = []string{"/etc/swift"}
	}
	for i := range dirs {
		dirs[i] = std.Abs(dirs[i])
	}
	results, healthy, err := waitHealthy(ctx, timeout, func() ([]*result, bool, error) { return checkClusters(ctx, h, dirs, want) })
	if err != nil {
		return fail(err)
	}
	if *asJSON {
		text, err := json.MarshalIndent(results, "", "  ")
		if err != nil {
			return fail(err)
		}
		fmt.Fprintln(std.Out, string(text))
	} else {
		for _, r := range results {
			if len(results) > 1 {
				fmt.Fprintf(std.Out, "%s: ", r.Dir)
			}
			r.print(std.Out, *verbose)
		}
	}
	if !healthy {
		return exitNotHealthy
	}
	return exitHealthy
}

// pollInterval is the time between checks with --wait.
const pollInterval = 10 * time.Second

// waitHealthy repeats check until all clusters are healthy or the timeout expires.
func waitHealthy(ctx context.Context, timeout time.Duration, check func() ([]*result, bool, error)) (results []*result, healthy bool, err error) {
	for watch := host.StartStopwatch(); ; {
		results, healthy, err = check()
		if err != nil || healthy || watch.Elapsed()+pollInterval > timeout {
			return results, healthy, err
		}
		if err := host.Sleep(ctx, pollInterval); err != nil {
			return nil, false, err
		}
	}
}

// checkClusters checks the cluster of each directory.
func checkClusters(ctx context.Context, h *host.Host, dirs []string, want criteria) (results []*result, healthy bool, err error) {
	healthy = true
	for _, dir := range dirs {
		r, err := checkCluster(ctx, h, dir, want)
		if err != nil {
			return nil, false, err
		}
		healthy = healthy && r.Healthy
		results = append(results, r)
	}
	return results, healthy, nil
}

// parseDuration parses an option value: a Go duration, or a number of days or weeks such as
// 7d.
func parseDuration(option, text string) (time.Duration, error) {
	for suffix, unit := range map[string]time.Duration{"d": day, "w": 7 * day} {
		if n, err := strconv.ParseUint(strings.TrimSuffix(text, suffix), 10, 16); err == nil && strings.HasSuffix(text, suffix) && n > 0 {
			return time.Duration(n) * unit, nil
		}
	}
	d, err := time.ParseDuration(text)
	if err != nil || d <= 0 {
		return 0, fmt.Errorf("%s %q is not a valid duration; use a value such as 90m, 12h or 7d", option, text)
	}
	return d, nil
}

// result is the health report for one cluster.
type result struct {
	Dir     string `json:"dir"`
	Healthy bool   `json:"whole"`
	// AsOf is the time as of which the cluster is known to be healthy; 0 if it is not healthy.
	AsOf     health.UnixTime   `json:"as_of"`
	Now      health.UnixTime   `json:"now"`
	Rings    []health.Report   `json:"rings"`
	Findings []health.Finding  `json:"findings"`
	Capacity []health.Capacity `json:"capacity"`
	Targets  []health.Target   `json:"targets,omitempty"`

	cluster *health.Cluster
}

// Summary is what "apus health" finds with its default options.
type Summary struct {
	Cluster  *health.Cluster
	Healthy  bool
	Verdict  string // the first line of the report
	Rings    []health.Report
	Findings []health.Finding
	Capacity []health.Capacity
}

// Check checks the cluster whose swift.conf and rings are in a directory.
func Check(ctx context.Context, h host.Host, dir string) (Summary, error) {
	r, err := checkCluster(ctx, &h, dir, criteria{replicationAge: defaultReplicationAge, auditAge: defaultAuditAge})
	if err != nil {
		return Summary{}, err
	}
	return Summary{r.cluster, r.Healthy, r.verdict(), r.Rings, r.Findings, r.Capacity}, nil
}

func checkCluster(ctx context.Context, h *host.Host, dir string, want criteria) (*result, error) {
	c, err := load(h, dir)
	if err != nil {
		return nil, err
	}
	now := h.Clock.Now()
	r := &result{Dir: dir, Now: health.UnixTimeOf(now), Healthy: true, cluster: c}
	limits := want.cutoffs(now)
	var wg sync.WaitGroup
	for i := range c.Rings { // concurrently, so that a hung node delays the report only once
		wg.Go(func() { QueryRing(ctx, h, &c.Rings[i]) })
	}
	wg.Wait()
	for i := range c.Rings {
		report := health.Evaluate(c.Rings[i], limits)
		r.Rings = append(r.Rings, report)
		r.Healthy = r.Healthy && report.Healthy
	}
	r.Findings, r.Capacity, r.Targets = c.Findings(), c.Capacity(), c.Targets()
	if r.Healthy = r.Healthy && r.failure() == nil; r.Healthy {
		for _, report := range r.Rings {
			r.AsOf = earliest(r.AsOf, report.Compared, report.Audited)
		}
	}
	return r, ctx.Err()
}

// failure returns the most serious finding, or nil if there are only warnings.
func (r *result) failure() *health.Finding {
	if len(r.Findings) == 0 || r.Findings[0].Warning {
		return nil
	}
	return &r.Findings[0]
}

// earliest returns the earliest of the times, ignoring unknown (zero) ones.
func earliest(times ...health.UnixTime) (first health.UnixTime) {
	for _, t := range times {
		if t > 0 && (first == 0 || t < first) {
			first = t
		}
	}
	return first
}

func loadConfig(h *host.Host, file string) (*config.Swift, error) {
	f, err := config.Load(h.FS, file)
	if err != nil {
		return nil, err
	}
	return config.ReadSwift(f)
}
