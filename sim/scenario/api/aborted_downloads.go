package api

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"apus/impl/host"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

const downloadSegmentSize = 1 << 20 // in bytes

// AbortedDownloads aborts and fails downloads of a large object of several megabytes, and checks for leaks
// after each. It also aborts transfers between the proxy and the storage nodes.
func AbortedDownloads(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return runFeature(ctx, w, feature{"downloads", (*features).downloads}, harness.Tune)
}

// EarlyEnds runs the cases of [AbortedDownloads] that need no faults against the Swift cluster at
// base, a URL without a path, and calls after with the name of each case. It stops at the first
// error from a case or from after.
func EarlyEnds(ctx context.Context, n host.Net, base string, after func(name string) error) error {
	k, err := harness.DialNet(ctx, n, base)
	if err != nil {
		return err
	}
	cases, err := newFeatures(k, rand.New(rand.NewPCG(1, 0))).downloads(ctx)
	if err != nil {
		return err
	}
	for _, e := range cases {
		if err := e.run(ctx); err != nil {
			return fmt.Errorf("%s: %w", e.name, err)
		}
		if err := after(e.name); err != nil {
			return err
		}
	}
	return nil
}

// downloads returns the cases of AbortedDownloads.
func (f *features) downloads(ctx context.Context) ([]featureCase, error) {
	const size = downloadSegmentSize
	if err := f.putContainer(ctx, "/large", nil, nil); err != nil {
		return nil, err
	}
	large, err := f.putSLO(ctx, "large", size, size, size, size)
	if err != nil {
		return nil, err
	}
	segment := harness.Resource{Description: "an object", Path: large.Path + "seg0", Content: large.Content[:size], Client: f.Client}
	cases := append(slices.Concat(f.readCases(large), f.readCases(segment)),
		featureCase{name: "a segment is gone", run: func(ctx context.Context) error {
			t, err := f.putSLO(ctx, "large", size, size, size)
			_, deleteErr := f.Expect(ctx, 204, "DELETE", t.Path+"seg1", "", nil)
			return errors.Join(err, deleteErr, f.expectTruncated(ctx, t.Path, size))
		}},
	)
	if f.cluster == nil {
		return cases, nil
	}
	return append(cases,
		featureCase{name: "an object is overwritten during its download, and connections are reset", run: f.overwriteBeforeReset},
		featureCase{name: "an object is overwritten when its download has resumed at another node", run: f.overwriteAfterResume},
		featureCase{name: "storage connections are reset in several ranges", run: func(ctx context.Context) error { return f.rangesWithResets(ctx, segment) }},
		featureCase{name: "a storage node stops taking an upload", run: f.uploadWithStalledNode},
	), nil
}
