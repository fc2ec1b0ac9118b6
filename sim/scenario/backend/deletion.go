package backend

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"apus/impl/daemon"
	"apus/impl/swift"
	"apus/sim/check"
	"apus/sim/scenario/harness"
)

// deleteEverywhere sends a deletion of each row or object to all of its primaries.
func (rd *round) deleteEverywhere(items []*item) {
	for _, it := range items {
		if it.path.Object == "" || !it.state().exists() || !it.takesWrites() {
			continue
		}
		w := rd.newWrite(it, http.MethodDelete)
		w.toRoot = true
		for _, node := range rd.primaries(it.ring(), it.path) {
			rd.send(it, w, node)
		}
	}
}

// deleteShardedContainer empties and deletes the container, and lets reclaim_age pass several times. Its root must outlast the shards
// that are in use, and in the end no database may remain.
func (r *run) deleteShardedContainer(ctx context.Context) error {
	const maxSweeps = 30
	rd, c := r.newRound(ctx, "the container is deleted", false), r.containers[0]
	if !r.world.Part(rd.title) {
		return nil
	}
	rd.container = c
	for _, refill := range []bool{true, false} {
		rd.deleteEverywhere(r.items)
		if _, err := r.repair(ctx); err != nil || r.failed() {
			return err
		}
		if refill { // the root still counts no objects
			it := rd.newItem(rowItem)
			rd.sendToPrimaries(it, rd.newWrite(it, http.MethodPut))
			rd.checkListings()
		}
	}
	if err := errors.Join(rd.errs...); err != nil {
		return err
	}
	header := harness.PolicyHeader(c.policy, r.now())
	for _, node := range r.primaries("container", c.path) {
		if resp := rd.do(request{node: node, ring: "container", method: http.MethodDelete, path: c.path, header: header}); !resp.ok() {
			r.violate("model/refused", nil, "%s responds with %d to the deletion of %q, which is empty", r.name(node), resp.status, c.path)
		}
	}
	kinds := []daemon.Kind{daemon.ContainerSharder, daemon.ContainerReplicator, daemon.ContainerUpdater}
	for n := 1; !r.failed(); n++ {
		rd.rng.Shuffle(len(kinds), func(i, j int) { kinds[i], kinds[j] = kinds[j], kinds[i] })
		r.sweep(ctx, kinds...)
		seen, err := harness.ScanDatabases(ctx, r.world, r.cluster, r.cluster.Snapshot())
		if err != nil {
			return err
		}
		isRoot := func(d check.Database) bool { return d.Account == c.path.Account && d.Container == c.path.Container }
		left := slices.DeleteFunc(slices.Clone(seen.Databases), func(d check.Database) bool { return !isRoot(d) && d.Root != c.path })
		switch r.report.Checks++; {
		case len(left) == 0:
			return nil
		case !slices.ContainsFunc(left, isRoot) && slices.ContainsFunc(left, func(d check.Database) bool { return d.Own != nil && d.Own.Deleted == 0 && !d.Retiring }):
			r.violate("shards/orphans", nil, "the root %q has been reclaimed before its shards", c.path)
		case n == maxSweeps:
			r.violate("reclaim/database", nil, "%d databases of %q remain %d hours after its deletion", len(left), c.path, n*int(harness.HealReclaimAge.Hours())/3)
		}
		if r.failed() {
			r.saveShards(seen)
		}
		r.cluster.AdvanceClocks(harness.HealReclaimAge / 3)
	}
	return nil
}

// deleteAccount deletes the account on one primary, after some writes whose rows no daemon has moved. Its reaper must take over the
// shares of the others and delete every object. The container must follow.
func (r *run) deleteAccount(ctx context.Context) error {
	const maxSweeps = 10
	rd, c := r.newRound(ctx, "the account is deleted", false), r.containers[0]
	if !r.world.Part(rd.title) {
		return nil
	}
	rd.container = c
	for range 4 {
		it := rd.newItem(listedItem)
		rd.sendToPrimaries(it, rd.newWrite(it, http.MethodPut))
	}
	account := swift.Path{Account: c.path.Account}
	node := pick(rd.rng, r.primaries("account", account)...)
	rd.do(request{node: node, ring: "account", method: http.MethodDelete, path: account, header: harness.Header{"X-Timestamp": r.now().Internal()}})
	r.sweep(ctx, daemon.AccountReaper)
	for _, it := range r.items {
		hasData := func(node int) bool { return r.hasData(it, node) }
		if r.report.Checks++; it.isObject() && slices.ContainsFunc(rd.allNodes(), hasData) && !r.failed() {
			r.violate("healed objects/unreaped", it, "%s has the deletion of its account, but a pass of each account-reaper has left it", r.name(node))
		}
	}
	kinds := append([]daemon.Kind{daemon.AccountReaper}, r.subject.repairers...)
	exists := func(node int) bool {
		return rd.do(request{node: node, ring: "container", method: http.MethodHead, path: c.path}).status != http.StatusNotFound
	}
	for n := 0; slices.ContainsFunc(r.primaries("container", c.path), exists) && !r.failed(); n++ {
		if n == maxSweeps {
			r.violate("healed objects/unreaped", nil, "%q remains after %d passes of each account-reaper", c.path, n)
		}
		r.cluster.AdvanceClocks(time.Hour)
		rd.rng.Shuffle(len(kinds), func(i, j int) { kinds[i], kinds[j] = kinds[j], kinds[i] })
		r.sweep(ctx, kinds...)
	}
	return ctx.Err()
}
