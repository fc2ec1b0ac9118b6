package daemon

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"apus/impl/account"
	"apus/impl/client/tlsconfig"
	"apus/impl/config"
	"apus/impl/container"
	"apus/impl/host"
	"apus/impl/middleware"
	"apus/impl/middleware/all"
	"apus/impl/middleware/apicheck"
	"apus/impl/object"
	"apus/impl/proxy"
	"apus/impl/storage/health"
	"apus/impl/storage/voterindex"
	"apus/impl/swift"
	"apus/impl/web"
)

// app is the innermost handler of a pipeline. Close waits for its background work.
type app interface {
	web.Handler
	Close(ctx context.Context) error
}

// server serves HTTP on one address, or on the ports in the rings.
type server struct {
	env   *buildEnv
	at    listenConfig
	bound net.Listener // set by Bind
	ports *ringPorts   // if nil, the server listens on at
	port  int          // on which the server listens, once it is ready
	app   app
	http  *web.Server
	// console is nil unless the server is a proxy with a console.
	console *consoleServer
}

// defaultClientTimeout is how long a client may stall.
const defaultClientTimeout = 60 * time.Second

var errServerOnce = errors.New("a server cannot run a single pass; run it without once")

func (s *server) once(context.Context) error { return errServerOnce }

// recoverer is an app that must complete crash recovery before serving requests. It logs
// failures, and retries when the device is next used.
type recoverer interface {
	Recover(ctx context.Context)
}

// bind listens now if the port is privileged.
func (s *server) bind(ctx context.Context) (err error) {
	if s.ports == nil && s.at.privileged() {
		s.bound, err = s.at.listen(ctx, s.env.host.Net, s.env.log)
	}
	return err
}

func (s *server) run(ctx context.Context, ready chan<- struct{}, finish <-chan struct{}) error {
	if r, ok := s.app.(recoverer); ok {
		r.Recover(ctx)
	}
	defer s.env.keepLabels(ctx)()
	defer s.env.followRelinkOrders(ctx)()
	var err error
	if s.ports != nil {
		err = s.ports.serve(ctx, ready, finish)
	} else {
		err = s.serve(ctx, ready, finish)
	}
	// The request context is canceled by now. The app's background work is bounded by its own
	// timeouts.
	return errors.Join(err, s.app.Close(context.WithoutCancel(ctx)))
}

func (s *server) serve(ctx context.Context, ready chan<- struct{}, finish <-chan struct{}) error {
	ln := s.bound
	if ln == nil {
		var err error
		waiting, stop := cancelAfterClose(ctx, finish, 0)
		defer stop()
		if ln, err = s.at.listen(waiting, s.env.host.Net, s.env.log); err != nil {
			return unlessStopped(waiting, err)
		}
	}
	if addr, ok := ln.Addr().(*net.TCPAddr); ok {
		s.port = addr.Port
	}
	defer s.startConsole(ctx, finish)()
	close(ready)
	s.env.log.Info("listening", "addr", ln.Addr().String())
	return s.http.ServeUntil(ctx, ln, finish)
}

// defaultPorts are the default ports of Swift's servers.
var defaultPorts = map[Kind]int64{ProxyServer: 8080, ObjectServer: 6200, ContainerServer: 6201, AccountServer: 6202}

// ListensAt returns the address of a server, given its own section.
func ListensAt(kind Kind, own *config.Section) (ip string, port int64) {
	return own.String("bind_ip", "0.0.0.0"), own.Int("bind_port", defaultPorts[kind], 0, 65535)
}

func buildServer(p *buildEnv) (worker, error) {
	filters, last, err := p.conf.Pipeline()
	if err != nil {
		return nil, err
	}
	if p.kind == ProxyServer {
		filters = addMandatoryFilters(filters, p.conf.Section("filter:mandatory"))
	}
	a, handler, err := buildPipeline(p, filters, last)
	if err != nil {
		return nil, err
	}
	if p.guard != nil {
		handler = p.guard.Wrap(handler)
	}
	direct := handler
	if p.front != nil {
		handler = p.front(p.host, p.kind, handler)
	}
	for _, filter := range p.outermost {
		handler, direct = filter(handler), filter(direct)
	}
	cfg, err := serverConfig(p)
	if err != nil {
		return nil, err
	}
	ip, port := ListensAt(p.kind, p.own)
	if proxyApp, ok := a.(*proxy.Server); ok {
		proxyApp.Announce(health.ProxyHeader, p.describeProxy(port))
	}
	s := &server{env: p, app: a, at: readListenConfig(p.own, ip, port)}
	if p.kind == ProxyServer {
		if handler, err = s.addConsole(filters, direct, handler, cfg); err != nil {
			return nil, err
		}
	}
	s.http = web.NewServer(handler, cfg)
	if p.kind == ObjectServer {
		s.ports = readPorts(s)
	}
	return s, nil
}

// buildPipeline builds the app named last in a pipeline, and the filters around it. It returns
// the app and the outermost handler.
func buildPipeline(p *buildEnv, filters []config.Part, last config.Part) (app, web.Handler, error) {
	env := &middleware.Env{
		Host: p.host, Swift: p.swift, Info: middleware.NewCapabilities(), Events: p.events, Rings: p.rings, App: last.Options,
		Lifecycle: p.filters, Risks: p.risks(), WrapServer: func(f web.Filter) { p.outermost = append(p.outermost, f) },
	}
	a, err := buildApp(p, last, env.Info)
	if err != nil {
		return nil, nil, err
	}
	var handler web.Handler = a
	if p.kind != ProxyServer { // inside the filters, so that recon learns of the proxies that are refused
		handler = refuseOtherHashes(p.swift.Hasher, p.log, a)
	}
	if a, ok := a.(interface{ VoterCache() *voterindex.Cache }); ok {
		env.Voters = a.VoterCache()
	}
	env.Proxy = handler
	handler, err = wrap(p, env, filters, handler)
	if err != nil {
		return nil, nil, err
	}
	if a, ok := a.(interface {
		Prepare(next web.Handler) web.Handler
	}); ok {
		handler = a.Prepare(handler)
	}
	return a, handler, nil
}

// serverConfig reads the server's connection options. Unlike in Swift, the number of clients
// is unlimited unless max_clients is set, because idle connections are cheap and proxies keep
// theirs open. Idle connections may use at most half of the process's file descriptors.
func serverConfig(p *buildEnv) (web.ServerConfig, error) {
	own, limits := p.own, p.swift.Limits
	clients := own.Seconds("client_timeout", defaultClientTimeout)
	cfg := web.ServerConfig{
		ClientTimeout:        clients,
		IdleTimeout:          keepAlive(own, clients),
		NewConnGrace:         p.newConnGrace,
		DrainTimeout:         p.drainTimeout,
		MaxLine:              limits.MaxHeaderSize,
		MaxHeaders:           limits.MaxMetaCount + otherHeaders + max(limits.ExtraHeaderCount, 0),
		MaxClients:           int(own.Int("max_clients", 0, 1, 1<<20)),
		RequireProxyProtocol: own.Bool("require_proxy_protocol", false),
		Clock:                p.host.Clock,
		Log:                  p.log,
	}
	if p.kind != ProxyServer {
		cfg.MaxHeaders += backendHeaders
		cfg.MaxHeaderBytes = max(web.DefaultMaxHeaderBytes, limits.MaxMetaCount*encryptedItemSize)
	}
	cfg.Splicer, _ = p.host.Net.(host.Splicer)
	if system, ok := p.host.Net.(interface{ Descriptors() int }); ok {
		cfg.Crowd = system.Descriptors() / 2
	}
	if cfg.TLS = new(web.TLSHooks); p.identity != nil && p.kind != ProxyServer {
		cfg.TLS.Listener = func(ln net.Listener) net.Listener {
			return p.identity.Listener(ln, p.swift.NodeTLS.Mode < config.TLSRequire)
		}
	}
	file := own.String("cert_file", "")
	if file == "" {
		return cfg, nil
	}
	key := own.String("key_file", file)
	pair, err := tlsconfig.NewReloader(p.host, func() (*tls.Certificate, error) { return tlsconfig.LoadPair(p.host.FS, file, key) })
	if err != nil {
		own.Fail("cert_file", "and key_file are not a valid certificate and key pair: "+err.Error())
		return cfg, nil
	}
	cfg.TLS.GetCertificate = pair.Get
	return cfg, nil
}

// keepAlive returns how long a connection may wait for a request: keepalive_timeout or, if
// that is unset or empty, the client timeout. A configured 0 is returned as -1.
func keepAlive(own *config.Section, clients time.Duration) time.Duration {
	const key = "keepalive_timeout"
	if strings.TrimSpace(own.String(key, "")) == "" {
		return clients
	}
	if d := own.Seconds(key, clients); d > 0 {
		return d
	}
	return -1
}

// otherHeaders is the number of headers that a request may have in addition to metadata.
const otherHeaders = 36

// backendHeaders is the number of further headers that a storage server accepts. The proxy and its
// filters add them to a client's, for container updates, S3, erasure coding and encryption.
const backendHeaders = 64

// encryptedItemSize is the size in bytes of the header for a small item of encrypted metadata.
const encryptedItemSize = 256

// buildApp builds the app named last in the pipeline, which must match the daemon's kind.
func buildApp(p *buildEnv, last config.Part, info *middleware.Capabilities) (app, error) {
	if want := string(p.kind[:len(p.kind)-len("-server")]); last.Use != want {
		return nil, swift.E("daemon.New", p.conf.Path, swift.Invalid,
			fmt.Errorf("[app:%s] use = egg:swift#%s: %s needs egg:swift#%s", last.Name, last.Use, p.kind, want))
	}
	switch p.kind {
	case ProxyServer:
		return proxy.New(p.host, p.swift, p.rings, last.Options, info, p.events)
	case AccountServer:
		return account.New(p.host, p.swift, last.Options, p.events)
	case ContainerServer:
		return container.New(p.host, p.swift, last.Options, p.events)
	default:
		return object.New(p.host, p.swift, last.Options, p.events)
	}
}

// mandatory lists the filters that Swift's proxy inserts if the pipeline omits them. Each goes
// after the first occurrence of every filter in its after list. The exception is gatekeeper,
// which hides backend headers from clients: it goes after catch_errors only if that is first
// in the pipeline.
var mandatory = []struct {
	use   string
	after []string
}{
	{"catch_errors", nil},
	{"gatekeeper", []string{"catch_errors"}},
	{"listing_formats", []string{"catch_errors", "gatekeeper", "proxy_logging", "memcache"}},
	{"copy", []string{"staticweb", "tempauth", "keystoneauth", "iam", "catch_errors", "gatekeeper", "proxy_logging"}},
	{"dlo", []string{"copy", "staticweb", "tempauth", "keystoneauth", "iam", "catch_errors", "gatekeeper", "proxy_logging"}},
	{"versioned_writes", []string{
		"slo", "dlo", "copy", "staticweb", "tempauth", "keystoneauth", "iam", "catch_errors", "gatekeeper", "proxy_logging",
	}},
}

// addMandatoryFilters adds the mandatory filters to a proxy's pipeline, innermost first.
func addMandatoryFilters(filters []config.Part, empty *config.Section) []config.Part {
	for _, m := range slices.Backward(mandatory) {
		if indexOf(filters, m.use) >= 0 {
			continue
		}
		at := 0
		for _, use := range m.after {
			at = max(at, indexOf(beforeEncryption(filters), use)+1)
		}
		if m.use == "gatekeeper" && at > 1 {
			at = 0
		}
		part := config.Part{Name: m.use, Use: m.use, Options: empty}
		filters = slices.Insert(slices.Clone(filters), at, part)
	}
	return filters
}

// optionPrefix returns the optional prefix of a filter's metrics and log options.
func optionPrefix(use string) string {
	if use == "proxy_logging" {
		return "access_"
	}
	return ""
}

// indexOf returns the index of a filter's first occurrence, or -1.
func indexOf(filters []config.Part, use string) int {
	return slices.IndexFunc(filters, func(f config.Part) bool { return f.Use == use })
}

// wrap builds the filters around the app, innermost first.
func wrap(p *buildEnv, env *middleware.Env, filters []config.Part, inner web.Handler) (web.Handler, error) {
	registry := all.Registry()
	var unknown []error
	for _, f := range filters {
		if err := checkFilterExists(p.conf, f); err != nil {
			unknown = append(unknown, err)
		}
	}
	if len(unknown) > 0 {
		return nil, errors.Join(unknown...)
	}
	if err := checkEncryptionOrder(filters); err != nil {
		return nil, swift.E("daemon.New", p.conf.Path, swift.Invalid, err)
	}
	filters, moved := authorizeFirst(filters)
	if len(moved) > 0 {
		p.log.Warn("filters that depend on authorization run after the auth filters; list them there in the pipeline",
			"filters", strings.Join(moved, " "))
	}
	filters = copyBeforeQuotas(filters)
	var uses []string
	for _, f := range filters {
		uses = append(uses, f.Use)
	}
	p.advice = slices.Concat(p.advice, pipelineAdvice(p.conf.Path, uses), anonymousAccountAdvice(p.conf.Path, filters))
	handler, checkAt := inner, apiCheckIndex(filters)
	p.services = &services{}
	if p.journalsWrites {
		handler = p.services.addJournal(env, handler)
	}
	for i, f := range slices.Backward(filters) {
		own := *env
		own.Before, own.After = uses[:i], uses[i+1:]
		own.Host = withLog(p.filterHost, f.Options, optionPrefix(f.Use), p.kind)
		own.Events = p.metrics.Section(f.Options, optionPrefix(f.Use))
		filter, err := registry[f.Use](&own, f.Options)
		if err != nil {
			return nil, swift.E("daemon.New", "[filter:"+f.Name+"]", swift.Other, err)
		}
		if p.between != nil {
			handler = p.between(p.host, p.kind, handler)
		}
		handler = p.services.add(f.Use, &own, filter(handler))
		if i == checkAt {
			handler = apicheck.New(env.Info)(handler)
		}
	}
	p.services.connect(p.targetsAccount)
	return handler, nil
}
