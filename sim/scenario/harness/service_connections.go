package harness

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"apus/impl/web"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/model"
	simnet "apus/sim/net"
	"apus/sim/rabbitmq"
	"apus/sim/workload"
)

const (
	// maxPooled is the number of connections that a proxy may keep to memcached: authtoken's
	// default of 10, and the cache filter's default of 2.
	maxPooled = 12
	// notifyTimeout exceeds the longest pause between a notifier's attempts to connect.
	notifyTimeout = time.Minute
	brokerClients = 400
)

// FindLeaks is like [CheckLeaks], but permits the pools of connections to memcached.
func FindLeaks(in *cluster.Cluster, bodies *web.BodyTracker, baseline GoroutineSnapshot) []engine.Violation {
	pooled := map[string]int{}
	conns := slices.DeleteFunc(in.Conns(), func(c simnet.ConnInfo) bool {
		if !strings.Contains(c.ListenerProc, "memcached") {
			return false
		}
		baseline.Count++ // memcached's goroutine
		pooled[c.DialerProc]++
		return pooled[c.DialerProc] <= maxPooled
	})
	return leaksAmong(in, conns, bodies, baseline, "the last client")
}

// checkBroker checks that notifications reach the message broker again after the faults, if the
// run has one. It then takes the broker down, after which the proxies must release their
// connections to it, and later shut down without it.
func (s *simulation) checkBroker(ctx context.Context) error {
	broker, ok := s.cluster.Service(brokerName).(*rabbitmq.Server)
	if !ok {
		return nil
	}
	const queue = "notifications.info"
	time.Sleep(notifyTimeout)
	broker.Take(queue)
	script := &workload.Script{Seed: s.world.Seed, Timeout: ResponseTimeout, Clients: make([][]workload.Step, len(s.cluster.ProxyAddrs()))}
	for i := range script.Clients { // each client begins with another proxy
		script.Clients[i] = []workload.Step{{Kind: model.AccountHead}}
	}
	err := s.runScript(ctx, script, brokerClients)
	time.Sleep(notifyTimeout)
	s.report.Checks++
	if got, want := len(broker.Take(queue)), len(script.Clients); got != want {
		s.report.Violations = append(s.report.Violations, engine.Violation{
			Check: "notifications", At: time.Since(s.start), Message: fmt.Sprintf("after the faults, %d requests caused %d notifications", want, got),
		})
	}
	broker.SetDown(true)
	return err
}
