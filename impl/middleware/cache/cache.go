// Package cache is the memcache filter ([filter:cache]). It attaches to every request the
// cache in which other filters and the proxy keep tokens and container info.
//
// memcache_backend = memcached (the default) uses Swift's memcached servers. Its options are
// memcache_servers, memcache_max_connections, connect_timeout, io_timeout, pool_timeout,
// tries, error_suppression_limit and _interval, item_size_warning_threshold, and tls_enabled
// with tls_cafile, tls_certfile and tls_keyfile. They are set in the filter's section or in
// [memcache] of <swift_dir>/memcache.conf. That file is ignored if the filter's section sets
// both the servers and the connection limit.
//
// memcache_backend = local, which is specific to apus, keeps up to memcache_local_max_bytes
// (64 MiB) of entries in the process. It suits a cluster with a single proxy.
package cache

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path"

	"apus/impl/client/memcache"
	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/web"
)

const (
	backendOption   = "memcache_backend"
	defaultServer   = "127.0.0.1:11211"
	defaultMaxBytes = 64 << 20
	// defaultErrorLimit matches Swift's default.
	defaultErrorLimit = 10
)

var _ middleware.Constructor = New

// New reads memcache_backend and the options of that backend.
func New(env *middleware.Env, opts *config.Section) (web.Filter, error) {
	var c web.Cache
	maxBytes := opts.Int("memcache_local_max_bytes", defaultMaxBytes, 1<<10, 1<<40)
	switch backend := opts.String(backendOption, "memcached"); backend {
	case "local":
		c = memcache.NewLocal(maxBytes, env.Host.Clock)
	case "memcached":
		cfg, err := clientConfig(env, opts)
		if err != nil {
			return nil, err
		}
		if c, err = memcache.NewClient(env.Host.Net, env.Host.Clock, cfg); err != nil {
			return nil, fmt.Errorf("[%s]: %w", opts.Name, err)
		}
	default:
		opts.Fail(backendOption, "must be memcached or local")
	}
	return func(next web.Handler) web.Handler {
		return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
			req.Meta.Cache = c
			return next.Serve(ctx, req)
		})
	}, nil
}

// clientConfig reads each option from the filter's section, falling back to memcache.conf.
func clientConfig(env *middleware.Env, opts *config.Section) (memcache.ClientConfig, error) {
	file, err := memcacheConf(env, opts)
	if err != nil {
		return memcache.ClientConfig{}, err
	}
	o := &layered{opts, file.Section("memcache")}
	cfg := memcache.ClientConfig{
		Servers:        config.SplitList(cmp.Or(o.string("memcache_servers", ""), defaultServer)),
		ConnectTimeout: o.sectionFor("connect_timeout").Seconds("connect_timeout", 0),
		IOTimeout:      o.sectionFor("io_timeout").Seconds("io_timeout", 0),
		PoolTimeout:    o.sectionFor("pool_timeout").Seconds("pool_timeout", 0),
		ErrorInterval:  o.sectionFor("error_suppression_interval").Seconds("error_suppression_interval", 0),
		Tries:          int(o.sectionFor("tries").Int("tries", 0, 0, math.MaxInt)),
		MaxConns:       int(min(cmp.Or(maxConns(opts), max(o.file.LenientInt(maxConnsOption, 0), 0)), maxConnsCap)),
		ErrorLimit:     int(o.sectionFor("error_suppression_limit").Float("error_suppression_limit", defaultErrorLimit, 0, 1e6)),
		LargeValue:     int(o.sectionFor("item_size_warning_threshold").Int("item_size_warning_threshold", -1, -1, 1<<30)),
		Log:            env.Host.Log,
		Events:         env.Events,
	}
	if v, ok := o.sectionFor("error_suppression_interval").Lookup("error_suppression_interval"); ok && cfg.ErrorInterval == 0 && v != "" {
		cfg.ErrorInterval = -1 // an explicit zero disables error suppression
	}
	if cfg.ErrorLimit == 0 {
		cfg.ErrorLimit = -1 // suppress on the first error
	}
	if cfg.TLS, err = tlsConfig(env.Host, o); err != nil {
		return cfg, err
	}
	advice := file.Advice("memcache")
	if !file.Has("memcache") && len(file.Sections()) > 0 {
		advice = append(advice, file.Path+" has no section [memcache], so the file is ignored")
	}
	for _, line := range advice {
		env.Host.Log.Warn(line)
	}
	return cfg, file.Err()
}

const (
	maxConnsOption = "memcache_max_connections"
	// maxConnsCap caps the configured number of connections per server.
	maxConnsCap = 10000
)

// maxConns returns the connection limit in the filter's section, or 0 if it has no valid one.
func maxConns(opts *config.Section) int64 {
	n := opts.LenientInt("max_connections", 0)
	if opts.String(maxConnsOption, "") != "" {
		n = opts.LenientInt(maxConnsOption, 0)
	}
	return max(n, 0)
}

// memcacheConf returns the parsed memcache.conf, or an empty file if it is missing or not
// needed.
func memcacheConf(env *middleware.Env, opts *config.Section) (*config.File, error) {
	name := path.Join(opts.SwiftDir(), "memcache.conf")
	if opts.String("memcache_servers", "") != "" && maxConns(opts) > 0 {
		return config.Parse("", name)
	}
	file, err := config.Load(env.Host.FS, name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return config.Parse("", name)
	case err != nil:
		return nil, err
	}
	return file.Plain(), nil
}

// layered is the filter's section with memcache.conf as a fallback.
type layered struct{ opts, file *config.Section }

func (l *layered) sectionFor(key string) *config.Section {
	l.file.Lookup(key) // mark the key as known, so that an overridden option is not reported as unknown
	if v, ok := l.opts.Lookup(key); ok && v != "" {
		return l.opts
	}
	return l.file
}

func (l *layered) string(key, def string) string { return l.sectionFor(key).String(key, def) }
