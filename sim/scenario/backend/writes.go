package backend

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"apus/impl/swift"
	"apus/sim/cluster"
	"apus/sim/scenario/harness"
)

// newItem adds an item. Those of objects and rows are in the round's container.
func (rd *round) newItem(kind itemKind) *item {
	rd.mu.Lock()
	defer rd.mu.Unlock()
	it := &item{kind: kind, container: rd.container, path: rd.container.path, floor: map[int]swift.Timestamp{}}
	name := fmt.Sprintf("%c%d", 'a'+rd.rng.IntN(26), len(rd.items)) // spread over the shards
	switch kind {
	case objectItem, listedItem, quorumItem, rowItem:
		for it.path.Object = name; !rd.suits(it); {
			it.path.Object += "x"
		}
	case containerItem:
		it.container, it.path.Container = nil, name
	case metadataItem:
		if it.key = "X-Container-Meta-" + swift.Title(name); rd.rng.IntN(3) == 0 {
			it.container, it.path, it.key = nil, swift.Path{Account: cluster.Account}, "X-Account-Meta-"+swift.Title(name)
		}
	}
	rd.items = append(rd.items, it)
	return it
}

// newWrite adds a write to an item. Without a method it draws one.
func (rd *round) newWrite(it *item, method string) *write {
	rd.mu.Lock()
	defer rd.mu.Unlock()
	w := &write{method: method, at: rd.now(), policy: rd.rng.IntN(2), duringPass: rd.passes.Load() > 0, outcomes: map[int]outcome{}}
	switch exists := it.state().exists(); {
	case method != "":
	case it.path.Object != "" && it.takesPost() && rd.rng.IntN(2) == 0:
		w.method = http.MethodPost
	case exists && rd.rng.IntN(2) == 0, it.kind != containerItem && rd.rng.IntN(10) == 0:
		w.method = http.MethodDelete
	default:
		w.method = http.MethodPut
	}
	if it.kind == quorumItem {
		rd.drawPolicy(it, w)
		it.mayHaveMoved = it.mayHaveMoved && w.method != http.MethodPut || w.duringPass
	} else if it.path.Object != "" && method == "" {
		rd.varyTimestamp(it, w)
	}
	id := fmt.Sprint("write", len(it.writes)+1)
	if w.method != http.MethodDelete {
		w.value = id + "-größe"
	}
	if w.method == http.MethodPut || w.method == http.MethodPost && rd.rng.IntN(2) == 0 {
		w.contentType = "text/" + id
	}
	if w.method == http.MethodPut && it.isObject() {
		w.body, w.ifAbsent = rd.drawBody(it), method == "" && !it.isCoded() && rd.oneIn(6)
	}
	if w.method == http.MethodPut && (it.kind == rowItem || it.kind == quorumItem) { // of a row, only the size and the ETag are sent
		w.body = strings.Repeat("x", 1+len(it.writes))
	}
	it.writes = append(it.writes, w)
	return w
}

// drawBody draws the content of an object's next write.
func (rd *round) drawBody(it *item) string {
	return repeatedRequest(it, pick(rd.rng, 0, paddedRequest), pick(rd.rng, 0, 1, 1, 1, 1, 1, 3*segmentSize, maxLoggedSize+1))
}

// paddedRequest is a number of spaces that makes most suffixes of a body begin with a request line.
const paddedRequest = 1000

// repeatedRequest returns at least size bytes that delete an object if SSYNC takes them for sub-requests.
func repeatedRequest(it *item, padding, size int) string {
	text := fmt.Sprintf("%*s %s\r\nX-Timestamp: 9999999999\r\nX-Write: %d\r\n\r\n", padding, http.MethodDelete, swift.QuotePath(it.path.String()), len(it.writes)+1)
	return strings.Repeat(text, (size+len(text)-1)/len(text))
}

// send sends a write to one node, and records its outcome.
func (rd *round) send(it *item, w *write, node int) {
	rd.mu.Lock()
	before := w.outcome
	if w.outcome = max(before, unknown); before == noEffect {
		w.node = node
	}
	rd.mu.Unlock()
	var result outcome
	switch {
	case it.kind == rowItem:
		result = rd.sendRow(it, w, node)
	case it.kind == quorumItem:
		result = rd.sendToQuorum(it, w)
	case it.kind == metadataItem:
		result = rd.sendMetadata(it, w, node)
	case it.kind == containerItem:
		result = rd.sendContainer(it, w, node)
	case it.isCoded() && w.method == http.MethodPut:
		result = rd.sendFragments(it, w, node)
	default:
		result = rd.sendObject(it, w, request{node: node, body: w.body}, true)
	}
	rd.mu.Lock()
	defer rd.mu.Unlock()
	w.outcome, w.outcomes[node] = max(before, result), max(w.outcomes[node], result)
}

// sendObject sends a write or one of its fragments to an object server. If it is the last request of the write, the row follows.
func (rd *round) sendObject(it *item, w *write, req request, last bool) outcome {
	req.item, req.ring, req.method, req.path = it, it.ring(), w.method, it.path
	req.header = harness.MergeHeaders(req.header, objectHeader(w, it.container.policy))
	last = last && it.kind == listedItem
	serverUpdates := last && (w.method == http.MethodPost || !rd.oneIn(5))
	if serverUpdates {
		rd.addUpdate(&req)
	}
	if w.ifAbsent {
		req.header["If-None-Match"], req.remark = "*", req.remark+", if absent"
	}
	floor, dropouts := rd.floorOf(it, req.node), rd.dropouts
	resp := rd.do(req)
	if rd.dropouts == dropouts { // otherwise the server may have seen an empty mount point
		rd.checkStatus(it, w, req, floor, resp.status)
	}
	if result := outcomeOf(w, resp); result != acknowledged {
		return result
	}
	rd.raiseFloor(it, w, req)
	rd.checkDurable(it, w, req.node)
	if last && !serverUpdates && rd.sendRow(it, w, rd.drawNode()) != acknowledged {
		return unknown
	}
	return acknowledged
}

const objectMetadata = "X-Object-Meta-Write"

// objectHeader returns the headers of a write to an object server.
func objectHeader(w *write, policy int) harness.Header {
	header := harness.PolicyHeader(policy, w.at)
	for name, value := range map[string]string{"Content-Type": w.contentType, objectMetadata: w.value} {
		if value != "" {
			header[name] = value
		}
	}
	return header
}

// addUpdate makes the object server of a request send the row to some node, or to async_pending.
func (rd *round) addUpdate(req *request) {
	partition, port := harness.Locate(rd.cluster, "container", req.path)
	to := rd.drawNode()
	host, where := fmt.Sprint(rd.cluster.Nodes()[to].IP, ":", port), rd.name(to)
	if rd.oneIn(rd.queuesOneIn) {
		host, where = harness.UnreachableAddr, "async_pending"
	}
	req.header["X-Container-Host"], req.header["X-Container-Device"], req.header["X-Container-Partition"] = host, "d1", fmt.Sprint(partition)
	req.remark += ", which sends the row to " + where
}

// outcomeOf interprets the response of an object server to a write.
func outcomeOf(w *write, resp response) outcome {
	switch {
	case resp.status == http.StatusConflict, resp.status == http.StatusPreconditionFailed, resp.status == http.StatusNotFound && w.method == http.MethodPost:
		return noEffect
	case !resp.ok() && (resp.status != http.StatusNotFound || w.method != http.MethodDelete):
		return unknown
	}
	return acknowledged
}

// sendFragments stores as few fragments as can be decoded, mostly on their primaries, and then commits one or all of them.
func (rd *round) sendFragments(it *item, w *write, first int) outcome {
	code := rd.cluster.Policies().ByIndex(coded).EC
	archives := make([][]byte, code.Unique())
	for segment := range slices.Chunk([]byte(w.body), segmentSize) {
		fragments, err := code.Code().Encode(nil, segment)
		if err != nil {
			panic(err) // any segment can be encoded
		}
		for i, f := range fragments {
			archives[i] = append(archives[i], f...)
		}
	}
	placed := rd.placeFragments(it, first)
	if spare := placed[0].index; len(placed) > code.Data && w.body != "" && len(it.writes) == 1 && rd.stayApart(it, placed) && rd.oneIn(2) { // only the auditor can tell
		it.corrupt = true
		archives[spare][0]++
		rd.note(it, "fragment %d has a corrupt header", spare)
	}
	for i, f := range placed {
		last := i == len(placed)-1
		req := request{node: f.node, body: string(archives[f.index]), remark: fmt.Sprintf(", fragment %d, committed = %t", f.index, last), header: harness.Header{
			"X-Backend-No-Commit": strconv.FormatBool(!last), "X-Object-Sysmeta-Ec-Frag-Index": strconv.Itoa(f.index),
			"X-Object-Sysmeta-Ec-Etag": harness.ETagOf(w.body), "X-Object-Sysmeta-Ec-Content-Length": strconv.Itoa(len(w.body)),
			"X-Object-Sysmeta-Ec-Scheme": code.String(), "X-Object-Sysmeta-Ec-Segment-Size": strconv.Itoa(segmentSize),
		}}
		if rd.sendObject(it, w, req, last) != acknowledged {
			return unknown
		}
	}
	return acknowledged
}

// fragment is the index of a fragment and its node.
type fragment struct{ index, node int }

// stayApart reports whether no node will ever have two of the fragments, which it would quarantine together.
func (rd *round) stayApart(it *item, placed []fragment) bool {
	code, primaries := rd.cluster.Policies().ByIndex(coded).EC, rd.primaries(it.ring(), it.path)
	return rd.rings == sameRings && !slices.ContainsFunc(placed, func(f fragment) bool {
		at := slices.Index(primaries, f.node)
		return at >= 0 && code.Index(at) != f.index
	})
}

// placeFragments draws the fragments of an upload. They have different indexes and different nodes, one of which is given.
func (rd *round) placeFragments(it *item, first int) (placed []fragment) {
	code, primaries := rd.cluster.Policies().ByIndex(coded).EC, rd.primaries(it.ring(), it.path)
	count := code.Data + pick(rd.rng, 0, 0, 1)
	for node := first; len(placed) < count; node = rd.anyNode() {
		f := fragment{rd.rng.IntN(code.Unique()), node}
		if at := slices.Index(primaries, node); at >= 0 && rd.rng.IntN(5) > 0 {
			f.index = code.Index(at)
		}
		if !slices.ContainsFunc(placed, func(other fragment) bool { return other.index == f.index || other.node == f.node }) {
			placed = append(placed, f)
		}
	}
	rd.rng.Shuffle(count, func(i, j int) { placed[i], placed[j] = placed[j], placed[i] })
	return placed
}

// sendRow sends the row of a write to a container server, as an object server would.
func (rd *round) sendRow(it *item, w *write, node int) outcome {
	s := rd.stateOf(it)
	req := request{item: it, node: node, ring: "container", method: http.MethodPut, path: it.path, header: harness.PolicyHeader(it.container.policy, w.at)}
	switch w.method {
	case http.MethodDelete:
		req.method = http.MethodDelete
	case http.MethodPut:
		req.header = harness.MergeHeaders(req.header, rowHeader(state{w, w, w}))
	case http.MethodPost:
		if !s.exists() || s.metadata.at.After(w.at) { // the object server would refuse it
			return noEffect
		}
		if s.metadata = w; w.contentType != "" {
			s.contentType = w
		}
		req.header, req.remark = harness.MergeHeaders(req.header, rowHeader(s)), ", for "+w.String()
	}
	if rd.subject.shards() && !w.toRoot && rd.oneIn(2) {
		req.header[swift.BackendAcceptRedirect] = "true"
	}
	resp := rd.doCreating(req)
	if shard, err := swift.ParsePath(swift.Unquote(resp.header.Get("Location"))); err == nil && resp.status == http.StatusMovedPermanently {
		delete(req.header, swift.BackendAcceptRedirect)
		nodes := rd.primaries("container", shard)
		if req.path = shard; !w.toAllOfShard {
			nodes = []int{pick(rd.rng, nodes...)}
		}
		for _, req.node = range nodes {
			if resp = rd.do(req); !resp.ok() {
				break
			}
		}
	}
	if !resp.ok() {
		return unknown
	}
	if it.kind == rowItem {
		rd.raiseFloor(it, w, req)
	}
	return acknowledged
}

func rowHeader(s state) harness.Header {
	return harness.Header{
		"X-Timestamp": s.data.at.Internal(), "X-Size": strconv.Itoa(len(s.data.body)), "X-Etag": harness.ETagOf(s.data.body),
		"X-Content-Type": s.contentType.contentType, "X-Content-Type-Timestamp": s.contentType.at.Internal(), "X-Meta-Timestamp": s.metadata.at.Internal(),
	}
}

func (rd *round) sendMetadata(it *item, w *write, node int) outcome {
	header := harness.Header{"X-Timestamp": w.at.Internal(), it.key: w.value}
	req := request{item: it, node: node, ring: it.ring(), method: http.MethodPost, path: it.path, header: header, remark: fmt.Sprintf(", value %q", w.value)}
	if !rd.doCreating(req).ok() {
		return unknown
	}
	return acknowledged
}

// doCreating sends a request to a database. If the node has none, it creates one and tries again.
func (rd *round) doCreating(req request) response {
	resp := rd.do(req)
	if resp.status != http.StatusNotFound {
		return resp
	}
	create := request{item: req.item, node: req.node, ring: req.ring, method: http.MethodPut, path: req.path}
	if c := req.item.container; c != nil {
		create.path, create.header = c.path, harness.PolicyHeader(c.policy, c.created)
	} else {
		create.header = harness.Header{"X-Timestamp": req.header["X-Timestamp"]}
	}
	rd.do(create)
	return rd.do(req)
}

// sendContainer creates or deletes one replica of an empty container.
func (rd *round) sendContainer(it *item, w *write, node int) outcome {
	req := request{item: it, node: node, ring: "container", method: w.method, path: it.path, header: harness.PolicyHeader(w.policy, w.at), remark: fmt.Sprint(", policy ", w.policy)}
	var cleared []*write
	if w.method == http.MethodPut {
		req.header[w.containerKey()] = "set"
	} else {
		cleared = rd.storedPuts(it, node, w.at)
	}
	switch resp := rd.do(req); {
	case resp.ok():
		rd.mu.Lock()
		defer rd.mu.Unlock()
		it.cleared = append(it.cleared, cleared...)
		return acknowledged
	case resp.status == http.StatusConflict && w.method == http.MethodPut: // it has another policy, or a newer deletion
		return noEffect
	}
	return unknown
}

// addContainer creates a container on some nodes. If they fail, its first row creates it.
func (rd *round) addContainer(onAllPrimaries bool) {
	policy := rd.subject.policy
	c := &container{path: swift.Path{Account: cluster.Account, Container: fmt.Sprint(pick(rd.rng, "container", "container", "line\nbreak%41"), len(rd.containers)+1)}, policy: policy, created: rd.now()}
	rd.containers = append(rd.containers, c)
	nodes := rd.primaries("container", c.path)
	if !onAllPrimaries {
		nodes = pick(rd.rng, nodes, nodes[1:], []int{rd.node})
	}
	for _, node := range nodes {
		header := harness.PolicyHeader(policy, c.created)
		if rd.subject.reconciles() && node == rd.lastReplica(c) && !rd.oneIn(4) { // the older replicas decide
			header = harness.PolicyHeader(otherPolicy, rd.now())
		}
		rd.do(request{node: node, ring: "container", method: http.MethodPut, path: c.path, header: header})
	}
}

// settle overwrites the items that are in doubt, on a cluster without faults. Every row then has its object.
func (rd *round) settle() error {
	for _, it := range rd.items {
		for attempt := 0; it.inDoubt() && it.takesWrites(); attempt++ {
			if attempt == len(rd.cluster.Nodes())*4 {
				rd.violate("model/unavailable", it, "all faults have ended, but the servers accept no write")
				return nil
			}
			rd.send(it, rd.newWrite(it, http.MethodPut), rd.anyNode())
		}
	}
	return rd.ctx.Err()
}
