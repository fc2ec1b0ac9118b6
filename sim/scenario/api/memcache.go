package api

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"apus/faults/plan"
	"apus/impl/event"
	"apus/impl/tools/layout"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

// Parameters of Memcache.
const (
	memcachedServers = 2
	cachedContainers = 6
	cachedPause      = 500 * time.Millisecond // between requests of a client
	// memcacheErrorLimit is the number of errors within a minute after which a proxy stops
	// using a memcached for a minute, or until it responds to a probe.
	memcacheErrorLimit = 10
	concurrentReaders  = 10
	readerStagger      = 200 * time.Microsecond // between the concurrent readers
	memcachePoolSize   = 2                      // connections from a proxy to a memcached
	// memcacheRecovery is how long a proxy may avoid a memcached after its last error, plus
	// the lifetime of the entries that it stored elsewhere meanwhile.
	memcacheRecovery = 2*time.Minute + 10*time.Second
	// slowRequest is longer than a request takes unless it waits for a timeout.
	slowRequest = 100 * time.Millisecond
)

// memcachedFaults returns the faults of a memcached, in the syntax of fault plans.
func memcachedFaults() []string {
	return []string{
		"restart memcached%d", "for 20s kill memcached%d", "for 20s power-cut memcached%d", "for 20s pause memcached%d",
		"for 20s net-refuse memcached%d", "for 20s net-blackhole memcached%d", "for 20s net-reset memcached%d after=1000 p=0.5",
		"for 20s net-latency memcached%d delay=3s", "for 20s partition memcached%d <-> proxy1",
	}
}

// Memcache runs two proxies that share account and container information through memcached, and
// injects one memcached fault after another. During a fault, no response may be wrong and only
// a few may be slow. Afterwards caching must work again: cached information causes no backend
// requests, and a change through one proxy is visible through the other at once.
func Memcache(ctx context.Context, w *engine.World) (*engine.Report, error) {
	s := &memcacheRun{world: w, report: &engine.Report{Faults: map[string]int{}}}
	cfg := cluster.Config{
		Nodes: 3, Proxies: 2, Memcacheds: memcachedServers, Clients: 2, PartPower: 3,
		Tune: func(l *layout.Cluster) {
			harness.Tune(l)
			harness.VaryOptions(w, l)
			s.skipsCache = slices.ContainsFunc(l.Proxy, func(line string) bool { return strings.Contains(line, "_skip_cache_pct") })
		},
		Events: func(string) *event.Sink {
			return &event.Sink{Request: func(e event.Request) {
				if e.Server == "account-server" || e.Server == "container-server" {
					s.backendRequests.Add(1)
				}
			}}
		},
	}
	return harness.RunCluster(ctx, w, cfg, s.report, func(c *cluster.Cluster) error {
		s.c = c
		return s.run(ctx)
	})
}

// memcacheRun is the state of Memcache.
type memcacheRun struct {
	world           *engine.World
	skipsCache      bool // the proxies are configured to bypass the cache at random
	c               *cluster.Cluster
	clients         []*harness.Client // one for each proxy
	backendRequests atomic.Int64      // requests to account and container servers

	mu     sync.Mutex // guards the report while clients work
	report *engine.Report
}

func (s *memcacheRun) run(ctx context.Context) error {
	for i := range s.c.ProxyAddrs() {
		k, err := harness.Dial(ctx, s.c, i)
		if err != nil {
			return err
		}
		s.clients = append(s.clients, k)
	}
	for i := range cachedContainers {
		c := cachedContainer(i)
		_, err := s.clients[0].Expect(ctx, http.StatusCreated, "PUT", c, "", nil)
		if err == nil {
			_, err = s.clients[0].Expect(ctx, http.StatusCreated, "PUT", c+"/o", "in "+c, nil)
		}
		if err != nil {
			return err
		}
	}
	s.checkCaching(ctx, "the start")
	faults := memcachedFaults()
	for _, i := range s.world.Stream("order").Perm(len(faults)) {
		if !s.world.Part(strings.TrimSuffix(faults[i], " memcached%d")) {
			continue
		}
		if err := s.injectFault(ctx, faults[i]); err != nil {
			return err
		}
	}
	return nil
}

func cachedContainer(i int) string { return fmt.Sprint("/c", i) }

// injectFault applies a fault to one memcached or to all of them.
func (s *memcacheRun) injectFault(ctx context.Context, fault string) error {
	rng := s.world.Stream(fault)
	first, last := 1, memcachedServers
	if rng.IntN(2) == 0 {
		first = 1 + rng.IntN(memcachedServers)
		last = first
	}
	var undo []func(context.Context) error
	length := time.Duration(0)
	for i := first; i <= last; i++ {
		events, err := plan.Parse("at 0s " + fmt.Sprintf(fault, i))
		if err != nil {
			return err
		}
		u, err := s.c.Apply(ctx, events[0])
		if err != nil {
			return err
		}
		s.report.Faults[events[0].Kind]++
		length, undo = events[0].For, append(undo, u)
	}
	var working sync.WaitGroup
	for _, k := range s.clients {
		working.Go(func() { s.readDuringFault(ctx, k, fmt.Sprintf(fault, first), 1+last-first) })
	}
	time.Sleep(length)
	err := harness.UndoAll(undo)(ctx)
	working.Wait()
	if err != nil {
		return err
	}
	time.Sleep(memcacheRecovery)
	s.checkCaching(ctx, fmt.Sprintf(fault, first))
	return nil
}

// readDuringFault reads objects while the fault lasts and somewhat longer.
func (s *memcacheRun) readDuringFault(ctx context.Context, k *harness.Client, during string, servers int) {
	late := 0
	for i := range 80 {
		c := cachedContainer(i % cachedContainers)
		begun := time.Now()
		status, body, err := k.Do(ctx, "GET", c+"/o", "", nil)
		if took := time.Since(begun); took > slowRequest {
			late++
		}
		s.mu.Lock()
		s.report.Requests++
		s.mu.Unlock()
		if err != nil || status != http.StatusOK || string(body) != "in "+c {
			s.violate("answers", "during %q GET %s/o returned %d %q, %v", during, c, status, body, err)
		}
		time.Sleep(cachedPause)
	}
	// Requests are slow until the error limit is reached, and one more may be in flight on
	// each connection.
	if most := servers * (memcacheErrorLimit + memcachePoolSize); late > most {
		s.violate("late", "during %q, %d responses were slow; a failing memcached must be error-limited after at most %d", during, late, most)
	}
}

// checkCaching checks that the proxies use the cache, see each other's changes and stay within
// their connection limit.
func (s *memcacheRun) checkCaching(ctx context.Context, after string) {
	s.report.Checks++
	time.Sleep(2 * time.Second) // new entries are invalidated a second time after a delay
	s.readAll(ctx, after, false)
	s.readAll(ctx, after, true)
	anonymous := *s.clients[1]
	anonymous.Token = ""
	for _, acl := range []struct {
		value  string
		status int
	}{{".r:*", http.StatusOK}, {"", http.StatusUnauthorized}} {
		for i := range cachedContainers {
			c := cachedContainer(i)
			others := s.readConcurrently(ctx, &anonymous, c+"/o")
			if _, err := s.clients[0].Expect(ctx, http.StatusNoContent, "POST", c, "", harness.Header{"X-Container-Read": acl.value}); err != nil {
				s.violate("answers", "after %q: %v", after, err)
			}
			others()
			time.Sleep(2 * time.Second) // wait for all replicas and for the delayed second invalidation
			if status, _, err := anonymous.Do(ctx, "GET", c+"/o", "", nil); err != nil || status != acl.status {
				s.violate("shared", "after %q, one proxy set X-Container-Read of %s to %q, but the other responded to an anonymous GET with %d, %v", after, c, acl.value, status, err)
			}
		}
	}
	open := map[string]int{}
	for _, conn := range s.c.Conns() {
		if strings.HasSuffix(conn.Addr, ":11211") {
			open[conn.DialerProc+" → "+conn.Addr]++
		}
	}
	for route, n := range open {
		if n > memcachePoolSize {
			s.violate("connections", "after %q, there are %d connections %s, more than the pool allows", after, n, route)
		}
	}
}

// readConcurrently sends reads while a container is being changed, so that proxies fetch
// information that is stale by the time they cache it. The returned function waits for the
// responses.
func (s *memcacheRun) readConcurrently(ctx context.Context, k *harness.Client, path string) (wait func()) {
	var readers sync.WaitGroup
	for i := range concurrentReaders {
		readers.Go(func() {
			time.Sleep(time.Duration(i) * readerStagger)
			if _, _, err := k.Do(ctx, "GET", path, "", nil); err != nil {
				s.violate("answers", "GET %s: %v", path, err)
			}
		})
	}
	return readers.Wait
}

// readAll gets all objects through each proxy. If cached is set, the proxies must not query
// the account or container servers.
func (s *memcacheRun) readAll(ctx context.Context, after string, cached bool) {
	for _, k := range s.clients {
		begun, before := time.Now(), s.backendRequests.Load()
		for i := range cachedContainers {
			if _, err := k.Expect(ctx, http.StatusOK, "GET", cachedContainer(i)+"/o", "", nil); err != nil {
				s.violate("answers", "after %q: %v", after, err)
			}
		}
		took, requests := time.Since(begun), s.backendRequests.Load()-before
		if cached && !s.skipsCache && (requests > 0 || took > cachedContainers*slowRequest) {
			s.violate("forgotten", "after %q, a proxy sent %d backend requests for %d containers that should be cached, and took %v", after, requests, cachedContainers, took)
		}
	}
}

func (s *memcacheRun) violate(check, format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.report.Violations = append(s.report.Violations, engine.Violation{Check: "cached/" + check, Message: fmt.Sprintf(format, args...)})
}
