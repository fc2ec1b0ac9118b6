package replicator

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/db/store"
	"apus/impl/host"
	"apus/sim/disk"
)

// A replica that suddenly lacks rows gets them in the next passes, although the local one is
// unchanged and all had long been in sync.
func TestSyncCacheNoticesPeerChange(t *testing.T) {
	for _, other := range []int{1, 2} {
		t.Run(fmt.Sprint("node ", other), func(t *testing.T) {
			sim(t, 3, 3, func(t *testing.T, c *cluster) {
				c.nodes[0].put("c", 1, "o")
				r := c.nodes[0].replicator()
				r.interval = time.Minute
				passed := make(chan struct{})
				ctx, stop := context.WithCancel(bg)
				r.Report = func(Stats) {
					select {
					case passed <- struct{}{}:
					case <-ctx.Done():
					}
				}
				var run sync.WaitGroup
				run.Go(func() { _ = r.Run(ctx) })
				defer run.Wait()
				defer stop()
				for range 6 {
					<-passed
				}
				n := c.nodes[other]
				n.stop()
				n.machine.Mount("/srv/"+n.device(), disk.New("new", rand.New(rand.NewPCG(9, 9)), disk.Config{}))
				n.put("c", 2, "new")
				require.Equal(t, []string{"new"}, n.names("c")) // also merges the pending rows
				n.start()
				for range 2 {
					<-passed
				}
				require.Equal(t, []string{"new", "o"}, n.names("c"))
			})
		})
	}
}

// An idle pass takes one request for each peer.
func TestIdlePassRequestsOnlyVersions(t *testing.T) {
	sim(t, 3, 3, func(t *testing.T, c *cluster) {
		for _, name := range []string{"c", "d", "e"} {
			c.nodes[0].put(name, 1, "o")
		}
		var requests, opened atomic.Int64
		c.nodes[1].onRequest = func() { requests.Add(1) }
		r := c.nodes[0].replicator()
		r.interval, r.SyncStore = time.Minute, counter{&opened}
		ctx, stop := context.WithCancel(bg)
		var run sync.WaitGroup
		run.Go(func() { _ = r.Run(ctx) })
		defer run.Wait()
		defer stop()
		time.Sleep(6 * time.Minute)
		requests.Store(0)
		opened.Store(0)
		time.Sleep(time.Minute)
		require.Equal(t, int64(1), requests.Load())
		require.Zero(t, opened.Load())
	})
}

type failingSyncStore struct{ counter }

func (s failingSyncStore) Update(context.Context, *store.Container) error {
	s.n.Add(1)
	return host.ErrNoSpace
}

func TestSyncCacheDoesNotSkipFailedSteps(t *testing.T) {
	sim(t, 3, 3, func(t *testing.T, c *cluster) {
		c.nodes[0].put("c", 1, "o")
		var attempts atomic.Int64
		r := c.nodes[0].replicator()
		r.interval, r.SyncStore = time.Minute, failingSyncStore{counter{&attempts}}
		ctx, stop := context.WithTimeout(bg, 10*time.Minute)
		defer stop()
		_ = r.Run(ctx)
		require.GreaterOrEqual(t, attempts.Load(), int64(9))
	})
}
