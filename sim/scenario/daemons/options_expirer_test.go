package daemons

import (
	"crypto/md5"
	"fmt"
	"math/big"
	"net/http"
	"slices"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/impl/queue/expiry"
	"apus/impl/swift"
	"apus/sim/cluster"
	"apus/sim/scenario/harness"
)

// expirerOptionCases returns the cases for the object-expirer.
func expirerOptionCases() []optionCase {
	const kind = daemon.ObjectExpirer
	return []optionCase{
		{kind: kind, name: "delay_reaping_", nodes: 3, do: (*optionTest).testExpiryDelay},
		{kind: kind, name: "the second of a task", nodes: 3, do: (*optionTest).testExpirySecond},
		{kind: kind, name: "processes", nodes: 3, do: (*optionTest).testExpirerProcesses},
		{kind: kind, name: "tasks_per_second and report_interval", nodes: 3, do: (*optionTest).testExpirerRate},
		{kind: kind, name: "concurrency", nodes: 1, do: (*optionTest).testExpirerConcurrency},
		{kind: kind, name: "round_robin_task_cache_size", nodes: 3, do: (*optionTest).testExpirerRoundRobin},
		{kind: kind, name: "reclaim_age", nodes: 3, do: (*optionTest).testExpirerReclaimAge},
		{kind: kind, name: "expiring_objects_account_name", nodes: 3, do: (*optionTest).testExpirerAccountName},
		{kind: kind, name: "interval", nodes: 1, do: func(r *optionTest) { r.testInterval("Pass completed in") }},
		{kind: kind, name: "a node is away", nodes: 6, do: (*optionTest).testExpirerNodeDown},
	}
}

// afterSetup returns a whole second in the future by which the setup will have finished.
func (r *optionTest) afterSetup() swift.Timestamp {
	const time = 30 // seconds
	return swift.NewTimestamp((r.now().Ticks()/swift.TicksPerSecond+time)*swift.TicksPerSecond, 0)
}

func (r *optionTest) sleepUntil(at swift.Timestamp) {
	time.Sleep(at.Time().Sub(r.c.Host(0).Clock.Now()))
}

// addDuration returns the timestamp at plus a duration.
func addDuration(at swift.Timestamp, by time.Duration) swift.Timestamp {
	return swift.NewTimestamp(at.Ticks()+int64(by.Seconds()*swift.TicksPerSecond), 0)
}

// putExpiring stores an object that expires at a time, and adds it to the queue.
func (r *optionTest) putExpiring(p swift.Path, at swift.Timestamp) {
	r.object = p
	written := addDuration(at, -time.Hour)
	r.putObject(0, written, expires(at))
	queue := r.enqueueExpiry(at, written).Parent()
	r.send(http.MethodPut, "account", queue, harness.Header{ // the queue container may have been deleted as empty
		"X-Put-Timestamp": written.Internal(), "X-Delete-Timestamp": "0", "X-Object-Count": "1", "X-Bytes-Used": "0", "X-Timestamp": written.Internal(),
	})
}

// expired returns the objects that the last pass deleted, in order and without duplicates.
func (r *optionTest) expired() (names []string) {
	for _, t := range r.requests(http.MethodDelete, "/"+cluster.Account+"/") {
		if name := t.Object(); strings.HasPrefix(name, "/"+cluster.Account+"/") && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// expectExpired checks that the last pass deleted exactly these objects, in any order.
func (r *optionTest) expectExpired(all ...swift.Path) {
	var want []string
	for _, p := range all {
		want = append(want, swift.QuotePath(p.String()))
	}
	have := r.expired()
	slices.Sort(want)
	slices.Sort(have)
	r.must(slices.Equal(have, want), "deleted\n%q, want\n%q", have, want)
}

// testExpiryDelay uses objects that expired exactly as long ago as their delay, and one second
// less.
func (r *optionTest) testExpiryDelay() {
	r.expectInvalidOption("delay_reaping_a/b/c = 1", "must be named delay_reaping_<account> or delay_reaping_<account>/<container>")
	options := []string{
		"delay_reaping_" + cluster.Account + " = 500", "delay_reaping_" + cluster.Account + "/soon = 20.0", "delay_reaping_" + cluster.Account + "/very%0Alate%3D = 5000",
	}
	now := r.afterSetup()
	var due, all []swift.Path
	for container, delay := range map[string]time.Duration{"c": 500, "soon": 20, "very\nlate=": 5000} {
		r.object.Container = container
		r.putContainer(0, r.ago(100000))
		delay *= time.Second
		due = append(due, objectPath(container, "due"))
		all = append(all, objectPath(container, "due"), objectPath(container, "not-yet"))
		r.putExpiring(objectPath(container, "due"), addDuration(now, -delay))
		r.putExpiring(objectPath(container, "not-yet"), addDuration(now, time.Second-delay))
	}
	r.sleepUntil(now)
	r.runOnce(0, options...)
	r.expectExpired(due...)
	r.runOnce(0)
	r.expectExpired(slices.DeleteFunc(all, func(p swift.Path) bool { return slices.Contains(due, p) })...)
}

// testExpirySecond uses tasks that are due this second and the next, some of them in queue
// containers named after that second.
func (r *optionTest) testExpirySecond() {
	r.putContainer(0, r.ago(100000))
	now := r.afterSetup()
	next := addDuration(now, time.Second)
	r.putExpiring(objectPath("c", "now"), now)
	r.putExpiring(objectPath("c", "next"), next)
	for name, at := range map[string]swift.Timestamp{"now, apart": now, "next, apart": next} {
		p, second := objectPath("c", name), at.CeilSeconds()
		r.object = p
		r.putObject(0, r.ago(1000), expires(at))
		r.enqueue(expiry.DefaultAccount, expiry.FormatTime(second), expiry.Row(second, p), r.ago(1000), swift.EmptyMD5, "text/plain")
	}
	r.sleepUntil(now)
	r.runOnce(0)
	r.expectExpired(objectPath("c", "now"), objectPath("c", "now, apart"))
	line := fmt.Sprintf("processing 1 unexpected task containers (e.g. %s)", expiry.FormatTime(now.CeilSeconds()))
	r.must(len(r.logTimes(line)) == 1, "the log lacks %q", line)
	r.sleepUntil(next)
	r.runOnce(0)
	r.expectExpired(objectPath("c", "next"), objectPath("c", "next, apart"))
}

// putDueObjects stores n expired objects in two containers.
func (r *optionTest) putDueObjects(n int) (all []swift.Path) {
	round := r.now().Internal()
	for _, c := range []string{"c1", "c0"} {
		r.object.Container = c
		r.putContainer(0, r.ago(100000))
	}
	for i := range n {
		all = append(all, objectPath(fmt.Sprint("c", r.rng.IntN(2)), fmt.Sprint("o", i, "-of-", round)))
		r.putExpiring(all[i], r.ago(1000-i))
	}
	return all
}

// testExpirerProcesses checks that each process handles exactly its share.
func (r *optionTest) testExpirerProcesses() {
	r.expectInvalidOption("process = 3", "must be less than processes", "processes = 3")
	all := r.putDueObjects(8)
	processes := 2 + r.rng.IntN(3)
	q := expiry.Queue{Account: expiry.DefaultAccount, Divisor: 86400}
	for process := range processes {
		var own []swift.Path
		for i, p := range all {
			second := r.ago(1000 - i).CeilSeconds()
			sum := md5.Sum([]byte(q.Container(second, r.c.Hasher().Hash(p)) + "/" + expiry.Row(second, p)))
			if new(big.Int).Mod(new(big.Int).SetBytes(sum[:]), big.NewInt(int64(processes))).Int64() == int64(process) {
				own = append(own, p)
			}
		}
		r.runOnce(0, fmt.Sprint("processes = ", processes), fmt.Sprint("process = ", process))
		r.expectExpired(own...)
	}
}

func (r *optionTest) testExpirerRate() {
	for _, rate := range []float64{0.5, 4} {
		n := 3 + r.rng.IntN(3)
		r.putDueObjects(n)
		r.runOnce(0, fmt.Sprintf("tasks_per_second = %g", rate))
		var at []time.Duration
		seen := map[string]bool{}
		for _, t := range r.requests(http.MethodDelete, "/"+cluster.Account+"/") {
			if name := t.Object(); strings.HasPrefix(name, "/"+cluster.Account+"/") && !seen[name] {
				seen[name] = true
				at = append(at, t.At)
			}
		}
		r.expectSteadyRate("deletions", at, n, rate)
	}
	r.putDueObjects(9)
	r.runOnce(0, "tasks_per_second = 1", "report_interval = 2.5")
	r.must(len(r.logTimes("Pass so far")) == 2, "progress was logged at %v, want twice", r.logTimes("Pass so far"))
}

func (r *optionTest) testExpirerConcurrency() {
	for _, n := range []int{1, 2 + r.rng.IntN(3)} {
		r.putDueObjects(6)
		r.delayRequests()
		r.runOnce(0, "tasks_per_second = 0", fmt.Sprint("concurrency = ", n))
		have := r.concurrency(http.MethodDelete, "/"+cluster.Account+"/c", 5)
		r.must(have == n, "%d objects were deleted concurrently", have)
	}
}

// testExpirerRoundRobin checks that the cached tasks are processed round-robin by container.
func (r *optionTest) testExpirerRoundRobin() {
	for _, size := range []int{0, 3, 100} {
		all := r.putDueObjects(9)
		var want []string
		for some := range slices.Chunk(r.inQueueOrder(all), size+1) {
			turn, nth := map[string]int{}, map[swift.Path]int{}
			for _, p := range some {
				nth[p] = turn[p.Container]
				turn[p.Container]++
			}
			slices.SortFunc(some, func(a, b swift.Path) int {
				if nth[a] != nth[b] {
					return nth[a] - nth[b]
				}
				return strings.Compare(a.Container, b.Container)
			})
			for _, p := range some {
				want = append(want, p.String())
			}
		}
		r.runOnce(0, "concurrency = 1", "tasks_per_second = 0", fmt.Sprint("round_robin_task_cache_size = ", size))
		r.must(slices.Equal(r.expired(), want), "objects were deleted in the order\n%q, want\n%q", r.expired(), want)
	}
}

// inQueueOrder sorts the objects from putDueObjects in the order of their tasks.
func (r *optionTest) inQueueOrder(all []swift.Path) []swift.Path {
	q, rows := expiry.Queue{Account: expiry.DefaultAccount, Divisor: 86400}, map[swift.Path]string{}
	for i, p := range all {
		second := r.ago(1000 - i).CeilSeconds()
		rows[p] = q.Container(second, r.c.Hasher().Hash(p)) + "/" + expiry.Row(second, p)
	}
	return slices.SortedFunc(slices.Values(all), func(a, b swift.Path) int { return strings.Compare(rows[a], rows[b]) })
}

// testExpirerReclaimAge uses tasks for objects that no node has.
func (r *optionTest) testExpirerReclaimAge() {
	r.expectErrors = true
	r.putContainer(0, r.ago(1000000))
	now := r.afterSetup()
	for name, age := range map[string]time.Duration{"old": 3000 * time.Second, "young": 2999 * time.Second} {
		r.object = objectPath("c", name)
		r.enqueueExpiry(addDuration(now, -age), addDuration(now, -age-time.Hour))
	}
	r.sleepUntil(now)
	r.runOnce(0, "reclaim_age = 3000")
	rows := func(name string) int { return len(r.requests(http.MethodDelete, name)) }
	r.must(rows("-"+cluster.Account+"/c/old") > 0, "the 3000 s old task of a missing object was not removed")
	r.must(rows("-"+cluster.Account+"/c/young") == 0, "the 2999 s old task of a missing object was removed")
}

// testExpirerAccountName uses a queue account with a different name.
func (r *optionTest) testExpirerAccountName() {
	r.putContainer(0, r.ago(100000))
	usual, other := objectPath("c", "usual"), objectPath("c", "other")
	r.putExpiring(usual, r.ago(100))
	r.object = other
	r.putObject(0, r.ago(1000), expires(r.ago(100)))
	second := r.ago(100).CeilSeconds()
	r.enqueue(".other", expiry.FormatTime(second), expiry.Row(second, other), r.ago(1000), swift.EmptyMD5, "text/plain")
	r.runOnce(0, "expiring_objects_account_name = other")
	r.expectExpired(other)
	r.runOnce(0)
	r.expectExpired(usual)
}

// testExpirerNodeDown kills one primary of an object. The expirer must query one handoff, not
// all of them.
func (r *optionTest) testExpirerNodeDown() {
	r.putContainer(0, r.ago(100000))
	p := objectPath("c", "o")
	r.putExpiring(p, r.ago(100))
	objects := r.c.Ring("object")
	down := objects.Primaries(objects.Partition(r.c.Hasher().Hash(p)))[r.rng.IntN(3)]
	for _, n := range r.c.Nodes() {
		if n.IP == down.IP {
			defer r.kill(n.Name + "/object")()
		}
	}
	r.runOnce(0)
	heads := 0
	for _, t := range r.requests(http.MethodHead, p.String()) {
		if strings.HasSuffix(t.Addr, ":6200") {
			heads++
		}
	}
	r.must(heads == 3, "%d object servers were queried, want 3", heads)
	r.expectExpired(p)
}
