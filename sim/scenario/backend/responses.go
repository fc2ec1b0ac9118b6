package backend

import (
	"maps"
	"net/http"
	"slices"
	"strconv"

	"apus/impl/swift"
	"apus/sim/scenario/harness"
)

// floorOf returns the timestamp of the newest PUT or DELETE that a node must still have, or zero.
func (r *run) floorOf(it *item, node int) swift.Timestamp {
	r.mu.Lock()
	defer r.mu.Unlock()
	return it.floor[node]
}

// keeps reports whether no daemon has a reason to remove an item from a node.
func (r *run) keeps(it *item, node int) bool {
	return slices.Contains(r.primaries(it.ring(), it.path), node) && r.rings == sameRings && !r.subject.shards()
}

// raiseFloor records that a node has acknowledged a write. Unless the node keeps the item, that holds only in a round without daemons.
func (rd *round) raiseFloor(it *item, w *write, req request) {
	stays := (rd.keeps(it, req.node) || rd.daemon == noDaemon) && !it.isCoded() && !it.corrupt
	rd.mu.Lock()
	defer rd.mu.Unlock()
	if stays && w.method != http.MethodPost && w.at.After(it.floor[req.node]) {
		it.floor[req.node] = w.at
	}
}

// forgetMovable drops the floors of the copies that daemons may move.
func (r *run) forgetMovable() {
	for _, it := range r.items {
		maps.DeleteFunc(it.floor, func(node int, _ swift.Timestamp) bool { return !r.keeps(it, node) })
	}
}

// checkStatus reports the status of a write that no state of the object on the node explains. The node had at least floor before the request.
func (rd *round) checkStatus(it *item, w *write, req request, floor swift.Timestamp, status int) {
	rd.mu.Lock()
	rd.report.Checks++
	mayHave := func(method string, since swift.Timestamp) bool {
		return slices.ContainsFunc(it.writes, func(other *write) bool {
			sent := other != w || len(w.outcomes) > 0 || it.isCoded()
			return sent && other.outcome != noEffect && (method == "" || other.method == method) && !other.at.Before(since)
		})
	}
	var problem string
	switch ok := status/100 == 2; {
	case ok && !w.at.After(floor) && !rd.isReclaimable(&write{method: http.MethodDelete, at: floor}):
		problem = "it has acknowledged the newer write " + floor.Internal()
	case ok && w.ifAbsent && !floor.IsZero() && !mayHave(http.MethodDelete, floor):
		problem = "If-None-Match forbids it"
	case status == http.StatusPreconditionFailed && !(w.ifAbsent && mayHave(http.MethodPut, floor)):
		problem = "it cannot have the object"
	case status == http.StatusConflict && !mayHave("", w.at):
		problem = "there is no newer write"
	case status == http.StatusNotFound && !floor.IsZero() && !mayHave(http.MethodDelete, floor):
		problem = "it has acknowledged the PUT " + floor.Internal()
	case status/100 == 4 && !slices.Contains([]int{http.StatusNotFound, http.StatusConflict, http.StatusPreconditionFailed}, status):
		problem = "the request is valid"
	}
	rd.mu.Unlock()
	if problem != "" {
		rd.violate("model/status", it, "%s responds to the %v with %d, although %s", rd.name(req.node), w, status, problem)
	}
}

// sendInvalid sends a write that every object server must refuse. The comparison of the disks with the model shows if it has had an effect.
func (rd *round) sendInvalid(it *item) {
	req := request{item: it, node: rd.drawNode(), ring: it.ring(), path: it.path, header: harness.PolicyHeader(it.container.policy, rd.now())}
	if rd.oneIn(2) {
		req.method, req.remark = http.MethodDelete, ", for another expiry time"
		req.header["X-If-Delete-At"] = strconv.FormatInt(rd.now().CeilSeconds()-rd.rng.Int64N(2), 10)
	} else {
		req.method, req.body, req.remark = http.MethodPut, rd.drawBody(it), ", with a wrong ETag"
		req.header["Content-Type"], req.header["Etag"] = "text/invalid", harness.ETagOf(req.body+"x")
	}
	if resp := rd.do(req); resp.ok() {
		rd.violate("model/accepted", it, "%s responds with %d to a %s%s", rd.name(req.node), resp.status, req.method, req.remark)
	}
}
