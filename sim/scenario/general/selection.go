package general

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"apus/impl/swift"
	"apus/sim/message"
	"apus/sim/model"
	"apus/sim/reference"
	"apus/sim/scenario/harness"
)

// checkSelection compares the response to a GET with those that the proxy has received for it. The model permits stale
// reads, and so cannot see that the proxy has chosen wrongly among them.
func (e *exchange) checkSelection(rec *reference.Record, reads []replicaRead) {
	g := e.bucket.generator
	heardAll := e.trap.Target() == "" || e.fault.Effect == message.Fail || e.fault.Effect == message.FailAgain
	// In a strong policy a quorum outvotes the tombstone of a failed DELETE.
	if len(reads) == 0 || !heardAll || g.cfg.Strong || slices.ContainsFunc(reads, func(r replicaRead) bool { return r.object != reads[0].object }) {
		return
	}
	everywhere := rec.Swift && (rec.Kind == reference.Copy || rec.Kind == reference.Get && rec.Newest) && rec.Result.OK()
	if everywhere && !g.cfg.Coded && rec.Health == reference.Healthy && len(reads) < replicas {
		e.bucket.run.violate("copies/order", e.bucket.Name, "%s: %v must read the newest replica, but has asked only %d", e.bucket.Name, rec, len(reads))
	}
	var tombstone swift.Timestamp
	var found []replicaRead
	for _, r := range reads {
		if r.status/100 == 2 {
			found = append(found, r)
		} else if r.status == http.StatusNotFound && r.at.After(tombstone) {
			tombstone = r.at
		}
	}
	if len(found) == 0 {
		return
	}
	fail := func(format string, args ...any) {
		e.bucket.run.violate("copies/order", e.bucket.Name, "%s: %v, although "+format, append([]any{e.bucket.Name, rec}, args...)...)
	}
	newest := slices.MaxFunc(found, func(a, b replicaRead) int { return a.at.Compare(b.at) })
	live := slices.IndexFunc(found, func(r replicaRead) bool { return r.durable && r.data.After(tombstone) })
	direct := rec.Kind == reference.Get && !slices.ContainsFunc([]string{versioning, suspension, objectLock, symlinks, largeObjects}, g.has)
	oneWrite := !slices.ContainsFunc(found, func(r replicaRead) bool { return r.data != newest.data })
	switch served, err := swift.ParseTimestamp(rec.Result.Timestamp); {
	case rec.Result.Status == http.StatusNotFound && direct && live >= 0:
		fail("%s has responded with data from %s, and no node with a newer tombstone", found[live].node, found[live].data.Internal())
	case err != nil:
	case !g.cfg.Coded && reads[0].status == http.StatusNotFound && reads[0].at.Ticks() > served.Ticks():
		fail("its timestamp is %s and the first replica has a tombstone from %s", served.Internal(), reads[0].at.Internal())
	case g.cfg.Coded && direct && oneWrite && len(found) == e.bucket.run.code.Data && newest.at.Ticks() > served.Ticks():
		fail("its timestamp is %s and the fragment from %s has metadata from %s", served.Internal(), newest.node, newest.at.Internal())
	}
}

// checkExpiry reports the deletion of an expired object about which the expirer has not just heard from a majority of
// its primaries. A minority may have missed the write that has removed the expiry time.
func (l *replicaLog) checkExpiry(w replicaWrite, h http.Header, status int) {
	r := l.run
	l.mu.Lock()
	defer l.mu.Unlock()
	if w.method == http.MethodHead && (status == http.StatusOK || status == http.StatusNotFound) {
		if l.probed[w.object] == nil {
			l.probed[w.object] = map[string]time.Duration{}
		}
		l.probed[w.object][w.node] = r.world.Now()
	}
	if w.method != http.MethodDelete || h.Get("X-If-Delete-At") == "" || r.outages.hasHad("ring-change") {
		return
	}
	primaries := harness.Placement(r.cluster)(strings.TrimSuffix("object-"+w.policy, "-0"), r.cluster.Hasher().Hash(w.object))
	heard := slices.DeleteFunc(slices.Clone(primaries), func(d model.Device) bool {
		at, ok := l.probed[w.object][d.Node]
		return !ok || r.world.Now()-at > requestTimeout
	})
	if len(heard) < swift.Majority(len(primaries)) && !r.failed() {
		r.violate("copies/removed", w.object.String(), "the object-expirer deletes %q although of its primaries %v only %v have responded", w.object, primaries, heard)
	}
}
