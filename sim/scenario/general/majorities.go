package general

import (
	"net/http"
	"slices"
	"strings"

	"apus/impl/container/reconciler"
	"apus/impl/daemon"
	"apus/impl/object/expirer"
	"apus/impl/swift"
	"apus/sim/model"
	"apus/sim/scenario/harness"
)

// probe is a HEAD of an object or a container with which a daemon prepares a decision.
type probe struct {
	agent, node string
	item        swift.Path
}

// checkMajority reports a daemon that deletes an object without having heard from a majority: the expirer
// about the object, and the reconciler about its container. A minority may have missed the write that has
// removed the expiry time or changed the storage policy.
func (l *replicaLog) checkMajority(w replicaWrite, h http.Header, status int) {
	r, agent := l.run, h.Get("User-Agent")
	lookup := w.server == daemon.ContainerServer && h.Get("X-Trans-Id") != "" // by the daemon's embedded proxy
	if agent != expirer.Agent && agent != reconciler.Agent || lookup {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if w.method == http.MethodHead && (status/100 == 2 || status == http.StatusNotFound) {
		l.probed[probe{agent, w.node, w.object}] = true
	}
	ring, item := strings.TrimSuffix("object-"+w.policy, "-0"), w.object
	switch {
	case w.server != daemon.ObjectServer || w.method != http.MethodDelete || r.outages.hasHad("ring-change"):
		return
	case agent == reconciler.Agent:
		ring, item = "container", w.object.Parent()
	case h.Get("X-If-Delete-At") == "": // a lifecycle rule
		return
	}
	primaries := harness.Placement(r.cluster)(ring, r.cluster.Hasher().Hash(item))
	heard := slices.DeleteFunc(slices.Clone(primaries), func(d model.Device) bool { return !l.probed[probe{agent, d.Node, item}] })
	if len(heard) < swift.Majority(len(primaries)) && !r.failed() {
		r.violate("copies/removed", w.object.String(), "the %s deletes %q, although of the primaries %v of %q only %v have responded", agent, w.object, primaries, item, heard)
	}
}

// beginDecisions precedes a pass of the expirer or the reconciler, and end follows it. A pass cannot know the
// responses to an earlier one. They are kept after a pass that is killed, whose deletions may arrive later.
func (l *replicaLog) beginDecisions(killed bool) (end func()) {
	add := func(n int) {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.deciding += n; l.deciding == 0 && !killed {
			clear(l.probed)
		}
	}
	add(1)
	return func() { add(-1) }
}
