// Package ceilometer is the filter of ceilometermiddleware. For each client request to an
// account, container or object it sends OpenStack's telemetry service a notification with the
// bytes received and sent. The notification is queued when the response body is closed.
//
// Sub-requests are not reported. S3 requests, copies and the segments of large objects are
// therefore counted only if the filter precedes s3api, copy, slo and dlo.
//
// # RabbitMQ
//
// These options of [oslo_messaging_rabbit] apply, and the others are ignored. They are read from
// the URL's query, extra_config_dirs, extra_config_files and the proxy's own file, in this order of
// precedence.
//
//   - TLS: ssl, ssl_ca_file, ssl_cert_file, ssl_key_file, ssl_enforce_hostname_verification,
//     rabbit_login_method = EXTERNAL
//   - the exchange and the queue; use the consumer's values: amqp_durable_queues, amqp_auto_delete,
//     rabbit_ha_queues, rabbit_quorum_queue, rabbit_quorum_delivery_limit,
//     rabbit_quorum_max_memory_length, rabbit_quorum_max_memory_bytes
//
// At shutdown the filter keeps sending for up to 3 seconds.
//
// # Differences from ceilometermiddleware
//
//   - Events of S3 requests have the Keystone user and project, so ignore_projects applies to them.
//     Uploads to versioned containers are reported.
//   - S3 requests that fail authentication, or are rejected before it, are not reported, because
//     their account is unknown.
//   - In front of authtoken, the filter discards identity headers that a client sends.
//   - If Keystone is unavailable, the proxy starts anyway. It reports the requests of projects that
//     ignore_projects lists by name until it can look them up.
//   - The host name in RabbitMQ's certificate is verified unless ssl_enforce_hostname_verification
//     is false.
//   - An exchange or queue that exists with other properties is used, with a warning.
//   - RabbitMQ is the only transport. The driver log writes to the proxy's log at level INFO.
package ceilometer

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"apus/impl/client/oslomessaging"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/middleware"
	"apus/impl/middleware/authtoken/identity"
	"apus/impl/web"
)

type filter struct {
	clock    host.Clock
	notifier *oslomessaging.Notifier
	ignored  *ignoredProjects
	prefix   string // of account names; empty or ending in an underscore
	headers  []metadataHeader
	// beforeAuth is set if requests arrive with the identity headers that their client has sent.
	beforeAuth bool
	// forgeable is set if no filter replaces those headers, so that events must not use them.
	forgeable bool
}

// metadataHeader is a request header, and the key under which events have its value.
type metadataHeader struct{ name, key string }

const (
	defaultQueueSize = 1000
	// maxQueueSize takes the place of an unlimited queue.
	maxQueueSize = 100_000
)

var _ middleware.Constructor = New

// New reads metadata_headers, reseller_prefix, ignore_projects, nonblocking_notify,
// send_queue_size, trust_identity_headers, and the options of oslomessaging.ReadConfig and keystone.ReadConfig.
func New(env *middleware.Env, opts *config.Section) (web.Filter, error) {
	f := &filter{clock: env.Host.Clock, prefix: opts.String("reseller_prefix", "AUTH_"), beforeAuth: slices.Contains(env.After, "authtoken")}
	if f.prefix != "" && !strings.HasSuffix(f.prefix, "_") {
		f.prefix += "_"
	}
	inPipeline := func(name string) bool { return slices.Contains(env.Before, name) || slices.Contains(env.After, name) }
	f.forgeable = !opts.Bool("trust_identity_headers", false) && !inPipeline("authtoken") && (inPipeline("s3token") || inPipeline("tempauth"))
	for _, name := range opts.List("metadata_headers") {
		key := "http_header_" + strings.ToLower(strings.ReplaceAll(name, "-", "_"))
		f.headers = append(f.headers, metadataHeader{strings.ReplaceAll(name, "_", "-"), key})
	}
	cfg, err := oslomessaging.ReadConfig(env.Host.FS, opts)
	if err != nil {
		return nil, err
	}
	cfg.PublisherID, cfg.Scope, cfg.QueueSize = "ceilometermiddleware", "ceilometer", readQueueSize(opts)
	if f.ignored, err = readIgnoredProjects(env.Host, opts); err != nil {
		return nil, err
	}
	if cfg.Driver == oslomessaging.DriverNoop {
		return func(next web.Handler) web.Handler { return next }, nil
	}
	if f.notifier, err = oslomessaging.New(env.Host, env.Events, cfg); err != nil {
		return nil, err
	}
	env.Lifecycle.OnStart(f.notifier.Start)
	env.Lifecycle.OnStop(f.notifier.Stop)
	f.ignored.resolveAtStart(env.Lifecycle)
	return func(next web.Handler) web.Handler {
		return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response { return f.serve(ctx, req, next) })
	}, nil
}

// readQueueSize returns the size of the queue. Without nonblocking_notify, Python makes requests
// wait rather than drop an event. Requests never wait here, so the default is then the maximum.
func readQueueSize(opts *config.Section) int {
	var size int64
	if opts.Bool("nonblocking_notify", false) {
		size = defaultQueueSize
	}
	if size = opts.Int("send_queue_size", size, 0, 1<<62); size > maxQueueSize {
		opts.Doubt("send_queue_size", "100000, the maximum")
	}
	return int(min(cmp.Or(size, maxQueueSize), maxQueueSize))
}

func (f *filter) serve(ctx context.Context, req *web.Request, next web.Handler) *web.Response {
	if !req.Metered() {
		return next.Serve(ctx, req)
	}
	if f.beforeAuth {
		// Some requests never reach authtoken. Their clients must not choose who is billed.
		identity.Strip(req.Header)
	}
	m := &meter{filter: f, req: req, method: req.Method, path: req.Path}
	if req.Body != web.Reader(http.NoBody) { // handlers compare the body with http.NoBody
		req.Body = &requestBody{req.Body, m}
	}
	var resp *web.Response
	defer func() {
		if resp == nil { // panicking; an outer filter sends the response
			m.report("failure")
		}
	}()
	resp = next.Serve(ctx, req)
	resp.Body = m.wrap(resp.Body)
	return resp
}
