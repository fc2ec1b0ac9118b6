package daemons

import (
	"fmt"
	"net/http"
	"path"
	"time"

	"apus/impl/daemon"
	"apus/impl/rare"
	"apus/impl/swift"
	"apus/sim/scenario/harness"
)

// reaperOptionCases returns the cases for the account-reaper.
func reaperOptionCases() []optionCase {
	const kind = daemon.AccountReaper
	return []optionCase{
		{kind: kind, name: "delay_reaping", nodes: 3, do: (*optionTest).testReapDelay},
		{kind: kind, name: "reap_warn_after", nodes: 3, do: (*optionTest).testReapWarning},
		{kind: kind, name: "concurrency", nodes: 1, do: (*optionTest).testReaperConcurrency},
		{kind: kind, name: "nodes that are away", nodes: 3, do: (*optionTest).testReaperMajority},
		{kind: kind, name: "interval", nodes: 1, do: func(r *optionTest) { r.testInterval("Devices pass completed") }},
	}
}

// putDeletedAccount creates an account with a container and an object, and deletes it at a
// timestamp.
func (r *optionTest) putDeletedAccount(account string, at swift.Timestamp) {
	r.object = swift.Path{Account: account, Container: "c", Object: "o"}
	made := addDuration(at, -time.Hour)
	r.putContainer(0, made)
	r.putObject(0, made, nil)
	r.send(http.MethodDelete, "account", swift.Path{Account: account}, harness.Header{"X-Timestamp": at.Internal()})
}

// testReapDelay uses accounts that were deleted just longer and just shorter ago than the
// delay. The nodes that a reaper queries report their clocks in whole seconds. A database in a
// partition that does not exist must be left alone.
func (r *optionTest) testReapDelay() {
	stray := path.Join(harness.FirstDevicePath, "accounts", fmt.Sprint(r.c.Ring("account").Partitions()), "abc", "00000000000000000000000000000abc/x.db")
	r.writeAgedFile(0, stray, time.Hour)
	for i, delay := range []time.Duration{0, 3000 * time.Second} {
		now := r.afterSetup()
		old, young := fmt.Sprint("AUTH_old", i), fmt.Sprint("AUTH_young", i)
		r.putDeletedAccount(old, addDuration(now, -delay-2*time.Second))
		if delay > 0 {
			r.putDeletedAccount(young, addDuration(now, 2*time.Second-delay))
		}
		r.sleepUntil(now)
		reaped := map[string]int{}
		for node := range r.c.Nodes() {
			r.runOnce(node, fmt.Sprintf("delay_reaping = %d", int(delay.Seconds())))
			for _, account := range []string{old, young} {
				reaped[account] += len(r.requests(http.MethodDelete, "/"+account+"/c"))
			}
		}
		// Three servers each for the object and the container.
		r.must(reaped[old] == 6, "an account deleted %v ago was reaped with %d requests, want 6", delay+2*time.Second, reaped[old])
		r.must(reaped[young] == 0, "an account deleted only %v ago was reaped", delay-2*time.Second)
	}
	r.must(r.has(0, stray), "a database in a nonexistent partition was removed")
}

// testReapWarning kills all container servers, so that accounts cannot be reaped.
func (r *optionTest) testReapWarning() {
	now := r.afterSetup()
	r.putDeletedAccount("AUTH_old", addDuration(now, -3000*time.Second))
	r.putDeletedAccount("AUTH_young", addDuration(now, 10*time.Second-3000*time.Second))
	for _, n := range r.c.Nodes() {
		defer r.kill(n.Name + "/container")()
	}
	r.sleepUntil(now)
	warned := map[string]int{}
	for node := range r.c.Nodes() {
		r.runOnce(node, "delay_reaping = 1000", "reap_warn_after = 2000")
		for _, account := range []string{"AUTH_old", "AUTH_young"} {
			warned[account] += len(r.logTimes("Account " + account + " has not been reaped since"))
		}
	}
	r.must(warned["AUTH_old"] == 1, "%d warnings about an account that was due 2000 s ago, want 1", warned["AUTH_old"])
	r.must(warned["AUTH_young"] == 0, "a warning about an account that was due only 1990 s ago")
}

// testReaperConcurrency uses an account with many containers. The square root of the option is
// both the number of containers reaped concurrently and the number of concurrent deletions in
// each.
func (r *optionTest) testReaperConcurrency() {
	for option, n := range map[string]int{"1": 1, "4": 2, "15": 3} {
		account := "AUTH_" + option
		for i := range 4 {
			r.object = swift.Path{Account: account, Container: fmt.Sprint("c", i)}
			r.putContainer(0, r.ago(100))
			for o := range 4 {
				r.object.Object = fmt.Sprint("o", o)
				r.putObject(0, r.ago(100), nil)
			}
		}
		r.send(http.MethodDelete, "account", swift.Path{Account: account}, harness.Header{"X-Timestamp": r.ago(50).Internal()})
		r.delayRequests()
		r.runOnce(0, "concurrency = "+option)
		containers, objects := r.concurrency(http.MethodGet, "/"+account+"/c", 4), r.concurrency(http.MethodDelete, "/"+account+"/c", 5)
		r.must(containers == n && objects == n, "%d containers were reaped and %d objects deleted concurrently", containers, objects)
	}
}

// testReaperMajority kills nodes of the account. A reaper must not act on its own replica
// alone.
func (r *optionTest) testReaperMajority() {
	defer r.expectMark(rare.AccountAlone.Hits, "account-alone")()
	r.putDeletedAccount("AUTH_closed", r.ago(100))
	for down := 2; down >= 0; down-- {
		var up []func()
		for i := range down {
			up = append(up, r.kill(r.c.Nodes()[1+i].Name+"/account"))
		}
		r.runOnce(0)
		left := len(r.logTimes("Not reaping account AUTH_closed"))
		r.must((left == 1) == (down == 2), "with %d of 3 nodes down, the account was skipped %d times", down, left)
		for _, back := range up {
			back()
		}
	}
}
