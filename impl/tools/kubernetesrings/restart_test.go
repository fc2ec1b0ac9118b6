package kubernetesrings

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/tools/kubernetesrings/apitest"
)

const minReady = time.Minute

// controller is a StatefulSet with the update strategy OnDelete. An evicted pod terminates for 20 s,
// is missing for 10 s, and becomes ready after another 15 s.
type controller struct {
	mu       sync.Mutex
	now      func() time.Time
	revision string
	pods     []*mockPod
	evicted  []int
	overlaps int // evictions of a ready pod while another was not available
}

type mockPod struct {
	uid      int
	revision string
	created  time.Time
	broken   bool // it does not become ready
}

func (p *mockPod) ready() time.Time { return p.created.Add(15 * time.Second) }

func (c *controller) handler() http.Handler {
	const pods = "/api/v1/namespaces/" + apitest.Namespace + "/pods/"
	mux := http.NewServeMux()
	handle := func(pattern string, h func(http.ResponseWriter, *http.Request, int)) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			c.mu.Lock()
			defer c.mu.Unlock()
			name := r.PathValue("name")
			n, _ := strconv.Atoi(name[len(name)-1:]) // 0 for the StatefulSet
			h(w, r, n)
		})
	}
	handle("GET /apis/apps/v1/namespaces/"+apitest.Namespace+"/statefulsets/{name}", func(w http.ResponseWriter, _ *http.Request, _ int) {
		fmt.Fprintf(w, `{"metadata": {"generation": 2}, "spec": {"replicas": %d, "minReadySeconds": 60, "updateStrategy": {"type": "OnDelete"}},
			"status": {"observedGeneration": 2, "updateRevision": %q}}`, len(c.pods), c.revision)
	})
	handle("GET "+pods+"{name}", c.get)
	handle("POST "+pods+"{name}/eviction", c.evict)
	return mux
}

func (c *controller) get(w http.ResponseWriter, r *http.Request, n int) {
	p, now, deletion, ready := c.pods[n], c.now(), "null", "False"
	switch {
	case now.Before(p.created.Add(-10 * time.Second)):
		deletion, ready = strconv.Quote(now.Format(time.RFC3339)), "True"
	case now.Before(p.created):
		w.WriteHeader(http.StatusNotFound)
		return
	case !p.broken && !now.Before(p.ready()):
		ready = "True"
	}
	fmt.Fprintf(w, `{"metadata": {"name": %q, "uid": "%d", "deletionTimestamp": %s, "labels": {"controller-revision-hash": %q}},
		"status": {"conditions": [{"type": "Ready", "status": %q, "lastTransitionTime": %q}]}}`,
		r.PathValue("name"), p.uid, deletion, p.revision, ready, p.ready().Format(time.RFC3339Nano))
}

func (c *controller) evict(w http.ResponseWriter, r *http.Request, n int) {
	var eviction struct {
		DeleteOptions struct{ Preconditions struct{ UID string } }
	}
	if json.NewDecoder(r.Body).Decode(&eviction) != nil || eviction.DeleteOptions.Preconditions.UID != strconv.Itoa(c.pods[n].uid) {
		w.WriteHeader(http.StatusConflict)
		return
	}
	for _, p := range c.pods {
		if !c.pods[n].broken && (p.broken || c.now().Sub(p.ready()) < minReady) {
			c.overlaps++
		}
	}
	c.evicted = append(c.evicted, n)
	c.pods[n] = &mockPod{uid: c.pods[n].uid + 1, revision: c.revision, created: c.now().Add(30 * time.Second)}
	w.WriteHeader(http.StatusCreated)
}

func TestRestartsOnePodAtATime(t *testing.T) {
	withCluster(t, func(f *fixture) {
		c := &controller{now: f.Proxy.Host("controller").Clock.Now, revision: "a"}
		for range 4 {
			c.pods = append(c.pods, &mockPod{revision: "a", created: c.now().Add(-time.Hour)})
		}
		f.api.Workloads = c.handler()
		expect := func(message string, evicted ...int) {
			t.Helper()
			c.evicted = nil
			code, out := f.run("--pods 4 --create --stateful-set storage --wait 5m")
			require.Zero(t, code, out)
			require.Contains(t, out, message)
			require.Equal(t, evicted, c.evicted, out)
			require.Zero(t, c.overlaps, out)
		}
		expect("")

		c.revision = "b"
		expect("Restarting storage-0.", 3, 2, 1, 0)

		// A pod that is down, and that the update does not repair, holds up the others.
		c.revision, c.pods[0].revision, c.pods[0].broken = "c", "c", true
		expect("storage-3 needs a restart, but storage-0 has not been ready for 60 s")

		c.revision = "d"
		expect("Restarting storage-1.", 0, 3, 2, 1)
	})
}
