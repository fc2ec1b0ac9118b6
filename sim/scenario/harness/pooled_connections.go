package harness

import (
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"apus/impl/swift"
	"apus/impl/web"
	"apus/sim/cluster"
	"apus/sim/engine"
	simnet "apus/sim/net"
)

// maxPooled is the number of connections that a proxy may keep to memcached: authtoken's default of 10, and the cache
// filter's default of 2.
const maxPooled = 12

// FindLeaks reports unreleased resources, other than the pools of connections to memcached.
func FindLeaks(in *cluster.Cluster, bodies *web.BodyTracker, baseline GoroutineSnapshot) []engine.Violation {
	return leaksBesidePool(in, in.Conns(), bodies, baseline)
}

// FindLeaksBesidePolls is like [FindLeaks] for proxies that poll some containers, at most three times in ten seconds. Their pools close
// a connection after three idle seconds, so a connection or goroutine is a leak only if it outlasts those ten. A poll that is in progress ends
// within a second. The container servers keep the polled databases open, each with one goroutine that would close them.
func FindLeaksBesidePolls(in *cluster.Cluster, bodies *web.BodyTracker, baseline GoroutineSnapshot, polled []swift.Path) (found []engine.Violation) {
	const pollInterval = 10 * time.Second
	isPolled := func(text string) bool {
		return slices.ContainsFunc(polled, func(p swift.Path) bool { return strings.Contains(text, in.Hasher().Hash(p).String()+".db") })
	}
	begun, before := time.Now(), stacksByGoroutine()
	for time.Since(begun) <= 2*pollInterval {
		conns := slices.DeleteFunc(in.Conns(), func(c simnet.ConnInfo) bool { return c.OpenedAt.After(begun) })
		allowed, servers := baseline, map[string]bool{}
		for _, f := range in.OpenFiles() {
			if isPolled(f.Path) {
				servers[f.Machine] = true
			}
		}
		for id, stack := range stacksByGoroutine() {
			if before[id] == "" && !strings.Contains(stack, "(*Pool).janitor") {
				allowed.Count++
			}
		}
		allowed.Count += len(servers)
		found = slices.DeleteFunc(leaksBesidePool(in, conns, bodies, allowed), func(v engine.Violation) bool { return isPolled(v.Message) })
		if len(found) == 0 {
			break
		}
		synctest.Sleep(time.Second)
	}
	return found
}

func leaksBesidePool(in *cluster.Cluster, conns []simnet.ConnInfo, bodies *web.BodyTracker, baseline GoroutineSnapshot) []engine.Violation {
	pooled := map[string]int{}
	conns = slices.DeleteFunc(conns, func(c simnet.ConnInfo) bool {
		if !strings.Contains(c.ListenerProc, "memcached") {
			return false
		}
		baseline.Count++ // memcached's goroutine
		pooled[c.DialerProc]++
		return pooled[c.DialerProc] <= maxPooled
	})
	return leaksAmong(in, conns, bodies, baseline, "the last client")
}
