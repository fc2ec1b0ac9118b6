package fanout

import (
	"context"
	"net/http"
	"strconv"
	"strings"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/swift"
	"apus/impl/web"
)

// getMajority reads an object as replication would leave it: the newest data unless a tombstone is
// newer, with the newest metadata. Handoffs contribute their state, but only primaries count towards
// the majority. Conditions and expiry depend on the merged metadata, so they are evaluated here and not
// by the nodes.
func (f *Fanout) getMajority(ctx context.Context, r GetRequest) *web.Response {
	h := r.Header.Clone()
	if r.Method == http.MethodGet {
		h = WithCopyID(h)
	}
	for _, name := range web.ConditionHeaders {
		delete(h, name)
	}
	h.Set(swift.BackendOpenExpired, "true")
	nodes := r.Nodes.all()
	needed := swift.Majority(r.Nodes.Replicas())
	if r.WriteQuorum > 0 {
		needed = max(needed, r.Nodes.Replicas()-r.WriteQuorum+1)
	}
	responses := f.readAll(ctx, r, h, nodes, needed)
	source, tombstone := newestData(responses)
	var resp *web.Response
	switch {
	case countResponding(nodes, responses) < needed:
		resp, source = web.NewResponse(http.StatusServiceUnavailable), -1
	case source < 0:
		resp = notFoundSince(tombstone)
	default:
		resp = responses[source]
		checkNewest(resp, responses)
		if r.Method == http.MethodGet && r.Server == ServerObject {
			g := &getter{f: f, r: r, ctx: ctx}
			g.r.Header, g.r.Nodes = h, r.Nodes.without(nodes[source])
			resp.Body = g.resuming(resp, nodes[source])
		}
		mergeMetadata(resp.Header, responses)
	}
	for i, unused := range responses {
		if unused != nil && i != source {
			discardUnused(unused)
		}
	}
	if source >= 0 && r.Method == http.MethodHead {
		resp.Discard()
		resp.Body = http.NoBody
	}
	if source >= 0 && expired(r.Header, resp.Header) {
		discardUnused(resp)
		resp = notFoundSince(TimestampOf(resp.Header, swift.BackendTimestamp))
	}
	if countResponding(nodes, responses) < r.Nodes.Replicas() {
		resp.Header.Set(info.Incomplete, "true")
	}
	return ApplyConditions(r.Header, resp)
}

func hasObject(resp *web.Response) bool {
	return resp != nil && (resp.OK() || resp.Status == http.StatusRequestedRangeNotSatisfiable)
}

func reportsState(resp *web.Response) bool {
	switch resp.Status {
	case http.StatusNotFound:
		return true
	case http.StatusNotModified, http.StatusPreconditionFailed:
		return !sourceTimestamp(resp.Header).IsZero()
	}
	return hasObject(resp)
}

// countResponding counts the primaries that reported their state.
func countResponding(nodes []*Node, responses []*web.Response) int {
	n := 0
	for i, resp := range responses {
		if !nodes[i].Handoff && resp != nil && reportsState(resp) {
			n++
		}
	}
	return n
}

// newestData returns the index of the response with the newest data, or -1 if there is none or the
// newest tombstone outranks it.
func newestData(responses []*web.Response) (source int, tombstone swift.Timestamp) {
	source = -1
	var data swift.Timestamp
	for i, resp := range responses {
		switch {
		case hasObject(resp):
			if t := sourceTimestamp(resp.Header); source < 0 || t.After(data) {
				source, data = i, t
			}
		case resp != nil && resp.Status == http.StatusNotFound:
			if t := TimestampOf(resp.Header, swift.BackendTimestamp); t.After(tombstone) {
				tombstone = t
			}
		}
	}
	if data.Before(tombstone) {
		return -1, tombstone
	}
	return source, tombstone
}

// mergeMetadata updates h, the header of the newest data, with any newer POST in the responses.
func mergeMetadata(h http.Header, responses []*web.Response) {
	for _, resp := range responses {
		if hasObject(resp) {
			MergePost(h, resp.Header)
		}
	}
}

// MergePost updates the header h of an object with the metadata and content type of another replica,
// where those were set later.
func MergePost(h, other http.Header) {
	newer := TimestampOf(other, swift.BackendTimestamp).After(TimestampOf(h, swift.BackendTimestamp))
	newerType := TimestampOf(other, swift.BackendContentTypeTimestamp).After(TimestampOf(h, swift.BackendContentTypeTimestamp, swift.BackendDataTimestamp))
	if other.Get(swift.BackendContentTypeTimestamp) == "" { // a Python server: a later POST to the same data is the best guess
		newerType = newer && sourceTimestamp(other) == sourceTimestamp(h)
	}
	if newerType && !multipartRanges(h) && !multipartRanges(other) {
		h["Content-Type"] = other["Content-Type"]
		if v := other[swift.BackendContentTypeTimestamp]; v != nil {
			h[swift.BackendContentTypeTimestamp] = v
		}
	}
	if !newer {
		return
	}
	for name := range h {
		if setByPost(name) {
			delete(h, name)
		}
	}
	for name, values := range other {
		if setByPost(name) {
			h[name] = values
		}
	}
}

func multipartRanges(h http.Header) bool {
	return strings.HasPrefix(h.Get("Content-Type"), "multipart/byteranges")
}

// setByPost reports whether a POST replaces the header. The operator chooses which headers objects may
// store, so this lists those that belong to the data or to the response instead.
func setByPost(name string) bool {
	switch name {
	case swift.BackendTimestamp:
		return true
	case "Etag", "Content-Type", "Content-Length", "Content-Range", "Transfer-Encoding", "X-Static-Large-Object":
		return false
	}
	return !strings.HasPrefix(name, "X-Object-Sysmeta-") && !strings.HasPrefix(name, swift.BackendPrefix)
}

// expired reports whether an object server would have hidden the object from the request.
func expired(request, object http.Header) bool {
	if config.Truth(request.Get(swift.BackendOpenExpired)) || config.Truth(request.Get(swift.BackendReplication)) {
		return false
	}
	at, err := strconv.ParseInt(strings.TrimSpace(object.Get("X-Delete-At")), 10, 64)
	return err == nil && at <= TimestampOf(request, "X-Timestamp").Ticks()/swift.TicksPerSecond
}

func notFoundSince(t swift.Timestamp) *web.Response {
	resp := web.NewResponse(http.StatusNotFound)
	if !t.IsZero() {
		resp.Header.Set(swift.BackendTimestamp, t.Internal())
	}
	return resp
}

// ApplyConditions evaluates the conditions in a request header against a response to which any Range has
// been applied already. It takes ownership of resp.
func ApplyConditions(request http.Header, resp *web.Response) *web.Response {
	conditions := request.Clone()
	delete(conditions, "Range")
	unranged := &web.Response{Status: resp.Status, Header: resp.Header.Clone(), Body: http.NoBody}
	if hasObject(resp) {
		unranged.Status = http.StatusOK
	}
	unranged = web.Conditional(&web.Request{Method: http.MethodHead, Header: conditions}, unranged, web.ConditionalOptions{})
	delete(unranged.Header, "Content-Range")
	switch unranged.Status {
	case http.StatusNotModified:
		discardUnused(resp)
		return unranged
	case http.StatusPreconditionFailed:
		discardUnused(resp)
		return (&Result{Status: unranged.Status, Header: unranged.Header}).ErrorResponse()
	}
	return resp
}
