package prom

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Agent is the state of a machine's agent in a managed cluster.
type Agent struct {
	// Up means that the agent has responded. Otherwise the other fields are unknown.
	Up bool `json:"up"`
	// Failing means that it takes no part in the consensus, that the others refuse it, or that it cannot install the cluster's files.
	Failing   bool `json:"failing"`
	HasLeader bool `json:"has_leader"`
	// Leader is nil unless this agent is the leader.
	Leader *Leader `json:"leader"`
}

// Leader holds what only the leader of the agents knows.
type Leader struct {
	// Machines says, by name, whether the agent of each machine responds.
	Machines map[string]bool `json:"machines"`
	// Waiting is how long the reconciler has been unable to take its next step, or 0.
	Waiting time.Duration `json:"waiting"`
}

// AgentFunc returns the state of the machine's agent, or nil if the machine is not meant to run one.
type AgentFunc func(context.Context) *Agent

// registry returns the metrics of the agent for one scrape, so that none outlives the agent or its leadership.
func (a *Agent) registry() *prometheus.Registry {
	r := prometheus.NewRegistry()
	if a == nil {
		return r
	}
	gauge := func(name, help string, value float64) { newGauges(r, name, help).WithLabelValues().Set(value) }
	gauge("swift_cluster_agent_up", "Whether the machine's agent responds.", boolToFloat(a.Up))
	if !a.Up {
		return r
	}
	gauge("swift_cluster_agent_failing", "Whether the agent is excluded from the cluster, or cannot install its files.", boolToFloat(a.Failing))
	gauge("swift_cluster_has_leader", "Whether the agent knows a leader.", boolToFloat(a.HasLeader))
	gauge("swift_cluster_is_leader", "Whether the agent is the leader.", boolToFloat(a.Leader != nil))
	if a.Leader == nil {
		return r
	}
	gauge("swift_cluster_reconciler_waiting_seconds", "How long the reconciler has waited to take its next step; 0 if it does not wait.", a.Leader.Waiting.Seconds())
	machines := newGauges(r, "swift_cluster_machine_up", "Whether the agent of a machine responds to the leader.", "machine")
	for name, up := range a.Leader.Machines {
		machines.WithLabelValues(name).Set(boolToFloat(up))
	}
	return r
}
