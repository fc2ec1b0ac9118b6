package statsd

import (
	"net/http"
	"strconv"

	"apus/impl/event"
)

// Names holds the information that a sink needs to name metrics.
type Names struct {
	// Daemon is the scope of events that have none: the daemon's log name.
	Daemon string
	// Methods are the client methods that a proxy reports by name. Others are reported as
	// BAD_METHOD.
	Methods []string
	// Policy reports whether a storage policy with the index exists.
	Policy func(index string) bool
}

// DefaultMethods returns the default of log_statsd_valid_http_methods.
func DefaultMethods() []string {
	return []string{"GET", "HEAD", "POST", "PUT", "DELETE", "COPY", "OPTIONS", "UPDATE"}
}

const proxyServer = "proxy-server"

// Sink returns an event sink that sends metrics, or nil if c is nil.
func (c *Client) Sink(n Names) *event.Sink {
	if c == nil {
		return nil
	}
	l := &listener{c, n, map[string]bool{}}
	for _, m := range n.Methods {
		l.methods[m] = true
	}
	return &event.Sink{
		Request:     l.request,
		Transfer:    l.sendStreamingBytes,
		Quarantine:  func(event.Quarantine) { l.tick("quarantines") },
		AsyncUpdate: l.asyncUpdate,
		ErrorLimit:  l.errorLimit,
		RateLimit:   func(event.RateLimit) { l.tick("backend.ratelimit") },
		Count:       func(e event.Count) { c.count(l.name(e.Scope, e.Name), e.Value, useDefaultRate) },
		Timing:      l.sendTiming,
		Cleaving:    l.sendCleaving,
	}
}

func (l *listener) sendTiming(e event.Timing) {
	rate := e.Rate
	if rate == 0 {
		rate = useDefaultRate
	}
	l.timing(l.name(e.Scope, e.Name), e.Duration, rate)
}

type listener struct {
	*Client
	names   Names
	methods map[string]bool
}

func (l *listener) name(scope, name string) string {
	if scope == "" {
		scope = l.names.Daemon
	}
	if scope == "" {
		return name
	}
	return scope + "." + name
}

func (l *listener) tick(name string) { l.count(l.name("", name), 1, useDefaultRate) }

// asyncUpdate counts an asynchronous update. A delivered update is also counted as unlinked.
func (l *listener) asyncUpdate(e event.AsyncUpdate) {
	if !e.Sent {
		l.tick("async_pendings")
		return
	}
	l.tick("successes")
	l.tick("unlinks")
}

func (l *listener) errorLimit(e event.ErrorLimit) {
	if e.Forced {
		l.tick("error_limiter.forced_limit")
		return
	}
	l.tick("error_limiter.incremented_limit")
}

func (l *listener) request(e event.Request) {
	if e.Server == proxyServer {
		l.sendProxyRequest(e)
		return
	}
	if e.Server == "object-server" {
		l.sendObjectLabelled(e)
	}
	rate, known := storageRate(e.Server, e.Method)
	if !known {
		return
	}
	kind := ".timing"
	if e.Status/100 == 5 {
		kind = ".errors.timing"
	}
	l.timing(l.name("", e.Method+kind), e.Duration, rate)
}

// storageRate returns the sample rate for the timing of a request to a storage server. It
// returns false for a method that the server does not support.
func storageRate(server, method string) (float64, bool) {
	switch method {
	case http.MethodPut, http.MethodGet, http.MethodPost, http.MethodDelete, http.MethodOptions:
		return useDefaultRate, true
	case "UPDATE":
		return useDefaultRate, server == "container-server"
	}
	switch server + " " + method {
	case "account-server HEAD", "account-server REPLICATE":
		return useDefaultRate, true
	case "container-server HEAD", "object-server REPLICATE", "object-server SSYNC":
		return 0.1, true
	case "container-server REPLICATE":
		return 0.01, true
	case "object-server HEAD":
		return 0.8, true
	}
	return 0, false
}

// sendProxyRequest reports a request to a proxy under its resource type, and again under its
// storage policy.
func (l *listener) sendProxyRequest(e event.Request) {
	l.sendProxyLabelled(e)
	method := l.method(e.Method)
	kind := event.SubjectOf(e.Path).Resource
	category := kind
	if category == "" {
		category = e.Source
	}
	if category == "" {
		category = "UNKNOWN"
	}
	l.sendRequestMetrics(e, category, method)
	if l.hasPolicy(kind, e.Policy) {
		l.sendRequestMetrics(e, "object.policy."+e.Policy, method)
	}
}

// method returns m if it is one of the configured methods, and BAD_METHOD otherwise.
func (l *listener) method(m string) string {
	if !l.methods[m] {
		return "BAD_METHOD"
	}
	return m
}

// hasPolicy reports whether the resource is an object in an existing storage policy.
func (l *listener) hasPolicy(resource, policy string) bool {
	return resource == "object" && policy != "" && l.names.Policy != nil && l.names.Policy(policy)
}

func (l *listener) sendRequestMetrics(e event.Request, category, method string) {
	name := func(status int) string { return l.name(proxyServer, category+"."+method+"."+strconv.Itoa(status)) }
	if e.FirstByte > 0 {
		l.timing(name(e.WireStatus)+".first-byte.timing", e.FirstByte, useDefaultRate)
	}
	l.timing(name(e.Status)+".timing", e.Duration, useDefaultRate)
	l.count(name(e.Status)+".xfer", e.BytesIn+e.BytesOut, useDefaultRate)
}
