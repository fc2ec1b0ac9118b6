package general

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"apus/sim/scenario/replication"
)

// twoWayBucket is the name at both sites of the bucket that they replicate to each other. The model does not know it.
const twoWayBucket = "two-way"

// runTwoWay lets the clients of both sites change the same versions in a few rounds, each with a fault between the sites.
func (r *run) runTwoWay(ctx context.Context) {
	if r.site == nil || r.failed() || r.forgotten.Load() {
		return
	}
	const name = "both sites change the same versions"
	if !r.world.Part(name) {
		return
	}
	r.world.Reseed(name)
	r.repairTargets(ctx)
	r.targets.atRest = false
	rng := r.world.Stream(name)
	near, far := pick(rng, r.policies...), pick(rng, "gold", "gold", "silver")
	t := replication.NewTwoWay(r.endpoint.Bucket(twoWayBucket, near.Name), r.site.Endpoint.Bucket(twoWayBucket, far))
	if !r.awaitTwoWay(t, func() error { return t.Prepare(ctx, r.site.Site, siteTarget) }) {
		return
	}
	if !near.Strong || far != "gold" {
		time.Sleep(cacheTime)
	}
	if !r.awaitTwoWay(t, func() error { return t.Upload(ctx, rng) }) {
		return
	}
	for round := range 3 {
		if r.awaitTwoWay(t, func() error { return t.Check(ctx) }) {
			r.changeBothSites(ctx, t, r.world.Stream(fmt.Sprint(name, round)), round+1)
		}
	}
	if r.awaitTwoWay(t, func() error { return t.Check(ctx) }) {
		r.world.Mark("replication: two sites agree after changes at both")
	}
	r.reconnectProxy()
}

// changeBothSites plays the n-th round. A proxy that is cut off stays so until the next.
func (r *run) changeBothSites(ctx context.Context, t *replication.TwoWay, rng *rand.Rand, n int) {
	if !r.world.Part(fmt.Sprint("round ", n, " of changes at both sites")) {
		return
	}
	r.reconnectProxy()
	var fault replication.Fault
	isPartitioned := rng.IntN(2) == 0
	switch {
	case isPartitioned:
		fault = replication.Unavailable
	case rng.IntN(2) == 0:
		fault = pick(rng, replication.Faults()...)
	default:
		if what := fmt.Sprint("the second site in round ", n); r.mayCutOffProxy(what) {
			r.cutOffProxy(drawCutOff(rng), pick(rng, r.proxyIPs()...), r.site.Addr, what)
		}
	}
	r.setSiteFault(ctx, fault)
	r.site.SetReturnLink(!isPartitioned)
	t.Change(ctx, rng, isPartitioned)
	time.Sleep(time.Duration(rng.IntN(5)) * time.Second)
	r.setSiteFault(ctx, "")
	r.site.SetReturnLink(true)
}

// awaitTwoWay repeats a step until it succeeds, and reports whether it has.
func (r *run) awaitTwoWay(t *replication.TwoWay, step func() error) bool {
	if r.failed() {
		return false
	}
	err := r.await(drainTime, 5*time.Second, func() error {
		r.reconnectLastProxy()
		return step()
	})
	if err != nil {
		v := replication.Violation{Check: "replication/differs"}
		errors.As(err, &v)
		r.violate(v.Check, twoWayBucket, "after %v, %v\n%s", drainTime, err, t.History())
	}
	return err == nil
}
