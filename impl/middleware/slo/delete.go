package slo

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"unicode/utf8"

	"apus/impl/client/info"
	"apus/impl/web"
	"apus/impl/web/heartbeat"
)

const (
	// maxFailures is the number of failures after which a delete is aborted.
	maxFailures = 1000
	// queueFactor times max_manifest_segments limits the number of queued segments. The factor
	// allows for manifests created under a larger setting.
	queueFactor = 10
)

const unreadableManifest = "Unable to load SLO manifest or segment."

// delete removes the segments, including those of nested large objects, and then the
// manifests. The status is sent before the work starts; the body reports the result.
func (f *filter) delete(ctx context.Context, req *web.Request) *web.Response {
	format := heartbeat.ChooseStrict(req.Header.Get("Accept"))
	d := &deletion{ctx: ctx, filter: f, req: req, format: format}
	step := d.step
	switch {
	case format == "":
		step = d.rejectStep(http.StatusNotAcceptable, "")
	case !isValidPath(req.Path):
		step = d.rejectStep(http.StatusPreconditionFailed, "Invalid UTF8 or contains NULL")
	default:
		if refused := d.start(); refused != nil {
			return refused
		}
	}
	return &web.Response{
		Status: http.StatusOK, Header: http.Header{"Content-Type": {heartbeat.BareType(format)}},
		Body: heartbeat.NewStream(d.ctx, format, f.yieldEvery, step), ContentLength: -1,
	}
}

// deletion is a large object delete in progress.
type deletion struct {
	ctx    context.Context
	filter *filter
	req    *web.Request
	format string

	removal   *removal // nil if the manifest cannot be read
	base      string   // "/v1/account"
	versionID []string
	queue     []deleteItem
	queued    map[string]bool // the names of the segments
	result    heartbeat.Deletions
}

// deleteItem is an object to delete. A manifest is expanded first.
type deleteItem struct {
	name     string
	manifest bool
	etag     string         // of a nested large object, according to the manifest that names it
	outer    bool           // the object that the client named
	failure  *deleteFailure // set if it cannot be deleted
}

// start queues the manifest and its segments. It returns a response if the client may not delete them all, or if its condition fails.
func (d *deletion) start() *web.Response {
	version, path, _ := d.req.Swift()
	d.base, d.queued, d.versionID = "/"+version+"/"+path.Account, map[string]bool{}, d.req.Query()["version-id"]
	var list []segment
	outer := deleteItem{name: "/" + path.Container + "/" + path.Object, outer: true}
	if d.removal, list, outer.failure = d.filter.loadRemoval(d.ctx, d.req); outer.failure == nil {
		if denial := d.filter.authorizeRemoval(d.ctx, d.removal, list, false); denial != nil {
			return denial
		}
	}
	d.enqueueAll(list, outer)
	if outer.failure == nil && hasWriteCondition(d.req) {
		return d.deleteManifestFirst()
	}
	return nil
}

// rejectStep returns the only step of a rejected deletion, which reports the error.
func (d *deletion) rejectStep(status int, explanation string) func() []byte {
	return func() []byte { return d.result.Stop(d.format, status, explanation) }
}

func isValidPath(s string) bool { return utf8.ValidString(s) && !strings.Contains(s, "\x00") }

// step expands one manifest or deletes one batch of objects. It returns the report when
// finished.
func (d *deletion) step() []byte {
	if len(d.queue) > queueFactor*int(d.filter.maxSegments) {
		return d.result.Stop(d.format, http.StatusBadRequest, "Too many buffered slo segments to delete.")
	}
	if len(d.queue) == 0 {
		return d.result.Complete(d.format)
	}
	if v := d.queue[0]; v.manifest {
		d.queue = d.queue[1:]
		d.expand(v)
		return nil
	}
	var batch []deleteItem
	for len(d.queue) > 0 && !d.queue[0].manifest && len(batch) < int(d.filter.deleteConcurrency) {
		batch, d.queue = append(batch, d.queue[0]), d.queue[1:]
	}
	for i, status := range heartbeat.Each(batch, d.remove) {
		if v := batch[i]; v.failure != nil && status != http.StatusNotFound {
			d.result.Fail(v.name, v.failure.reason)
		} else {
			d.result.Record(v.name, status)
		}
	}
	if d.result.Failures() >= maxFailures {
		return d.result.Stop(d.format, http.StatusBadRequest, "Max delete failures exceeded")
	}
	return nil
}

// expand reads a nested manifest, and queues it.
func (d *deletion) expand(v deleteItem) {
	list, _, failure := d.filter.loadForDelete(d.ctx, d.req, v.name, false)
	// If it has been replaced, its segments may be those of the current version.
	if _, etag := sizeAndETag(list); failure == nil && d.versionID != nil && etag != v.etag {
		list, failure = nil, &deleteFailure{http.StatusConflict, "Nested SLO manifest has been replaced"}
	}
	v.manifest, v.failure = false, failure
	d.enqueueAll(list, v)
}

// enqueueAll queues the segments of a manifest, followed by the manifest itself.
func (d *deletion) enqueueAll(list []segment, manifest deleteItem) {
	for i := range list {
		if list[i].data == nil {
			d.enqueue(deleteItem{name: list[i].name, manifest: list[i].nested, etag: list[i].hash})
		}
	}
	d.queue = append(d.queue, manifest)
}

// enqueue queues a segment. If the manifests repeat one, a second DELETE could remove an object that a client has
// written since the first. It is not sent, and counts as not found, as in Swift.
func (d *deletion) enqueue(v deleteItem) {
	if !v.manifest && d.queued[v.name] {
		v.failure = &deleteFailure{status: http.StatusNotFound}
	}
	d.queued[v.name] = true
	d.queue = append(d.queue, v)
}

// deleteFailure is the reason why an object cannot be deleted.
type deleteFailure struct {
	status int
	reason string
}

// loadForDelete reads the manifest at name, a path relative to the account. If it is the outer manifest,
// the client's version ID and conditional headers apply to this read; if a condition fails, nothing is deleted.
func (f *filter) loadForDelete(ctx context.Context, client *web.Request, name string, outer bool) ([]segment, http.Header, *deleteFailure) {
	v, path, _ := client.Swift()
	req := subrequest(client, http.MethodGet, "/"+v+"/"+path.Account+name, "MultipartDELETE")
	query := url.Values{"multipart-manifest": {"get"}}
	if version := client.Query()["version-id"]; outer && version != nil {
		query["version-id"] = version
	}
	req.RawQuery = query.Encode()
	info.RequireMajority(req) // a replaced manifest may name segments that others still use
	for _, name := range web.ConditionHeaders {
		if values := client.Header[name]; outer && values != nil {
			req.Header[name] = values
		}
	}
	resp := f.next.Serve(ctx, req)
	switch {
	case resp.OK() && !isLarge(resp):
		resp.Abandon() // the body may be large
		return nil, nil, &deleteFailure{http.StatusBadRequest, "Not an SLO manifest"}
	case resp.OK():
		text, err := resp.ReadAll(maxStoredManifest)
		if err == nil {
			var list []segment
			if list, err = decodeManifest(text); err == nil {
				return list, resp.Header, nil
			}
		}
		return nil, nil, &deleteFailure{http.StatusInternalServerError, "Unable to load SLO manifest"}
	}
	resp.Discard()
	switch resp.Status {
	case http.StatusNotFound:
		return nil, nil, &deleteFailure{resp.Status, "SLO manifest not found"}
	case http.StatusUnauthorized:
		return nil, nil, &deleteFailure{resp.Status, heartbeat.StatusLine(resp.Status)}
	case http.StatusNotModified:
		return nil, nil, &deleteFailure{http.StatusPreconditionFailed, unreadableManifest}
	}
	if resp.Status/100 == 4 { // Swift has the same text, but the status 500
		return nil, nil, &deleteFailure{resp.Status, unreadableManifest}
	}
	return nil, nil, &deleteFailure{http.StatusInternalServerError, unreadableManifest}
}

// loadRemoval reads the manifest that the client has named, and returns the segments to delete with it.
func (f *filter) loadRemoval(ctx context.Context, req *web.Request) (*removal, []segment, *deleteFailure) {
	_, path, _ := req.Swift()
	list, header, failure := f.loadForDelete(ctx, req, "/"+path.Container+"/"+path.Object, true)
	if failure != nil {
		return nil, nil, failure
	}
	r, failure := f.newRemoval(ctx, req, header)
	if failure != nil {
		return nil, nil, failure
	}
	return r, r.toDelete(list), nil
}

// remove deletes one object and returns the status.
func (d *deletion) remove(v deleteItem) int {
	if v.failure != nil {
		return v.failure.status
	}
	if !isValidPath(v.name) {
		return http.StatusPreconditionFailed
	}
	req := subrequest(d.req, http.MethodDelete, d.base+v.name, "MultipartDELETE")
	if v.outer && d.versionID != nil {
		req.RawQuery = url.Values{"version-id": d.versionID}.Encode()
	} else if d.removal.owns(v.name) {
		req.Declared = d.removal.effects
	}
	resp := d.filter.next.Serve(d.ctx, req)
	resp.Discard()
	return resp.Status
}
