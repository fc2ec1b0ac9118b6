package cluster

import (
	"time"

	"apus/impl/daemon"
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
