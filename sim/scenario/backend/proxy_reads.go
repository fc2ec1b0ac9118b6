package backend

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"apus/impl/daemon"
	"apus/impl/swift"
	"apus/impl/web"
	"apus/sim/message"
	"apus/sim/scenario/harness"
)

// nodeResponse is what an object server has responded to a proxy's read.
type nodeResponse struct {
	node, etag string
	status     int
	data       swift.Timestamp // of the data or the tombstone
}

// observeRead records the responses to the sub-requests of readThroughProxy.
func (r *run) observeRead(node string, kind daemon.Kind, req *web.Request, resp *web.Response) {
	tag := message.Tag(req.Header.Get("X-Trans-Id"))
	if kind != daemon.ObjectServer || !strings.HasPrefix(tag, proxyTag) {
		return
	}
	got := nodeResponse{node: node, status: resp.Status, etag: strings.Trim(resp.Header.Get("Etag"), `"`)}
	if got.data, _ = swift.ParseTimestamp(resp.Header.Get(swift.BackendDataTimestamp)); got.data.IsZero() {
		got.data, _ = swift.ParseTimestamp(resp.Header.Get(swift.BackendTimestamp)) // zero if it has nothing
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.nodeResponses[tag] = append(r.nodeResponses[tag], got)
}

const proxyTag = "read"

// proxyRead is a GET through the proxy.
type proxyRead struct {
	response
	from, to int // the range, unless to is 0
	nodes    []nodeResponse
}

// readThroughProxy reads objects while no fault is active. Their replicas differ in more ways than clients can bring about. If
// they have just been repaired, the response must show the newest write.
func (rd *round) readThroughProxy(items []*item, repaired bool) {
	items = slices.DeleteFunc(slices.Clone(items), func(it *item) bool { return it.kind != objectItem || len(it.writes) == 0 })
	if len(items) == 0 || !rd.part("reads through the proxy") {
		return
	}
	client, err := harness.Dial(rd.ctx, rd.cluster, 0)
	if rd.fail(err); err != nil {
		return
	}
	for _, it := range items {
		got := rd.get(rd.ctx, client, it, repaired)
		rd.report.Checks++
		problem := rd.explain(it, got)
		if problem == "" && repaired && !it.inDoubt() {
			problem = got.compare(it.state())
		}
		if problem != "" && !rd.failed() {
			rd.violate("copies/order", it, "the proxy responds with %d, although %s; the nodes have responded with %v", got.status, problem, got.nodes)
		}
	}
}

// get sends a GET, sometimes for ranges or with a precondition that holds.
func (rd *round) get(ctx context.Context, client *harness.Client, it *item, repaired bool) (got proxyRead) {
	rd.report.Requests++
	tag := fmt.Sprint(proxyTag, rd.report.Requests)
	header := harness.Header{"X-Trans-Id-Extra": tag}
	if w := pick(rd.rng, it.writes...); len(w.body) > 1 && (rd.oneIn(3) || len(w.body) > segmentSize && rd.oneIn(2)) {
		got.from = rd.rng.IntN(len(w.body) - 1)
		got.to = got.from + 1 + rd.rng.IntN(len(w.body)-got.from-1)
		header["Range"] = fmt.Sprintf("bytes=%d-%d", got.from, got.to)
		if got.from > segmentSize && rd.oneIn(2) { // the proxy asks the nodes once for each range
			header["Range"] = fmt.Sprintf("bytes=0-0,%d-%d", got.from, got.to)
		}
	}
	if s := it.state(); repaired && s.exists() && !it.inDoubt() && rd.oneIn(2) {
		header["If-Match"] = harness.ETagOf(s.data.body)
	}
	if rd.oneIn(4) {
		header[pick(rd.rng, "If-None-Match", "X-Newest")] = "true"
	}
	if resp, err := client.Send(ctx, http.MethodGet, "/v1"+swift.QuotePath(it.path.String()), "", header); err == nil {
		body, err := io.ReadAll(resp.Body)
		if _ = resp.Body.Close(); err == nil {
			got.response = response{resp.StatusCode, resp.Header, string(body)}
		}
	}
	rd.note(it, "GET %s %v through the proxy → %d", it.path, header, got.status)
	rd.mu.Lock()
	defer rd.mu.Unlock()
	got.nodes = rd.nodeResponses[tag]
	return got
}

// shows reports whether a successful response has the content of a PUT.
func (got proxyRead) shows(w *write) bool {
	if w.method != http.MethodPut || strings.Trim(got.header.Get("Etag"), `"`) != harness.ETagOf(w.body) {
		return false
	}
	if got.status != http.StatusPartialContent {
		return got.body == w.body
	}
	part := w.body[min(got.from, len(w.body)):min(got.to+1, len(w.body))]
	if !strings.HasPrefix(got.header.Get("Content-Type"), multipleRanges) {
		return got.body == part || part == "" && got.body == w.body[:1] // the second range lies beyond another version
	}
	return strings.Contains(got.body, "\r\n\r\n"+w.body[:1]+"\r\n--") && (part == "" || strings.Contains(got.body, "\r\n\r\n"+part+"\r\n--"))
}

const multipleRanges = "multipart/byteranges"

// explain says why a response contradicts the writes or the responses of the nodes. It returns "" if it does not.
func (r *run) explain(it *item, got proxyRead) string {
	if it.corrupt && !r.verifiesReads {
		return ""
	}
	if got.ok() && !slices.ContainsFunc(it.writes, func(w *write) bool { return w.outcome != noEffect && got.shows(w) }) {
		return "no upload has had that body and ETag"
	}
	if it.isCoded() || it.corrupt || r.concurrentGets { // the proxy may have chosen before the other responses arrived
		return ""
	}
	var tombstone swift.Timestamp
	live := false
	for _, n := range got.nodes {
		if n.status == http.StatusNotFound && n.data.After(tombstone) {
			tombstone = n.data
		}
	}
	for _, n := range got.nodes {
		live = live || n.status/100 == 2 && n.data.After(tombstone) && (!got.ok() || n.etag == strings.Trim(got.header.Get("Etag"), `"`))
	}
	switch {
	case got.ok() && !live:
		return "a node has reported a newer tombstone"
	case got.status == http.StatusNotFound && live:
		return "a node has data that is newer than all tombstones"
	}
	return ""
}

// compare says how the response differs from the state of an object whose replicas agree. It returns "" if it does not.
func (got proxyRead) compare(s state) string {
	switch {
	case !s.exists() && got.status != http.StatusNotFound:
		return "the object does not exist"
	case !s.exists(), got.status == http.StatusRequestedRangeNotSatisfiable && got.from >= len(s.data.body):
		return ""
	case !got.ok() || !got.shows(s.data):
		return fmt.Sprint("all primaries have the ", s.data)
	case !strings.HasPrefix(got.header.Get("Content-Type"), multipleRanges) && got.header.Get("Content-Type") != s.contentType.contentType, got.header.Get(objectMetadata) != s.metadata.value:
		return fmt.Sprintf("the content type is %q and the metadata %q", s.contentType.contentType, s.metadata.value)
	}
	return ""
}
