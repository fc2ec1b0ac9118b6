package slo

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"apus/impl/swift"
	"apus/impl/web"
)

// writeConditionPrefix is the prefix of the conditions that the proxy evaluates atomically
// with a write.
const writeConditionPrefix = "X-Backend-If-"

// hasWriteCondition reports whether the delete is conditional. It may then still be rejected
// when it is applied, so the segments must be deleted after the manifest.
func hasWriteCondition(req *web.Request) bool {
	for name := range req.Header {
		if strings.HasPrefix(name, writeConditionPrefix) {
			return true
		}
	}
	return false
}

// deleteManifestFirst queues the segments and deletes the manifest ahead of them. If that
// fails it returns the error response, and nothing else is deleted.
func (d *deletion) deleteManifestFirst() *web.Response {
	v := d.queue[len(d.queue)-1]
	req := subrequest(d.req, http.MethodDelete, d.base+v.name, "MultipartDELETE")
	if d.versionID != nil {
		req.RawQuery = url.Values{"version-id": d.versionID}.Encode()
	}
	for name, values := range d.req.Header {
		if strings.HasPrefix(name, writeConditionPrefix) || name == swift.BackendEtagIsAt {
			req.Header[name] = values
		}
	}
	resp := d.filter.next.Serve(d.ctx, req)
	if !resp.OK() {
		return resp
	}
	resp.Discard()
	d.ctx = context.WithoutCancel(d.ctx) // without the manifest, the client could not retry for the segments
	d.queue = d.queue[:len(d.queue)-1]
	d.result.Record(v.name, resp.Status)
	return nil
}
