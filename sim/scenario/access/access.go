// Package access is the scenario for authorization. Clients with few rights send random requests through both APIs.
// Nothing predicts what a request does. Instead, an observer reads everything before and after it, and an evaluator of
// policies that shares no code with the proxy must allow each difference, and everything that the response discloses.
//
// A seed draws the proxy's pipeline and options. Each of its cases draws buckets, users and policies. The option case runs
// only one of them. requests.txt has the requests of the failed cases.
//
// # Violations
//
//   - access/changed: A request changed something without the action that the change needs.
//   - access/disclosed: A response, or an object that a request wrote, has a marker that the client may not read.
//   - access/refused-but-changed: A request got 401 or 403 and changed something.
//   - access/not-refused: A plain request succeeded without an action that it needs, or wrote to a closed bucket. A request is
//     plain if it has no arbitrary headers or parameters, and what it names exists and is no link.
//   - access/not-served: A plain request failed although the client has every action that it needs, and writes to no closed bucket.
//   - access/not-revoked: A Swift token worked after the key for which it was issued had been replaced.
//   - access/changed-later: A daemon changed something for which no expiry was scheduled.
//   - access/administration: A request of the observer or of an administrator failed, which ends the case.
//
// Most requests that are refused are sent again while some reads of the proxy fail (faults.go). Such a request is exempt from
// access/not-served, and from no other check.
//
// There are no concurrent requests. Other accounts, Keystone, valid requests of container sync,
// lifecycle passes and the authorization of IAM's own actions are not checked.
package access

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"time"

	"apus/impl/host"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

// CaseOption is the number of the only case to run.
const CaseOption = "case"

const (
	cases           = 10
	requestsPerCase = 150
)

// run is the state of Run.
type run struct {
	world      *engine.World
	deployment deployment
	cluster    *cluster.Cluster
	clock      host.Clock
	http       *http.Client
	observer   *observer
	faults     injector
	report     *engine.Report
	// configuredKeys has the present keys of tempauth's users.
	configuredKeys map[string]string
	causes         []string // of the violations so far
	history        []byte   // of the failed cases
}

// Run runs the scenario.
func Run(ctx context.Context, w *engine.World) (*engine.Report, error) {
	first, last := 1, cases
	if text, ok := w.Options[CaseOption]; ok {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 || n > cases {
			return nil, engine.Usage(fmt.Errorf("the option %s is %q; give a number from 1 to %d", CaseOption, text, cases))
		}
		first, last = n, n
	}
	r := &run{world: w, deployment: drawDeployment(w), report: &engine.Report{Faults: map[string]int{}}}
	r.observer, r.configuredKeys = &observer{run: r}, map[string]string{"tester": "testing", "tester3": "testing3"}
	cfg := r.deployment.config()
	cfg.Nets = func(_ string, n host.Net) host.Net {
		return harness.Tap(harness.Tap(n, r.observer.noteBackendRequest), r.faults.before)
	}
	return harness.RunCluster(ctx, w, cfg, r.report, func(c *cluster.Cluster) error {
		r.connect(c)
		defer r.http.CloseIdleConnections()
		for n := first; n <= last; n++ {
			if w.Part(fmt.Sprint("case ", n)) {
				r.runCase(ctx, n)
			}
		}
		r.report.Artifacts = map[string][]byte{"requests.txt": r.history}
		return nil
	})
}

func (r *run) connect(c *cluster.Cluster) {
	r.cluster, r.clock = c, c.Host(0).Clock
	r.http = &http.Client{
		Timeout:       time.Minute,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			DialContext:     func(ctx context.Context, _, addr string) (net.Conn, error) { return c.Client(0).Dial(ctx, addr) },
			IdleConnTimeout: time.Second, DisableCompression: true,
		},
	}
}

func (r *run) endpoint() string { return "http://" + r.cluster.ProxyAddrs()[0] }

// violate reports a violation, unless an earlier one has the same cause.
func (r *run) violate(cause string, v engine.Violation) {
	if !slices.Contains(r.causes, cause) {
		r.causes, r.report.Violations = append(r.causes, cause), append(r.report.Violations, v)
	}
}
