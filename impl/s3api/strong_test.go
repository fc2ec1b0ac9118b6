package s3api

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/client/info"
	"apus/impl/middleware/filtertest"
	"apus/impl/policy"
	"apus/impl/s3/s3err"
	"apus/impl/swift"
	"apus/impl/web"
)

// In a strongly consistent bucket, a timestamp from the clock alone could lose to an earlier write.
func TestNoTimestampWhileConsistencyIsUnknown(t *testing.T) {
	for _, tc := range []struct {
		hasStrong bool
		status    int // of the bucket's HEAD
		refused   bool
	}{{true, 503, true}, {true, 204, false}, {true, 404, false}, {false, 503, false}} {
		policies, err := policy.NewSet([]policy.Policy{{Name: "gold", Default: true}, {Index: 1, Name: "silver", Strong: tc.hasStrong}})
		require.NoError(t, err)
		next := web.HandlerFunc(func(_ context.Context, req *web.Request) *web.Response {
			if _, p, _ := req.Swift(); p.IsAccount() {
				return web.NewResponse(http.StatusNoContent)
			}
			return web.NewResponse(tc.status)
		})
		c := &call{
			filter: &filter{next: next, clock: filtertest.NewClock(1_500_000_000), policies: policies},
			ctx:    t.Context(), client: web.NewRequest("PUT", "/bucket/o"), unsignedAccount: "a", bucket: "bucket", key: "o",
		}
		_, objectErr := c.objectTimestamp()
		_, partErr := c.partTimestamp(&upload{}, 1)
		for _, err := range []error{objectErr, partErr} {
			if tc.refused && !hasErrorCode(err, s3err.ServiceUnavailable) || !tc.refused && err != nil {
				t.Errorf("%+v: error %v", tc, err)
			}
		}
	}
}

func TestStrongBucketRefusesEventuallyConsistentContainers(t *testing.T) {
	w := newWorld(t, "", "bucket", "bucket+segments", "archive")
	policies, err := policy.NewSet([]policy.Policy{{Name: "gold", Default: true}, {Index: 1, Name: "silver", Strong: true}})
	require.NoError(t, err)
	*w.policies = *policies
	w.ok("POST", "/bucket/o?uploads", "")
	w.Set("bucket", swift.BackendStoragePolicyIndex, "1")
	w.fails("InvalidBucketState", "POST", "/bucket/o?uploads", "")
	require.Len(t, w.Names("bucket+segments"), 1)
	w.Set("bucket+segments", swift.BackendStoragePolicyIndex, "1")
	w.ok("POST", "/bucket/o?uploads", "")

	w.Set("bucket", "X-Versions-Location", "archive")
	w.ok("PUT", "/bucket/o", "data")
	w.fails("InvalidBucketState", "DELETE", "/bucket/o", "")
}

// A download in progress needs the parts, also before the first pass of a collector.
func TestStrongBucketLeavesPartsToCollector(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.upload("/bucket/key", nil, "part")
	policies, err := policy.NewSet([]policy.Policy{{Name: "gold", Default: true, Strong: true}})
	require.NoError(t, err)
	*w.policies = *policies
	w.ok("DELETE", "/bucket/key", "")
	w.wantParts("part")
	w.collect()
	w.wantParts()
}

// replaceBucket gives the bucket the timestamps of one that has been deleted and created again.
func (w *world) replaceBucket() {
	w.Set("bucket", swift.BackendDeleteTimestamp, "0000000002.00000")
	w.Set("bucket", swift.BackendPutTimestamp, "0000000003.00000")
}

func (w *world) makeStrong(t *testing.T) {
	policies, err := policy.NewSet([]policy.Policy{{Name: "gold", Default: true, Strong: true}})
	require.NoError(t, err)
	*w.policies = *policies
	w.Set("bucket", swift.BackendPutTimestamp, "0000000001.00000")
}

func TestNewBucketInheritsNoUpload(t *testing.T) {
	for name, collect := range map[string]func(*world){
		"sweep": (*world).collect,
		"hint": func(w *world) {
			require.NoError(t, w.daemonStore().QueueContainer(t.Context(), swift.Path{Account: "a", Container: "bucket+segments"}))
			w.collectOnce()
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, "", "bucket")
			w.makeStrong(t)
			list, old := w.uploadParts("/bucket/key", nil, "old")
			w.replaceBucket()
			_, current := w.uploadParts("/bucket/key", nil, "new")
			listing := w.ok("GET", "/bucket?uploads", "").Body
			require.NotContains(t, listing, old)
			require.Contains(t, listing, current)
			w.fails("NoSuchUpload", "POST", "/bucket/key?uploadId="+old, list)
			w.clock.Advance(time.Second)
			collect(w)
			w.wantParts("", "new") // the marker is empty
		})
	}
}

// Format version 13 has no generations, and a delete timestamp may be that of a canceled deletion.
func TestUploadWithoutGenerationStaysOpen(t *testing.T) {
	w := newWorld(t, "", "bucket")
	list, id := w.uploadParts("/bucket/key", nil, "part")
	w.makeStrong(t)
	w.replaceBucket()
	w.collect()
	require.Contains(t, w.ok("GET", "/bucket?uploads", "").Body, id)
	w.ok("POST", "/bucket/key?uploadId="+id, list)
}

func TestUploadSurvivesCanceledDeletion(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.makeStrong(t)
	list, id := w.uploadParts("/bucket/key", nil, "part")
	w.Set("bucket", swift.BackendDeleteTimestamp, "0000000002.00000", swift.BackendPutTimestamp, "0000000002.00000_0000000000000001")
	w.collect()
	w.ok("POST", "/bucket/key?uploadId="+id, list)
}

func TestAbortLeavesHeldCompletionToItsWriter(t *testing.T) {
	t.Parallel() // the abort first waits for the writer
	w := newWorld(t, "", "bucket")
	w.makeStrong(t)
	list, id := w.uploadParts("/bucket/key", nil, "part")
	aborted, begun := false, map[*web.Meta]bool{}
	w.before = func(r *web.Request) {
		if !begun[r.Meta] { // as the pipeline would
			begun[r.Meta] = true
			info.Begin(r, &info.Common{Policies: w.policies})
		}
		if _, written := w.Object("bucket/key"); written && !aborted {
			aborted = true
			w.fails("OperationAborted", "DELETE", "/bucket/key?uploadId="+id, "")
		}
	}
	w.ok("POST", "/bucket/key?uploadId="+id, list)
	require.True(t, aborted)
}
