package message

import (
	"math/rand/v2"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/daemon"
	"apus/impl/web"
)

// recorder records the order in which a server receives requests.
type recorder struct {
	Scheduler
	mu    sync.Mutex
	order string
}

// write sends three writes, each of which takes a millisecond.
func (r *recorder) write(tag string) {
	for range 3 {
		send(&r.Scheduler, tag, "node1", daemon.ObjectServer, http.MethodPut, func() {
			r.mu.Lock()
			r.order += tag
			r.mu.Unlock()
			time.Sleep(time.Millisecond)
		})
	}
}

func (r *recorder) client(tag string) func(*Client) {
	return func(c *Client) {
		c.Begin(r.Add(tag))
		r.write(tag)
	}
}

func orders(t *testing.T, start func(*recorder, *Race)) map[string]bool {
	seen := map[string]bool{}
	for seed := range uint64(2000) {
		synctest.Test(t, func(*testing.T) {
			var r recorder
			race := r.NewRace(rand.New(rand.NewPCG(seed, 0)), false)
			start(&r, race)
			race.Wait()
			seen[r.order] = true
		})
	}
	return seen
}

func TestRacesReachEveryOrder(t *testing.T) {
	const all = 20 // 6 choose 3
	require.Len(t, orders(t, func(r *recorder, race *Race) { race.Go(2, r.client("a")); race.Go(2, r.client("b")) }), all)
	require.Len(t, orders(t, func(r *recorder, race *Race) { race.GoDaemon(func() { r.write("d") }); race.Go(2, r.client("a")) }), all)
}

// The second client never ends before the first one does, as if it waited for a lock.
func TestHoldsEnd(t *testing.T) {
	var longest time.Duration
	for seed := range uint64(200) {
		synctest.Test(t, func(t *testing.T) {
			var r recorder
			race, request, done := r.NewRace(rand.New(rand.NewPCG(seed, 0)), false), r.Add("a"), make(chan struct{})
			race.Go(2, func(c *Client) { c.Begin(request); r.write("a"); close(done) })
			race.Go(2, func(*Client) { <-done })
			begun := time.Now()
			race.Wait()
			require.Less(t, time.Since(begun), MaxHold+10*time.Millisecond)
			longest = max(longest, request.Delays().Longest)
		})
	}
	require.Greater(t, longest, MaxHold-10*time.Millisecond)
}

func TestHoldsInsideAServerAreShortAndEnd(t *testing.T) {
	var longest time.Duration
	for seed := range uint64(200) {
		synctest.Test(t, func(t *testing.T) {
			var stalled, resumed chan struct{}
			s := Scheduler{StallDisk: func(string, daemon.Kind, *web.Request, int) (<-chan struct{}, func()) {
				stalled, resumed = make(chan struct{}), make(chan struct{})
				return stalled, func() { close(resumed) }
			}}
			race, done := s.NewRace(rand.New(rand.NewPCG(seed, 0)), false), make(chan struct{})
			race.Go(2, func(c *Client) {
				defer close(done)
				c.Begin(s.Add("a"))
				send(&s, "a", "node1", daemon.ContainerServer, http.MethodPut, func() {
					if begun := time.Now(); stalled != nil {
						close(stalled)
						<-resumed
						longest = max(longest, time.Since(begun))
					}
				})
			})
			race.Go(2, func(*Client) { <-done })
			race.Wait()
		})
	}
	require.Equal(t, maxDiskHold, longest)
}
