// Package budget defines which faults a cluster must survive, so that random plans test its
// guarantees instead of proving that a cluster without disks loses data.
//
// # The rules
//
// The cluster keeps three replicas of everything in three or more zones, each replica of a
// partition in a different zone. A write is acknowledged when two replicas, or handoffs in
// their place, are durable; a read needs one. Nothing promises that the cluster is repaired
// before a plan ends.
//
//  1. At any instant at most one zone is impaired. A zone is impaired while a fault that
//     may make requests fail or stall acts on one of its machines or devices, or on the
//     path between one of them and a proxy.
//  2. The impairments of two different zones are at least Rules.Settle apart, so that
//     error-limited nodes are tried again and stragglers finish.
//  3. A zone whose durable content is damaged counts as impaired until the end of the plan.
//  4. At most one of several proxies is impaired at a time. A single proxy is never
//     impaired.
//  5. The clock errors of a proxy add up to at most Rules.MaxSkew. A wrong clock is not an
//     impairment: it only changes which of two writes is newer.
//  6. Killing, stopping or pausing a process excludes every other simultaneous fault on its
//     machine. Two faults of one kind do not overlap on one target, nor do two that detach
//     a device: the effect of the second would not be observable.
//  7. Rings do not change, because that needs a repair before the next fault.
//
// Under rules 1 to 3, every acknowledged write is always on at least one healthy, reachable
// disk: its two copies are in two zones (or one is on a handoff, which was written because its
// zone was healthy), and only one zone is impaired or damaged. So the write can be read and is
// never lost, and a new write reaches its quorum. A power cut damages only unacknowledged
// data, so it falls under rule 1, not 3.
//
// The path between two storage nodes carries no client requests, only listing updates, which
// may be late. A fault on it impairs only the zone of its target. A fault between a client and
// a proxy impairs only that client, which is always allowed. So are faults of outside
// services.
package budget

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"apus/faults/catalog"
	"apus/faults/plan"
)

// Node is one machine.
type Node struct {
	Name    string
	Zone    int // of a storage node, from 1; 0 for others
	Devices []string
	// Processes are the processes that run on it, by their names in the catalog.
	Processes []string
	Client    bool
	// Service marks an outside service, such as Keystone. Only "service-" faults apply to it.
	Service bool
}

// IsProxy reports whether a proxy runs on the machine.
func (n Node) IsProxy() bool { return slices.Contains(n.Processes, "proxy") }

// Topology is the machines of a cluster.
type Topology []Node

// Node finds a machine by name.
func (t Topology) Node(name string) (Node, bool) {
	for _, n := range t {
		if n.Name == name {
			return n, true
		}
	}
	return Node{}, false
}

// Rules are the parameters of the rules in the package documentation.
type Rules struct {
	Settle  time.Duration
	MaxSkew time.Duration
}

// DefaultRules returns rules that suit error limiting that expires in less than ten seconds.
func DefaultRules() Rules { return Rules{Settle: 10 * time.Second, MaxSkew: time.Minute} }

// Impairment is a period in which a machine was impaired by a fault.
type Impairment struct {
	Node     string
	Zone     int // 0: a proxy or a client
	From, To time.Duration
	Why      string
}

// Impairments returns the impairments of a plan, by start time. A fault without a duration,
// and damage to durable content, lasts until the end of the plan.
func (t Topology) Impairments(p plan.Plan) []Impairment {
	var all []Impairment
	for _, e := range p {
		for _, i := range t.impairs(e) {
			i.To = min(i.To, max(p.End(), i.From))
			all = append(all, i)
		}
	}
	slices.SortStableFunc(all, func(a, b Impairment) int { return cmp.Compare(a.From, b.From) })
	return all
}

const forever = time.Duration(1<<63 - 1)

// impairs returns the impairments that an event causes.
func (t Topology) impairs(e plan.Event) []Impairment {
	k, ok := catalog.Lookup(e.Kind)
	if !ok || !k.Severity.Impairs && k.Severity.Damages < catalog.Content {
		return nil
	}
	to := forever
	if end, ok := e.End(); ok && k.Severity.Damages < catalog.Content {
		to = end
	} else if e.Kind == "restart" {
		to = e.At
	}
	name, _ := catalog.Split(e.Target)
	target, _ := t.Node(name)
	victim := target
	if e.Way != plan.NoPeer {
		peer, _ := t.Node(e.Peer)
		victim = impairedEnd(target, peer)
	}
	return []Impairment{{Node: victim.Name, Zone: victim.Zone, From: e.At, To: to, Why: e.String()}}
}

// impairedEnd returns the machine that a fault on the path between a and b impairs: a client
// takes precedence over a storage node, and that over a proxy. If both are of one kind, it is
// a.
func impairedEnd(a, b Node) Node {
	rank := func(n Node) int {
		switch {
		case n.Client:
			return 2
		case n.Zone > 0:
			return 1
		}
		return 0
	}
	if rank(b) > rank(a) {
		return b
	}
	return a
}

// Skew returns an upper bound on the clock error of any proxy under the plan.
func (t Topology) Skew(p plan.Plan) time.Duration {
	sum := map[string]time.Duration{}
	var most time.Duration
	for _, e := range p {
		n, _ := t.Node(e.Target)
		if !n.IsProxy() {
			continue
		}
		if k, _ := catalog.Lookup(e.Kind); !k.MovesClock() {
			continue
		}
		sum[n.Name] += catalog.ArgsOf(e).Duration("by").Abs()
		most = max(most, sum[n.Name])
	}
	return most
}

// Ledger builds a plan by admitting events one by one, as long as the rules hold.
type Ledger struct {
	topology Topology
	rules    Rules
	plan     plan.Plan
	impaired []Impairment
}

// NewLedger returns an empty ledger.
func NewLedger(t Topology, r Rules) *Ledger { return &Ledger{topology: t, rules: r} }

// Plan returns the admitted events, sorted by time.
func (l *Ledger) Plan() plan.Plan { return l.plan.Sorted() }

// Admit adds the event to the plan, or returns an error that names the rule that forbids it.
func (l *Ledger) Admit(e plan.Event) error {
	if err := (catalog.Vocabulary{}).Check(e); err != nil {
		return err
	}
	if err := l.topology.CheckTargets(e); err != nil {
		return err
	}
	if err := l.checkOverlap(e); err != nil {
		return err
	}
	if skew := l.topology.Skew(append(slices.Clone(l.plan), e)); skew > l.rules.MaxSkew {
		return fmt.Errorf("rule 5: the clock of %s would be off by up to %v, more than the limit of %v", e.Target, skew, l.rules.MaxSkew)
	}
	if e.Kind == "ring-change" {
		return errors.New("rule 7: a ring change needs a repair, to move the reassigned partitions")
	}
	added := l.topology.impairs(e)
	for _, i := range added {
		if err := l.checkImpairment(i); err != nil {
			return err
		}
	}
	l.plan = append(l.plan, e)
	l.impaired = append(l.impaired, added...)
	return nil
}

// CheckTargets checks that the event's target and peer exist in the cluster. Its error lists those that do.
func (t Topology) CheckTargets(e plan.Event) error {
	name, part := catalog.Split(e.Target)
	forService := strings.HasPrefix(e.Kind, "service-")
	n, ok := t.Node(name)
	switch {
	case !ok:
		return fmt.Errorf("the cluster has no %q; %s", name, t.choices(forService))
	case n.Service != forService:
		return fmt.Errorf("%s does not apply to %q; %s", e.Kind, e.Target, t.choices(forService))
	}
	if parts := slices.Concat(n.Devices, n.Processes); part != "" && !slices.Contains(parts, part) {
		return fmt.Errorf("the cluster has no %q; the devices and processes of %s are %q", e.Target, name, parts)
	}
	if _, ok := t.Node(e.Peer); e.Way != plan.NoPeer && !ok {
		return fmt.Errorf("the cluster has no %q; %s", e.Peer, t.choices(false))
	}
	return nil
}

// choices names the outside services, or else the machines, for an error message.
func (t Topology) choices(services bool) string {
	var names []string
	for _, n := range t {
		if n.Service == services {
			names = append(names, n.Name)
		}
	}
	if names == nil {
		return "it has nothing to which this fault applies"
	}
	return "use one of " + strings.Join(names, ", ")
}

// checkImpairment checks rules 1 to 4 for an additional impairment.
func (l *Ledger) checkImpairment(i Impairment) error {
	n, _ := l.topology.Node(i.Node)
	if n.Client {
		return nil
	}
	if i.Zone == 0 && l.proxies() < 2 {
		return fmt.Errorf("rule 4: %s is the only proxy", i.Node)
	}
	for _, j := range l.impaired {
		m, _ := l.topology.Node(j.Node)
		switch {
		case m.Client || (i.Zone == 0) != (j.Zone == 0):
		case i.Zone == 0:
			if i.Node != j.Node && gap(i, j) < 0 {
				return fmt.Errorf("rule 4: two proxies would be impaired at once, by this event and by %q", j.Why)
			}
		case i.Zone != j.Zone && gap(i, j) < l.rules.Settle:
			return fmt.Errorf("rules 1 to 3: the impairment of zone %d is less than %v from zone %d being impaired by %q",
				i.Zone, l.rules.Settle, j.Zone, j.Why)
		}
	}
	return nil
}

// gap returns the time between two impairments, which is negative if they overlap.
func gap(i, j Impairment) time.Duration {
	if j.From > i.From || j.From == i.From && j.To > i.To {
		i, j = j, i
	}
	return i.From - j.To // i begins later; j.To may be forever
}

func (l *Ledger) proxies() (n int) {
	for _, m := range l.topology {
		if m.IsProxy() {
			n++
		}
	}
	return n
}

// checkOverlap checks rule 6.
func (l *Ledger) checkOverlap(e plan.Event) error {
	for _, f := range l.plan {
		if !overlap(e, f) {
			continue
		}
		if e.Kind == f.Kind && e.Target == f.Target && e.Peer == f.Peer && e.Kind != "clock-step" {
			return fmt.Errorf("rule 6: %q is the same fault at the same time", f)
		}
		if e.Target == f.Target && detachesDevice(e.Kind) && detachesDevice(f.Kind) {
			return fmt.Errorf("rule 6: %q already detaches the device", f)
		}
		for _, pair := range [][2]plan.Event{{e, f}, {f, e}} {
			node, _ := catalog.Split(pair[0].Target)
			other, _ := catalog.Split(pair[1].Target)
			if stopsProcess(pair[0].Kind) && (node == other || node == pair[1].Peer) {
				return fmt.Errorf("rule 6: %q stops a process on a machine that %q affects at the same time", pair[0], pair[1])
			}
		}
	}
	return nil
}

func stopsProcess(kind string) bool {
	switch kind {
	case "kill", "restart", "power-cut", "pause", "boot-clock", "boot-disk":
		return true
	}
	return false
}

func detachesDevice(kind string) bool { return kind == "disk-unmount" || kind == "disk-dropout" }

func overlap(e, f plan.Event) bool { return e.At <= end(f) && f.At <= end(e) }

func end(e plan.Event) time.Duration {
	if t, ok := e.End(); ok {
		return t
	}
	if k, _ := catalog.Lookup(e.Kind); k.For == catalog.Never || e.Kind == "restart" {
		return e.At
	}
	return forever
}

// Check returns one message for each event of a plan that violates the rules. Such an event is
// ignored when the later ones are checked.
func Check(p plan.Plan, t Topology, r Rules) []string {
	l := NewLedger(t, r)
	var out []string
	for _, e := range p.Sorted() {
		if err := l.Admit(e); err != nil {
			out = append(out, fmt.Sprintf("%s: %v", e, err))
		}
	}
	return out
}
