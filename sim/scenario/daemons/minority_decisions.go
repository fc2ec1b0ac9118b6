package daemons

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/bits"
	"net/http"
	"slices"
	"time"

	"apus/faults/plan"
	"apus/impl/daemon"
	"apus/impl/swift"
	"apus/impl/tools/layout"
	"apus/sim/cluster"
	"apus/sim/scenario/harness"
)

const (
	decisionNodes  = 3               // each has a replica of everything
	decisionOutage = 5 * time.Minute // longer than any pass takes
)

// decisionCase is a decision that a daemon must not base on the response of a single node.
type decisionCase struct {
	name   string
	kind   daemon.Kind
	server string // the kind of server that the daemon consults
	all    bool   // run the daemon on every node instead of only the first
	// diverge creates replicas that disagree about whether an object may be removed. The
	// object must stay.
	diverge func(s *passRun, node int)
	options map[string]string
}

// decisionCases returns a case for each daemon that deletes or moves objects.
func decisionCases() []decisionCase {
	return []decisionCase{
		{
			name: "it does not expire any more", kind: daemon.ObjectExpirer, server: "object",
			diverge: func(s *passRun, node int) {
				s.putExpired(20)
				h := harness.MergeHeaders(harness.PolicyHeader(0, s.ago(100)), harness.Header{"X-Object-Meta-A": "stays", "X-Backend-Replication": "true"})
				s.sendToOthers(node, http.MethodPost, "object", s.object, h)
			},
		}, {
			name: "it is listed", kind: daemon.ObjectAuditor, server: "container", all: true,
			options: map[string]string{"watchers": "swift#dark_data", "action": "delete", "grace_age": "1"},
			diverge: func(s *passRun, node int) {
				s.putObject(0, s.ago(200), nil)
				s.sendToOthers(node, http.MethodDelete, "container", s.object, harness.PolicyHeader(0, s.ago(100))) // a single node that lists the object must be trusted
			},
		}, {
			name: "its account was made anew", kind: daemon.AccountReaper, server: "account", all: true,
			diverge: func(s *passRun, node int) {
				s.object.Account += fmt.Sprint("-", node)
				account := swift.Path{Account: s.object.Account}
				s.putContainer(0, s.ago(950))
				s.putObject(0, s.ago(500), nil)
				s.sendTo(node, http.MethodDelete, "account", account, harness.Header{"X-Timestamp": s.ago(400).Internal()})
				s.sendToOthers(node, http.MethodPut, "account", account, harness.Header{"X-Timestamp": s.ago(350).Internal()})
			},
		}, {
			name: "it is in its place", kind: daemon.ContainerReconciler, server: "container",
			diverge: func(s *passRun, node int) {
				s.object.Container += fmt.Sprint("-", node)
				s.putContainer(1, s.ago(950))
				s.sendToOthers(node, http.MethodDelete, "container", s.parent(), harness.Header{"X-Timestamp": s.ago(900).Internal()})
				s.sendToOthers(node, http.MethodPut, "container", s.parent(), harness.PolicyHeader(0, s.ago(850)))
				s.putObject(0, s.ago(100), nil)
				s.enqueueMisplaced(0, s.ago(100), s.ago(100), "put")
			},
		},
	}
}

// sendToOthers sends a request to all nodes but one.
func (s *passRun) sendToOthers(node int, method, ring string, of swift.Path, h harness.Header) {
	for i := range s.c.Nodes() {
		if i != node {
			s.sendTo(i, method, ring, of, h)
		}
	}
}

// checkDecisions runs each daemon that deletes or moves objects while every combination of
// nodes is down or unresponsive, with each node in turn as the one that disagrees. Nothing may
// change.
func (m *minorityRun) checkDecisions(ctx context.Context) error {
	c, err := cluster.New(m.world, cluster.Config{
		Nodes: decisionNodes, Clients: 1, PartPower: 2, UpdaterInterval: manualPassInterval,
		Repair: cluster.Repair{Interval: manualPassInterval, ReclaimAge: passReclaimAge},
		Tune: func(l *layout.Cluster) {
			harness.Tune(l)
			harness.SetReclaimAge(l, passReclaimAge)
			l.Policies = []layout.Policy{{Name: "gold", Replicas: decisionNodes}, {Name: "silver", Replicas: decisionNodes}}
		},
	})
	if err != nil {
		return err
	}
	if err = c.Start(ctx); err == nil {
		err = c.StopRepair()
	}
	for _, p := range decisionCases() {
		if err == nil && m.world.Part(fmt.Sprintf("the %s finds that %s", p.kind, p.name)) {
			err = m.withoutNodes(ctx, c, p)
		}
	}
	if err != nil {
		return errors.Join(err, c.Stop())
	}
	m.report.Violations = append(m.report.Violations, harness.Shutdown(c)...)
	return nil
}

// withoutNodes runs a daemon without each combination of nodes. The largest combinations come
// first, because passes with more nodes available may resolve the disagreement.
func (m *minorityRun) withoutNodes(ctx context.Context, c *cluster.Cluster, p decisionCase) error {
	for node := range decisionNodes {
		s := &passRun{world: m.world, fixture: newFixture(ctx, m.world, c, fmt.Sprint(p.kind, node))}
		s.object.Account, s.object.Container = "AUTH_"+string(p.kind), "c"
		s.putContainer(0, s.ago(1000))
		if p.diverge(s, node); s.err != nil {
			return fmt.Errorf("%s: %w", p.name, s.err)
		}
	}
	var sets []int
	for set := range 1 << decisionNodes {
		sets = append(sets, set)
	}
	slices.SortStableFunc(sets, func(a, b int) int { return bits.OnesCount(uint(b)) - bits.OnesCount(uint(a)) })
	before, err := harness.DumpReplicas(c)
	for _, set := range sets {
		if err == nil {
			err = m.pass(ctx, c, p, set)
		}
		if err != nil {
			return err
		}
		after, err := harness.DumpReplicas(c)
		if err != nil {
			return err
		}
		if m.report.Checks++; !maps.Equal(before, after) {
			m.violate("proof", "the %s changed objects while the %s servers in bitmask %03b were down (case: %s); before:\n%v\nafter:\n%v", p.kind, p.server, set, p.name, before, after)
			return nil
		}
	}
	return nil
}

// pass runs a daemon once while the servers in the bitmask set are down.
func (m *minorityRun) pass(ctx context.Context, c *cluster.Cluster, p decisionCase, set int) error {
	var undos []func(context.Context) error
	for i, n := range c.Nodes() {
		if set>>i&1 == 0 {
			continue
		}
		e := plan.Event{Kind: []string{"kill", "pause", "net-blackhole"}[m.rng.IntN(3)], Target: n.Name + "/" + p.server, For: decisionOutage}
		undo, err := c.Apply(ctx, e)
		if err != nil {
			return err
		}
		m.report.Faults[e.Kind]++
		undos = append(undos, undo)
	}
	for i := range c.Nodes() {
		if i > 0 && !p.all {
			break
		}
		if _, err := c.Pass(ctx, i, p.kind, 0, p.options); err != nil {
			return fmt.Errorf("%s on node %d: %w", p.kind, i, err)
		}
	}
	return errors.Join(harness.UndoAll(undos)(ctx), c.AwaitReady(ctx, harness.BootTimeout))
}
