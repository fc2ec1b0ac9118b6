package repair

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"apus/faults/plan"
	"apus/impl/daemon"
	"apus/impl/swift"
	"apus/impl/tools/layout"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

// Parameters of ErasureCoding.
const (
	ecNodes       = 7    // one more than an object has fragments
	ecSegmentSize = 1000 // in bytes
	// ecWaitTime is longer than non-durable fragments are left alone, and longer than proxies
	// error-limit a failed node.
	ecWaitTime = 2 * time.Minute
	// reconstructorRounds is the number of passes on every node after which all fragments must
	// be in place.
	reconstructorRounds = 3
)

// Storage policies of ErasureCoding.
const (
	policyWide   = iota // little parity
	policySparse        // so much parity that an object can be written on few nodes
	policyDouble        // each fragment on two nodes
)

func ecPolicies() []layout.Policy {
	of := func(name string, data, parity, copies int) layout.Policy {
		return layout.Policy{Name: name, Replicas: (data + parity) * copies, EC: &layout.EC{
			Type: "isa_l_rs_vand", Data: data, Parity: parity, Segment: ecSegmentSize, Duplication: copies,
		}}
	}
	return []layout.Policy{of("wide", 4, 2, 1), of("sparse", 2, 4, 1), of("double", 2, 1, 2)}
}

// ErasureCoding lets single nodes miss single writes to erasure-coded objects, and then wipes and
// corrupts disks. Clients must always read the latest durable version, and at the end every
// device must hold exactly its own fragment, byte for byte. Only the choice of which node
// misses which write is random. Then clients write while nodes fail.
func ErasureCoding(ctx context.Context, w *engine.World) (*engine.Report, error) {
	s := &ecRun{replicaRun: &replicaRun{world: w, rng: w.Stream("coded"), report: &engine.Report{Faults: map[string]int{}}}}
	var err error
	s.c, err = cluster.New(w, cluster.Config{
		Nodes: ecNodes, Clients: 1, Proxies: 1, PartPower: 3, UpdaterInterval: manualPassInterval,
		Repair: cluster.Repair{Interval: manualPassInterval, ReclaimAge: replicaReclaimAge},
		Tune: func(l *layout.Cluster) {
			harness.Tune(l)
			harness.DisableRedoLog(l)
			harness.SetReclaimAge(l, replicaReclaimAge)
			l.Policies = ecPolicies()
			if s.rng.IntN(2) == 0 { // the reader of a fragment must detect corruption itself
				l.Object = append(l.Object, "etag_validate_pct = 0")
			}
		},
	})
	if err != nil {
		return nil, err
	}
	s.http = harness.BackendClient(s.c)
	if err = s.c.Start(ctx); err == nil {
		err = s.c.StopRepair()
	}
	for _, step := range []func(context.Context) error{
		s.prepare, s.testMissedWrites, s.testLostDisk, s.testCorruption, s.testFailedOverwrite, s.testContainerUpdates,
	} {
		if err == nil && len(s.report.Violations) == 0 {
			err = step(ctx)
		}
	}
	if err != nil {
		return nil, errors.Join(err, s.c.Stop())
	}
	s.report.Violations = append(s.report.Violations, harness.Shutdown(s.c)...)
	s.report.VirtualTime = w.Elapsed()
	return s.report, nil
}

// ecRun is the state of ErasureCoding.
type ecRun struct {
	*replicaRun
	client        *harness.Client
	objects       []*ecObject
	wiped         int  // the node that will lose its disk
	reconstructed bool // reconstructors have run since the disk was lost
}

func (s *ecRun) violate(kind, format string, args ...any) {
	s.report.Violations = append(s.report.Violations, engine.Violation{Check: "coded/" + kind, Message: fmt.Sprintf(format, args...)})
}

func (s *ecRun) prepare(ctx context.Context) (err error) {
	if s.client, err = harness.Dial(ctx, s.c, 0); err != nil {
		return err
	}
	for _, p := range ecPolicies() {
		if _, err := s.client.Expect(ctx, 201, "PUT", "/"+p.Name, "", harness.Header{"X-Storage-Policy": p.Name}); err != nil {
			return err
		}
	}
	s.wiped = s.rng.IntN(ecNodes)
	return nil
}

// testMissedWrites applies every history to objects in each policy, and reads them.
func (s *ecRun) testMissedWrites(ctx context.Context) error {
	for policy := range ecPolicies() {
		for i, steps := range ecHistories() {
			o := s.newObject(policy, fmt.Sprint("o", i))
			s.objects = append(s.objects, o)
			for n, kind := range steps {
				if err := s.step(ctx, o, n, kind); err != nil {
					return err
				}
			}
		}
	}
	return s.readAll(ctx, "after single nodes missed writes")
}

// testLostDisk replaces a disk with an empty one.
func (s *ecRun) testLostDisk(ctx context.Context) error {
	time.Sleep(ecWaitTime)
	if err := s.passes(ctx, daemon.ObjectAuditor); err != nil {
		return err
	}
	if err := s.damage(ctx, "disk-wipe", s.wiped, nil); err != nil {
		return err
	}
	if err := s.readAll(ctx, "after a disk was lost"); err != nil {
		return err
	}
	if err := s.reconstruct(ctx); err != nil {
		return err
	}
	s.reconstructed = true
	return errors.Join(s.checkFragments("after a disk was lost", -1), s.readAll(ctx, "after reconstruction"))
}

// testCorruption corrupts the fragments on one node, and rebuilds those of another before the
// auditor has run.
func (s *ecRun) testCorruption(ctx context.Context) error {
	corrupted := (s.wiped + 1 + s.rng.IntN(ecNodes-1)) % ecNodes
	if err := s.damage(ctx, "disk-rot", corrupted, map[string]string{"files": "100"}); err != nil {
		return err
	}
	if err := s.damage(ctx, "disk-wipe", s.wiped, nil); err != nil {
		return err
	}
	if err := s.reconstruct(ctx); err != nil {
		return err
	}
	if err := s.checkFragments("after fragments were rebuilt while others were corrupt", corrupted); err != nil {
		return err
	}
	if err := errors.Join(s.passes(ctx, daemon.ObjectAuditor), s.reconstruct(ctx)); err != nil {
		return err
	}
	return s.checkFragments("after the auditor found the corrupt fragments", -1)
}

// damage applies a permanent fault to the disk of a node.
func (s *ecRun) damage(ctx context.Context, kind string, node int, args map[string]string) error {
	_, err := s.c.Apply(ctx, plan.Event{Kind: kind, Target: s.c.Nodes()[node].Name + "/d1", Args: args})
	s.report.Faults[kind]++
	return err
}

// passes runs one pass of each daemon on each node. Logged errors are expected, because the
// disks were damaged.
func (s *ecRun) passes(ctx context.Context, kinds ...daemon.Kind) error {
	for _, kind := range kinds {
		for node := range s.c.Nodes() {
			s.passErrors(ctx, kind, node, nil)
		}
	}
	return ctx.Err()
}

// reconstruct runs enough passes of the reconstructors to repair everything.
func (s *ecRun) reconstruct(ctx context.Context) error {
	return s.passes(ctx, slices.Repeat([]daemon.Kind{daemon.ObjectReconstructor}, reconstructorRounds)...)
}

// readAll reads every object through the proxy.
func (s *ecRun) readAll(ctx context.Context, when string) error {
	for _, o := range s.objects {
		if o.durableOnHandoff && !s.reconstructed { // the proxy requests other fragments than the handoff has, so it does not learn that they are durable
			continue
		}
		status, body, err := s.client.Do(ctx, "GET", o.url(), "", nil)
		if err != nil && status == 0 {
			return err
		}
		s.report.Requests++
		s.report.Checks++
		want := 200
		if o.body == "" {
			want = 404
		}
		if status != want || status == 200 && string(body) != o.body {
			s.violate("read", "%s: GET %s returned %d with %.40q (%d bytes), %v; want %d with %.40q (%d bytes)\n%s",
				when, o.path, status, body, len(body), err, want, o.body, len(o.body), o.history())
		} else if len(o.body) > ecSegmentSize {
			s.readEnds(ctx, o, when)
		}
	}
	return nil
}

// checkFragments checks that every node but except has exactly its own fragment of each
// object.
func (s *ecRun) checkFragments(when string, except int) error {
	for _, o := range s.objects {
		for node := range s.c.Nodes() {
			if node == except {
				continue
			}
			have, err := s.files(o, node)
			if err != nil {
				return err
			}
			want := s.expectedFiles(o, node)
			s.report.Checks++
			for _, name := range o.nonDurableFiles(have) { // it belongs here and may still become durable
				if slices.Contains(o.nodes, node) {
					delete(have, name)
				}
			}
			if !maps.Equal(have, want) {
				s.violate("place", "%s: node %d has these files of %s:\n  %s\nwant:\n  %s\n%s", when, node, o.path, describeFiles(have), describeFiles(want), o.history())
			}
		}
	}
	return nil
}

// newObject returns an object that has not been written yet.
func (s *ecRun) newObject(policy int, name string) *ecObject {
	o := &ecObject{policy: policy, coding: s.c.Policies().ByIndex(policy).EC, spare: -1}
	o.path = swift.Path{Account: cluster.Account, Container: ecPolicies()[policy].Name, Object: name}
	r := s.c.Ring(harness.ObjectRing(policy))
	o.part = r.Partition(s.c.Hasher().Hash(o.path))
	for _, d := range r.Primaries(o.part) {
		o.nodes = append(o.nodes, slices.IndexFunc(s.c.Nodes(), func(n cluster.Node) bool { return n.IP == d.IP }))
	}
	for node := range s.c.Nodes() {
		if !slices.Contains(o.nodes, node) {
			o.spare = node
		}
	}
	o.length = []int{1, ecSegmentSize, ecSegmentSize*2 + 500}[s.rng.IntN(3)]
	return o
}
