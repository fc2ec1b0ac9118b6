package clustercmd

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/telemetry/metrics/prom"
)

func (b *box) metrics() *prom.Agent { return etc.Metrics(b.t.Context(), b.host()) }

func TestMetricsOfAgents(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		assert.Nil(t, s.add().metrics(), "a machine outside a cluster")
		all := s.found(3)
		leader, others := s.leader(all)
		machines := map[string]bool{"s2": true, "s3": true, "s4": true}
		assert.Equal(t, &prom.Agent{Up: true, HasLeader: true, Leader: &prom.Leader{Machines: machines}}, leader.metrics())
		assert.Equal(t, &prom.Agent{Up: true, HasLeader: true}, others[0].metrics())

		others[0].stop()
		leader.run("set-weight --yes --accept-risk " + leader.name + " 5")
		time.Sleep(time.Minute)
		assert.Equal(t, &prom.Agent{}, others[0].metrics())
		machines[others[0].name] = false
		assert.Equal(t, machines, leader.metrics().Leader.Machines)
		assert.InDelta(t, 55, leader.metrics().Leader.Waiting.Seconds(), 10)

		others[1].stop()
		time.Sleep(20 * time.Second)
		assert.Equal(t, &prom.Agent{Up: true}, leader.metrics(), "without a quorum")

		others[0].start()
		others[1].start()
		s.requireAgreement(all)
		leader, others = s.leader(all)
		leader.run("lock-out --yes " + others[0].name)
		time.Sleep(time.Minute)
		assert.Equal(t, &prom.Agent{Up: true, Failing: true}, others[0].metrics())
		assert.Equal(t, map[string]bool{leader.name: true, others[0].name: false, others[1].name: true}, leader.metrics().Leader.Machines)

		require.NoError(t, host.ReplaceSecret(leader.fs, string(etc)+"/cluster/console", []byte("wrong")))
		assert.Equal(t, &prom.Agent{}, leader.metrics(), "without the secret")
	})
}

func TestPrometheus(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		b := s.found(3)[0]
		assert.Equal(t, prometheusHead+
			`      - {targets: ["127.13.0.1:9620"], labels: {instance: "s1"}}`+"\n"+
			`      - {targets: ["127.13.0.2:9620"], labels: {instance: "s2"}}`+"\n"+
			`      - {targets: ["127.13.0.3:9620"], labels: {instance: "s3"}}`+"\n", b.run("prometheus"))
		for _, step := range []struct {
			line, want string
			ok         bool
		}{
			{"prometheus --port 9000", "--port needs --enable", false},
			{"prometheus --enable --disable", "exclude each other", false},
			{"prometheus --enable --port 0", "from 1 to 65535", false},
			{"prometheus --enable --port 8080", "already uses port 8080", false},
			{"prometheus --enable --port 6203", "already uses port 6203", false},
			{"set proxy-server DEFAULT prometheus_port=9621", "Accepted", true},
			{"prometheus", `{targets: ["127.13.0.2:9621"], labels: {instance: "s2:9621"}}`, true},
			{"prometheus --enable --port 9000", `{targets: ["127.13.0.2:9000"], labels: {instance: "s2"}}`, true},
			{"prometheus --disable", "Accepted", true},
			{"prometheus", metricsAreOff, false},
		} {
			out, ok := b.try(step.line)
			assert.Contains(t, out, step.want, step.line)
			assert.Equal(t, step.ok, ok, step.line)
		}
		assert.NotContains(t, b.run("status --verbose"), metricsAreOff, "the operator has chosen that")

		other := s.add()
		other.run("init --port 9620 /srv/node/a" + other.place())
		other.start()
		assert.Contains(t, other.run("prometheus"), ":9621")
	})
}

func TestMetricsOfRelease04(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all, _ := s.ofRelease04()
		for _, b := range all {
			b.start()
		}
		s.requireAgreement(all)
		assert.Contains(t, all[0].run("status --verbose"), metricsAreOff)
		assert.Contains(t, all[0].run("prometheus --enable"), `:9620"], labels: {instance: "s3"}}`)
		assert.NotContains(t, all[0].run("status --verbose"), metricsAreOff)
	})
}
