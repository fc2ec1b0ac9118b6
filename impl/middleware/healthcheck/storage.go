package healthcheck

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"apus/impl/client/backend"
	"apus/impl/client/nodetls"
	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/middleware"
	"apus/impl/ring"
	"apus/impl/swift"
)

const (
	// maxServers and maxPartitions limit the probes in a large cluster to the primaries of its first partitions.
	maxServers, maxPartitions = 32, 4096
	// probeTimeout is long, so that an overloaded cluster does not lose all its proxies at once.
	probeTimeout = 5 * time.Second
	// probePause is the least time between two rounds of probes, however often clients ask.
	probePause = time.Second
	// maxWait is how long a request waits for a round. It then gets the result of the previous one.
	maxWait = 500 * time.Millisecond
)

// outcome is the result of a probe.
type outcome int

const (
	pending outcome = iota
	responds
	unreachable
	refuses // the server does not accept this machine's certificate
)

// problem says why a proxy cannot serve. It is the body of the response, and empty if the proxy can.
type problem string

const (
	noRing   problem = "NO CONTAINER RING"
	refused  problem = "REFUSED BY STORAGE SERVERS"
	noQuorum problem = "TOO FEW STORAGE SERVERS"
)

// placement describes on which servers a ring puts the primaries of its partitions.
type placement struct {
	ring    *ring.Ring
	servers []string
	// groups has each distinct list of a partition's servers. A server appears once for each of its replicas.
	groups [][]string
}

func newPlacement(r *ring.Ring) placement {
	p, seen := placement{ring: r}, map[string]bool{}
	for part := 0; part < min(r.Partitions(), maxPartitions) && len(p.servers) < maxServers; part++ {
		var group []string
		for _, d := range r.Primaries(uint32(part)) {
			if group = append(group, d.Addr()); !slices.Contains(p.servers, d.Addr()) {
				p.servers = append(p.servers, d.Addr())
			}
		}
		slices.Sort(group)
		if key := strings.Join(group, " "); !seen[key] {
			seen[key], p.groups = true, append(p.groups, group)
		}
	}
	return p
}

// judge decides on the outcomes of probes. It assumes the worst of those that are pending, so only a problem can still change.
func (p placement) judge(outcomes map[string]outcome, strong bool) problem {
	count := func(servers []string, want outcome) (n int) {
		for _, addr := range servers {
			if outcomes[addr] == want {
				n++
			}
		}
		return n
	}
	isReadable := func(group []string) bool {
		n := count(group, responds)
		return n >= swift.Majority(len(group)) || n > 0 && !strong
	}
	switch {
	case count(p.servers, refuses)+count(p.servers, pending) >= swift.Majority(len(p.servers)):
		return refused
	case !slices.ContainsFunc(p.groups, isReadable):
		return noQuorum
	}
	return ""
}

// storageCheck probes the container servers when a request asks for it. Only the goroutine of run uses placement.
type storageCheck struct {
	rings     middleware.Rings
	strong    bool
	log       *slog.Logger
	client    *backend.Client
	placement placement
	// rounds starts a round, if none is in progress or has just ended. The channel that it passes is closed once last is its result.
	rounds chan chan struct{}
	mu     sync.Mutex
	last   problem
}

func newStorageCheck(env *middleware.Env) *storageCheck {
	c := &storageCheck{rings: env.Rings, strong: env.Swift.Policies.Default().Strong, log: env.Host.Log, rounds: make(chan chan struct{})}
	var running panics.WaitGroup
	stop := func() {}
	env.Lifecycle.OnStart(func(ctx context.Context) error {
		ctx, stop = context.WithCancel(ctx)
		c.client = backend.New(env.Host.NodeNet(), backend.Config{
			ConnTimeout: probeTimeout, NodeTimeout: probeTimeout, IdleTimeout: 30 * time.Second, MaxIdlePerHost: 1, Log: c.log,
		})
		running.Go(func() { c.run(ctx) })
		return nil
	})
	env.Lifecycle.OnStop(func(context.Context) {
		stop()
		running.Wait()
	})
	return c
}

// problem returns the result of a new round if that comes soon, and otherwise of the last one.
func (c *storageCheck) problem(ctx context.Context) problem {
	decided := make(chan struct{})
	select {
	case c.rounds <- decided:
		ctx, cancel := context.WithTimeout(ctx, maxWait)
		defer cancel()
		select {
		case <-decided:
		case <-ctx.Done():
		}
	default:
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last
}

func (c *storageCheck) run(ctx context.Context) {
	defer c.client.Close()
	for ; ; _ = host.Sleep(ctx, probePause) {
		select {
		case decided := <-c.rounds:
			panics.Run(c.log, "the health check", func() { c.round(ctx, decided) })
		case <-ctx.Done():
			return
		}
	}
}

// round probes all servers. It publishes a success as soon as that is certain, so a dead server delays no response.
func (c *storageCheck) round(ctx context.Context, decided chan<- struct{}) {
	r, err := c.rings.Ring("container")
	if err != nil {
		c.publish(noRing, decided)
		return
	} else if r != c.placement.ring {
		c.placement = newPlacement(r)
	}
	type result struct {
		addr string
		outcome
	}
	results, outcomes := make(chan result, len(c.placement.servers)), map[string]outcome{}
	var probes panics.WaitGroup
	defer probes.Wait()
	for _, addr := range c.placement.servers {
		probes.Go(func() {
			got := unreachable
			defer func() { results <- result{addr, got} }()
			got = c.probe(ctx, addr)
		})
	}
	found := noQuorum
	for found != "" && len(outcomes) < len(c.placement.servers) {
		got := <-results
		outcomes[got.addr] = got.outcome
		found = c.placement.judge(outcomes, c.strong)
	}
	if ctx.Err() == nil {
		c.publish(found, decided)
	}
}

func (c *storageCheck) publish(found problem, decided chan<- struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if found != c.last && found != "" {
		c.log.Warn("/healthcheck fails, because this proxy cannot serve", "reason", string(found))
	} else if found != c.last {
		c.log.Info("/healthcheck succeeds again")
	}
	c.last = found
	close(decided)
}

func (c *storageCheck) probe(ctx context.Context, addr string) outcome {
	resp, err := c.client.Do(ctx, &backend.Request{Method: http.MethodGet, Addr: addr, Path: "/healthcheck", Header: http.Header{"User-Agent": {"healthcheck"}}})
	switch {
	case nodetls.IsRefusal(err):
		return refuses
	case err != nil:
		return unreachable
	}
	resp.Discard() // any status will do: the server may lack the filter
	return responds
}
