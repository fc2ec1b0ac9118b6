package backend

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"apus/faults/plan"
	"apus/impl/daemon"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/sim/message"
	"apus/sim/scenario/harness"
)

// The s3api filter refuses to delete an account that has a bucket with Object Lock, but other proxies do not. The
// account-reaper then has to keep the locked versions and their parts.

const (
	lockedAccount = "AUTH_locked"
	retention     = 72 * time.Hour
)

// reaping is the deletion of an account with versioned buckets.
type reaping struct {
	*round
	containers []swift.Path
	objects    []*item
	// protected holds the nodes that must keep an object until the retention ends.
	protected map[*item][]int
}

// reapLockedAccount ends a run. Settings, locks and rows are on as few nodes as an acknowledged write may leave them.
func (r *run) reapLockedAccount(ctx context.Context) error {
	const buckets, faultyPasses = 4, 6
	p := &reaping{round: r.newRound(ctx, "an account with Object Lock is deleted", false), protected: map[*item][]int{}}
	if !r.world.Part(p.title) {
		return nil
	}
	account := swift.Path{Account: lockedAccount}
	p.sendTo(r.primaries("account", account), http.MethodPut, "account", account, harness.PolicyHeader(replicated, r.now()))
	for n := range buckets {
		p.addBucket(fmt.Sprint("bucket", n), !p.oneIn(4))
	}
	time.Sleep(time.Second) // until other processes see the writes
	r.sweep(ctx, daemon.ContainerUpdater)
	p.sendTo(r.primaries("account", account), http.MethodDelete, "account", account, harness.PolicyHeader(replicated, r.now()))
	down := p.anyNode()
	for n := 0; n < faultyPasses && !r.failed(); n++ {
		if p.oneIn(4) {
			down = p.anyNode()
		}
		if p.part(fmt.Sprint("pass ", n)) {
			p.reapDuringFault(down)
		}
		p.checkProtected()
	}
	r.cluster.AdvanceClocks(retention + time.Hour)
	p.checkReaped()
	return errors.Join(append(p.errs, ctx.Err())...)
}

// sendTo sends a write to some nodes, while there is no fault.
func (p *reaping) sendTo(nodes []int, method, ring string, path swift.Path, header harness.Header) {
	header[swift.BackendAllowReservedNames] = "true"
	for _, node := range nodes {
		if resp := p.do(request{node: node, ring: ring, method: method, path: path, header: header}); !resp.ok() && !p.failed() {
			p.violate("model/unavailable", nil, "%s responds with %d to a %s of %q, although there is no fault", p.name(node), resp.status, method, path)
		}
	}
}

// some returns at least n of the nodes.
func (p *reaping) some(nodes []int, n int) []int {
	p.rng.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return nodes[:pick(p.rng, n, n, len(nodes))]
}

// addBucket adds a bucket with a multipart object, which is a version or a null version.
func (p *reaping) addBucket(name string, locked bool) {
	bucket := swift.Path{Account: lockedAccount, Container: name}
	versions, parts := bucket, bucket
	versions.Container, parts.Container = objectlock.VersionsOf(name), name+"+segments"
	for _, c := range []swift.Path{bucket, versions, parts} {
		p.sendTo(p.primaries("container", c), http.MethodPut, "container", c, harness.PolicyHeader(replicated, p.now()))
		p.containers = append(p.containers, c)
	}
	in, key := versions, "\x00key\x001"
	if p.oneIn(3) {
		in, key = bucket, "key"
	}
	manifest, nodes := p.addObject(in, key, locked)
	part, partNodes := p.addObject(parts, "key/upload/1", false)
	if locked {
		header := harness.MergeHeaders(harness.PolicyHeader(replicated, p.now()), harness.Header{objectlock.BucketHeader: "{}"})
		p.sendTo(p.some(p.primaries("container", bucket), swift.Majority(p.replicas)), http.MethodPost, "container", bucket, header)
		p.protected[manifest], p.protected[part] = nodes, partNodes
	}
}

// addObject stores an object on a quorum of nodes, and returns them. Its lock may come with a later POST to a majority of the primaries.
func (p *reaping) addObject(in swift.Path, name string, locked bool) (*item, []int) {
	it := &item{kind: objectItem, path: in, container: &container{path: in}}
	it.path.Object, p.objects = name, append(p.objects, it)
	w := &write{method: http.MethodPut, at: p.now(), contentType: "text/plain"}
	primaries, header := p.primaries("object", it.path), objectHeader(w, replicated)
	lock := harness.Header{objectlock.RetentionHeader: objectlock.NewRetention(objectlock.Compliance, w.at.Time().Add(retention)).Encode()}
	nodes, lockedLater := p.some(primaries, swift.Majority(p.replicas)), locked && p.oneIn(2)
	if locked && !lockedLater {
		header = harness.MergeHeaders(header, lock)
		if handoffs := slices.DeleteFunc(p.allNodes(), func(n int) bool { return slices.Contains(primaries, n) }); p.oneIn(2) {
			nodes = slices.Concat(handoffs, nodes)[:len(nodes)]
		}
	}
	p.sendTo(nodes, http.MethodPut, "object", it.path, header)
	if lockedLater {
		p.sendTo(p.some(nodes, swift.Majority(p.replicas)), http.MethodPost, "object", it.path, harness.MergeHeaders(harness.PolicyHeader(replicated, p.now()), lock))
	}
	p.sendTo(p.some(p.primaries("container", in), 1), http.MethodPut, "container", it.path, rowHeader(state{w, w, w}))
	return it, nodes
}

// reapDuringFault runs the reapers while a node is down, or while some of their requests fail.
func (p *reaping) reapDuringFault(down int) {
	nodes := p.allNodes()
	if p.oneIn(4) {
		defer p.setNoise(message.Noise{OneIn: pick(p.rng, 2, 5), Effect: pick(p.rng, message.Fail, message.FailAfter, message.Truncate, message.Unmounted), Seed: p.rng.Uint64()})()
	} else {
		undo := p.apply(plan.Event{Kind: "net-refuse", Target: p.name(down)})
		defer func() { p.fail(undo(p.ctx)) }()
		nodes = slices.DeleteFunc(nodes, func(node int) bool { return node == down })
	}
	p.note(nil, "a pass of the account-reapers")
	p.sweepOn(p.ctx, nodes, daemon.AccountReaper)
}

func (p *reaping) checkProtected() {
	for _, it := range p.objects {
		for _, node := range p.protected[it] {
			if p.report.Checks++; !p.hasData(it, node) && !p.failed() {
				p.violate("copies/removed", nil, "%s has lost %q, which is a locked version or one of its parts", p.name(node), it.path)
			}
		}
	}
}

// checkReaped reports what the daemons leave of the account after the retention has ended.
func (p *reaping) checkReaped() {
	const maxSweeps = 10
	for n := 1; !p.failed() && p.ctx.Err() == nil; n++ {
		p.sweep(p.ctx, daemon.ObjectReplicator, daemon.ContainerReplicator, daemon.ContainerUpdater, daemon.AccountReaper)
		left := p.remains()
		if p.report.Checks++; left == (swift.Path{}) {
			return
		} else if n == maxSweeps {
			p.violate("healed objects/unreaped", nil, "%q remains after %d passes of each account-reaper, although no lock protects it", left, n)
		}
	}
}

// remains returns an object or a container that a node still has, or the zero path.
func (p *reaping) remains() swift.Path {
	for _, it := range p.objects {
		if slices.ContainsFunc(p.allNodes(), func(node int) bool { return p.hasData(it, node) }) {
			return it.path
		}
	}
	for _, c := range p.containers {
		for _, node := range p.primaries("container", c) {
			head := request{node: node, ring: "container", method: http.MethodHead, path: c, header: harness.Header{swift.BackendAllowReservedNames: "true"}}
			if p.do(head).status != http.StatusNotFound {
				return c
			}
		}
	}
	return swift.Path{}
}
