package api

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"apus/faults/plan"
	"apus/impl/tools/layout"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

// Features aborts and fails requests for the proxy features that make sub-requests. Each
// feature prepares the data for its cases. A case that destroys data creates that data itself,
// so the cases can run in any order. After each case and a wait of harness.LeakTimeout, all
// connections and files must be closed, and the goroutine count must be back at its baseline.
//
// The bodies are too large for the connections' buffers. The conformance scenarios cover the
// responses to complete requests, and the general simulation covers disconnects during versioned writes.
//
// The seed chooses the features, sizes, cases and their order. Options: match (a substring of
// case names; all matching cases run, and "slo: " selects one feature).
func Features(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return runFeatures(ctx, w, allFeatures(), tuneFeatures)
}

func runFeatures(ctx context.Context, w *engine.World, all []feature, tune func(*layout.Cluster)) (*engine.Report, error) {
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
		cases, err := f.selectCases(ctx, all, w.Options["match"])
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

// Limits of the scenario.
const (
	// maxFeatureCases is the maximum number of cases in a run.
	maxFeatureCases = 120
	// featureFileSize is the cluster's max_file_size. Only the complete large objects exceed
	// it.
	featureFileSize = 1_500_000
	// minSegmentSize is the size of the smallest segment. Four segments exceed what the
	// connections between a storage node and the client can buffer.
	minSegmentSize = 400_000
)

func tuneFeatures(l *layout.Cluster) {
	harness.TuneSmallParts(l)
	l.Swift = append(l.Swift, "[swift-constraints]", fmt.Sprintf("max_file_size = %d", featureFileSize))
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

func allFeatures() []feature {
	return []feature{
		{"plain", (*features).plain}, {"slo", (*features).slo}, {"slo faults", (*features).sloFaults},
		{"dlo", (*features).dlo}, {"copy", (*features).copies}, {"quotas", (*features).quotas},
		{"symlink", (*features).symlinks}, {"versioning", (*features).versioning},
		{"staticweb", (*features).staticweb}, {"bulk", (*features).bulk}, {"tempurl", (*features).tempurl},
		{"formpost", (*features).formpost}, {"nested", (*features).nested}, {"s3", (*features).s3}, {"s3 uploads", (*features).s3Uploads},
	}
}

// selectCases prepares a random two thirds of the features and returns a random selection of
// their cases.
func (f *features) selectCases(ctx context.Context, rows []feature, match string) ([]featureCase, error) {
	f.Rand.Shuffle(len(rows), func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
	if match == "" {
		rows = rows[:(len(rows)*2+2)/3]
	}
	only, _, named := strings.Cut(match, ": ")
	known := []string{"downloads"}
	for _, row := range allFeatures() {
		known = append(known, row.name)
	}
	if named && !slices.Contains(known, only) {
		return nil, engine.Usage(fmt.Errorf("the option match names the feature %q; use one of %s", only, strings.Join(known, ", ")))
	}
	var cases []featureCase
	for _, row := range rows {
		if named && row.name != only {
			continue
		}
		found, err := row.prepare(f, ctx)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", row.name, err)
		}
		for _, e := range found {
			e.feature = row.name
			if strings.Contains(e.String(), match) {
				cases = append(cases, e)
			}
		}
	}
	f.Rand.Shuffle(len(cases), func(i, j int) { cases[i], cases[j] = cases[j], cases[i] })
	if match == "" {
		cases = cases[:min(len(cases), maxFeatureCases)]
	}
	return cases, nil
}
