package iam

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"apus/impl/host"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

// Site is a cluster of another scenario, behind a load balancer.
type Site struct {
	// Owner has the token of the account's owner.
	Owner *harness.Client
	Clock host.Clock
	// Faults reports whether any machine has failed between two times, and whether a majority has.
	Faults func(from, to time.Duration) (some, majority bool)
}

// Workload is the workload of the scenario, on a Site.
type Workload struct {
	run  *run
	site Site
}

// defaultGrace is the default of outage_grace.
const defaultGrace = 5 * time.Minute

// Prepare creates the bucket and the records on a site that has no faults.
func Prepare(ctx context.Context, w *engine.World, site Site) (*Workload, error) {
	r := newRun(w)
	r.clients, r.clocks = slices.Repeat([]*harness.Client{site.Owner}, proxies), slices.Repeat([]host.Clock{site.Clock}, proxies)
	return &Workload{r, site}, r.setUp(ctx)
}

// Play sends changes and requests for a time.
func (l *Workload) Play(ctx context.Context, d time.Duration) {
	var clients sync.WaitGroup
	l.run.end = l.run.world.Now() + d
	l.run.startClients(ctx, &clients)
	clients.Wait()
}

// Check checks the responses that Play has got. The report's artifact has them all.
func (l *Workload) Check() *engine.Report {
	r := l.run
	r.disturbed = func(x exchange) bool {
		some, _ := l.site.Faults(x.start, x.end)
		return some
	}
	r.checkHistory(func(x exchange) time.Duration {
		if _, majority := l.site.Faults(x.start-recoveryTime, x.end); majority {
			return defaultGrace
		}
		return revocationTime
	})
	r.report.Artifacts = map[string][]byte{"iam.txt": []byte(strings.Join(r.lines, "\n") + "\n")}
	return r.report
}
