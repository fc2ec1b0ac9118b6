package api

import (
	"context"
	"fmt"
	"testing"

	"apus/impl/tools/layout"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

// TestAbortedRequests aborts and fails requests for the proxy features that make sub-requests. They must
// get the right response and leak nothing. Every seed runs all cases, and chooses the sizes and the order.
// Every second seed encrypts.
//
// The bodies are too large for the connections' buffers. The conformance scenarios cover the
// responses to complete requests, and the general simulation covers disconnects during versioned writes.
func TestAbortedRequests(t *testing.T) {
	for _, row := range allFeatures() {
		t.Run(row.name, func(t *testing.T) {
			harness.RunSeeds(t, 2, 10, nil, func(ctx context.Context, w *engine.World) (*engine.Report, error) {
				w.Options[harness.EncryptionOption] = []string{"on", "off"}[w.Seed%2]
				return runFeature(ctx, w, row, tuneFeatures)
			})
		})
	}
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

const (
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

// segmentSize returns a random size for a segment.
func (f *features) segmentSize() int { return minSegmentSize + f.Rand.IntN(50_000) }

// statusCase returns a case that sends one request and checks its status.
func (f *features) statusCase(name string, status int, method, path, body string, h harness.Header) featureCase {
	return featureCase{name: name, run: func(ctx context.Context) error {
		_, err := f.Expect(ctx, status, method, path, body, h)
		return err
	}}
}
