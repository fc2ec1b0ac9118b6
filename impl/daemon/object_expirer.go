package daemon

import (
	"context"
	"errors"
	"fmt"
	"path"

	"golang.org/x/sync/errgroup"

	"apus/impl/bucket"
	"apus/impl/client/internalclient"
	"apus/impl/multipart/collector"
	"apus/impl/object/expirer"
	"apus/impl/telemetry/recon"
	"apus/impl/versioning"
)

// lifecycleConf is the pipeline in which the s3api filter applies lifecycle rules. Its
// placeholder is "cache" if the cluster has one.
const lifecycleConf = `[pipeline:main]
pipeline = catch_errors proxy-logging %s s3api slo versioned_writes symlink proxy-server
[app:proxy-server]
use = egg:swift#proxy
account_autocreate = true
[filter:s3api]
use = egg:swift#s3api
[filter:slo]
use = egg:swift#slo
[filter:versioned_writes]
use = egg:swift#versioned_writes
allow_object_versioning = true
[filter:symlink]
use = egg:swift#symlink
[filter:cache]
use = egg:swift#memcache
[filter:proxy-logging]
use = egg:swift#proxy_logging
[filter:catch_errors]
use = egg:swift#catch_errors
`

func buildObjectExpirer(p *buildEnv) (worker, error) {
	p.journalsWrites = true
	client, proxy, err := p.internalClient(expirer.Agent)
	if p.journalsWrites = false; err != nil {
		return nil, err
	}
	x, err := expirer.New(p.host, p.swift, p.own, p.rings, client, p.events)
	if err != nil {
		return nil, err
	}
	if x.HasLifecycles() {
		client, second, err := p.lifecycleClient()
		if err != nil {
			return nil, err
		}
		x.EnableLifecycles(client)
		proxy = appPair{proxy, second}
	}
	r := newReporter(p)
	x.Report = func(s expirer.Stats) {
		r.put(recon.ObjectFile, map[string]any{
			"object_expiration_pass": s.Elapsed.Seconds(), "expired_last_pass": s.Objects,
		})
	}
	store, cfg := collector.NewStore(client, p.host.Clock, p.swift.Policies), collector.ReadConfig(p.own)
	cfg.InUse = p.uploadInUse
	buckets := bucket.NewApplier(store.Proxy, p.swift, p.host.Clock)
	passes := concurrent{x, versioning.NewCollector(p.host, p.swift, store.Proxy, buckets, p.own)}
	if !x.Dequeues() {
		return withProxy{background{x}, proxy}, nil
	} else if cfg.Interval > 0 {
		store.FinishWrites = versioning.Finisher(store.Proxy, p.swift.Policies, p.host.Clock)
		passes = append(passes, collector.New(p.host, store, cfg))
	}
	return withProxy{background{passes}, proxy}, nil
}

// concurrent runs the object-expirer's own passes beside those of its collectors.
type concurrent []interface {
	Once(context.Context) error
	Run(context.Context) error
}

func (c concurrent) Once(ctx context.Context) (err error) {
	for _, d := range c {
		err = errors.Join(err, d.Once(ctx))
	}
	return err
}

func (c concurrent) Run(ctx context.Context) error {
	var g errgroup.Group
	for _, d := range c[1:] {
		g.Go(func() error { return d.Run(ctx) })
	}
	return errors.Join(c[0].Run(ctx), g.Wait())
}

// lifecycleClient returns a client with lifecycleConf, which has the encryption and the log level of
// the daemon's internal client.
func (p *buildEnv) lifecycleClient() (*internalclient.Client, app, error) {
	internal, err := p.internalConf()
	if err != nil {
		return nil, nil, err
	}
	filters, _, err := internal.Pipeline()
	if err != nil {
		return nil, nil, err
	}
	dir, cache := p.own.SwiftDir(), ""
	if _, err := p.host.FS.Stat(path.Join(dir, "memcache.conf")); err == nil {
		cache = "cache"
	}
	file, err := p.builtInConf(fmt.Sprintf(lifecycleConf, cache), "the built-in pipeline for lifecycle rules")
	if err != nil {
		return nil, nil, err
	}
	if level, ok := internal.Section("DEFAULT").Lookup("log_level"); ok {
		file.Section("DEFAULT").Set("log_level", level)
	}
	return p.newInternalClient(file, expirer.Agent, encryptionFilters(filters)...)
}

// appPair is two proxies that are closed together.
type appPair struct {
	app
	second app
}

func (b appPair) Close(ctx context.Context) error {
	return errors.Join(b.app.Close(ctx), b.second.Close(ctx))
}
