package api

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"apus/faults/plan"
	"apus/impl/tools/layout"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

// runFeature runs the cases of a feature in a new cluster. A case that destroys data creates that data itself,
// so the cases can run in any order. After each case and a wait of harness.LeakTimeout, all
// connections and files must be closed, and the goroutine count must be back at its baseline.
func runFeature(ctx context.Context, w *engine.World, row feature, tune func(*layout.Cluster)) (*engine.Report, error) {
	var nodeErrors harness.NodeErrorObserver
	cfg := cluster.Config{Events: nodeErrors.Sink, Tune: func(l *layout.Cluster) {
		tune(l)
		harness.DisableInlinePut(l) // so that aborted short bodies reach the object servers
	}}
	return harness.RunIdleCluster(ctx, w, harness.VaryEncryption(w, cfg), func(c *harness.IdleCluster) error {
		k, err := harness.Dial(ctx, c.Cluster, 0)
		if err != nil {
			return err
		}
		f, r := newFeatures(k, w.Stream("features")), c.Report
		f.world, f.cluster, nodeErrors.Cluster = w, c.Cluster, c.Cluster
		f.Now = func() time.Time { return engine.Epoch.Add(w.Elapsed()) }
		cases, err := f.selectCases(ctx, row, w.Options["match"])
		for _, e := range cases {
			if !w.Part(e.String()) {
				continue
			}
			r.Requests++
			w.Milestone(cluster.NoteStep, e.String())
			w.Mark("early ends of " + e.feature)
			if err := e.run(ctx); err != nil {
				r.Violations = append(r.Violations, engine.Violation{Check: "features", Message: e.String() + ": " + err.Error()})
			}
			c.CheckLeaks(e.String())
			r.Violations = append(r.Violations, nodeErrors.Violations(e.String())...)
		}
		for line, n := range c.Fired() {
			if events, err := plan.Parse(line); err == nil && len(events) == 1 {
				r.Faults[events[0].Kind] += n
			}
		}
		return err
	})
}

// featureCase is one aborted or failing request for one feature.
type featureCase struct {
	feature, name string
	run           func(ctx context.Context) error
}

func (e featureCase) String() string { return e.feature + ": " + e.name }

// features is the scenario's state.
type features struct {
	harness.Session
	anonymous *harness.Client // the same client without a token
	names     int             // number of names that uniquePath has returned
	// world and cluster are nil if the cluster is not simulated, and so has no faults.
	world   *engine.World
	cluster *cluster.Cluster
}

func newFeatures(k *harness.Client, rng *rand.Rand) *features {
	anonymous := *k
	anonymous.Token = ""
	return &features{Session: *harness.NewSession(k, rng), anonymous: &anonymous}
}

// feature is a proxy feature under test. Its prepare function stores the data that its cases
// need and returns the cases.
type feature struct {
	name    string
	prepare func(f *features, ctx context.Context) ([]featureCase, error)
}

// selectCases prepares a feature, and returns in random order the cases whose names contain match.
func (f *features) selectCases(ctx context.Context, row feature, match string) ([]featureCase, error) {
	found, err := row.prepare(f, ctx)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", row.name, err)
	}
	var cases []featureCase
	for _, e := range found {
		e.feature = row.name
		if strings.Contains(e.String(), match) {
			cases = append(cases, e)
		}
	}
	f.Rand.Shuffle(len(cases), func(i, j int) { cases[i], cases[j] = cases[j], cases[i] })
	return cases, nil
}
