package access

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"apus/impl/daemon"
)

// testCase is a few buckets and users, and the requests for them.
type testCase struct {
	*run
	identities
	number  int
	rng     *rand.Rand // of the present step
	markers int        // used so far

	buckets        []string            // the last does not exist at first
	keys           map[string][]string // that requests name, by bucket
	bucketPolicies map[string]*policy
	view           *view

	lines  []string
	failed bool  // it has a violation
	err    error // of the first request that had to succeed
}

func (r *run) runCase(ctx context.Context, number int) {
	c := &testCase{run: r, number: number, keys: map[string][]string{}, bucketPolicies: map[string]*policy{}}
	c.rng = r.world.Stream(fmt.Sprint("case ", number))
	c.note("case %d with %v", number, r.deployment)
	c.setUp(ctx)
	for i := 1; i <= requestsPerCase && c.err == nil; i++ {
		step := fmt.Sprintf("case %d, step %d", number, i)
		if c.rng = r.world.Stream(step); !r.world.Part(step) {
			continue
		}
		if oneIn(c.rng, 5) {
			c.administer(ctx)
		}
		q := c.drawRequest()
		if q.who == c.user && q.needs != nil && oneIn(c.rng, 2) {
			c.setPolicy(ctx, c.user, c.drawPolicyWithout(pick(c.rng, q.needs...)))
		}
		c.distort(q)
		if c.try(ctx, q, nil).refused() {
			c.repeatWithFault(ctx, step, q)
		}
	}
	if c.letTimePass(ctx); c.err != nil {
		c.reportCase("administration", "", c.err.Error(), []string{fmt.Sprint("proxy: ", c.deployment)})
	}
	if r.report.Workload.Cases++; c.failed {
		r.history = append(r.history, strings.Join(c.lines, "\n")+"\n\n"...)
	}
}

func (c *testCase) note(format string, args ...any) {
	c.lines = append(c.lines, fmt.Sprintf(format, args...))
}

// fail ends the case with an error, unless err is nil.
func (c *testCase) fail(err error) { c.err = cmp.Or(c.err, err) }

// observe updates the view.
func (c *testCase) observe(ctx context.Context) {
	time.Sleep(10 * time.Millisecond) // for writes that follow the response
	if c.observer.dropOutdated() || len(c.observer.cache) == 0 {
		c.view = c.observer.read(ctx, c.buckets, c.bucketPolicies)
		c.fail(c.observer.err)
		c.observer.err = nil
	}
}

// try sends a request and checks it. f may be nil.
func (c *testCase) try(ctx context.Context, q *request, f *fault) response {
	if q.query.Has("async") { // what earlier requests have left to the expirer is no effect of this one
		c.runExpirer(ctx)
		c.checkDaemons(ctx)
	}
	if strings.Contains(q.text(), "private") {
		q.who.privateWrites = append(q.who.privateWrites, q.text())
	}
	e := evaluator{c.deployment, c.view, q}
	endFault := c.beginFault(f)
	resp := c.send(ctx, q)
	resp.disturbed = endFault()
	c.note("%v sends %v: %v", q.who, q, resp)
	c.world.Trace("request", q.method, q.url(), resp.status)
	c.report.Requests++
	if q.query.Has("async") && resp.succeeded() { // the deletion of the segments is an effect of this request
		c.runExpirer(ctx)
	}
	if c.observe(ctx); c.err == nil {
		c.check(e, resp)
	}
	return resp
}

func (c *testCase) runExpirer(ctx context.Context) {
	c.fail(c.cluster.Once(ctx, 0, daemon.ObjectExpirer, nil))
	c.observer.dropAll()
}

// letTimePass lets everything expire that is scheduled to, and unused parts be collected.
func (c *testCase) letTimePass(ctx context.Context) {
	for range 3 { // an expiry frees parts, which the collector checks twice
		c.cluster.AdvanceClocks(max(expiryDelay, partsGrace) + time.Hour)
		c.runExpirer(ctx)
	}
	c.logIn(ctx, c.observer.user)
	c.checkDaemons(ctx)
}
