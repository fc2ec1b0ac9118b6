package general

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/web"
	"apus/sim/engine"
	"apus/sim/message"
	"apus/sim/reference"
	"apus/sim/scenario/apply"
)

// This file has the cases in which faults never pause. Their clients are those of contract.go, and in a third of the runs
// the administrator of apply.go.

// continuousRequests is the number of requests in one case.
const continuousRequests = 700

// optionsOfOtherCases returns the options that concern only the buckets of the reference model.
func optionsOfOtherCases() []string {
	return []string{ModeOption, FeaturesOption, EventsOption, ReplicationOption, HealthOption, FuzzOption}
}

// drawsContinuous chooses continuous cases for one in six of the seeds whose options leave room for them.
func (r *run) drawsContinuous() bool {
	options := r.world.Options
	isGiven := func(name string) bool { return options[name] != "" }
	others := append(optionsOfOtherCases(), ConsistencyOption, CasesOption, CaseOption, ChangeOption)
	if slices.ContainsFunc(others, isGiven) || isGiven(DeploymentOption) && options[DeploymentOption] != manual {
		return false
	}
	return r.world.Split("continuous cases", 6)
}

func (r *run) checkContinuousOptions() error {
	if !r.onlyStrong() {
		return fmt.Errorf("the option %s is %s, which only strong policies can pass; remove the option %s",
			CasesOption, continuousCases, ConsistencyOption)
	}
	for _, name := range optionsOfOtherCases() {
		if r.world.Options[name] != "" {
			return fmt.Errorf("the option %s does not apply to %s cases; remove it", name, continuousCases)
		}
	}
	return nil
}

// continuousCase runs the clients beside several streams of faults, which do not wait for each other.
type continuousCase struct {
	*run
	name string
	ctx  context.Context // for the faults, which must be ended even after the clients have finished
}

// faultStream draws the next fault of one kind. It returns a description, and a function that returns when the fault has ended.
type faultStream func(rng *rand.Rand) (description string, inject func() error)

func (r *run) runContinuousCase(ctx context.Context, name string) error {
	clients, err := r.startContractClients(ctx, r.world.Stream(name), impatient)
	if err != nil {
		return err
	}
	if r.apply == nil && r.cases.applies {
		r.startApply(ctx)
	}
	r.mode, r.disksMayFail = beyond, true
	r.count(engine.Workload{Cases: 1, FaultCases: 1})
	defer r.replicas.suspend()() // the daemons run at any time
	c := &continuousCase{r, name, ctx}
	working, stop := context.WithCancel(ctx)
	defer r.delayRequests(r.world.Stream("delays of " + name))()
	noisePause := pick(r.world.Stream("intensity of "+name), 300*time.Millisecond, time.Second, 2*time.Second)
	var faults sync.WaitGroup
	errs := make([]error, 4)
	faults.Go(func() { errs[0] = c.repeat(working, "nodes", 2*time.Second, c.nodeFault) })
	faults.Go(func() { errs[1] = c.repeat(working, "requests", noisePause, c.requestFault) })
	faults.Go(func() { errs[2] = c.repeat(working, "proxies", 8*time.Second, c.proxyFault) })
	faults.Go(func() { errs[3] = c.repeat(working, "daemons", 6*time.Second, c.daemonPass) })
	faults.Go(func() { r.attemptApply(ctx, working, time.Second) })
	clients.send(ctx, continuousRequests)
	stop()
	faults.Wait()
	if err := errors.Join(errs...); err != nil || r.failed() {
		return err
	}
	time.Sleep(maxLateness + suppressionTime)
	clients.ReadBack(ctx) // while the replicas differ
	for range 2 {
		for _, kind := range r.daemons() {
			r.sweep(ctx, sweep{kind: kind})
		}
	}
	time.Sleep(cacheTime)
	clients.finish(ctx)
	if r.settleApply(ctx, 0); r.apply != nil {
		r.crawlApply(ctx)
		time.Sleep(apply.OutageGrace)
	}
	r.checkIdleConnections()
	return nil
}

// repeat injects the faults of a stream one after the other, with pauses of up to maxPause, until the context is canceled.
func (c *continuousCase) repeat(working context.Context, streamName string, maxPause time.Duration, next faultStream) error {
	rng := c.world.Stream(streamName + " of " + c.name)
	for n := 1; host.Sleep(working, upTo(rng, maxPause)) == nil; n++ {
		description, inject := next(rng)
		if !c.world.Part(fmt.Sprintf("%s, %s %d: %s", c.name, streamName, n, description)) {
			continue
		}
		if err := inject(); err != nil {
			return err
		}
	}
	return nil
}

func upTo(rng *rand.Rand, limit time.Duration) time.Duration {
	return time.Duration(rng.Int64N(int64(limit)))
}

// nodeFault lets one node fail, or sometimes two. No data is destroyed.
func (c *continuousCase) nodeFault(rng *rand.Rand) (string, func() error) {
	var outages []outage
	lasts := upTo(rng, pick(rng, 100*time.Millisecond, time.Second, 3*time.Second))
	for _, i := range rng.Perm(len(c.cluster.Nodes()))[:pick(rng, 1, 1, 1, 2)] {
		kind := pick(rng,
			"kill", "power-cut", "pause", "partition", "net-refuse", "net-reset", "disk-full", "disk-slow", "disk-unmount")
		outages = append(outages, outage{Event: c.drawEvent(rng, c.cluster.Nodes()[i].Name, kind), health: reference.Degraded})
	}
	description := fmt.Sprint("for ", lasts)
	for _, o := range outages {
		description += fmt.Sprintf(", %s %s", o.Kind, o.Target)
	}
	return description, func() (err error) {
		for _, o := range outages {
			if o.Kind == "kill" || o.Kind == "power-cut" {
				c.killPasses(o.Event)
			}
			err = errors.Join(err, c.outages.apply(c.ctx, o))
		}
		time.Sleep(lasts)
		_, undoErr := c.outages.undo(c.ctx, func(outage) bool { return true })
		return errors.Join(err, undoErr)
	}
}

// requestFault lets some of the requests to storage servers fail for a moment.
func (c *continuousCase) requestFault(rng *rand.Rand) (string, func() error) {
	noise := message.Noise{
		Server: pick(rng, "", daemon.ObjectServer, daemon.ObjectServer, daemon.ContainerServer),
		Method: pick(rng, "", "", http.MethodPut, http.MethodPut, http.MethodDelete, http.MethodPost),
		Effect: pick(rng,
			message.Fail, message.Fail, message.Fail, message.FailAfter, message.FailAfter, message.Truncate, message.Lose),
		OneIn: pick(rng, 2, 3, 10), Seed: rng.Uint64(),
	}
	if rng.IntN(3) == 0 { // only one replica gets the writes
		noise.OneIn, noise.Spared = 1, pick(rng, c.cluster.Nodes()...).Name
	}
	lasts := upTo(rng, 300*time.Millisecond)
	return fmt.Sprintf("for %v, %v", lasts, noise), func() error {
		end := c.scheduler.SetNoise(noise)
		c.noteNoise()
		time.Sleep(lasts)
		for range end() {
			c.countFault("sub-request " + string(noise.Effect))
		}
		return nil
	}
}

func (c *continuousCase) proxyFault(rng *rand.Rand) (string, func() error) {
	machine := fmt.Sprint("proxy", 1+rng.IntN(proxies))
	return "kill " + machine, func() error {
		c.countFault("kill")
		c.killProxy(c.ctx, machine)
		return nil
	}
}

func (c *continuousCase) daemonPass(rng *rand.Rand) (string, func() error) {
	kinds := append(c.objectRepairers(), daemon.ContainerReplicator, daemon.ObjectUpdater, daemon.ObjectExpirer)
	s := sweep{kind: pick(rng, kinds...), first: rng.IntN(len(c.cluster.Nodes())), atOnce: rng.IntN(2) == 0}
	return s.String(), func() error {
		c.sweep(c.ctx, s)
		return nil
	}
}

// maxLateness is the longest delay of a request to a storage server. Other requests for its key can begin and end meanwhile.
const maxLateness = 500 * time.Millisecond

// delayRequests delays the requests to storage servers at random until end is called, so that those of different clients overlap.
func (r *run) delayRequests(rng *rand.Rand) (end func()) {
	var mu sync.Mutex
	delay := func() time.Duration {
		mu.Lock()
		defer mu.Unlock()
		if rng.IntN(100) == 0 {
			return upTo(rng, maxLateness)
		}
		return upTo(rng, 2*time.Millisecond)
	}
	r.delay.Store(&delay)
	return func() { r.delay.Store(nil) }
}

// holdRequest is the scheduler's Decide.
func (r *run) holdRequest(string, daemon.Kind, *web.Request) message.Effect {
	if delay := r.delay.Load(); delay != nil {
		time.Sleep((*delay)())
	}
	return message.Deliver
}
