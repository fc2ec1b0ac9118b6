// Package nemesis generates random fault plans that a cluster must survive (see package
// budget), from named profiles. The same stream of random numbers gives the same plan.
package nemesis

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/faults/budget"
	"apus/faults/catalog"
	"apus/faults/plan"
)

// Profile is a mix of faults.
type Profile struct {
	Name string
	Doc  string
	// Weights are the relative frequencies of the kinds.
	Weights map[string]int
	// Gap is the mean time between two faults.
	Gap time.Duration
	// For is the mean duration of a fault.
	For time.Duration
	// Subset makes every plan use a random subset of the kinds.
	Subset bool
}

// Profiles returns the named profiles.
func Profiles() []Profile {
	net := map[string]int{
		"partition": 4, "net-latency": 3, "net-bandwidth": 2, "net-refuse": 2, "net-blackhole": 2, "net-reset": 3,
	}
	disks := map[string]int{
		"disk-eio": 4, "disk-full": 2, "disk-slow": 2, "disk-stall": 2, "disk-unmount": 2, "disk-readonly": 1,
		"disk-dropout": 2, "disk-writeback": 2,
	}
	crashes := map[string]int{"kill": 4, "power-cut": 4, "restart": 2, "pause": 2, "boot-disk": 1}
	clocks := map[string]int{"clock-skew": 2, "clock-step": 1, "boot-clock": 1}
	services := map[string]int{"service-down": 3, "service-slow": 3, "service-error": 2}
	all := map[string]int{}
	for _, m := range []map[string]int{net, disks, crashes, clocks, services} {
		maps.Copy(all, m)
	}
	const gap, lasts = 6 * time.Second, 5 * time.Second
	return []Profile{
		{Name: "calm", Doc: "no faults", Gap: gap, For: lasts},
		{Name: "network", Doc: "partitions, latency, refused and reset connections", Weights: net, Gap: gap, For: lasts},
		{Name: "disks", Doc: "devices that fail, fill up, stall or vanish", Weights: disks, Gap: gap, For: lasts},
		{Name: "crashes", Doc: "killed, restarted and paused processes, power cuts", Weights: crashes, Gap: gap, For: lasts},
		{Name: "clocks", Doc: "wrong wall clocks", Weights: clocks, Gap: gap, For: 2 * lasts},
		{Name: "services", Doc: "outages of Keystone, key servers and message brokers, where a cluster uses them", Weights: services, Gap: gap, For: lasts},
		{Name: "everything", Doc: "all of the above", Weights: all, Gap: gap, For: lasts},
		{Name: "swarm", Doc: "a random subset of all faults, different for each plan", Weights: all, Gap: gap, For: lasts, Subset: true},
	}
}

// ByName finds a profile.
func ByName(name string) (Profile, error) {
	var names []string
	for _, p := range Profiles() {
		if p.Name == name {
			return p, nil
		}
		names = append(names, p.Name)
	}
	return Profile{}, fmt.Errorf("nemesis: there is no profile %q; the profiles are %s", name, strings.Join(names, ", "))
}

// Draw generates a plan whose events all begin and end within length. An event that the budget
// refuses is generated again, a few times; after that, its slot stays empty.
func (p Profile) Draw(rng *rand.Rand, t budget.Topology, rules budget.Rules, length time.Duration) plan.Plan {
	weights := p.weights(rng, t)
	ledger := budget.NewLedger(t, rules)
	if len(weights) == 0 {
		return nil
	}
	const tries = 8
	for at := randomDuration(rng, p.Gap); at < length; at += randomDuration(rng, p.Gap) {
		for range tries {
			e, ok := event(rng, t, pick(rng, weights), at)
			if !ok {
				continue
			}
			if k, _ := catalog.Lookup(e.Kind); k.For != catalog.Never {
				e.For = max(min(randomDuration(rng, p.For), length-at), time.Millisecond)
			}
			if ledger.Admit(e) == nil {
				break
			}
		}
	}
	return ledger.Plan()
}

// weights returns the weights for one plan.
func (p Profile) weights(rng *rand.Rand, t budget.Topology) map[string]int {
	usable := maps.Clone(p.Weights)
	if !slices.ContainsFunc(t, func(n budget.Node) bool { return n.Service }) {
		maps.DeleteFunc(usable, func(kind string, _ int) bool { return strings.HasPrefix(kind, "service-") })
	}
	if !p.Subset || len(usable) == 0 {
		return usable
	}
	names := slices.Sorted(maps.Keys(usable))
	rng.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	out := map[string]int{}
	for _, name := range names[:1+rng.IntN(len(names))] {
		out[name] = p.Weights[name]
	}
	return out
}

// randomDuration returns an exponentially distributed duration with the given mean, capped at
// three times that, in whole milliseconds so that plans are readable.
func randomDuration(rng *rand.Rand, mean time.Duration) time.Duration {
	d := time.Duration(min(rng.ExpFloat64(), 3) * float64(mean))
	return max(d.Truncate(time.Millisecond), time.Millisecond)
}

func pick(rng *rand.Rand, weights map[string]int) string {
	names := slices.Sorted(maps.Keys(weights))
	total := 0
	for _, n := range names {
		total += weights[n]
	}
	x := rng.IntN(total)
	for _, n := range names {
		if x -= weights[n]; x < 0 {
			return n
		}
	}
	panic("nemesis: weights do not add up")
}

// Event generates one fault of a kind, at time zero and without a duration. It panics if the
// cluster has no target for the kind.
func Event(rng *rand.Rand, t budget.Topology, kind string) plan.Event {
	e, ok := event(rng, t, kind, 0)
	if !ok {
		panic(fmt.Sprintf("nemesis: the cluster has no target for %s", kind))
	}
	return e
}

// event generates the target, peer and arguments for a kind. It returns false if the cluster
// has no suitable target.
func event(rng *rand.Rand, t budget.Topology, kind string, at time.Duration) (plan.Event, bool) {
	k, ok := catalog.Lookup(kind)
	if !ok {
		panic(fmt.Sprintf("nemesis: no kind %q in the catalog", kind))
	}
	e := plan.Event{At: at, Kind: kind}
	targets := targets(t, k)
	if len(targets) == 0 {
		return e, false
	}
	e.Target = targets[rng.IntN(len(targets))]
	if k.Peer == catalog.Must || k.Peer == catalog.May && !strings.Contains(e.Target, "/") && rng.IntN(2) == 0 {
		if e.Peer, ok = peer(rng, t, e.Target); !ok {
			return e, false
		}
		e.Way = []plan.Way{plan.Both, plan.Both, plan.Out, plan.In}[rng.IntN(4)]
	}
	for _, a := range k.Args {
		if v, ok := value(rng, kind, a); ok {
			if e.Args == nil {
				e.Args = map[string]string{}
			}
			e.Args[a.Name] = v
		}
	}
	return e, true
}

// targets returns all possible targets of a kind, excluding clients.
func targets(t budget.Topology, k catalog.Kind) []string {
	var out []string
	for _, n := range t {
		if n.Client || n.Service != strings.HasPrefix(k.Name, "service-") {
			continue
		}
		if k.Target&catalog.Machine != 0 {
			out = append(out, n.Name)
		}
		if k.Target&catalog.Process != 0 {
			for _, p := range n.Processes {
				out = append(out, n.Name+"/"+p)
			}
		}
		if k.Target&catalog.Device != 0 {
			for _, d := range n.Devices {
				out = append(out, n.Name+"/"+d)
			}
		}
	}
	return out
}

// peer picks a random machine that communicates with the target. It never pairs two proxies,
// or a client with anything but a proxy.
func peer(rng *rand.Rand, t budget.Topology, target string) (string, bool) {
	var out []string
	self, _ := t.Node(target)
	for _, n := range t {
		if n.Name != target && !n.Service && !(n.Client && !self.IsProxy()) && !(n.IsProxy() && self.IsProxy()) {
			out = append(out, n.Name)
		}
	}
	if len(out) == 0 {
		return "", false
	}
	return out[rng.IntN(len(out))], true
}

// value generates a random argument. It returns false to leave the argument at its default.
func value(rng *rand.Rand, kind string, a catalog.Arg) (string, bool) {
	switch kind + "." + a.Name {
	case "net-latency.delay", "net-latency.jitter", "disk-slow.delay":
		return logUniform(rng, time.Millisecond, 2*time.Second).String(), true
	case "service-slow.delay":
		return logUniform(rng, 10*time.Millisecond, time.Minute).String(), true
	case "net-bandwidth.rate":
		return strconv.Itoa(1 << (12 + rng.IntN(9))), true
	case "net-reset.after":
		return strconv.Itoa(rng.IntN(1 << 17)), true
	case "clock-skew.by", "clock-step.by":
		d := logUniform(rng, time.Millisecond, 30*time.Second)
		if rng.IntN(2) == 0 {
			d = -d
		}
		return d.String(), true
	case "boot-clock.by":
		// Typical firmware default dates, and a date far enough ahead to expire tombstones.
		const year = 365 * 24 * time.Hour
		return []time.Duration{-50 * year, -26 * year, -year, year}[rng.IntN(4)].String(), true
	case "ring-change.weight":
		return []string{"0", "30", "100"}[rng.IntN(3)], true
	case "database-rot.files":
		return strconv.Itoa(1 + rng.IntN(5)), true
	case "disk-writeback.age":
		return logUniform(rng, time.Millisecond, 2*time.Second).String(), true
	}
	switch a.Type {
	case catalog.Choice:
		return a.Choices[rng.IntN(len(a.Choices))], true
	case catalog.Probability:
		return []string{"0.1", "0.3", "1"}[rng.IntN(3)], true
	}
	return "", false
}

// logUniform returns a log-uniformly distributed duration, rounded to two significant digits.
func logUniform(rng *rand.Rand, low, high time.Duration) time.Duration {
	d := float64(low) * math.Pow(float64(high)/float64(low), rng.Float64())
	unit := time.Millisecond / 10
	for d/float64(unit) >= 100 {
		unit *= 10
	}
	return time.Duration(d).Round(unit)
}
