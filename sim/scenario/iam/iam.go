// Package iam is the general simulation's workload for the iam filter. Administrators change users, roles, a group and a managed policy,
// while the users send requests with access keys, sessions and Swift tokens. All go through the load balancer of a managed cluster,
// whose proxies have a cache each. The artifact iam.txt has all operations.
//
// # Violations
//
//   - iam/order: No order of the changes of one record explains their responses.
//   - iam/revoked, iam/refused: A request succeeded, or got 401 or 403, although no state of the last 10 seconds justifies that.
//     While a majority of the machines is down, the limit is outage_grace.
//   - iam/unavailable: An operation got 5xx without a fault.
//   - iam/status: A request got any other status.
//   - iam/secret: A secret or a token was written to a disk or a log. Only the configuration and its exports may hold the filter's secret.
//
// Accounts, OIDC providers, expiry, tags, bucket policies, the deletion of a group and the reuse of an access key's name are not checked. The tests of
// impl/iam cover what a managed cluster lacks: memcached, an eventually consistent policy, and a proxy that is cut off.
package iam

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"apus/impl/host"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

const (
	// revocationTime is the promise under test, so it is not taken from the filter.
	revocationTime = 10 * time.Second
	// outageGrace is the default of outage_grace.
	outageGrace = 5 * time.Minute
	// recoveryTime is how long a fault can have effects after its end: requests time out, and then their nodes are error-limited.
	recoveryTime = 15 * time.Second
)

// Site is the cluster on which the workload runs.
type Site struct {
	// Owner has the token of the account's owner.
	Owner *harness.Client
	Clock host.Clock
	// ProxyConfig is the text of proxy-server.conf.
	ProxyConfig string
	// Faults reports whether any machine has failed between two times, and whether a majority has.
	Faults func(from, to time.Duration) (some, majority bool)
}

// Workload holds the clients and what they have observed.
type Workload struct {
	world   *engine.World
	site    Site
	secrets *secrets

	mu       sync.Mutex
	report   *engine.Report
	records  []*record
	requests []*request
	roleIDs  map[string]int // the change that created a role, by the role's ID
	lines    []string
}

// New returns a workload. The cluster must call Written and Logged from its start.
func New(w *engine.World) *Workload {
	return &Workload{world: w, secrets: newSecrets(w.Elapsed), report: &engine.Report{}, records: newRecords(), roleIDs: map[string]int{}}
}

// Prepare creates the bucket and the records on a site that has no faults.
func (w *Workload) Prepare(ctx context.Context, site Site) error {
	w.site = site
	if err := w.secrets.addFilterSecret(site.ProxyConfig); err != nil {
		return err
	}
	return w.setUp(ctx)
}

// Play sends changes and requests until playing ends, and waits for their responses.
func (w *Workload) Play(ctx, playing context.Context) {
	var clients sync.WaitGroup
	clients.Go(func() { w.administer(ctx, playing) })
	for _, user := range w.records[:users] {
		clients.Go(func() { w.work(ctx, playing, user) })
	}
	clients.Wait()
}

// Finish returns the violations, once the cluster has stopped. It checks the responses only if the records cannot have been lost.
func (w *Workload) Finish(recordsKept bool) *engine.Report {
	if recordsKept {
		w.checkHistory()
	}
	w.checkSecrets()
	w.report.Artifacts = map[string][]byte{"iam.txt": []byte(strings.Join(w.lines, "\n") + "\n")}
	return w.report
}

func (w *Workload) violate(kind string, at time.Duration, detail, format string, args ...any) {
	w.report.Violations = append(w.report.Violations, engine.Violation{Check: "iam/" + kind, Message: fmt.Sprintf(format, args...), Detail: detail, At: at})
}
