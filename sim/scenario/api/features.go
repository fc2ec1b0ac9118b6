package api

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing/synctest"
	"time"

	"apus/impl/tools/layout"
	"apus/impl/web"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

// Features aborts and fails requests for every proxy feature that makes sub-requests. Each
// feature prepares the data for its cases. A case that destroys data creates that data itself,
// so the cases can run in any order. After each case and a wait of harness.LeakTimeout, all
// resources must be released, as in [AbortedDownloads].
//
// The seed chooses the features, sizes, cases and their order. Options: match (a substring of
// case names; all matching cases run, and "slo: " selects one feature).
func Features(ctx context.Context, w *engine.World) (*engine.Report, error) {
	bodies, untrack := web.TrackBodies()
	defer untrack()
	var nodeErrors harness.NodeErrorObserver
	c, err := cluster.New(w, harness.VaryEncryption(w, cluster.Config{Tune: tuneFeatures, UpdaterInterval: harness.Century, Events: nodeErrors.Sink}))
	if err != nil {
		return nil, err
	}
	nodeErrors.Cluster = c
	if err := c.Start(ctx); err != nil {
		return nil, errors.Join(err, c.Stop())
	}
	k, err := harness.Dial(ctx, c, 0)
	if err != nil {
		return nil, errors.Join(err, c.Stop())
	}
	f := newFeatures(k, w.Stream("features"))
	f.reset, f.Now = connectionResetter(c), func() time.Time { return engine.Epoch.Add(w.Elapsed()) }
	cases, err := f.selectCases(ctx, w.Options["match"])
	if err != nil {
		return nil, errors.Join(err, c.Stop())
	}
	time.Sleep(2 * harness.LeakTimeout)
	synctest.Wait()
	baseline := harness.SnapshotGoroutines()
	r := &engine.Report{}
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
		f.HTTP.CloseIdleConnections()
		time.Sleep(harness.LeakTimeout)
		synctest.Wait()
		r.Checks += 6
		r.Violations = append(r.Violations, harness.CheckLeaks(c, bodies, baseline, e.String())...)
		r.Violations = append(r.Violations, nodeErrors.Violations(e.String())...)
	}
	r.Faults = map[string]int{}
	for range c.Fired() {
		r.Faults["net-reset"]++
	}
	r.Violations = append(r.Violations, harness.Shutdown(c)...)
	return r, nil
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
	harness.DisableInlinePut(l) // so that aborted short bodies reach the object servers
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
	reset     func(context.Context) (undo func(context.Context) error, err error)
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
		{"dlo", (*features).dlo}, {"copy", (*features).copies},
		{"symlink", (*features).symlinks}, {"versioning", (*features).versioning}, {"legacy versioning", (*features).legacyVersioning},
		{"staticweb", (*features).staticweb}, {"bulk", (*features).bulk}, {"tempurl", (*features).tempurl},
		{"formpost", (*features).formpost}, {"quotas", (*features).quotas}, {"nested", (*features).nested},
		{"quoted etags", (*features).quotedETags}, {"s3", (*features).s3}, {"s3 uploads", (*features).s3Uploads},
		{"s3 versions", (*features).s3Versions},
	}
}

// selectCases prepares a random two thirds of the features and returns a random selection of
// their cases.
func (f *features) selectCases(ctx context.Context, match string) ([]featureCase, error) {
	rows := allFeatures()
	f.Rand.Shuffle(len(rows), func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
	if match == "" {
		rows = rows[:(len(rows)*2+2)/3]
	}
	only, _, named := strings.Cut(match, ": ")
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
