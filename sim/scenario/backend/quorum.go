package backend

import (
	"fmt"
	"net/http"
	"slices"

	"apus/faults/plan"
	"apus/impl/daemon"
	"apus/impl/swift"
	"apus/sim/check"
	"apus/sim/scenario/harness"
)

// The container-reconciler and container-sync read objects through a proxy, and rely on majorities. The writes of their
// subjects therefore go to a quorum.

const (
	realms  = "[realm]\nkey = secret\ncluster_here = http://10.0.1.1:8080/v1/\n"
	syncKey = "key"
)

// syncTarget returns the path to which the container, or one of its objects, is synced.
func (c *container) syncTarget(p swift.Path) swift.Path {
	p.Container += fmt.Sprint("-target", c.targets)
	return p
}

// syncers returns the nodes that run container-sync. In most runs that is a single primary, since each sends what the others have skipped.
func (r *run) syncers() []int {
	if len(r.containers) == 0 || !r.subject.syncs() {
		return nil
	}
	if r.subject.runsSharder() { // the shards have other primaries
		return r.world.Stream("syncers").Perm(len(r.cluster.Nodes()))
	}
	return r.primaries("container", r.containers[0].path)[:pick(r.world.Stream("syncers"), 1, 1, 3)]
}

// addSyncTarget creates a container and makes the round's container sync to it. Some primaries learn of that only by replication,
// which does not reset their sync points, as in Swift. The first must therefore get the request.
func (rd *round) addSyncTarget() {
	c := rd.container
	c.targets++
	target, header := c.syncTarget(c.path), harness.MergeHeaders(harness.PolicyHeader(replicated, rd.now()), harness.Header{"X-Container-Sync-Key": syncKey})
	rd.fail(harness.SendToPrimaries(rd.ctx, rd.cluster, http.MethodPut, "container", target, header))
	header["X-Container-Sync-To"] = "//realm/here" + swift.QuotePath(target.String())
	for _, node := range rd.primaries("container", c.path)[:1+rd.rng.IntN(3)] {
		if resp := rd.do(request{node: node, ring: "container", method: http.MethodPost, path: c.path, header: header, remark: fmt.Sprintf(", sync to %q", target)}); !resp.ok() {
			rd.violate("model/unavailable", nil, "%s responds with %d to a POST of %q, although there is no fault", rd.name(node), resp.status, c.path)
		}
	}
}

// drawPolicy chooses the storage policy of a new write of a quorum item. It turns a POST into a PUT where
// Swift would not define its effect. The caller holds the lock.
func (rd *round) drawPolicy(it *item, w *write) {
	if !rd.subject.reconciles() {
		w.policy = replicated
	}
	if w.method != http.MethodPost {
		return
	}
	s := it.state()
	if s.metadata != s.data { // the reconciler does not merge the POSTs of two policies
		w.policy = s.metadata.policy
	}
	// The reconciler copies a misplaced object with the timestamp of its POST, and loses one that arrives meanwhile.
	if it.inDoubt() || s.data.onHandoffs || w.policy != replicated && (s.data.policy == replicated || w.duringPass || it.mayHaveMoved) {
		w.method = http.MethodPut
	}
}

// queueMisplacedRows runs the daemons that fill the reconciler's queue. One replica of the container may be away, and so
// keep a wrong policy.
func (rd *round) queueMisplacedRows() {
	rd.note(nil, "the daemons queue the misplaced rows")
	nodes := rd.allNodes()
	if away := pick(rd.rng, rd.lastReplica(rd.container), rd.lastReplica(rd.container), rd.anyNode()); rd.oneIn(2) && rd.part("a node is away") {
		undo := rd.apply(plan.Event{Kind: "net-refuse", Target: rd.name(away)})
		defer func() { rd.fail(undo(rd.ctx)) }()
		nodes = slices.DeleteFunc(nodes, func(node int) bool { return node == away })
	}
	rd.sweepOn(rd.ctx, nodes, daemon.ObjectUpdater, daemon.ContainerReplicator, daemon.ContainerUpdater)
}

// lastReplica returns the primary on which a container may have been created later, and in the other policy.
func (r *run) lastReplica(c *container) int {
	nodes := r.primaries("container", c.path)
	return nodes[len(nodes)-1]
}

// sendToQuorum sends a write to all primaries in its policy but one, or to all. In the wrong policy, handoffs may
// replace some. Each node sends its row to any node.
func (rd *round) sendToQuorum(it *item, w *write) outcome {
	ring := harness.ObjectRing(w.policy)
	nodes := rd.primaries(ring, it.path)
	quorum, accepted, result := swift.Majority(len(nodes)), 0, noEffect
	rd.rng.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	if w.policy != replicated && w.method == http.MethodPut && rd.oneIn(3) {
		handoffs := slices.DeleteFunc(rd.allNodes(), func(node int) bool { return slices.Contains(nodes, node) })
		copy(nodes[:quorum], handoffs)
		w.onHandoffs = true
	}
	for _, node := range nodes[:pick(rd.rng, quorum, quorum, len(nodes))] {
		req := request{item: it, node: node, ring: ring, method: w.method, path: it.path, header: objectHeader(w, w.policy), body: w.body, remark: fmt.Sprint(", policy ", w.policy)}
		rd.addUpdate(&req)
		got := outcomeOf(w, rd.do(req))
		if result = max(result, min(got, unknown)); got == acknowledged {
			accepted++
		}
	}
	if accepted >= quorum {
		return acknowledged
	}
	return result
}

// contentsOf returns the distinct contents of an object's files in a policy. Daemons that copy it change its timestamps.
func (r *run) contentsOf(p swift.Path, policy int, seen *check.Seen) (found []string) {
	for _, rec := range seen.Records {
		if rec.Hash == r.cluster.Hasher().Hash(p) && rec.Ring() == harness.ObjectRing(policy) && !rec.Tombstone {
			found = append(found, rec.MD5+" "+rec.Metadata[objectMetadata])
		}
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// unpropagated reports the quorum items whose newest write is not in the policy of their container, or not in its sync target.
func (r *run) unpropagated(seen *check.Seen) (problems []check.Violation) {
	for _, it := range r.items {
		if it.kind != quorumItem {
			continue
		}
		var want []string
		if s := it.state(); s.exists() {
			want = []string{harness.ETagOf(s.data.body) + " " + s.metadata.value}
		}
		expect := func(kind string, p swift.Path, policy int, want []string) {
			if got := r.contentsOf(p, policy, seen); !slices.Equal(got, want) {
				problems = append(problems, check.Violation{
					Property: "copies", Kind: kind, Path: it.path.String(), Text: fmt.Sprintf("%q in policy %d must have the ETag and metadata %q, but has %q", p, policy, want, got),
				})
			}
		}
		expect("lost", it.path, replicated, want)
		expect("misplaced", it.path, otherPolicy, nil)
		if r.subject.syncs() {
			expect("unsynced", it.container.syncTarget(it.path), replicated, want)
		}
	}
	return problems
}
