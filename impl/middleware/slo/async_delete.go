package slo

import (
	"context"
	"net/http"
	"sort"
	"strings"

	"apus/impl/client/info"
	"apus/impl/queue/expiry"
	"apus/impl/swift"
	"apus/impl/web"
	"apus/impl/web/heartbeat"
)

// deleteAsync queues the segments for the object-expirer and deletes the manifest. It queues
// them first, so that no segment is leaked. A conditional delete may still be rejected, so in
// that case it queues them afterwards.
func (f *filter) deleteAsync(ctx context.Context, req *web.Request) *web.Response {
	if !isValidPath(req.Path) {
		return web.HTML(http.StatusPreconditionFailed, "Invalid UTF8 or contains NULL")
	}
	_, path, _ := req.Swift()
	r, list, failure := f.loadRemoval(ctx, req)
	if failure != nil {
		resp := web.Escaped(failure.status, failure.reason)
		if failure.status == http.StatusUnauthorized {
			resp.Header.Set("Www-Authenticate", `Swift realm="unknown"`)
		}
		return resp
	}
	container, objects, problem := asyncDeleteTargets(list)
	if problem != "" {
		return web.Escaped(http.StatusBadRequest, problem)
	}
	if len(objects) == 0 {
		return f.next.Serve(ctx, req)
	}
	if denial := f.authorizeRemoval(ctx, r, list, true); denial != nil {
		return denial
	}
	if hasWriteCondition(req) {
		resp := f.next.Serve(ctx, req)
		if resp.OK() { // without the manifest, the client could not retry for the segments
			f.enqueue(context.WithoutCancel(ctx), req, path, container, objects)
		}
		return resp
	}
	if !f.enqueue(ctx, req, path, container, objects) {
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	return f.next.Serve(ctx, req)
}

// asyncDeleteTargets returns the objects for the expirer to delete. If the manifest does not
// allow an async delete, problem is the message for the client.
func asyncDeleteTargets(list []segment) (container string, objects []string, problem string) {
	containers := map[string]bool{}
	sub := false
	for i := range list {
		var object string
		container, object, _ = strings.Cut(strings.TrimPrefix(list[i].name, "/"), "/")
		containers[container] = true
		objects = append(objects, object)
		sub = sub || list[i].nested
	}
	if len(containers) > 1 {
		var names []string
		for c := range containers {
			names = append(names, `"`+swift.QuotePath(c)+`"`)
		}
		sort.Strings(names)
		return "", nil, "All segments must be in one container. Found segments in " + strings.Join(names, ", ")
	}
	if sub {
		return "", nil, "No segments may be large objects."
	}
	return container, objects, ""
}

// enqueue writes the objects into the expirer's queue.
func (f *filter) enqueue(ctx context.Context, req *web.Request, path swift.Path, container string, objects []string) bool {
	now, err := swift.ParseTimestamp(req.Header.Get("X-Timestamp"))
	if err != nil {
		now = swift.TimestampOf(f.env.Host.Clock.Now())
		if !info.Strong(req, info.Container(ctx, f.next, req, path.Account, path.Container)) { // there the proxy app must choose it
			req.Header.Set("X-Timestamp", now.Internal()) // also the timestamp of the manifest's deletion
		}
	}
	tasks := make([]expiry.Task, len(objects))
	for i, object := range objects {
		tasks[i] = expiry.AsyncDelete(swift.Path{Account: path.Account, Container: container, Object: object}, now)
	}
	queue := swift.Path{
		Account:   f.queue.Account,
		Container: f.queue.Container(now.Time().Unix(), f.env.Swift.Hasher.Hash(path)),
	}
	text := heartbeat.EncodeJSON(tasks)
	update := req.PreAuthorized("UPDATE", "/v1"+queue.String(), source)
	update.Body, update.ContentLength = web.Bytes(string(text)), int64(len(text))
	update.Header.Set("Content-Type", "application/json")
	update.Header.Set(swift.BackendStoragePolicyIndex, "0")
	update.Header.Set(swift.BackendAllowPrivateMethods, "True")
	resp := f.next.Serve(ctx, update)
	defer resp.Discard()
	if !resp.OK() {
		req.Meta.Log.Error("cannot queue SLO segments for async deletion", "path", req.Path, "status", resp.Status)
	}
	return resp.OK()
}
