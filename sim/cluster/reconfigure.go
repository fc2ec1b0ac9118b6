package cluster

import (
	"context"
	"time"

	"apus/impl/daemon"
	"apus/impl/host"
	simnet "apus/sim/net"
)

// Reconfigure overrides options of a background daemon on one node after another, and kills and
// restarts it there. It may be called while faults are applied: a daemon that is down stays down,
// and one that is paused is restarted after the pause.
func (c *Cluster) Reconfigure(kind daemon.Kind, options map[string]string) {
	for _, m := range c.nodes {
		p := m.find(string(kind))
		for m.paused() {
			time.Sleep(restartPause)
		}
		p.options.Store(&options)
		start := p.deferredStart()
		if inc := p.markDown(true); inc != nil {
			c.world.Milestone("reconfigure", inc.name)
			inc.kill(simnet.Killed)
			c.drain(inc)
			start()
		}
	}
}

// EditProxyConf changes proxy-server.conf of one proxy after another, and restarts it.
func (c *Cluster) EditProxyConf(ctx context.Context, edit func(text string) string) error {
	const name, maxSize = swiftDir + "/proxy-server.conf", 1 << 20
	for _, m := range c.proxies {
		err := m.setUp(func(fs host.FS) error {
			text, err := host.ReadFile(fs, name, maxSize)
			if err != nil {
				return err
			}
			return replaceFile(fs, name, edit(string(text)))
		})
		if err != nil {
			return err
		}
		if err := m.find(string(daemon.ProxyServer)).restart(ctx, c.cfg.encryption); err != nil {
			return err
		}
	}
	return nil
}
