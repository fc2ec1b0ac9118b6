package general

import (
	"cmp"
	"net/http"
	"slices"

	"apus/impl/daemon"
	"apus/impl/swift"
	"apus/sim/message"
	"apus/sim/reference"
	"apus/sim/scenario/harness"
)

// checkSelection compares the response to a GET with those that the proxy has received for it. The model permits stale
// reads, and so cannot see that the proxy has chosen wrongly among them.
func (e *exchange) checkSelection(rec *reference.Record, reads []replicaRead) {
	g := e.bucket.generator
	heardAll := !slices.ContainsFunc(e.request.Hits(), func(h message.Hit) bool { return h.Effect != message.Fail })
	// In a strong policy a quorum outvotes the tombstone of a failed DELETE.
	if len(reads) == 0 || !heardAll || g.cfg.Strong || slices.ContainsFunc(reads, func(r replicaRead) bool { return r.object != reads[0].object }) {
		return
	}
	everywhere := rec.Swift && (rec.Kind == reference.Copy || rec.Kind == reference.Get && rec.Newest) && rec.Result.OK()
	asked, primaries := len(reads), replicas
	if g.cfg.Coded && rec.Source == reference.Vault { // it is in another storage policy
		everywhere = false
	} else if g.cfg.Coded { // the proxy asks with a HEAD
		asked, primaries = e.bucket.run.replicas.countAsked(e.tag(), reads[0].object), e.bucket.run.code.Data+e.bucket.run.code.Parity
	}
	if everywhere && rec.Health == reference.Healthy && asked < primaries {
		e.bucket.violate("copies/order", "%v must read the newest replica, but has asked only %d", rec, asked)
	}
	e.checkFullPrimariesAreAsked(rec, reads)
	var tombstone swift.Timestamp
	var found []replicaRead
	for i, r := range reads {
		// A proxy reads again if If-Range does not match, and may then exclude the node's fragment, which it has from another.
		retracted := slices.ContainsFunc(reads[i:], func(o replicaRead) bool { return o.node == r.node && o.status == http.StatusNotFound })
		if r.status/100 == 2 && !(retracted && g.cfg.Coded && e.bucket.run.code.Duplication > 1) {
			found = append(found, r)
		} else if r.status == http.StatusNotFound && r.at.After(tombstone) {
			tombstone = r.at
		}
	}
	if len(found) == 0 {
		return
	}
	fail := func(format string, args ...any) {
		e.bucket.violate("copies/order", "%v, although "+format, append([]any{rec}, args...)...)
	}
	newest := slices.MaxFunc(found, func(a, b replicaRead) int { return a.at.Compare(b.at) })
	current := slices.MaxFunc(found, func(a, b replicaRead) int { return cmp.Or(a.data.Compare(b.data), a.at.Compare(b.at)) })
	live := slices.IndexFunc(found, func(r replicaRead) bool { return r.durable && r.data.After(tombstone) })
	direct := rec.Kind == reference.Get && g.isDirect()
	oneWrite := !slices.ContainsFunc(found, func(r replicaRead) bool { return r.data != newest.data })
	switch served, err := swift.ParseTimestamp(rec.Result.Timestamp); {
	case rec.Result.Status == http.StatusNotFound && direct && live >= 0:
		fail("%s has responded with data from %s, and no node with a newer tombstone", found[live].node, found[live].data.Internal())
	case rec.Result.Status == http.StatusServiceUnavailable && g.cfg.Coded && direct && rec.Swift && !rec.Interrupted && live >= 0 && oneWrite &&
		distinctFragments(found, rec.Range != nil) >= e.bucket.run.code.Data && !g.has(multipart):
		fail("%d nodes have responded with enough fragments of the write from %s", len(found), newest.data.Internal())
	case err != nil:
	case g.cfg.Coded && direct && !rec.Newest && isUncommitted(reads, served):
		fail("no node has reported the write from %s as durable", served.Internal())
	case !g.cfg.Coded && direct && everywhere && len(reads) == e.bucket.run.replicas.countAsked(e.tag(), reads[0].object) && current.at.Ticks() != served.Ticks():
		fail("its timestamp is %s and %s has responded with the newest data, and metadata from %s", served.Internal(), current.node, current.at.Internal())
	case !g.cfg.Coded && direct && everywhere && tombstone.After(current.data):
		fail("a replica has a tombstone from %s, which is newer than all data", tombstone.Internal())
	case !g.cfg.Coded && reads[0].status == http.StatusNotFound && reads[0].at.Ticks() > served.Ticks():
		fail("its timestamp is %s and the first replica has a tombstone from %s", served.Internal(), reads[0].at.Internal())
	case g.cfg.Coded && direct && oneWrite && len(found) == e.bucket.run.code.Data && newest.at.Ticks() > served.Ticks():
		fail("its timestamp is %s and the fragment from %s has metadata from %s", served.Internal(), newest.node, newest.at.Internal())
	}
}

// primariesOfPlainGet returns the names of the primary nodes of the object that a Swift GET has read in a replicated
// policy. It returns nil for other requests, and if the proxy may have had another ring.
func (e *exchange) primariesOfPlainGet(rec *reference.Record, object swift.Path) (names []string) {
	g, r := e.bucket.generator, e.bucket.run
	plainGet := rec.Swift && rec.Kind == reference.Get && g.isDirect()
	if !plainGet || g.cfg.Coded || !r.hasFixedPlacement() {
		return nil
	}
	for _, d := range harness.Placement(r.cluster)("object", r.cluster.Hasher().Hash(object)) {
		names = append(names, d.Node)
	}
	return names
}

// checkFullPrimariesAreAsked reports a GET that asks a handoff in place of a primary whose disk is merely full.
func (e *exchange) checkFullPrimariesAreAsked(rec *reference.Record, reads []replicaRead) {
	r, primaries := e.bucket.run, e.primariesOfPlainGet(rec, reads[0].object)
	if primaries == nil || e.faulted() || !r.outages.only("disk-full", e.begun-suppressionTime) {
		return
	}
	handoff := slices.IndexFunc(reads, func(read replicaRead) bool { return !slices.Contains(primaries, read.node) })
	skipped := slices.IndexFunc(primaries, func(node string) bool { return !r.replicas.hasRead(e.tag(), node) })
	if handoff >= 0 && skipped >= 0 {
		e.bucket.violate("disks/shunned", "%v has asked the handoff %s and not the primary %s, although disks are only full", rec, reads[handoff].node, primaries[skipped])
	}
}

// checkAbsence reports a GET that gets 404 although only handoffs that know nothing of the object have said so. Unlike
// checkSelection, it also applies if responses were lost. It then counts them as if the proxy had received them.
func (e *exchange) checkAbsence(rec *reference.Record, reads []replicaRead) {
	g := e.bucket.generator
	mayNeedOtherObjects := g.has(multipart) || g.has(lifecycle)
	if rec.Result.Status != http.StatusNotFound || len(reads) == 0 || g.cfg.Strong || mayNeedOtherObjects {
		return
	}
	primaries := e.primariesOfPlainGet(rec, reads[0].object)
	isEvidence := func(read replicaRead) bool {
		missing := read.status == http.StatusNotFound || read.status == http.StatusPreconditionFailed
		return missing && (slices.Contains(primaries, read.node) || !read.at.IsZero())
	}
	if primaries != nil && !slices.ContainsFunc(reads, isEvidence) {
		e.bucket.violate("copies/order", "%v, although no primary has reported it as missing, and no handoff has a tombstone", rec)
	}
}

// hasFixedPlacement reports whether every proxy has always looked for each object on the same primaries.
func (r *run) hasFixedPlacement() bool {
	switch r.task.(type) {
	case *relink, *policyConflict:
		return false
	}
	return !r.cases.operator && !r.outages.hasHad("ring-change")
}

// isUncommitted reports whether fragments have a timestamp, and no node has committed that write or a later one.
func isUncommitted(reads []replicaRead, at swift.Timestamp) bool {
	i := slices.IndexFunc(reads, func(r replicaRead) bool { return r.fragment != "" && r.data.Ticks() == at.Ticks() })
	return i >= 0 && !slices.ContainsFunc(reads, func(r replicaRead) bool { return !r.committed.Before(reads[i].data) })
}

// isDirect reports whether a request for a key concerns only the object with that name.
func (g *generator) isDirect() bool {
	return !slices.ContainsFunc([]string{versioning, suspension, objectLock, symlinks, largeObjects}, g.has)
}

// distinctFragments counts the fragments of a proxy's first search. Without a range in the client's request, a
// partial response belongs to a later search that resumes the download.
func distinctFragments(reads []replicaRead, ranged bool) int {
	indexes := map[string]bool{}
	for _, r := range reads {
		if ranged || r.status != http.StatusPartialContent {
			indexes[r.fragment] = true
		}
	}
	return len(indexes)
}

// checkRefusal reports a POST that gets 404, or an upload that gets 412, although a node has stored it. Replication
// spreads that write. As in Swift, a proxy does not wait long for the last response to a POST.
func (e *exchange) checkRefusal(rec *reference.Record, changes []*change) {
	g := e.bucket.generator
	refusal, ok := map[reference.Kind]int{reference.Post: http.StatusNotFound, reference.Put: http.StatusPreconditionFailed}[rec.Kind]
	// A proxy refuses a Swift upload before it sends the body, whatever the faults. Lifecycle scripts may enable versioning.
	beforeBody := rec.Kind == reference.Put && rec.Swift && rec.Size > 0 && !g.has(lifecycle)
	faulted := e.faulted() || !e.bucket.run.outages.deliverResponses(e.begun)
	if !ok || rec.Result.Status != refusal || faulted && !beforeBody || !g.isDirect() || g.cfg.Strong {
		return
	}
	for _, c := range changes {
		writes := c.method == http.MethodPut || c.method == http.MethodPost
		if c.server == daemon.ObjectServer && writes && c.acknowledged() && !c.revocable && c.object.Container == e.bucket.Name &&
			!(c.method == http.MethodPost && c.slow.Load()) {
			e.bucket.violate("copies/order", "%v, although %s has stored it", rec, c.node)
			return
		}
	}
}
