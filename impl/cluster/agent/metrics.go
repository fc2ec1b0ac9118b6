package agent

import (
	"cmp"
	"context"
	"time"

	"apus/impl/cluster"
	"apus/impl/host"
	"apus/impl/telemetry/metrics/prom"
)

// The servers' process exports the agent's metrics with its own, so that a machine has one endpoint. It asks the agent at each scrape.

// metricsTimeout is how long an agent that hangs delays a scrape. Prometheus gives up after 10 seconds by default.
const metricsTimeout = 3 * time.Second

// IP returns the machine's address in its managed cluster, or "" if it is in none.
func (d Dir) IP(fsys host.FS) string {
	self, _ := d.readIdentity(fsys) // the agent reports a damaged file
	return self.IP
}

// Metrics returns the state of the machine's agent, or nil if no agent manages the directory. The servers' user may call it.
func (d Dir) Metrics(ctx context.Context, h *host.Host) *prom.Agent {
	if !d.IsMember(h.FS) || d.IsReleased(h.FS) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, metricsTimeout)
	defer cancel()
	var m prom.Agent
	if d.ask(ctx, h, "/metrics", nil, &m) != nil {
		return &prom.Agent{}
	}
	return &m
}

// serveMetrics sends no requests and reads no disk, so scrapes cost the cluster nothing.
func (a *Agent) serveMetrics(body []byte) (*prom.Agent, error) {
	if _, err := a.admitLocal(body); err != nil {
		return nil, err
	}
	leader := a.consensus.Status().Leader
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.mu.abstains != nil { // its consensus has stopped
		leader = 0
	}
	m := &prom.Agent{Up: true, Failing: cmp.Or(a.mu.abstains, a.mu.standing, a.mu.unreadable, a.mu.failure) != nil, HasLeader: leader != 0}
	if leader != a.self.ID {
		return m, nil
	}
	m.Leader = &prom.Leader{Machines: map[string]bool{}}
	if a.mu.waiting != "" {
		m.Leader.Waiting = a.mu.waitingFor.Elapsed()
	}
	for _, n := range a.mu.doc.Nodes {
		if n.State != cluster.Failed { // the operator has given it up
			m.Leader.Machines[n.Name] = n.ID != 0 && !a.mu.unreachable[n.ID]
		}
	}
	return m, nil
}

// noteDelivery records the result of a message of the consensus. The leader sends heartbeats to all members.
func (a *Agent) noteDelivery(to uint64, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if err == nil {
		delete(a.mu.unreachable, to)
	} else {
		a.mu.unreachable[to] = true
	}
}
