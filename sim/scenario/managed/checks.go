package managed

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"

	"apus/impl/client/tlsconfig"
	"apus/impl/cluster"
	"apus/impl/cluster/agent"
	"apus/impl/cluster/reconcile"
	"apus/impl/host"
	"apus/impl/tools"
	"apus/impl/tools/clustercmd"
	"apus/impl/tools/layout"
)

const (
	stepInterval = 20 * time.Second
	pollInterval = 3 * time.Second
	// convergenceBound is the time in which the cluster must become healthy after the last fault. A step takes about a minute.
	convergenceBound = 20 * time.Minute
)

// awaitHealth repairs what only an operator can, and waits for the rest. Afterwards every member serves.
func (o *Operator) awaitHealth(ctx context.Context, rng *rand.Rand) {
	if o.awaitConvergence(ctx, rng, func() bool { return o.repair(ctx, rng) }); !o.failed() {
		o.resumeService(ctx)
	}
}

// awaitConvergence waits until the cluster is healthy, and repair finds nothing to do.
func (o *Operator) awaitConvergence(ctx context.Context, rng *rand.Rand, repair func() bool) {
	for end := o.world.Elapsed() + convergenceBound; !o.failed(); o.sleep(pollInterval) {
		why := "the operator's repairs have not been accepted"
		if o.checkSaved(); !repair() {
			why = o.divergence(ctx, rng)
		}
		if why == "" {
			return
		} else if o.world.Elapsed() > end {
			o.failWith(o.describe(ctx), "convergence", "%v after the last fault, %s", convergenceBound, why)
		}
	}
}

func (o *Operator) resumeService(ctx context.Context) {
	o.note("the cluster is healthy")
	o.checkWeights()
	o.checkPower()
	o.checkServedCertificates(ctx)
	for _, end := range o.outages {
		end()
	}
	o.outages, o.givingUp = nil, false
	for _, m := range o.running() {
		m.serving, m.leaving = true, false
	}
	sw, err := o.history.latest().Swift()
	if err != nil {
		panic(fmt.Sprint("a committed document cannot be used: ", err))
	}
	o.policies = nil
	for _, p := range sw.Policies.All() {
		policy := layout.Policy{Name: p.Name, Strong: true}
		if p.EC != nil {
			policy.EC = &layout.EC{Data: p.EC.Data, Parity: p.EC.Parity, Duplication: 1}
		}
		o.policies = append(o.policies, policy)
	}
}

// divergence returns why the cluster is not healthy or still changes, or "".
func (o *Operator) divergence(ctx context.Context, rng *rand.Rand) string {
	doc, on := o.history.latest(), o.anyMember(rng)
	if idle, err := reconcile.Idle(doc.Document); !idle || err != nil {
		return "the reconciler has not finished"
	} else if on == nil {
		return "no member is running"
	} else if why := o.awaitedReturn(); why != "" {
		return why
	}
	if status := o.status(ctx, on); !status.Healthy || !status.Settled {
		o.sleep(2 * pollInterval) // the command is costly
		return fmt.Sprintf("the status has the problems %q", status.Problems)
	}
	if idle, _ := reconcile.Idle(o.history.latest().Document); !idle { // the status may predate a change
		return "the reconciler has not finished"
	}
	return ""
}

// status runs "apus cluster status". It returns the zero value if that fails.
func (o *Operator) status(ctx context.Context, m *machine) (status clustercmd.Status) {
	if code, output := o.tool(ctx, m, "status --json"); code == tools.ExitOK && json.Unmarshal([]byte(output), &status) != nil {
		o.fail("usage", "the output of status --json is invalid: %s", output)
	}
	return status
}

// checkWeights checks that the rings of a cluster that has settled match its spec, and that all members have them.
func (o *Operator) checkWeights() {
	doc := o.history.latest()
	for _, spec := range doc.Rings {
		r, weights := o.history.rings[spec.Name], map[string]float64{}
		o.checks++
		for _, dev := range r.Devices() {
			if weights[dev.IP+dev.Device] = dev.Weight; dev.Weight == 0 && len(r.PartitionsOf(dev)) > 0 {
				o.fail("convergence", "%s:%s is drained, and has partitions of the %s ring", dev.IP, dev.Device, spec.Name)
			}
			if m := o.machineAt(dev.IP); o.node(m) != nil && (dev.IP != m.ip || dev.Zone != o.node(m).Zone) {
				o.fail("convergence", "the %s ring has %s at %s in zone %d, instead of %s in zone %d",
					spec.Name, m.name, dev.IP, dev.Zone, m.ip, o.node(m).Zone)
			}
		}
		for _, m := range o.machines {
			for _, d := range m.drives {
				want := 0.0
				if s := o.specOf(m, d); s != nil && s.State == cluster.Active && !s.Out {
					want = s.Weights[spec.Name]
				}
				if got := weights[m.ip+d.name]; got != want {
					o.fail("convergence", "%s:%s has the weight %g instead of %g in the %s ring", m.name, d.name, got, want, spec.Name)
				}
			}
			if o.isMember(m) && !o.hasRing(m, spec.Name, r) {
				o.fail("convergence", "the cluster is healthy, and %s lacks the newest %s ring", m.name, spec.Name)
			}
		}
	}
}

// responding returns the number of other agents that respond to a machine.
func (o *Operator) responding(ctx context.Context, m *machine) (n int) {
	for _, other := range o.status(ctx, m).Machines {
		if peer := o.machineAt(other.Address); other.Up && peer != m && o.isMember(peer) {
			n++
		}
	}
	return n
}

// dismiss checks that no agent responds to the machines that have left, and then erases their state.
func (o *Operator) dismiss(ctx context.Context) {
	gone := o.selected(func(m *machine) bool { return !m.down && o.node(m) == nil && o.hasAgent(m) })
	if len(gone) == 0 || o.failed() {
		return
	}
	o.sleep(2 * tlsconfig.ReloadInterval)
	for _, m := range gone {
		o.world.Mark("managed: a machine is locked out")
		o.checks++
		if n := o.responding(ctx, m); n > 0 {
			o.fail("locked out", "%d agents respond to %s, which has been removed", n, m.name)
		}
		o.noted(ctx, m, "reset --force")
		m.dead = true
	}
}

// checkRefused checks that the agents refuse a machine from before a recovery, and tell it why.
func (o *Operator) checkRefused(ctx context.Context, m *machine) {
	o.checks++
	for end := o.world.Elapsed() + rejoinBound; !o.failed(); o.sleep(3 * pollInterval) {
		if _, output := o.tool(ctx, m, "status --verbose"); strings.Contains(output, "recovered without it") {
			return
		} else if o.world.Elapsed() > end {
			o.failWith(output, "recovery", "%s is not refused as a machine from before the recovery", m.name)
		}
	}
}

// checkCertificates checks that all members renew their certificates when that is due, and then accept each other.
func (o *Operator) checkCertificates(ctx context.Context) {
	members, cert, clock := o.running(), path.Join(string(dir), agent.TLSDir, "node.pem"), o.cluster.Host(0).Clock
	isDue := func(m *machine) bool {
		return inspect(o, m, func(files host.FS) bool {
			pair, err := tlsconfig.LoadPair(files, cert, cert)
			return err != nil || cluster.NeedsRenewal(pair.Leaf, clock.Now(), cluster.CertificateLifetime)
		})
	}
	o.checks++
	for end := o.world.Elapsed() + rejoinBound; !o.failed(); o.sleep(pollInterval) {
		if !slices.ContainsFunc(members, isDue) && o.responding(ctx, members[0]) == len(members)-1 {
			return
		} else if o.world.Elapsed() > end {
			o.failWith(o.describe(ctx), "convergence", "%v after a change of the clocks, certificates are still due or refused", rejoinBound)
		}
	}
}

// describe returns the status as each member shows it.
func (o *Operator) describe(ctx context.Context) string {
	var text strings.Builder
	for _, m := range o.running() {
		_, output := o.tool(ctx, m, "status --verbose")
		fmt.Fprintf(&text, "%s# apus cluster status --verbose\n%s\n", m.name, output)
	}
	return text.String()
}
