package versioning_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"time"

	"apus/impl/swift"
	"apus/impl/web"
)

// failFrom makes the n-th sub-request fail, and all its repetitions. It returns a function that ends the
// fault and reports whether it has occurred.
func (w *s3Fixture) failFrom(n int) (end func() bool) {
	sent, failed := 0, ""
	w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
		if sent++; sent-1 == n || req.Method+req.Path == failed {
			failed = req.Method + req.Path
			return web.NewResponse(http.StatusServiceUnavailable)
		}
		return serve()
	}
	return func() bool {
		w.intercept = nil
		return failed != ""
	}
}

// Whichever sub-request fails, a success has the effect that it has without the fault. After a failure,
// repeating the deletion of a version has it too.
func TestFailingSubRequests(t *testing.T) {
	const histories = 400
	for seed := range uint64(histories) {
		rng := rand.New(rand.NewPCG(seed, 0))
		var steps []string
		for i := range 2 + rng.IntN(6) {
			steps = append(steps, []string{fmt.Sprint("v", i), fmt.Sprint("v", i), "-", "off", "on", "#null", fmt.Sprint("#", rng.IntN(4))}[rng.IntN(7)])
		}
		if seed == 0 {
			steps = strings.Fields("a - off b #null #1")
		}
		checkFailures(t, steps)
	}
}

// checkFailures fails each sub-request of the last step in turn. A step is one of play, or # and the null
// version or the index of a write, which deletes that version.
func checkFailures(t *testing.T, steps []string) {
	last, want := steps[len(steps)-1], ""
	if last == "on" || last == "off" {
		return
	}
	for n, reached := -1, true; reached; n++ { // first without a fault
		w := newS3Fixture(t)
		var ids []string
		for _, step := range steps[:len(steps)-1] {
			if step[0] == '#' {
				w.send(ids, step)
			} else {
				ids = append(ids, w.play(step)...)
			}
		}
		end := w.failFrom(n)
		status := w.send(ids, last)
		if reached = end() || n < 0; status >= 500 && last[0] != '#' {
			continue
		} else if status >= 500 {
			w.send(ids, last)
		}
		if got := w.read() + ": " + w.history(); n < 0 {
			want = got
		} else if got != want {
			t.Errorf("%v: if sub-request %d fails, the status is %d and the result %q, want %q", steps, n, status, got, want)
		}
	}
}

// send sends a step of checkFailures that writes, and returns the status.
func (w *s3Fixture) send(ids []string, step string) int {
	id := "null"
	switch index := int(step[len(step)-1] - '0'); {
	case step == "-":
		return w.s3("DELETE", "c/o", "").Status
	case step[0] != '#':
		return w.s3("PUT", "c/o", step).Status
	case step != "#null" && index < len(ids) && ids[index] != "":
		id = ids[index]
	}
	return w.s3("DELETE", "c/o?version-id="+id, "").Status
}

// Reads may not reach a new delete marker on handoff nodes. A repair would then restore the object.
func TestFailedCheckOfUnreadableMarkerKeepsObjectDeleted(t *testing.T) {
	w := newS3Fixture(t)
	w.play("a")
	old, status := maps.Clone(w.stamps), http.StatusServiceUnavailable
	w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
		_, p, _ := req.Swift()
		if _, known := old[p.String()]; known || req.Method != http.MethodHead {
			return serve()
		}
		defer func() { status = http.StatusNotFound }()
		return web.NewResponse(status)
	}
	if got := w.s3("DELETE", "c/o", "").Status; got != http.StatusNoContent || w.read() != "-" {
		t.Errorf("status %d, and the object is %q", got, w.read())
	}
}

// With write affinity, a read may find only the tombstone that an upload has replaced.
func TestSuspendedPutIgnoresOlderTombstone(t *testing.T) {
	w := newS3Fixture(t)
	id := w.play("a")[0]
	w.clock.Advance(time.Minute)
	w.s3("DELETE", "c/o?version-id="+id, "")
	w.play("off")
	tombstone := w.stamps["/a/c/o"]
	w.intercept = func(req *web.Request, serve func() *web.Response) *web.Response {
		if req.Method != http.MethodHead {
			return serve()
		}
		resp := web.NewResponse(http.StatusNotFound)
		resp.Header.Set(swift.BackendTimestamp, tombstone.Internal())
		return resp
	}
	if got := w.s3("PUT", "c/o", "new").Status; got != http.StatusCreated {
		t.Errorf("status %d", got)
	}
}
