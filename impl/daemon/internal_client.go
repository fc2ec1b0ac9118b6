package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"time"

	"apus/impl/client/internalclient"
	"apus/impl/config"
	"apus/impl/proxy"
	"apus/impl/swift"
)

// internalConf is the default configuration of internal clients. Its placeholder is
// "cache" if the cluster has one.
const internalConf = `[pipeline:main]
pipeline = catch_errors proxy-logging %s symlink proxy-server
[app:proxy-server]
use = egg:swift#proxy
account_autocreate = true
allow_account_management = true
[filter:symlink]
use = egg:swift#symlink
[filter:cache]
use = egg:swift#memcache
[filter:proxy-logging]
use = egg:swift#proxy_logging
[filter:catch_errors]
use = egg:swift#catch_errors
`

// internalClient returns a client for a daemon that works through an in-process proxy. The app
// must be closed when the daemon exits; see withProxy.
func (p *buildEnv) internalClient(agent string) (*internalclient.Client, app, error) {
	file, err := p.internalConf()
	if err != nil {
		return nil, nil, err
	}
	return p.newInternalClient(file, agent)
}

// newInternalClient builds a client from the pipeline in a file, with the extra filters at its end.
func (p *buildEnv) newInternalClient(file *config.File, agent string, extra ...config.Part) (*internalclient.Client, app, error) {
	filters, last, err := file.Pipeline()
	if err != nil {
		return nil, nil, err
	}
	if indexOf(filters, "gatekeeper") >= 0 {
		return nil, nil, swift.E("daemon.New", file.Path, swift.Invalid, errors.New(
			"the pipeline of an internal client must not have the filter gatekeeper, which strips backend headers from requests"))
	}
	own := *p
	own.kind, own.conf, own.own = ProxyServer, file, last.Options
	own.events = p.metrics.Section(last.Options, "")
	if dir, ok := last.Options.Lookup("swift_dir"); ok {
		own.openRings(dir)
	}
	a, handler, err := buildPipeline(&own, append(filters, extra...), last)
	if err = file.Join(err); err != nil {
		return nil, nil, err
	}
	if file == p.conf {
		p.clientSections = own.sections() // New checks them after the daemon has read its own options
	} else {
		p.advice = append(p.advice, file.Advice(own.sections()...)...)
	}
	a.(*proxy.Server).SetUserAgent(agent)
	return internalclient.New(handler, internalclient.Config{
		UserAgent: agent, Tries: int(p.own.Int("request_tries", 3, 1, 100)), ReplicationNetwork: true,
		Clock: p.host.Clock, Log: p.log,
	}), a, nil
}

// internalConf finds the internal client's configuration: the file named by
// internal_client_conf_path, the daemon's own file unless that is a storage server's, or
// internal-client.conf in swift_dir.
func (p *buildEnv) internalConf() (*config.File, error) {
	if name, ok := p.own.Lookup("internal_client_conf_path"); ok {
		return config.Load(p.host.FS, name)
	}
	if p.conf.Has("pipeline:main") {
		if _, last, err := p.conf.Pipeline(); err != nil || last.Use == "proxy" {
			return p.conf, err
		}
	}
	dir := p.own.SwiftDir()
	file, err := config.Load(p.host.FS, path.Join(dir, "internal-client.conf"))
	if !errors.Is(err, fs.ErrNotExist) {
		return file, err
	}
	cache := ""
	if _, err := p.host.FS.Stat(path.Join(dir, "memcache.conf")); err == nil {
		cache = "cache"
	}
	return p.builtInConf(fmt.Sprintf(internalConf, cache), "the built-in internal-client.conf")
}

// builtInConf parses a built-in configuration and gives it the daemon's swift_dir, which may have any characters.
func (p *buildEnv) builtInConf(text, name string) (*config.File, error) {
	file, err := config.Parse(text, name)
	if err == nil {
		file.Section("DEFAULT").Set("swift_dir", p.own.SwiftDir())
	}
	return file, err
}

// withProxy is a background daemon with an internal client.
type withProxy struct {
	background
	app app
}

func (w withProxy) run(ctx context.Context, ready chan<- struct{}, finish <-chan struct{}) error {
	defer w.closeProxy(ctx)
	return w.background.run(ctx, ready, finish)
}

func (w withProxy) once(ctx context.Context) error {
	defer w.closeProxy(ctx)
	return w.background.once(ctx)
}

// stragglerTimeout is how long backend requests may continue after a quorum has responded,
// once the daemon has been asked to stop.
const stragglerTimeout = 500 * time.Millisecond

// closeProxy waits for the proxy's background requests.
func (w withProxy) closeProxy(ctx context.Context) {
	limited, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(stragglerTimeout, cancel) })()
	_ = w.app.Close(limited) // replication repairs aborted writes
}
