package prom

import (
	"context"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"apus/impl/event"
	"apus/impl/middleware/filtertest"
)

// samples returns the lines of a scrape that begin with a prefix, without it.
func samples(m *Metrics, prefix string) (lines []string) {
	page := filtertest.Do(m.Handler(), filtertest.Request("GET", "/metrics")).Body
	for _, match := range regexp.MustCompile(`(?m)^`+regexp.QuoteMeta(prefix)+`(.*)`).FindAllStringSubmatch(page, -1) {
		lines = append(lines, match[1])
	}
	return lines
}

// The cases share one Metrics, so each also shows that nothing remains of the one before.
func TestAgent(t *testing.T) {
	filtertest.TrackBodies(t)
	m := New(clock)
	for _, tt := range []struct {
		name  string
		agent *Agent
		want  []string
	}{
		{"leader", &Agent{Up: true, HasLeader: true, Leader: &Leader{Machines: map[string]bool{"a": true, "b": false}, Waiting: time.Minute}}, []string{
			"agent_failing 0", "agent_up 1", "has_leader 1", "is_leader 1", `machine_up{machine="a"} 1`, `machine_up{machine="b"} 0`, "reconciler_waiting_seconds 60",
		}},
		{"follower", &Agent{Up: true, HasLeader: true}, []string{"agent_failing 0", "agent_up 1", "has_leader 1", "is_leader 0"}},
		{"locked out", &Agent{Up: true, Failing: true}, []string{"agent_failing 1", "agent_up 1", "has_leader 0", "is_leader 0"}},
		{"down", &Agent{}, []string{"agent_up 0"}},
		{"released", nil, nil},
	} {
		m.Agent = func(context.Context) *Agent { return tt.agent }
		assert.Equal(t, tt.want, samples(m, "swift_cluster_"), tt.name)
	}
}

func TestCopiesOfLostDevices(t *testing.T) {
	filtertest.TrackBodies(t)
	m := New(clock)
	server, replicator := m.Sink("object-server"), m.Sink("object-replicator")
	server.EmitDevices(event.Devices{{Name: "kept", Usable: true}, {Name: "failed", Usable: true}, {Name: "removed", Usable: true}})
	for _, name := range []string{"kept", "failed", "removed"} {
		replicator.EmitCopies(event.Copies{Ring: "object", Device: name, Task: "read", Damaged: 1})
	}
	server.EmitDevices(event.Devices{{Name: "kept", Usable: true}, {Name: "failed"}})
	assert.Equal(t, []string{`device="kept",ring="object",state="damaged"} 1`}, samples(m, "swift_copies{"))
}
