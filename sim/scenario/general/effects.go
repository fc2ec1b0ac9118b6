package general

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/sim/cluster"
	"apus/sim/reference"
)

// effect returns what the storage servers have done for a write that has failed for its client. The
// model then need not follow both outcomes, and holds the repair to the one that has happened.
func (e *exchange) effect(rec *reference.Record, since time.Duration) reference.Effect {
	if rec.Kind.Reads() || !rec.Result.Indefinite() || e.console {
		return reference.Unknown
	}
	r, g := e.bucket.run, e.bucket.generator
	r.replicas.mu.Lock()
	changes := slices.Clone(r.replicas.changes[e.tag()])
	r.replicas.mu.Unlock()
	if r.outages.only(lowSpace, since) || r.outages.only("disk-unmount", since) { // servers check for these before they write
		changes = slices.DeleteFunc(changes, func(c *change) bool { return c.status.Load() == http.StatusInsufficientStorage })
	}
	if len(changes) == 0 && !r.outages.delayedMessages(since) {
		return reference.Discarded
	}
	single := slices.Contains([]reference.Kind{reference.Put, reference.Copy, reference.Delete, reference.Post}, rec.Kind) &&
		rec.IfMatch+rec.IfNoneMatch == "" && !g.cfg.Strong && !slices.ContainsFunc([]string{versioning, suspension, objectLock, archive, bucketOperations}, g.has)
	if !single || r.task.usesBudget() || r.disksMayFail { // the only copy may be lost
		return reference.Unknown
	}
	object := swift.Path{Account: cluster.Account, Container: e.bucket.Name, Object: rec.Key}
	changes = slices.DeleteFunc(changes, func(c *change) bool {
		return c.server != daemon.ObjectServer || c.object != object || !c.acknowledged() || c.revocable
	})
	if len(changes) > 0 && (!g.cfg.Coded || len(changes) > (r.code.Data-1)*r.code.Duplication) {
		return reference.Stored
	}
	return reference.Unknown
}

// stamp returns the timestamp of a write that has succeeded, if the newest timestamp alone decides between
// it and others. Otherwise it returns 0.
func (e *exchange) stamp(rec *reference.Record) int64 {
	r, g := e.bucket.run, e.bucket.generator
	kinds := []reference.Kind{reference.Put, reference.Copy, reference.Delete, reference.PutSLO, reference.PutDLO, reference.PutSymlink}
	if !slices.ContainsFunc([]string{versioning, suspension, objectLock}, g.has) {
		kinds = append(kinds, reference.Post)
	}
	if !rec.Result.OK() || !slices.Contains(kinds, rec.Kind) || rec.IfMatch+rec.IfNoneMatch != "" || rec.Kind == reference.Delete && rec.VersionID != "" ||
		rec.Source == rec.Key || len(e.records) > 1 || g.cfg.Strong {
		return 0
	}
	r.replicas.mu.Lock()
	defer r.replicas.mu.Unlock()
	for _, c := range r.replicas.changes[e.tag()] {
		if c.server == daemon.ObjectServer && c.object == (swift.Path{Account: cluster.Account, Container: e.bucket.Name, Object: rec.Key}) {
			if !c.revocable {
				return c.at.Ticks()
			} else if rec.Kind == reference.Post { // it is atomic; a later write of its content type has the object's own timestamp
				return 0
			}
		}
	}
	return 0
}

// storedWithoutRow reports whether the request has stored an object whose row no container server has accepted.
func (e *exchange) storedWithoutRow() bool {
	l := e.bucket.run.replicas
	l.mu.Lock()
	defer l.mu.Unlock()
	changes := l.changes[e.tag()]
	stored := func(c *change, server daemon.Kind) bool {
		return c.server == server && c.method == http.MethodPut && c.acknowledged()
	}
	return slices.ContainsFunc(changes, func(c *change) bool {
		isRow := func(row *change) bool {
			return stored(row, daemon.ContainerServer) && row.object.Object == c.object.Object
		}
		return stored(c, daemon.ObjectServer) && !slices.ContainsFunc(changes, isRow)
	})
}

// versionRowOnMinority reports whether a replica without the versions container has refused the row of the request's
// version, and no majority has accepted it.
func (e *exchange) versionRowOnMinority() bool {
	l := e.bucket.run.replicas
	l.mu.Lock()
	defer l.mu.Unlock()
	accepted, refused := map[string]bool{}, false
	for _, c := range l.changes[e.tag()] {
		_, role := objectlock.BucketOf(c.object.Container)
		if c.server != daemon.ContainerServer || c.method != http.MethodPut || c.object.Object == "" || role != objectlock.Versions {
			continue
		}
		if refused = refused || c.status.Load() == http.StatusNotFound; c.acknowledged() {
			accepted[c.node] = true
		}
	}
	return refused && len(accepted) < swift.Majority(replicas)
}

// lostRow reports whether an object server has stored the request's write and lost its row.
func (e *exchange) lostRow() bool {
	l := e.bucket.run.replicas
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.changes[e.tag()], func(c *change) bool { return c.lostRow.Load() })
}

// outvotedReplica reports whether a container server has refused a deletion that has succeeded. It still had a row, whose update was on its way.
func (e *exchange) outvotedReplica() bool {
	l := e.bucket.run.replicas
	l.mu.Lock()
	defer l.mu.Unlock()
	return e.records[0].Result.OK() && slices.ContainsFunc(l.changes[e.tag()], func(c *change) bool {
		return c.server == daemon.ContainerServer && c.method == http.MethodDelete && c.status.Load() == http.StatusConflict
	})
}

func (c *change) acknowledged() bool {
	status := c.status.Load()
	return status/100 == 2 || c.method == http.MethodDelete && status == http.StatusNotFound
}

// delayedMessages reports whether a request that was sent since a time may still reach its server.
func (o *outages) delayedMessages(since time.Duration) bool {
	return slices.ContainsFunc(o.since(since), func(p *period) bool {
		return p.Kind == "pause" || p.Kind == "partition" || strings.HasPrefix(p.Kind, "net-") && p.Kind != "net-refuse"
	})
}
