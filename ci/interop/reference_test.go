package interop

import (
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"apus/ci/interop/peer"
	"apus/impl/tools/layout"
	"apus/sim/driver"
	"apus/sim/reference"
	"apus/sim/scenario/general"
)

var modelSeeds = flag.Int("model-seeds", 1, "number of scripts that TestReferenceModel draws for each combination of features")

// modelFeatures holds the combinations of features that TestReferenceModel uses. Python Swift has
// no Object Lock, tags or lifecycle rules, and container sync would need its daemon.
var modelFeatures = []string{
	"copies,listings,conditions,swift",
	"multipart,copies,listings,buckets",
	"multipart,conditions,swift,users",
	"versioning,copies,listings,swift",
	"versioning,multipart,buckets",
	"suspension,copies,listings",
	"large,symlinks,copies,swift",
	"large,symlinks,users,swift",
	"versioning,large,symlinks,conditions",
	"expiry,copies,users,swift",
	"archive,copies,listings",
}

// TestReferenceModel checks the simulator's reference model against Python Swift. A failure means
// that the model is wrong, or that departures lacks an entry.
func TestReferenceModel(t *testing.T) {
	skipIfShort(t)
	model := reference.Config{MinPartSize: 8}
	endpoint := startPythonEndpoint(t, model)
	var checked, omitted atomic.Int64
	byDeparture := make([]atomic.Int64, len(departures))
	omit := func(op reference.Op, state *reference.Bucket) bool {
		i := slices.IndexFunc(departures, func(d departure) bool { return d.affects(op, state) })
		if i >= 0 {
			omitted.Add(1)
			byDeparture[i].Add(1)
		}
		return i >= 0
	}
	for seed := range *modelSeeds * len(modelFeatures) {
		script := general.EndpointScript{Seed: uint64(seed), Features: modelFeatures[seed%len(modelFeatures)], Length: 30, Model: model, Omit: omit}
		t.Run(fmt.Sprint(seed, ":", script.Features), func(t *testing.T) {
			t.Parallel()
			n, err := general.CheckEndpoint(t.Context(), endpoint.Bucket(fmt.Sprint("bucket", seed), ""), script)
			if checked.Add(int64(n)); errors.As(err, new(reference.Undefined)) {
				t.Log("not checked further:", err)
			} else if err != nil {
				t.Error(err)
			}
		})
	}
	t.Cleanup(func() {
		for i, d := range departures {
			t.Logf("%5d left out: %s", byDeparture[i].Load(), d.reason)
		}
		t.Logf("%d requests checked, %d left out", checked.Load(), omitted.Load())
	})
}

// startPythonEndpoint starts Python Swift with one replica, so that every read is up to date.
func startPythonEndpoint(t *testing.T, model reference.Config) *driver.Endpoint {
	b, dir := requireInterop(t)
	python := []peer.Implementation{peer.PythonSwift}
	c, err := peer.Up(t.Context(), b, peer.Plan{
		Dir: dir, Storage: python, Proxies: python, Replicas: 1,
		Tune: func(l *layout.Cluster) {
			l.Filters = map[string][]string{"s3api": {fmt.Sprint("min_segment_size = ", model.MinPartSize)}, "slo": {"allow_async_delete = true"}}
			peer.WaitForAllReplicas(l)
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Down)
	proxy := c.Layout.Proxies[0]
	endpoint := &driver.Endpoint{
		Client: &http.Client{
			Transport: pythonTransport{}, Timeout: callTimeout,
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
		Proxies: []string{net.JoinHostPort(proxy.IP, strconv.Itoa(proxy.Port))}, Now: time.Now,
	}
	if err := endpoint.Prepare(t.Context()); err != nil {
		t.Fatalf("%v\n%s", err, c.Logs())
	}
	return endpoint
}
