package repair

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/impl/db/misplaced"
	"apus/impl/tools/layout"
	"apus/sim/check"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

const outagePassInterval = 20 * time.Second // between passes of the daemons

// runWithOutages calls run with a cluster that is configured for node outages.
func runWithOutages(ctx context.Context, w *engine.World, a *outageRun, run func(*outageRun, context.Context) error) (*engine.Report, error) {
	c, err := cluster.New(w, cluster.Config{
		Clients: 1, PartPower: 2, UpdaterInterval: a.updates, Disks: a.quarantinePause.disks,
		Repair: cluster.Repair{
			Interval: outagePassInterval, ReclaimAge: a.reclaim,
			Options: map[daemon.Kind][]string{daemon.ContainerSync: {harness.SyncHostsOption}},
		},
		Tune: func(l *layout.Cluster) {
			harness.Tune(l)
			harness.SetReclaimAge(l, a.reclaim)
			l.Policies = []layout.Policy{{Name: "gold", Replicas: 3}, {Name: "silver", Replicas: 3}}
			l.Proxy = append(l.Proxy, "allow_account_management = true")
			l.Container = append(l.Container, harness.SyncHostsOption)
			l.Default = append(l.Default, "shunt_inbound_x_timestamp = no") // container-sync without realms needs it
			if w.Stream("regions").IntN(2) == 0 {
				harness.UseTwoRegions(l)
			}
		},
	})
	if err != nil {
		return nil, err
	}
	a.world, a.c, a.rng = w, c, w.Stream("absence")
	a.report = &engine.Report{Artifacts: map[string][]byte{}, Faults: map[string]int{}}
	if err = c.Start(ctx); err == nil {
		a.model.Client, err = harness.Dial(ctx, c, 0)
	}
	if err == nil {
		a.model.Now, a.model.Part = w.Elapsed, w.Part
		err = run(a, ctx)
	}
	if err != nil {
		return nil, errors.Join(err, c.Stop())
	}
	a.report.Violations = append(a.report.Violations, harness.Shutdown(c)...)
	a.report.Requests, a.report.VirtualTime = int64(len(a.model.Log)), w.Elapsed()
	a.report.Artifacts["requests.txt"] = []byte(strings.Join(a.model.Log, "\n") + "\n")
	return a.report, nil
}

type outageRun struct {
	world  *engine.World
	c      *cluster.Cluster
	rng    *rand.Rand
	model  harness.ModelClient
	report *engine.Report

	reclaim         time.Duration // reclaim_age of the cluster
	updates         time.Duration // between passes of the updaters
	quarantinePause quarantinePause
}

// checkConverged waits until all replicas agree and compares them with the client's model.
// Accounts may have stale counts for a container, but only until that container changes again.
func (a *outageRun) checkConverged(ctx context.Context, label string) error {
	found, err := a.awaitConvergence(ctx)
	if err == nil && len(found) > 0 && !slices.ContainsFunc(found, func(v check.Violation) bool { return !a.staleCounts(v) }) {
		a.world.Mark("an account took old counts")
		if err = a.touchContainers(ctx, found); err == nil {
			found, err = a.awaitConvergence(ctx)
		}
	}
	if err != nil {
		return fmt.Errorf("%s: %w", label, err)
	}
	for _, v := range found {
		out := harness.AsViolation(v)
		out.Message = label + ": " + out.Message
		a.report.Violations = append(a.report.Violations, out)
	}
	mismatches, err := a.model.Compare(ctx)
	for _, v := range mismatches {
		v.Message = label + ": " + v.Message
		a.report.Violations = append(a.report.Violations, v)
	}
	a.report.Checks += int64(len(a.model.Entries))
	return err
}

// awaitConvergence waits until the replicas on disk agree. If they do not agree in time, it
// returns the differences.
func (a *outageRun) awaitConvergence(ctx context.Context) (found []check.Violation, err error) {
	for begun := time.Now(); time.Since(begun) < harness.HealTimeout; {
		time.Sleep(2 * outagePassInterval)
		seen, err := harness.ScanDisks(ctx, a.world, a.c, a.c.Snapshot())
		if err != nil {
			return nil, err
		}
		a.report.Checks += int64(len(seen.Records) + len(seen.Rows) + len(seen.Databases))
		found = check.Healed(&check.Healing{
			Seen: seen, Place: harness.Placement(a.c), Hasher: a.c.Hasher(), Now: engine.Epoch.Add(a.world.Elapsed()), ReclaimAge: a.reclaim, Late: harness.HealTimeout,
		})
		found = slices.DeleteFunc(found, staleQueueCounts)
		if len(found) == 0 {
			break
		}
	}
	return found, nil
}

// staleCounts reports whether v may be about counts that an account received from a node that
// was down, because account rows have no timestamp for them. This does not excuse a deleted container, which will never report
// again.
func (a *outageRun) staleCounts(v check.Violation) bool {
	name, inAccount := strings.CutPrefix(v.Path, a.account())
	known := a.model.Entries[name]
	return v.Property == "healed totals" && v.Kind == "container" && inAccount && (known == nil || !slices.Equal(known.Possible, []string{harness.Absent}))
}

// staleQueueCounts is like staleCounts for the reconciler's account. Clients cannot update its
// containers, and nothing uses the counts.
func staleQueueCounts(v check.Violation) bool {
	return v.Property == "healed totals" && v.Kind == "container" && strings.HasPrefix(v.Path, "/"+misplaced.Account+"/")
}

// account returns the client's account as it appears in violations.
func (a *outageRun) account() string { return strings.TrimPrefix(a.model.Client.Account, "/v1") }

// touchContainers updates the containers named in the violations, so that they report to the
// account again.
func (a *outageRun) touchContainers(ctx context.Context, found []check.Violation) error {
	for _, v := range found {
		if _, err := a.model.Client.Expect(ctx, http.StatusAccepted, "PUT", strings.TrimPrefix(v.Path, a.account()), "", nil); err != nil {
			return err
		}
	}
	return nil
}
