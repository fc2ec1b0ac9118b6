package daemon

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"apus/impl/config"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/middleware"
	"apus/impl/telemetry/metrics"
	"apus/impl/telemetry/metrics/prom"
	"apus/impl/web"
)

// instrumented is a worker with metrics. It closes the statsd clients when the worker exits,
// and serves Prometheus if the daemon's section or [DEFAULT] sets prometheus_port.
type instrumented struct {
	worker
	filters      middleware.Lifecycle
	metrics      *metrics.Set
	prometheus   *metricsEndpoint          // nil without prometheus_port
	watchDevices func(ctx context.Context) // reports device metrics; nil without Prometheus or devices
}

// Group is the set of daemons in one process. Those with the same prometheus_port, as is
// common for daemons of one configuration file, share that endpoint. The zero value is ready
// to use.
type Group struct {
	// Options override those in the daemons' sections. They come from the command line.
	Options map[string]string
	// NewConnGrace and DrainTimeout, if not 0, are those of each server; see web.ServerConfig.
	NewConnGrace, DrainTimeout time.Duration
	// Front, if not nil, wraps the entire pipeline of each server.
	Front func(h *host.Host, kind Kind, next web.Handler) web.Handler
	// Console builds the console of a proxy that has an address for one. ConsoleAddress, if not empty, replaces that in the file.
	Console        func(ConsoleEnv) (Console, error)
	ConsoleAddress string
	// TargetsAccount, if not empty, is the account whose administrators manage the targets of event notifications, as reseller administrators do.
	TargetsAccount string
	// Between, if not nil, wraps the handler that each filter passes its requests to.
	Between func(h *host.Host, kind Kind, next web.Handler) web.Handler
	// UploadInUse, if not nil, keeps the part collector from an upload; see collector.Config.
	UploadInUse func(uploadID string) bool
	// ClusterIP and Agent are set on a machine of a managed cluster: its address there, and the source of its agent's metrics.
	ClusterIP string
	Agent     prom.AgentFunc
	dryRun    *DryRunResult // non-nil during DryRun
	mu        sync.Mutex
	endpoints []*metricsEndpoint
}

func (g *Group) instrument(h *host.Host, own *config.Section, kind Kind, sw *config.Swift, common *event.Sink) *instrumented {
	o := &instrumented{}
	var p *prom.Metrics
	serverIP, serverPort := ListensAt(kind, own)
	chosen := own.String("prometheus_bind_ip", "")
	if chosen == config.ClusterAddress {
		chosen = g.ClusterIP
	}
	ip := cmp.Or(chosen, serverIP)
	if port := own.Int("prometheus_port", 0, 0, 65535); port > 0 {
		if kind.IsServer() && port == serverPort && ip == serverIP {
			own.Fail("prometheus_port", "must differ from bind_port")
		}
		o.prometheus = g.endpoint(h, readListenConfig(own, ip, port), scopeOf(ip, chosen != ""))
		p = o.prometheus.metrics
	}
	o.metrics = metrics.New(string(kind), h.Net, sw.Policies, common, p)
	return o
}

func (o *instrumented) run(ctx context.Context, ready chan<- struct{}, finish <-chan struct{}) error {
	defer o.metrics.Close()
	if o.prometheus != nil {
		// A daemon that stops accepting connections has a successor, which takes over the
		// metrics port.
		release, ended := sync.OnceFunc(o.prometheus.acquire()), make(chan struct{})
		defer release()
		defer close(ended)
		go func() {
			select {
			case <-finish:
				release()
			case <-ended:
			}
		}()
	}
	if o.watchDevices != nil {
		watched, stop := context.WithCancel(ctx)
		var wg sync.WaitGroup
		wg.Go(func() { o.watchDevices(watched) })
		defer wg.Wait()
		defer stop()
	}
	defer o.filters.Stop(ctx)
	if err := o.filters.Start(ctx); err != nil {
		return unlessStopped(ctx, err)
	}
	return o.worker.run(ctx, ready, finish)
}

func (o *instrumented) once(ctx context.Context) error {
	defer o.metrics.Close()
	defer o.filters.Stop(ctx)
	if err := o.filters.Start(ctx); err != nil {
		return err
	}
	return o.worker.once(ctx)
}

// metricsEndpoint serves Prometheus metrics for one or more daemons. If another process holds
// the address, the daemons run without the endpoint until it is free.
type metricsEndpoint struct {
	metrics *prom.Metrics
	at      listenConfig
	scope   scope
	net     host.Net
	http    *web.Server
	log     *slog.Logger
	mu      sync.Mutex
	users   int
	stop    context.CancelFunc
	ended   chan struct{}
}

// scope is the kind of address on which a daemon asks to serve metrics. A listener on all addresses excludes any other
// on its port, so these daemons share one, whose address is that with the highest scope.
type scope int

const (
	allByDefault scope = iota // as on a proxy. It yields to a storage server's address, because metrics have no authentication.
	oneAddress
	allByChoice
)

func scopeOf(ip string, isChosen bool) scope {
	if addr, err := netip.ParseAddr(ip); ip != "" && (err != nil || !addr.IsUnspecified()) {
		return oneAddress
	} else if isChosen {
		return allByChoice
	}
	return allByDefault
}

// endpoint returns the endpoint for an address. The order in which daemons ask does not matter, as long as none runs yet.
func (g *Group) endpoint(h *host.Host, at listenConfig, scope scope) *metricsEndpoint {
	g.mu.Lock()
	defer g.mu.Unlock()
	at.timeout = 0
	i := slices.IndexFunc(g.endpoints, func(s *metricsEndpoint) bool {
		return s.at.port == at.port && (s.at.ip == at.ip || s.scope != oneAddress || scope != oneAddress)
	})
	if i < 0 {
		s := &metricsEndpoint{metrics: prom.New(h.Clock.Now), at: at, scope: scope, net: h.Net, log: h.Log}
		s.metrics.Agent = g.Agent
		s.http = web.NewServer(s.metrics.Handler(), web.ServerConfig{Clock: h.Clock, Log: h.Log})
		g.endpoints = append(g.endpoints, s)
		return s
	}
	s := g.endpoints[i]
	s.mu.Lock()
	defer s.mu.Unlock()
	if scope > s.scope && s.users == 0 {
		s.at, s.scope = at, scope
	}
	return s
}

// acquire registers a user of the endpoint, which is served until all users have released it.
func (s *metricsEndpoint) acquire() (release func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.users++; s.users == 1 {
		ctx, stop := context.WithCancel(context.Background())
		s.stop, s.ended = stop, make(chan struct{})
		ln, err := s.at.listen(ctx, s.net, s.log)
		go func() {
			defer close(s.ended)
			s.serve(ctx, ln, err)
		}()
	}
	return s.release
}

func (s *metricsEndpoint) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.users--; s.users == 0 {
		s.stop()
		<-s.ended
	}
}

// metricsRetryInterval is the time between attempts to listen on the address.
const metricsRetryInterval = 5 * time.Second

// serve serves metrics, given the result of a first attempt to listen. It retries while the
// address is in use.
func (s *metricsEndpoint) serve(ctx context.Context, ln net.Listener, err error) {
	if errors.Is(err, host.ErrAddrInUse) {
		s.log.Warn("prometheus_port is in use by another process; this process's metrics are unavailable until it is free. "+
			"Daemons that run as separate processes each need a prometheus_port in their own section", "addr", s.at.addr())
	}
	for errors.Is(err, host.ErrAddrInUse) {
		if host.Sleep(ctx, metricsRetryInterval) != nil {
			return
		}
		ln, err = s.at.listen(ctx, s.net, s.log)
	}
	if err == nil {
		s.log.Info("serving metrics at /metrics", "addr", ln.Addr().String())
		err = s.http.Serve(ctx, ln)
	}
	if err != nil && ctx.Err() == nil {
		s.log.Error("cannot serve metrics", "error", err)
	}
}
