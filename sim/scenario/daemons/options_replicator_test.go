package daemons

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/impl/rare"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/sim/scenario/harness"
)

// replicatorOptionCases returns the cases for the object-replicator. The first node holds data
// for every partition.
func replicatorOptionCases() []optionCase {
	const kind = daemon.ObjectReplicator
	return []optionCase{
		{kind: kind, name: "handoffs_first", nodes: 4, do: (*optionTest).testHandoffsFirst},
		{kind: kind, name: "handoff_delete", nodes: 4, do: (*optionTest).testHandoffDelete},
		{kind: kind, name: "reclaim_age", nodes: 1, do: (*optionTest).testReclaimAge},
		{kind: kind, name: "sync_method", nodes: 4, do: (*optionTest).testSyncMethod},
		{kind: kind, name: "interval", nodes: 1, do: (*optionTest).testReplicatorInterval},
		{kind: kind, name: "concurrency", nodes: 3, do: (*optionTest).testReplicatorConcurrency},
		{kind: kind, name: "http_timeout", nodes: 3, do: (*optionTest).testHTTPTimeout},
		{kind: kind, name: "ring_check_interval", nodes: 4, do: (*optionTest).testRingCheckInterval},
	}
}

// handoffPartitions reports for each partition whether the first node is a handoff for it.
func (r *optionTest) handoffPartitions() (isHandoff []bool) {
	objects := r.c.Ring("object")
	for part := range uint32(objects.Partitions()) {
		isHandoff = append(isHandoff, !slices.ContainsFunc(objects.Primaries(part), func(d *ring.Device) bool { return d.IP == r.c.Nodes()[0].IP }))
	}
	return isHandoff
}

// inPartition returns the path of an object in the given partition.
func (r *optionTest) inPartition(part int, prefix string) swift.Path {
	for i := 0; ; i++ {
		p := objectPath("c", fmt.Sprint(prefix, i))
		if r.c.Ring("object").Partition(r.c.Hasher().Hash(p)) == uint32(part) {
			return p
		}
	}
}

// putOnFirstNode stores an object on the first node only, whether or not that is a primary.
func (r *optionTest) putOnFirstNode(p swift.Path) {
	if r.err != nil {
		return
	}
	part := r.c.Ring("object").Partition(r.c.Hasher().Hash(p))
	url := fmt.Sprintf("http://%s:6200/d1/%d%s", r.c.Nodes()[0].IP, part, swift.QuotePath(p.String()))
	r.err = harness.BackendRequest(r.ctx, r.c, http.MethodPut, url, harness.MergeHeaders(harness.PolicyHeader(0, r.now()), harness.Header{"Content-Type": "text/plain", "X-Backend-Replication": "true", "body": "x"}))
}

// putInEachPartition stores an object in each partition on the first node, and returns the
// number of handoff partitions.
func (r *optionTest) putInEachPartition(prefix string) (handoffs int) {
	for part, foreign := range r.handoffPartitions() {
		r.putOnFirstNode(r.inPartition(part, prefix))
		if foreign {
			handoffs++
		}
	}
	if r.err == nil && handoffs == 0 {
		r.err = fmt.Errorf("the first node has no handoff partition")
	}
	return handoffs
}

// requestTimes returns the times of the requests for each partition, separately for handoff
// and primary partitions.
func (r *optionTest) requestTimes() (handoffs, own map[int][]time.Duration) {
	handoffs, own = map[int][]time.Duration{}, map[int][]time.Duration{}
	foreign := r.handoffPartitions()
	for _, t := range r.sent {
		part, err := strconv.Atoi(strings.SplitN(t.Path+"//", "/", 4)[2])
		if err != nil || part >= len(foreign) {
			continue
		}
		if foreign[part] {
			handoffs[part] = append(handoffs[part], t.At)
		} else {
			own[part] = append(own[part], t.At)
		}
	}
	return handoffs, own
}

const (
	logHandoffsRemain     = "Handoffs first mode still has handoffs remaining.  Aborting current replication pass."
	logHandoffModeWarning = "Handoff only mode is not intended for normal operation"
)

// testHandoffsFirst checks that the replicator reverts handoffs first, and does nothing else
// while handoffs remain and make progress.
func (r *optionTest) testHandoffsFirst() {
	n := r.putInEachPartition("a")
	r.runOnce(0, "handoffs_first = true")
	handoffs, own := r.requestTimes()
	r.must(len(handoffs) == n && len(own) == len(r.handoffPartitions())-n, "requests were sent for %d handoff and %d primary partitions, want all", len(handoffs), len(own))
	last := time.Duration(0)
	for _, at := range handoffs {
		last = max(last, slices.Max(at))
	}
	for part, at := range own {
		r.must(slices.Min(at) >= last, "primary partition %d was replicated at %v, but handoffs were being reverted until %v", part, slices.Min(at), last)
	}
	r.must(len(r.logTimes(logHandoffsRemain)) == 0, "the log says that handoffs remain")
	r.must(len(r.logTimes(logHandoffModeWarning)) == 1, "the warning about handoffs_first was not logged")
	r.runOnce(0)
	r.must(len(r.logTimes(logHandoffModeWarning)) == 0, "the warning about handoffs_first was logged although it is not set")

	r.putInEachPartition("b")
	defer r.kill(r.c.Nodes()[1+r.rng.IntN(3)].Name)()
	all := len(r.handoffPartitions()) - n
	for _, pass := range []struct {
		value  string
		others int
	}{{"true", 0}, {"true", all}, {"false", all}} { // after the first, the handoffs make no progress
		r.runOnce(0, "handoffs_first = "+pass.value)
		_, own := r.requestTimes()
		r.must(len(own) == pass.others, "with a node down, %d primary partitions were replicated, want %d", len(own), pass.others)
		r.must((len(r.logTimes(logHandoffsRemain)) == 1) == (pass.others == 0), "with a node down, remaining handoffs were logged %d times", len(r.logTimes(logHandoffsRemain)))
	}
}

// testHandoffDelete kills nodes, so that not all primaries can confirm a reverted object.
func (r *optionTest) testHandoffDelete() {
	part := slices.Index(r.handoffPartitions(), true)
	if part < 0 {
		r.err = fmt.Errorf("the first node has no handoff partition")
		return
	}
	up := 3 - r.rng.IntN(3)
	for i := up; i < 3; i++ {
		defer r.kill(r.c.Nodes()[i+1].Name)()
	}
	for _, test := range []struct {
		value  string
		enough int
	}{{"auto", 3}, {"3", 3}, {"2", 2}, {"1", 1}, {"0", 3}} {
		p := r.inPartition(part, "to "+test.value+" ")
		r.putOnFirstNode(p)
		r.runOnce(0, "handoff_delete = "+test.value)
		r.must(r.has(0, r.dir(p)) == (up < test.enough), "%d of 3 primaries have the object; the handoff kept it: %t, want the opposite", up, r.has(0, r.dir(p)))
	}
}

// testReclaimAge uses tombstones that are just older and just younger than reclaim_age.
func (r *optionTest) testReclaimAge() {
	for _, age := range []time.Duration{1000 * time.Second, 100000 * time.Second} {
		old, young := objectPath("c", fmt.Sprint("old", age)), objectPath("c", fmt.Sprint("young", age))
		r.send(http.MethodDelete, "object", old, harness.PolicyHeader(0, r.before(age+time.Second)))
		r.send(http.MethodDelete, "object", young, harness.PolicyHeader(0, r.before(age-2*time.Second)))
		r.must(r.has(0, r.dir(old)) && r.has(0, r.dir(young)), "a server removed a tombstone that it must keep for %v", serverReclaimAge)
		r.runOnce(0, fmt.Sprintf("reclaim_age = %d", int(age.Seconds())))
		r.must(!r.has(0, r.dir(old)), "a tombstone aged %v was not reclaimed", age+time.Second)
		r.must(r.has(0, r.dir(young)), "a tombstone aged %v was reclaimed", age-2*time.Second)
	}
}

// testSyncMethod configures rsync on a machine that does not have it.
func (r *optionTest) testSyncMethod() {
	r.expectInvalidOption("sync_method = ftp", "must be ssync or rsync")
	for value, warnings := range map[string]int{"rsync": 1, "ssync": 0} {
		n := r.putInEachPartition(value)
		r.runOnce(0, "sync_method = "+value)
		r.must(len(r.logTimes("rsync is not installed; using ssync instead")) == warnings, "the fallback to SSYNC must be logged once for rsync and never for ssync")
		r.must(len(r.logTimes("Removing partition: ")) == n, "not all %d handoff partitions were reverted", n)
	}
}

func (r *optionTest) testReplicatorInterval() {
	r.runFor(0, 20*time.Second, "interval = 6")
	r.expectSteadyRate("passes", r.logTimes("Starting object replication pass."), 4, 1./6)
}

// testReplicatorConcurrency delays the transfers of all partitions and counts the concurrent
// ones.
func (r *optionTest) testReplicatorConcurrency() {
	r.delayRequests()
	for _, n := range []int{1, 2 + r.rng.IntN(3)} {
		for part := range r.handoffPartitions() {
			r.putOnFirstNode(r.inPartition(part, fmt.Sprint(n, "-")))
		}
		r.runOnce(0, fmt.Sprint("concurrency = ", n))
		have := r.concurrency("SSYNC", "/d1/", 2)
		r.must(have == n, "%d partitions were sent concurrently", have)
	}
}

// testHTTPTimeout uses a node that accepts requests but does not respond.
func (r *optionTest) testHTTPTimeout() {
	if r.putOnFirstNode(objectPath("c", "o")); r.err != nil {
		return
	}
	defer r.injectFault("disk-stall", "node2/d1")()
	result := r.runOnce(0, "http_timeout = 7")
	r.expectDuration("a pass with an unresponsive node", result.Took, 7*time.Second, 7*time.Second)
}

const logRingChanged = "Ring change detected. Aborting current replication pass."

// testRingCheckInterval changes the ring during a slow pass. The pass must abort if the ring
// is checked in time. It must log its progress periodically and once more at the end.
func (r *optionTest) testRingCheckInterval() {
	defer r.expectMark(rare.RingChanged.Hits, "ring-changed")()
	r.expectErrors = true
	for value, ends := range map[string]int{"5": 1, "5000": 0} {
		r.putInEachPartition("of " + value + " ")
		r.delayRequests()
		changed := make(chan error)
		go func() {
			time.Sleep(time.Second)
			changed <- r.c.DivergeRings(0)
		}()
		result := r.runOnce(0, "ring_check_interval = "+value, "stats_interval = 10")
		if err := <-changed; r.err == nil {
			r.err = err
		}
		r.must(len(r.logTimes(logRingChanged)) == ends, "the ring change was logged %d times", len(r.logTimes(logRingChanged)))
		lines := len(r.logTimes("partitions replicated in ")) + len(r.logTimes("Nothing replicated for "))
		r.must(lines == int(result.Took.Seconds())/10+1, "progress was logged %d times in %v", lines, result.Took)
		if r.err == nil {
			r.err = r.c.RestoreRings()
		}
	}
}
