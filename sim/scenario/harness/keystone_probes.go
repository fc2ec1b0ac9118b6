package harness

import (
	"context"
	"errors"
	"sync"
	"time"

	"apus/faults/budget"
	"apus/faults/plan"
	"apus/sim/check"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/model"
	"apus/sim/workload"
)

// ProbeAccess lets clients use valid, expired, revoked and forged credentials while Keystone and
// the message broker fail. The cluster must come from [AddKeystone], and have no other fault.
func ProbeAccess(ctx context.Context, w *engine.World, c *cluster.Cluster) ([]check.Violation, error) {
	rng, cfg, settle := w.Stream("probes"), workload.FullConfig(), budget.DefaultRules().Settle
	cfg.Steps = int(FaultDuration / cfg.Think)
	script := &workload.Script{Seed: w.Seed, Timeout: ResponseTimeout, Setup: []workload.Step{{Kind: model.ContainerPut, Container: "probed"}}}
	script.AddProbes(rng, cfg)
	var faults plan.Plan
	for _, name := range []string{keystoneName, brokerName} {
		e := plan.Event{At: time.Duration(5+rng.IntN(10)) * time.Second, For: time.Duration(3+rng.IntN(15)) * time.Second, Target: name}
		if e.Kind = []string{"service-down", "service-error", "service-slow"}[rng.IntN(3)]; e.Kind == "service-slow" {
			e.Args = map[string]string{"delay": "10s"}
		}
		if name == brokerName && rng.IntN(2) == 0 {
			e.Kind, e.For, e.Args = "service-down", 2*time.Minute, nil
		}
		if c.Service(name) != nil {
			faults = append(faults, e)
		}
	}
	var running sync.WaitGroup
	var planErr error
	running.Go(func() { planErr = plan.Run(ctx, faults, c, func(s plan.Step) { w.Trace("fault", s.String()) }) })
	run := func(script *workload.Script) (*model.History, error) {
		return workload.Run(ctx, script, workload.World{
			Net: c.Client, Proxies: c.ProxyAddrs(), Identity: c.Service(keystoneName).(workload.Identity), Start: time.Now(), Epoch: c.Host(0).Clock.Now(),
		})
	}
	h, err := run(script)
	running.Wait()
	time.Sleep(settle)
	silent, brokerErr := checkNotifications(c, func(script *workload.Script) error { _, err := run(script); return err })
	h.Facts = model.Facts{Settle: settle, Skew: time.Millisecond, Keystone: keystoneFacts(c, faults)}
	return append(check.Access(h), silent...), errors.Join(err, planErr, brokerErr)
}
