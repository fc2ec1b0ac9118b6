package nemesis

import (
	"math/rand/v2"
	"time"

	"apus/faults/budget"
	"apus/faults/plan"
)

// Rolling returns a rolling restart of every machine with daemons, in random order, as for an
// upgrade. Each machine stops gracefully and is down for some seconds, and the next follows a
// little more than rules.Settle later. A single proxy is skipped unless the rules allow
// impairing it.
func Rolling(rng *rand.Rand, t budget.Topology, rules budget.Rules, at time.Duration) (p plan.Plan) {
	var machines []string
	proxies := 0
	for _, n := range t {
		if n.IsProxy() {
			proxies++
		}
	}
	for _, n := range t {
		if !n.Client && !n.Service && (!n.IsProxy() || proxies > 1 || rules.LoneProxy) {
			machines = append(machines, n.Name)
		}
	}
	rng.Shuffle(len(machines), func(i, j int) { machines[i], machines[j] = machines[j], machines[i] })
	for _, name := range machines {
		e := plan.Event{At: at, For: time.Duration(5+rng.IntN(11)) * time.Second, Kind: "restart", Target: name}
		p = append(p, e)
		at += e.For + rules.Settle + time.Duration(1+rng.IntN(5))*time.Second
	}
	return p
}
