package daemons

import (
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"
	"time"

	"apus/impl/daemon"
	"apus/impl/swift"
	"apus/sim/cluster"
	"apus/sim/scenario/harness"
)

// updaterOptionCases returns the cases for the object-updater.
func updaterOptionCases() []optionCase {
	const kind = daemon.ObjectUpdater
	return []optionCase{
		{kind: kind, name: "objects_per_second", nodes: 1, do: (*optionTest).testUpdaterRate},
		{kind: kind, name: "max_objects_per_container_per_second", nodes: 1, do: (*optionTest).testPerContainerRate},
		{kind: kind, name: "interval", nodes: 1, do: func(r *optionTest) { r.testInterval("object update pass completed") }},
		{kind: kind, name: "concurrency", nodes: 1, do: (*optionTest).testUpdaterConcurrency},
		{kind: kind, name: "report_interval", nodes: 1, do: (*optionTest).testUpdaterReports},
		{kind: kind, name: "conn_timeout and node_timeout", nodes: 3, do: (*optionTest).testUpdaterTimeouts},
		{kind: kind, name: "redirects", nodes: 1, do: (*optionTest).testUpdaterRedirects},
	}
}

// queueUpdates creates a container and queues the given number of updates for it.
func (r *optionTest) queueUpdates(container string, updates int) {
	r.object.Container = container
	r.putContainer(0, r.ago(1000))
	for i := range updates {
		r.putWithAsyncPending(objectPath(container, fmt.Sprint("o", i, "-of-", r.now().Internal())))
	}
	have := r.countFiles(0, "async_pending")
	if r.err == nil && have < updates {
		r.err = fmt.Errorf("only %d updates are queued", have)
	}
}

// putWithAsyncPending stores an object with an unreachable container server, so that the
// update is queued.
func (r *optionTest) putWithAsyncPending(p swift.Path) {
	r.send(http.MethodPut, "object", p, harness.MergeHeaders(harness.PolicyHeader(0, r.now()), harness.Header{
		"Content-Type": "text/plain", "X-Container-Host": harness.UnreachableAddr, "X-Container-Partition": "0", "X-Container-Device": "d1",
	}))
}

// updateTimes returns the times of the last pass's updates for the containers with the given
// prefix.
func (r *optionTest) updateTimes(container string) (at []time.Duration) {
	for _, t := range r.requests(http.MethodPut, "/"+cluster.Account+"/"+container) {
		at = append(at, t.At)
	}
	return at
}

// expectSteadyRate checks that events happened at a constant rate, the first one immediately.
func (r *optionTest) expectSteadyRate(what string, at []time.Duration, events int, perSecond float64) {
	r.must(len(at) == events, "got %d %s, want %d", len(at), what, events)
	for i, t := range at {
		want := fromSeconds(float64(i) / perSecond)
		r.expectDuration(fmt.Sprintf("number %d of the %s", i+1, what), t, want, want)
	}
}

func (r *optionTest) testUpdaterRate() {
	for line, rate := range map[string]float64{
		"objects_per_second = 0.5": 0.5, "objects_per_second = 8": 8, "objects_per_second = 0": math.Inf(1), "slowdown = 0.49": 2, "slowdown = 0": 100,
	} {
		n := 2 + r.rng.IntN(5)
		r.queueUpdates("c", n)
		r.runOnce(0, line)
		r.expectSteadyRate("updates", r.updateTimes("c"), n, rate)
	}
}

// testPerContainerRate checks that the rate limit of a busy container does not delay others,
// unless they share the only bucket.
func (r *optionTest) testPerContainerRate() {
	const rate = 2
	waiting := map[string]int{"busy": 4 + r.rng.IntN(5), "calm": 1, "usual": 3}
	all := 0
	for _, c := range slices.Sorted(maps.Keys(waiting)) {
		r.queueUpdates(c, waiting[c])
		all += waiting[c]
	}
	options := []string{"objects_per_second = 0", fmt.Sprint("max_objects_per_container_per_second = ", rate)}
	result := r.runOnce(0, options...)
	for _, c := range slices.Sorted(maps.Keys(waiting)) {
		r.expectSteadyRate("updates of the container "+c, r.updateTimes(c), waiting[c], rate)
	}
	r.expectLogAttrs(result, "object update pass completed", map[string]int{"successes": all, "deferrals": all - 3, "drains": all - 3, "skips": 0})

	for _, c := range slices.Sorted(maps.Keys(waiting)) {
		r.queueUpdates(c, waiting[c])
	}
	result = r.runOnce(0, append(options, "per_container_ratelimit_buckets = 1")...)
	r.expectSteadyRate("updates of all containers", r.updateTimes(""), all, rate)
	r.expectLogAttrs(result, "object update pass completed", map[string]int{"successes": all, "deferrals": all - 1, "drains": all - 1, "skips": 0})
}

func (r *optionTest) testUpdaterReports() {
	const n = 10
	r.queueUpdates("c", n)
	r.runOnce(0, "objects_per_second = 1", "report_interval = 2.5")
	r.must(len(r.logTimes("object update pass in progress")) == 3, "progress was logged at %v, want 3 times", r.logTimes("object update pass in progress"))
}

// testUpdaterTimeouts uses a container server that is unreachable, and then one that does not
// respond. A server that has accepted an update must not receive it again.
func (r *optionTest) testUpdaterTimeouts() {
	if r.queueUpdates("c", 1); r.err != nil {
		return
	}
	for _, test := range []struct {
		fault, target, option string
		updates               int
	}{{"net-blackhole", "node2/container", "conn_timeout", 2}, {"disk-stall", "node2/d1", "node_timeout", 1}} {
		end := r.injectFault(test.fault, test.target)
		result := r.runOnce(0, test.option+" = 7")
		r.expectDuration("a pass during "+test.fault, result.Took, 7*time.Second, 7*time.Second)
		r.must(len(r.updateTimes("c")) == test.updates, "%d container servers received the update, want %d", len(r.updateTimes("c")), test.updates)
		end()
	}
	r.runOnce(0)
	r.must(len(r.updateTimes("c")) == 1 && r.countFiles(0, "async_pending") == 0, "the update is still queued, or was sent to more than one server")
}

// testUpdaterConcurrency delays the requests to container servers and checks how many overlap.
func (r *optionTest) testUpdaterConcurrency() {
	const n = 6
	for _, c := range []int{1, 2 + r.rng.IntN(4)} {
		r.queueUpdates("c", n)
		r.delayRequests()
		r.runOnce(0, "objects_per_second = 0", fmt.Sprint("concurrency = ", c))
		at := r.updateTimes("c")
		r.must(len(at) == n, "got %d updates, want %d", len(at), n)
		for i, t := range at {
			want := time.Duration(i/c) * harness.RequestDelay
			r.expectDuration(fmt.Sprint("number ", i+1, " of the updates"), t, want, want)
		}
	}
}

// testUpdaterRedirects shards a container, so that its server redirects updates to the shard.
func (r *optionTest) testUpdaterRedirects() {
	const n = 3
	r.queueUpdates("c", n)
	shard := swift.Path{Account: ".shards_" + r.object.Account, Container: "c-shard"}
	at := r.ago(500).Internal()
	r.send(http.MethodPut, "container", shard, harness.PolicyHeader(0, r.ago(500)))
	r.send(http.MethodPut, "container", objectPath("c", ""), harness.MergeHeaders(harness.PolicyHeader(0, r.ago(400)), harness.Header{
		"X-Backend-Record-Type": "shard",
		"body": fmt.Sprintf(`[{"name": %q, "timestamp": %q, "lower": "", "upper": "", "object_count": 0, "bytes_used": 0, "meta_timestamp": %[2]q,
			"deleted": 0, "state": 40, "state_timestamp": %[2]q, "epoch": null, "reported": 0, "tombstones": -1}]`, shard.Account+"/"+shard.Container, at),
	}))
	result := r.runOnce(0)
	r.expectLogAttrs(result, "object update pass completed", map[string]int{"successes": n, "redirects": n, "failures": 0})
	r.must(len(r.requests(http.MethodPut, shard.String()+"/o")) == n, "not all %d updates were redirected to the shard", n)
	r.must(r.countFiles(0, "async_pending") == 0, "updates are still queued")
}

// testInterval runs the daemon continuously with passes that take no time. They must be one
// interval apart, and the first must come within one interval.
func (r *optionTest) testInterval(line string) {
	const interval, passes = 7 * time.Second, 4
	r.runFor(0, passes*interval+interval/2, fmt.Sprintf("interval = %g", interval.Seconds()))
	at := r.logTimes(line)
	r.must(len(at) == passes || len(at) == passes+1, "got %d passes in %v", len(at), passes*interval+interval/2)
	for i, t := range at {
		if i == 0 {
			r.expectDuration("the first pass", t, 0, interval)
			continue
		}
		r.expectDuration("the next pass", t-at[i-1], interval-timingSlack, interval)
	}
}
