package api

import (
	"context"

	"apus/conformance/api"
	"apus/conformance/suite"
	"apus/impl/tools/layout"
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
	return harness.RunIdleCluster(ctx, w, harness.VaryEncryption(w, cluster.Config{Tune: tuneAccountManagement}), func(c *harness.IdleCluster) error {
		t := harness.ConformanceTarget(c.Cluster)
		results, err := api.Run(ctx, t, suite.Options{Match: w.Options["match"], Name: "sim", Only: harness.CaseFilter(w), Done: func(res suite.Result) {
			c.Report.Requests++
			w.Milestone(cluster.NoteStep, res.ID, string(res.Verdict), res.Took)
		}})
		t.Client.CloseIdleConnections()
		harness.ReportCases(c.Report, results)
		c.CheckLeaks("the last case")
		return err
	})
}

// tuneAccountManagement is harness.Tune for a cluster in which administrators can create
// accounts.
func tuneAccountManagement(l *layout.Cluster) {
	harness.Tune(l)
	l.Proxy = append(l.Proxy, "allow_account_management = true")
}
