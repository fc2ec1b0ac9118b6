package cluster

import (
	"apus/impl/daemon"
	"apus/sim/disk"
	simnet "apus/sim/net"
)

// Spent is the disk and network usage of a running daemon since its start.
type Spent struct {
	Machine string
	Kind    daemon.Kind // empty for a client
	Disk    disk.Tally
	Net     simnet.Tally
}

// Spent returns the usage of the running daemons and of the clients.
func (c *Cluster) Spent() []Spent {
	var out []Spent
	for _, m := range c.daemons() {
		for _, p := range m.processes {
			if s, running := p.spent(); running {
				out = append(out, s)
			}
		}
	}
	for i, m := range c.clients {
		out = append(out, Spent{Machine: m.name, Net: c.clientNets[i].Tally()})
	}
	return out
}

func (p *process) spent() (s Spent, running bool) {
	inc := p.current()
	if inc == nil {
		return Spent{}, false
	}
	inc.mu.Lock()
	defer inc.mu.Unlock()
	if inc.mu.fs == nil || inc.mu.net == nil {
		return Spent{}, false
	}
	return Spent{p.machine.name, p.kind, inc.mu.fs.Tally(), inc.mu.net.Tally()}, true
}

// StartRepair starts all stopped daemons other than servers.
func (c *Cluster) StartRepair() {
	for _, m := range c.nodes {
		for _, p := range m.processes {
			if !p.kind.IsServer() {
				p.start()
			}
		}
	}
}
