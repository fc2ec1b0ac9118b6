package check

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"apus/impl/swift"
	"apus/sim/model"
)

// Liveness checks the requests made in quiet periods, that is, with nothing impaired from
// Facts.Settle before the request until its end. This includes the time after all faults have
// healed. The violation kinds and their guarantees are:
//
//   - "slow": the entire response arrives within the given virtual time;
//   - "error": there is no 5xx, no broken connection or body, and no 409 for a read.
//
// Requests whose client disconnects, pauses or uses a shorter timeout than usual are not
// checked. A large object, or a copy of it, may be truncated or refused with 409 once a client
// has begun to delete its segments or to replace one.
//
// A POST may return 503 if the name was written or deleted while a node was impaired. A
// replica that missed the write responds 202 and the others 404, or the reverse; Swift finds
// no quorum in that, and nothing replicates yet. The same happens while a PUT or DELETE of the
// name has reached only some nodes. A request with a token may return 503 during an outage of
// Keystone, here and in Available.
func Liveness(h *model.History, within time.Duration) []Violation {
	l := &livenessChecker{h: h, segmentsRemovedAt: segmentRemovalTimes(h)}
	by := byPath(h)
	for _, o := range h.Ops {
		if !clientWaited(o) || !h.Facts.Quiet(o.Start, o.End) || unauthenticated(&h.Facts, o) {
			continue
		}
		if o.Kind == model.ObjectPost && o.Resp.Status == http.StatusServiceUnavailable && replicasMayDisagree(h, by[o.Path()], o) {
			continue
		}
		l.request("liveness", o, within)
	}
	return l.found
}

// replicasMayDisagree reports whether a replica may have missed an earlier write to the name,
// or may not yet have received a concurrent one.
func replicasMayDisagree(h *model.History, ops []*model.Op, o *model.Op) bool {
	for _, w := range ops {
		if !w.Kind.WritesObject() || w == o {
			continue
		}
		if w.Start < o.Start && !h.Facts.Quiet(w.Start, w.Until()) {
			return true
		}
		if w.Kind != model.ObjectPost && w.Outcome != model.Failed && w.Overlaps(o) {
			return true
		}
	}
	return false
}

// Available checks that clients see no 5xx ("error") while one zone is impaired, which is
// within the fault budget. It covers a request if, from Facts.Settle before its start until
// its end, no proxy or client was impaired, and storage nodes of at most one zone were
// impaired or lacked a database. A full disk is not an impairment for object reads.
//
// It covers all reads, object PUTs and DELETEs, and container PUTs. It excludes the requests
// that Swift refuses by design when one replica never received the object and another is down:
// POSTs and container DELETEs. X-Newest reads, which include copies and copies into an
// archive, do not resume in mid-body and may be truncated. So may any body while the proxy
// waits for a stalled node for longer than the client's timeout.
func Available(h *model.History) []Violation {
	l := &livenessChecker{h: h, segmentsRemovedAt: segmentRemovalTimes(h)}
	versions := newLegacy(h)
	for _, o := range h.Ops {
		if o.Kind.WritesObject() && versions.versioned(o.Path()) {
			continue
		}
		switch o.Kind {
		case model.ObjectPost, model.ObjectCopy, model.ContainerPost, model.AccountPost, model.ContainerDelete, model.ManifestDelete, model.Auth:
			continue
		}
		if clientWaited(o) && atMostOneZoneImpaired(&h.Facts, o) && o.Resp.Status >= 500 && !unauthenticated(&h.Facts, o) {
			l.fail("available", "error", o)
		}
	}
	return l.found
}

type livenessChecker struct {
	h                 *model.History
	segmentsRemovedAt map[model.Name]map[model.Name]time.Duration
	found             []Violation
}

// afterUnfinishedPut reports whether o reads a deleted object of which a later PUT may have left fragments that are not durable. A node
// sends those instead of its tombstone. If a handoff still has a fragment of the deleted object, the proxy finds too few of it, and responds with 503.
func (l *livenessChecker) afterUnfinishedPut(o *model.Op) bool {
	deleted, unfinished := false, false
	for _, w := range l.h.Ops {
		switch {
		case w.Path() != o.Path() || w.Start > o.End:
		case w.Kind == model.ObjectDelete && w.Outcome == model.OK:
			deleted, unfinished = true, false
		case w.Kind == model.ObjectPut && w.Outcome == model.OK && w.End < o.Start:
			deleted = false
		case w.Kind == model.ObjectPut && !w.Req.Short:
			unfinished = true
		}
	}
	return deleted && unfinished && o.Kind.ReadsObject() && o.Resp.Status == http.StatusServiceUnavailable && l.h.Facts.Coded
}

func (l *livenessChecker) fail(property, kind string, o *model.Op) {
	if kind == "error" && l.afterUnfinishedPut(o) {
		return
	}
	l.found = append(l.found, violation(property, kind, o, nil, "the request took %v", o.End-o.Start))
}

func (l *livenessChecker) request(property string, o *model.Op, within time.Duration) {
	broken := o.Resp.Status == 0 || o.Resp.Status >= 500 || o.Resp.Err != "" || o.Kind.ReadsObject() && o.Resp.Status == http.StatusConflict
	switch {
	case broken && l.excused(o):
	case broken:
		l.fail(property, "error", o)
	case o.End-o.Start > within:
		l.fail(property, "slow", o)
	}
}

// excused reports whether o reads a large object whose segments may have been deleted or
// replaced.
func (l *livenessChecker) excused(o *model.Op) bool {
	container, object := o.Container, o.Object
	switch o.Kind {
	case model.ObjectCopy:
		source, err := swift.ParsePath(string(o.Req.From))
		if err != nil {
			return false
		}
		container, object = model.Name(source.Container), model.Name(source.Object)
	case model.ObjectGet:
	default:
		return false
	}
	at, ok := l.segmentsRemovedAt[container][object]
	return ok && at <= o.End
}

// segmentRemovalTimes returns, for each name with large objects, the time of the first request
// to delete their segments or to replace one.
func segmentRemovalTimes(h *model.History) map[model.Name]map[model.Name]time.Duration {
	gone := map[model.Name]map[model.Name]time.Duration{}
	note := func(large *model.Op, at time.Duration) {
		if gone[large.Container] == nil {
			gone[large.Container] = map[model.Name]time.Duration{}
		}
		if first, ok := gone[large.Container][large.Object]; !ok || at < first {
			gone[large.Container][large.Object] = at
		}
	}
	by := byPath(h)
	for _, o := range h.Ops {
		if o.Kind == model.ManifestDelete {
			note(o, o.Start)
		}
		if o.Kind != model.ManifestPut {
			continue
		}
		for _, part := range h.Values[o.Req.Value].Parts {
			for _, w := range by[swift.Path{Account: string(o.Account), Container: string(part.Container), Object: string(part.Object)}] {
				if w.Kind.PutsObject() && w.Req.Value != part.Value {
					note(o, w.Start)
				}
			}
		}
	}
	return gone
}

// clientWaited reports whether the client waited for the entire response.
func clientWaited(o *model.Op) bool {
	left := o.Resp.Body != nil && o.Resp.Body.Left
	return o.Req.Patience == 0 && o.Req.Pause == 0 && o.Req.Leave == 0 && !left && !o.Req.Short
}

// atMostOneZoneImpaired reports whether the impairments around an operation were limited to
// storage nodes of one zone.
func atMostOneZoneImpaired(f *model.Facts, o *model.Op) bool {
	zone := 0
	for _, i := range slices.Concat(f.Impaired, f.Lacking) {
		if i.From > o.End || i.To < o.Start-f.Settle || o.Kind.ReadsObject() && isFull(i) {
			continue
		}
		if i.Zone == 0 || zone != 0 && zone != i.Zone {
			return false
		}
		zone = i.Zone
	}
	return true
}

// isFull reports whether the impairment is only a full disk.
func isFull(i model.Impairment) bool { return slices.Contains(strings.Fields(i.Why), "disk-full") }

// Newest checks ("stale") that in quiet periods a GET or HEAD with X-Newest reflects every
// write acknowledged before it began. It must not return a value that is certainly older than
// a PUT that returned 201 or a DELETE that returned 204 or 404. Such a write is on a primary
// that responds, because at most one zone was down at any time. Reads of a specific version,
// and values that a DELETE may have restored, are older by design.
func Newest(h *model.History) []Violation {
	order := newOrder(h, nil)
	wrote := writers(h)
	by := byPath(h)
	var found []Violation
	for _, o := range h.Ops {
		w := wrote[o.Resp.Value()]
		if !o.Req.Newest || !o.Kind.ReadsObject() || !o.Resp.Success() || w == nil || !h.Facts.Quiet(o.Start, o.End) ||
			o.Kind == model.VersionGet || order.legacy.restored(by[o.Path()], o) {
			continue
		}
		for _, p := range by[o.Path()] {
			promised := p.Kind == model.ObjectDelete || p.Kind.PutsObject() && p.Resp.Status == 201
			if promised && p.Outcome == model.OK && p.End < o.Start && order.bounds(w).Before(order.bounds(p)) {
				found = append(found, violation("newest", "stale", o, []*model.Op{w, p}, "the read returned the first write below, although the second is newer and was acknowledged"))
				break
			}
		}
	}
	return found
}
