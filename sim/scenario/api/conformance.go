package api

import (
	"context"
	"errors"
	"testing/synctest"
	"time"

	"apus/conformance/api"
	"apus/conformance/suite"
	"apus/impl/tools/layout"
	"apus/impl/web"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

// Conformance runs the black-box Swift conformance cases against a simulated cluster, without
// faults, and then checks for leaks. A seed runs a third of the cases, and three consecutive
// seeds run all of them.
//
// Options: match (a glob over case IDs; all matching cases run).
func Conformance(ctx context.Context, w *engine.World) (*engine.Report, error) {
	bodies, untrack := web.TrackBodies()
	defer untrack()
	// Keep the updaters from running: the resources that they hold would look like leaks.
	c, err := cluster.New(w, harness.VaryEncryption(w, cluster.Config{Tune: tuneAccountManagement, UpdaterInterval: 24 * time.Hour}))
	if err != nil {
		return nil, err
	}
	if err := c.Start(ctx); err != nil {
		return nil, errors.Join(err, c.Stop())
	}
	time.Sleep(2 * harness.LeakTimeout)
	synctest.Wait()
	baseline := harness.SnapshotGoroutines()
	r := &engine.Report{}
	t := harness.ConformanceTarget(c)
	results, err := api.Run(ctx, t, suite.Options{Match: w.Options["match"], Name: "sim", Only: harness.CaseFilter(w), Done: func(res suite.Result) {
		r.Requests++
		w.Milestone(cluster.NoteStep, res.ID, string(res.Verdict), res.Took)
	}})
	t.Client.CloseIdleConnections()
	if err != nil {
		return nil, errors.Join(err, c.Stop())
	}
	harness.ReportCases(r, results)
	time.Sleep(harness.LeakTimeout)
	synctest.Wait()
	r.Checks += 4
	r.Violations = append(r.Violations, harness.CheckLeaks(c, bodies, baseline, "the last case")...)
	r.Violations = append(r.Violations, harness.Shutdown(c)...)
	return r, nil
}

// tuneAccountManagement is harness.Tune for a cluster in which administrators can create
// accounts.
func tuneAccountManagement(l *layout.Cluster) {
	harness.Tune(l)
	l.Proxy = append(l.Proxy, "allow_account_management = true")
}
