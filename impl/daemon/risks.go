package daemon

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"apus/impl/config"
	"apus/impl/storage/health"
)

// minReclaimAge is the shortest reclaim_age that outlasts an ordinary outage of a node.
const minReclaimAge = 24 * time.Hour

// risks describes the daemon's settings that weaken a strongly consistent policy. They are
// logged, and reported by "apus health".
func (p *buildEnv) risks() (out []string) {
	if !p.swift.Policies.HasStrong() {
		return nil
	}
	switch p.kind {
	case ObjectServer, ObjectReplicator, ObjectReconstructor, ObjectAuditor, ContainerReplicator, ContainerSharder:
		text, _ := p.own.Lookup("reclaim_age")
		if seconds, err := strconv.ParseFloat(strings.TrimSpace(text), 64); err == nil && seconds < minReclaimAge.Seconds() {
			out = append(out, fmt.Sprintf("%s: reclaim_age = %g breaks strong consistency: deleted objects return if a node is down, "+
				"or replication is behind, for longer than that; set it to at least %g", p.conf.Path, seconds, minReclaimAge.Seconds()))
		}
	case ProxyServer:
		filters, _, _ := p.conf.Pipeline() // an error is reported when the pipeline is built
		for _, f := range filters {
			if f.Use != "gatekeeper" {
				continue
			}
			if text, set := f.Options.Lookup("shunt_inbound_x_timestamp"); set && !config.Truth(text) {
				out = append(out, p.conf.Path+": shunt_inbound_x_timestamp = false breaks strong consistency: a client's write with X-Timestamp "+
					"can be acknowledged and lose to an earlier write, and its If-None-Match is not atomic; set it to true")
			}
		}
	}
	return out
}

// describeProxy returns a function that returns the proxy's current value of health.ProxyHeader.
func (p *buildEnv) describeProxy(port int64) func() string {
	names, risks := p.kind.Rings(p.swift.Policies), p.risks()
	return func() string {
		self := health.Proxy{Rings: map[string]int64{}, Risks: risks, Events: true}
		for _, r := range p.services.targetReports() {
			t := health.Target{Name: r.Name, Backlog: r.Backlog, Limit: r.Limit, Failing: r.Failing, LastError: r.LastError}
			if !r.Failing && r.LastError != "" {
				t.LastError = "since recovered: " + r.LastError
			}
			if !r.Oldest.IsZero() {
				t.Oldest = health.UnixTimeOf(r.Oldest)
			}
			self.Targets = append(self.Targets, t)
		}
		for _, name := range names {
			if r, err := p.rings.Ring(name); err == nil {
				self.Rings[name] = r.Info().Version
			}
		}
		return self.Header(port)
	}
}
