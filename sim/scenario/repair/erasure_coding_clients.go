package repair

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"apus/faults/plan"
	"apus/impl/daemon"
	"apus/sim/scenario/harness"
)

// containerUpdateObjects is enough objects that one is probably stored only on nodes that are
// assigned no container update.
const containerUpdateObjects = 20

// withFault calls do while a fault is active on several nodes.
func (s *ecRun) withFault(ctx context.Context, kind, suffix string, args map[string]string, nodes []int, do func() error) error {
	var undo []func(context.Context) error
	for _, node := range nodes {
		u, err := s.c.Apply(ctx, plan.Event{Kind: kind, Target: s.c.Nodes()[node].Name + suffix, Args: args})
		if err != nil {
			return err
		}
		undo = append(undo, u)
		s.report.Faults[kind]++
	}
	err := errors.Join(do(), harness.UndoAll(undo)(ctx), s.c.AwaitReady(ctx, harness.BootTimeout))
	time.Sleep(ecWaitTime)
	return err
}

// put overwrites an object through the proxy and reports whether that was acknowledged. An
// unacknowledged write may still have taken effect.
func (s *ecRun) put(ctx context.Context, o *ecObject) (body string, done bool, err error) {
	body = strings.Repeat(fmt.Sprint(len(o.lines)), o.length)
	status, _, err := s.client.Do(ctx, "PUT", o.url(), body, nil)
	s.report.Requests++
	o.logf("a client's PUT: %d", status)
	return body, status == 201, err
}

// mustPut is like put when enough nodes are available for the write to succeed.
func (s *ecRun) mustPut(ctx context.Context, o *ecObject) (body string, err error) {
	body, done, err := s.put(ctx, o)
	if s.report.Checks++; !done {
		s.violate("refused", "PUT %s failed although enough nodes are available\n%s", o.path, o.history())
	}
	return body, err
}

// expectRead checks that a GET returns one of the allowed results: the body for a 200,
// otherwise the status.
func (s *ecRun) expectRead(ctx context.Context, o *ecObject, kind, when string, allowed ...string) error {
	status, body, err := s.client.Do(ctx, "GET", o.url(), "", nil)
	s.report.Requests++
	is := fmt.Sprint(status)
	if status == 200 {
		is = string(body)
	}
	if s.report.Checks++; !slices.Contains(allowed, is) {
		s.violate(kind, "GET %s returned %d with %.40q (%d bytes) %s\n%s", o.path, status, body, len(body), when, o.history())
	}
	return err
}

// testFailedOverwrite makes so many nodes fail to store their fragment that an overwrite
// cannot succeed. The previous object must remain.
func (s *ecRun) testFailedOverwrite(ctx context.Context) error {
	o := s.newObject(policyWide, "few")
	before, err := s.mustPut(ctx, o)
	if err != nil {
		return err
	}
	failing, after, done := slices.Clone(o.nodes), "", false
	s.rng.Shuffle(len(failing), func(i, j int) { failing[i], failing[j] = failing[j], failing[i] })
	err = s.withFault(ctx, "disk-eio", "/d1", map[string]string{"op": "fsync"}, failing[:o.coding.Parity+1], func() (err error) {
		after, done, err = s.put(ctx, o)
		return err
	})
	if done {
		before = after
	}
	return errors.Join(err, s.expectRead(ctx, o, "few", "after an overwrite failed on several disks", before, after))
}

// testContainerUpdates writes objects to the minimum number of nodes and checks that the
// container lists them. Each node is assigned different container servers to update, and some
// are assigned none.
func (s *ecRun) testContainerUpdates(ctx context.Context) error {
	var all []*ecObject
	for i := 0; len(all) < containerUpdateObjects; i++ {
		if o := s.newObject(policySparse, fmt.Sprint("unlisted", i)); all == nil || o.part == all[0].part {
			all = append(all, o)
		}
	}
	down := append(slices.Clone(all[0].nodes[:all[0].coding.Parity-1]), all[0].spare)
	err := s.withFault(ctx, "kill", "/object", nil, down, func() (err error) {
		for _, o := range all {
			_, failed := s.mustPut(ctx, o)
			err = errors.Join(err, failed)
		}
		return err
	})
	// A container server that lost its disk accepts no rows until its replica is restored, and
	// the first updater pass that sees a failed disk skips it.
	kinds := []daemon.Kind{daemon.ContainerReplicator, daemon.ObjectUpdater, daemon.ObjectUpdater, daemon.ContainerReplicator}
	if err = errors.Join(err, s.passes(ctx, kinds...)); err != nil {
		return err
	}
	status, list, err := s.client.Do(ctx, "GET", "/"+all[0].path.Container, "", nil)
	for _, o := range all {
		if s.report.Checks++; !slices.Contains(strings.Fields(string(list)), o.path.Object) {
			s.violate("unlisted", "%s was written, but is missing from the container listing (status %d)\n%s", o.path, status, o.history())
		}
	}
	return err
}

// readEnds reads the first and the last byte with preconditions that hold. The bytes are in
// different segments, so the proxy queries the nodes twice.
func (s *ecRun) readEnds(ctx context.Context, o *ecObject, when string) {
	status, body, err := s.client.Do(ctx, "GET", o.url(), "", harness.Header{"Range": "bytes=0-0,-1", "If-Match": harness.ETagOf(o.body), "If-None-Match": "other"})
	s.report.Requests++
	if s.report.Checks++; status != http.StatusPartialContent || err != nil || strings.Count(string(body), "\r\n\r\n"+o.body[:1]+"\r\n") != 2 {
		s.violate("ranges", "%s: GET of both ends of %s returned %d with %q, %v\n%s", when, o.path, status, body, err, o.history())
	}
}
