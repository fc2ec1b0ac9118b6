package load

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"apus/impl/host"
)

// Observation is what clients have seen of one kind of request.
type Observation struct {
	Latencies []time.Duration // of all requests, in increasing order
	Failures  []error
}

// Percentile returns the latency that p percent of the requests did not exceed, or 0 without requests.
func (o *Observation) Percentile(p int) time.Duration {
	if len(o.Latencies) == 0 {
		return 0
	}
	return o.Latencies[(len(o.Latencies)*p+99)/100-1]
}

// Observe has n clients repeat a PUT and a GET of that object for each size in turn, with a pause after each pair,
// until ctx ends. Unlike Measure, it goes on after a failure.
func (e *Endpoint) Observe(ctx context.Context, n int, sizes []int, pause time.Duration) (puts, gets Observation) {
	clients, closeAll := e.clients(n)
	defer closeAll()
	var mu sync.Mutex
	succeeds := func(o *Observation, request func() error) bool {
		start := time.Now()
		err := request()
		took := time.Since(start)
		mu.Lock()
		defer mu.Unlock()
		if o.Latencies = append(o.Latencies, took); err != nil {
			o.Failures = append(o.Failures, err)
		}
		return err == nil
	}
	content := RandomBytes(slices.Max(sizes))
	var running sync.WaitGroup
	for id, c := range clients {
		running.Go(func() {
			for i := id; host.Sleep(ctx, pause) == nil; i++ {
				body := content[:sizes[i%len(sizes)]]
				// A name always has the same content, so a stale replica is right too.
				name := fmt.Sprintf("observed-%d-%d-%d", len(body), id, i%256)
				if succeeds(&puts, func() error { _, err := e.put(c, name, [][]byte{body}); return err }) {
					succeeds(&gets, func() error { return e.get(c, name, body, true) })
				}
			}
		})
	}
	running.Wait()
	slices.Sort(puts.Latencies)
	slices.Sort(gets.Latencies)
	return puts, gets
}
