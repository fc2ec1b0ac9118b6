package fanout

import (
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	slowResponse = 300 * time.Millisecond
	fastResponse = time.Millisecond
)

// respondAfter makes the primaries healthy, but each responds after its delay.
func (w *cluster) respondAfter(delays ...time.Duration) {
	for i, delay := range delays {
		w.nodes[i].setScript(after(delay, func(s *storage, rw http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPut {
				s.store(rw, r)
				return
			}
			serving("text", never)(s, rw, r)
		}))
	}
}

// repeatFor calls do with pauses, and returns how long its last call has taken.
func repeatFor(d, pause time.Duration, do func()) (last time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(pause) {
		start := time.Now()
		do()
		last = time.Since(start)
	}
	return last
}

// readInOrder reads an object, and reports whether the first primary has got that read, as opposed to a trial.
func (w *cluster) readInOrder() (fromFirst bool) {
	txn := time.Now().String()
	r := w.getRequest(http.Header{"X-Trans-Id": {txn}})
	r.Nodes = w.inOrder()
	require.Equal(w.t, http.StatusOK, statusOf(w.f.Get(w.t.Context(), r)))
	first := w.nodes[0]
	first.mu.Lock()
	defer first.mu.Unlock()
	for _, seen := range first.seen {
		fromFirst = fromFirst || seen.Header.Get("X-Trans-Id") == txn
	}
	return fromFirst
}

func TestReadsAvoidASlowDeviceUntilItRecovers(t *testing.T) {
	for _, pause := range []time.Duration{10 * time.Millisecond, time.Second} {
		run(t, func(t *testing.T, w *cluster) {
			w.respondAfter(slowResponse, fastResponse, fastResponse)
			repeatFor(4*time.Second, pause, func() { w.readInOrder() })
			repeatFor(paceExpiry+5*time.Second, 10*pause, func() { require.False(t, w.readInOrder()) })

			w.respondAfter(fastResponse)
			repeatFor(5*time.Second, pause, func() { w.readInOrder() })
			require.True(t, w.readInOrder())
		})
	}
}

func TestReadsAvoidTheOnlyReplicaOfTheirRegionIfItIsSlow(t *testing.T) {
	run(t, func(t *testing.T, w *cluster) {
		w.ring.Slots()[1].Region, w.ring.Slots()[2].Region = 2, 3
		w.respondAfter(slowResponse, 20*fastResponse, 20*fastResponse)
		repeatFor(4*time.Second, 10*time.Millisecond, func() { w.readInOrder() })
		require.False(t, w.readInOrder())

		w.f.locator.machine = addresses{w.ring.Slots()[0].IP}
		read := w.f.NodesFor(w.ring, 0, NodeOptions{Preferences: &Preferences{Sorting: Nearest}})
		read.Method = http.MethodGet
		nearest, _ := read.Next()
		require.NotEqual(t, 0, nearest.ID, "the proxy shares the machine")
	})
}

// A read may have to wait for the lock of a write.
func TestReadsAvoidADiskWhileItsWritesAreSlow(t *testing.T) {
	run(t, func(t *testing.T, w *cluster) {
		w.respondAfter(fastResponse, fastResponse, fastResponse)
		require.True(t, w.readInOrder())

		w.respondAfter(slowResponse)
		repeatFor(3*time.Second, 0, func() {
			nodes := w.f.NodesFor(w.ring, 0, NodeOptions{Strong: true})
			w.f.Each(t.Context(), EachRequest{Method: http.MethodDelete, Entity: "/a/c/o", Headers: headersFor(3), Nodes: nodes})
		})
		require.False(t, w.readInOrder())

		synctest.Sleep(slowDiskLifetime + slowResponse)
		require.True(t, w.inOrder().lags(w.ring.Primaries(0)[0]), "no write has shown that it has recovered")
		require.True(t, w.readInOrder())
	})
}

func TestReadsStayIfAllDevicesAreSlow(t *testing.T) {
	run(t, func(t *testing.T, w *cluster) {
		w.respondAfter(slowResponse, slowResponse, slowResponse)
		elsewhere := 0
		repeatFor(paceExpiry/2, 0, func() {
			if !w.readInOrder() {
				elsewhere++
			}
		})
		require.Equal(t, 1, elsewhere, "one read shows that the others are no faster")
	})
}

func TestOneStallDoesNotMakeADeviceSlow(t *testing.T) {
	run(t, func(t *testing.T, w *cluster) {
		w.respondAfter(fastResponse, fastResponse, fastResponse)
		resume := w.nodes[0].pause()
		var readers sync.WaitGroup
		repeatFor(3*time.Second, 100*time.Millisecond, func() { readers.Go(func() { w.readInOrder() }) })
		resume()
		readers.Wait()
		synctest.Sleep(time.Second)
		require.True(t, w.readInOrder())
	})
}

func TestWritesWithASlowDevice(t *testing.T) {
	put := func(inline int) func(*cluster, *Nodes) {
		return func(w *cluster, nodes *Nodes) {
			r := w.putRequest(strings.NewReader("text"), 4)
			r.Nodes, w.f.cfg.InlinePut = nodes, inline
			a, err := w.f.Put(w.t.Context(), r)
			require.NoError(w.t, err)
			require.Equal(w.t, http.StatusCreated, a.Status)
		}
	}
	writes := map[string]func(*cluster, *Nodes){
		"inline PUT": put(100), "streamed PUT": put(0),
		"DELETE": func(w *cluster, nodes *Nodes) {
			w.f.Each(w.t.Context(), EachRequest{Method: http.MethodDelete, Entity: "/a/c/o", Headers: headersFor(3), Nodes: nodes})
		},
	}
	for _, c := range []struct {
		name   string
		opts   NodeOptions
		others time.Duration
		region int // of the slow device
		waits  bool
	}{
		{"strong", NodeOptions{Strong: true}, fastResponse, 1, false},
		{"eventual", NodeOptions{}, fastResponse, 1, true},
		{"by a daemon", NodeOptions{Strong: true, AwaitSlow: true}, fastResponse, 1, true},
		{"all are busy", NodeOptions{Strong: true}, slowResponse / 3, 1, true},
		{"in another region", NodeOptions{Strong: true}, fastResponse, 2, true},
	} {
		for name, write := range writes {
			t.Run(c.name+", "+name, func(t *testing.T) {
				run(t, func(t *testing.T, w *cluster) {
					w.ring.Primaries(0)[0].Region = c.region
					w.respondAfter(slowResponse, c.others, c.others)
					took := repeatFor(3*time.Second, 0, func() { write(w, w.f.NodesFor(w.ring, 0, c.opts)) })
					require.Equal(t, c.waits, took >= slowResponse, "it has taken %v", took)

					synctest.Sleep(time.Second)
					require.Equal(t, w.nodes[1].requests(), w.nodes[0].requests(), "the slow device gets every write")
					require.Len(t, w.nodes[0].bodies, len(w.nodes[1].bodies))
					require.Zero(t, w.nodes[3].requests()+w.nodes[4].requests()+w.nodes[5].requests(), "requests to handoffs")
				})
			})
		}
	}
}

func TestLargeUploadGivesUpASlowDeviceThatItDoesNotNeed(t *testing.T) {
	for _, voters := range [][]int{{1, 2}, {0, 1}} {
		run(t, func(t *testing.T, w *cluster) {
			w.respondAfter(slowResponse, fastResponse, fastResponse)
			put := func(size int) {
				r := w.putRequest(strings.NewReader(strings.Repeat("x", size)), int64(size))
				r.Nodes = w.f.NodesFor(w.ring, 0, NodeOptions{Strong: true, Voters: voters})
				a, err := w.f.Put(t.Context(), r)
				require.NoError(t, err)
				require.Equal(t, http.StatusCreated, a.Status)
			}
			repeatFor(3*time.Second, time.Second/2, func() { put(4) })
			start := time.Now()
			put(16 << 20)
			require.Equal(t, voters[0] == 0, time.Since(start) >= slowResponse)
			require.False(t, w.limited(0, http.MethodPut))
		})
	}
}
