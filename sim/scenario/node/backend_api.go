package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"apus/conformance/servers"
	"apus/faults/plan"
	"apus/impl/tools/layout"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

// Servers sends requests directly to the three servers of a storage node, as proxies and
// daemons do, and compares each response with that of OpenStack Swift (see package
// conformance/servers). It first sends all writes, including ones at and beyond the limits,
// and then all reads. It repeats the reads after a kill or a power cut.
func Servers(ctx context.Context, w *engine.World) (*engine.Report, error) {
	golden, err := servers.Golden()
	if err != nil {
		return nil, err
	}
	cfg := cluster.Config{Nodes: 1, Replicas: 1, PartPower: servers.PartPower, Clients: 1, Tune: tuneLikeReference}
	return harness.RunIdleCluster(ctx, w, cfg, func(c *harness.IdleCluster) (err error) {
		a := &backendChecker{world: w, c: c.Cluster, report: c.Report}
		writes, reads := servers.Writes(), servers.Reads()
		a.phase = "written"
		for i, r := range writes {
			err = errors.Join(err, a.check(ctx, r, golden[i]))
		}
		for _, phase := range []string{"read", "read after a restart"} {
			if a.phase = phase; phase != "read" && err == nil {
				err = a.restart(ctx)
			}
			for i, r := range reads {
				if err == nil && w.Part(fmt.Sprintf("%s: %d %.200q", phase, i+1, r.String())) {
					err = a.check(ctx, r, golden[len(writes)+i])
				}
			}
		}
		c.CheckLeaks("the last request")
		return err
	})
}

// tuneLikeReference gives the node the hash suffix and the policies of the Swift cluster that
// produced the golden responses.
func tuneLikeReference(l *layout.Cluster) {
	l.HashSuffix = servers.HashSuffix
	for _, name := range servers.Policies() {
		l.Policies = append(l.Policies, layout.Policy{Name: name, Replicas: 1})
	}
	l.Object = append(l.Object, harness.ReclaimAgeOption(1e9*time.Second)) // the writes have very old timestamps
}

// backendChecker sends requests to the servers of the only node.
type backendChecker struct {
	world  *engine.World
	c      *cluster.Cluster
	report *engine.Report
	phase  string
}

// check sends a request and compares the response with want.
func (a *backendChecker) check(ctx context.Context, r servers.Request, want servers.Expected) error {
	ip, ports := a.c.Nodes()[0].IP, layout.DefaultPorts()
	at := func(port int) string { return fmt.Sprintf("%s:%d", ip, port) }
	node := servers.Node{Account: at(ports.Account), Container: at(ports.Container), Object: at(ports.Object), Nobody: at(1)}
	conn, err := a.c.Client(0).Dial(ctx, node.Addr(r.Server))
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(harness.ResponseTimeout)); err != nil {
		return err
	}
	a.report.Requests++
	a.report.Checks++
	got, err := node.Exchange(conn, r)
	difference := ""
	if err != nil {
		difference = err.Error()
	} else {
		difference = servers.Difference(want.Want(), got.Reproducible(r.Server))
	}
	if difference == "" {
		return nil
	}
	a.report.Violations = append(a.report.Violations, engine.Violation{
		Check:   "servers/answer",
		Message: fmt.Sprintf("%.200s, %s: %.300s", r, a.phase, strings.ReplaceAll(difference, "\n", "; ")),
		Detail:  fmt.Sprintf("%s\n%s", r, difference), At: a.world.Now(),
	})
	return nil
}

// restart kills the node or cuts its power, and waits until it responds again.
func (a *backendChecker) restart(ctx context.Context) error {
	if !a.world.Part("restart") {
		return nil
	}
	e := plan.Event{Kind: "kill", Target: a.c.Nodes()[0].Name, For: time.Second}
	if rng := a.world.Stream("restart"); rng.IntN(3) > 0 {
		e.Kind, e.Args = "power-cut", map[string]string{"mode": []string{"drop", "random", "keep"}[rng.IntN(3)]}
	}
	undo, err := a.c.Apply(ctx, e)
	if err != nil {
		return err
	}
	time.Sleep(e.For)
	a.report.Faults = a.c.FiredByKind(plan.Plan{e})
	return errors.Join(undo(ctx), a.c.AwaitReady(ctx, harness.BootTimeout))
}
