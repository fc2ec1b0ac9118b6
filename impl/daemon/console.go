package daemon

import (
	"context"
	"errors"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/iam"
	"apus/impl/policy"
	"apus/impl/web"
)

// ConsoleSection is the section of proxy-server.conf that configures the web console.
const ConsoleSection = "console"

// ConsoleCookie is in the name of each cookie of a console.
const ConsoleCookie = "apus_console_"

// withoutConsoleCookies hides a console's cookies from the APIs of a proxy, whether or not it is that proxy's console. Browsers send them
// to every port of the host, and S3 echoes the signed headers of a wrong signature, so a stored page could otherwise read them.
func withoutConsoleCookies(next web.Handler) web.Handler {
	return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		if slices.ContainsFunc(req.Header["Cookie"], func(line string) bool { return strings.Contains(line, ConsoleCookie) }) {
			delete(req.Header, "Cookie")
		}
		return next.Serve(ctx, req)
	})
}

// ConsoleOptions are the options of ConsoleSection. The proxy reads them, so that a check of its configuration needs no console.
type ConsoleOptions struct {
	Endpoint, AdminAccount string
	SessionLife            time.Duration
	// The others are for OIDC, which is off without an Issuer.
	Issuer, ClientID, ClientSecret, RoleARN, CAFile string
	Scopes                                          []string
}

func readConsoleOptions(opts *config.Section) ConsoleOptions {
	o := ConsoleOptions{
		Endpoint: strings.TrimSuffix(opts.String("endpoint", ""), "/"), AdminAccount: opts.String("admin_account", ""), SessionLife: opts.Seconds("session_life", 12*time.Hour),
		Issuer: opts.String("oidc_issuer", ""), ClientID: opts.String("oidc_client_id", ""), ClientSecret: opts.String("oidc_client_secret", ""),
		RoleARN: opts.String("oidc_role_arn", ""), CAFile: opts.String("oidc_cafile", ""), Scopes: opts.List("oidc_scopes", "openid", "profile", "email"),
	}
	if o.Endpoint != "" && !IsServerURL(o.Endpoint) {
		opts.Fail("endpoint", "must be a URL without a path, such as https://storage.example.com")
	}
	if o.Issuer != "" && (o.RoleARN == "" || o.ClientID == "") {
		opts.Fail("oidc_issuer", "needs oidc_client_id and oidc_role_arn")
	}
	return o
}

// IsServerURL reports whether text is a URL with only a scheme of HTTP and a host.
func IsServerURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && u.Host != "" && (u.Scheme == "http" || u.Scheme == "https") && strings.TrimSuffix(text, "/") == u.Scheme+"://"+u.Host
}

// ConsoleEnv is what a web console gets of its proxy.
type ConsoleEnv struct {
	Host     *host.Host
	Options  ConsoleOptions
	SwiftDir string
	Policies *policy.Set
	// Proxy serves requests as if they had arrived at the proxy's port, which Port returns.
	Proxy web.Handler
	Port  func() int
	// S3 holds the options of the s3api filter.
	S3 *config.Section
}

// Console is a web console.
type Console interface {
	web.Handler
	// Operations holds the actions on the cluster that the console's pages call through the proxy's IAM API.
	iam.Operations
	// Observe wraps the handler of the proxy's clients.
	Observe(next web.Handler) web.Handler
}

// consoleServer serves a console, with the proxy's certificate.
type consoleServer struct {
	at   listenConfig
	http *web.Server
	port atomic.Int64
}

// addConsole gives a proxy a console if it has an address for one, and returns the handler for the proxy's clients.
func (s *server) addConsole(filters []config.Part, direct, forClients web.Handler, cfg web.ServerConfig) (web.Handler, error) {
	p, forClients := s.env, withoutConsoleCookies(forClients)
	opts := p.conf.Section(ConsoleSection)
	address := opts.String("address", "")
	if p.consoleAddress != "" {
		address = p.consoleAddress
	}
	if address == "" {
		return forClients, nil
	}
	ip, portText, err := net.SplitHostPort(address)
	port, portErr := strconv.ParseUint(portText, 10, 16)
	if err != nil || portErr != nil {
		opts.Fail("address", "must be [IP]:PORT, such as :8081")
		return forClients, nil
	}
	env := ConsoleEnv{
		Host: p.host, Options: readConsoleOptions(opts), SwiftDir: p.own.SwiftDir(), Policies: p.swift.Policies,
		Proxy: direct, Port: func() int { return s.port },
	}
	hasIAM := false
	for _, f := range filters {
		if hasIAM = hasIAM || f.Use == "iam"; f.Use == "s3api" {
			env.S3 = f.Options
		}
	}
	if !hasIAM || env.S3 == nil {
		return nil, errors.New("the console needs the filters s3api and iam in the pipeline; add them, or remove its address")
	} else if p.newConsole == nil {
		return forClients, nil
	}
	console, err := p.newConsole(env)
	if err != nil {
		return nil, err
	}
	p.services.iam.AddOperations(console)
	s.console = &consoleServer{at: readListenConfig(p.own, ip, int64(port)), http: web.NewServer(console, cfg)}
	return console.Observe(forClients), nil
}

// consoleRetryInterval is the time between attempts to open the console's port.
const consoleRetryInterval = time.Second

// startConsole starts the console, if there is one. stop ends it, and waits for that. The proxy and the other daemons
// of its process must not depend on the console, so a port that cannot be opened is retried in the background.
func (s *server) startConsole(ctx context.Context, finish <-chan struct{}) (stop func()) {
	if s.console == nil {
		return func() {}
	}
	ln, err := s.listenForConsole()
	if err != nil {
		s.env.log.Error("cannot open the console's port; serving without the console until it is free, or address in [console] is changed", "error", err)
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		waiting, stopWaiting := cancelAfterClose(ctx, finish, 0)
		defer stopWaiting()
		for ; err != nil; ln, err = s.listenForConsole() {
			if host.Sleep(waiting, consoleRetryInterval) != nil {
				return
			}
		}
		if err := s.console.http.ServeUntil(ctx, ln, finish); err != nil {
			s.env.log.Error("cannot serve the console", "error", err)
		}
	}()
	return func() { cancel(); <-done }
}

// listenForConsole makes one attempt.
func (s *server) listenForConsole() (net.Listener, error) {
	ln, err := s.console.at.listenOnce(s.env.host.Net)
	if err != nil {
		return nil, err
	}
	if addr, ok := ln.Addr().(*net.TCPAddr); ok {
		s.console.port.Store(int64(addr.Port))
	}
	s.env.log.Info("serving the console", "addr", ln.Addr().String())
	return ln, nil
}

// ConsolePort is like Port for a proxy's console. It returns 0 if there is none.
func (d *Daemon) ConsolePort() int {
	if s, ok := d.worker.(*instrumented).worker.(*server); ok && s.console != nil {
		return int(s.console.port.Load())
	}
	return 0
}
