package daemon

import (
	"context"
	"strconv"

	"apus/impl/client/internalclient"
	"apus/impl/client/nodetls"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/middleware"
	"apus/impl/policy"
	"apus/impl/telemetry/metrics"
)

// CommandClient returns an internal client for the command called name, and the cluster's storage
// policies. The pipeline comes from the file conf; "" selects the default of daemons that have no
// such file. The caller must call end when it is done.
func CommandClient(ctx context.Context, h *host.Host, conf, name string, tries int) (_ *internalclient.Client, _ *policy.Set, end func(context.Context), _ error) {
	command, err := config.Parse("["+name+"]\n", "the command line")
	if err != nil {
		return nil, nil, nil, err
	}
	own := command.Section(name)
	own.Set("request_tries", strconv.Itoa(tries))
	if conf != "" {
		own.Set("internal_client_conf_path", conf)
	}
	p := &buildEnv{host: h, filterHost: h, conf: command, own: own, log: h.Log, filters: new(middleware.Lifecycle)}
	file, err := p.internalConf()
	if err != nil {
		return nil, nil, nil, err
	}
	_, last, err := file.Pipeline()
	if err != nil {
		return nil, nil, nil, err
	}
	dir := last.Options.SwiftDir()
	if p.swift, err = loadSwift(h.FS, dir); err != nil {
		return nil, nil, nil, err
	}
	if _, err = nodetls.Attach(h, p.swift.NodeTLS); err != nil {
		return nil, nil, nil, err
	}
	p.openRings(dir)
	p.metrics = metrics.New(name, h.Net, p.swift.Policies, nil, nil)
	client, a, err := p.newInternalClient(file, name)
	if err = command.Join(err); err != nil {
		p.metrics.Close()
		return nil, nil, nil, err
	}
	for _, line := range p.advice {
		h.Log.Warn(line)
	}
	end = func(ctx context.Context) {
		withProxy{app: a}.closeProxy(ctx)
		p.filters.Stop(ctx)
		p.metrics.Close()
	}
	if err := p.filters.Start(ctx); err != nil {
		end(ctx)
		return nil, nil, nil, err
	}
	return client, p.swift.Policies, end, nil
}
