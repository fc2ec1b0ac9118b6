package copy

import (
	"context"
	"net/http"
	"strconv"
	"strings"

	"apus/impl/middleware/gatekeeper"
	"apus/impl/swift"
	"apus/impl/web"
	"apus/impl/web/heartbeat"
)

// maxReportBody limits the size of the PUT's response body that a report includes.
const maxReportBody = 64 << 10

// heartbeat responds immediately and performs the copy while the response body is read.
func (t *task) heartbeat(ctx context.Context, src *web.Response, put *web.Request, copyHeaders http.Header) *web.Response {
	format := heartbeat.Choose(t.client.Header.Get("Accept"), heartbeat.Text, heartbeat.JSON)
	if format == "" {
		format = heartbeat.Text
	}
	body := &heartbeatBody{src: src}
	body.Body = heartbeat.NewBody(ctx, t.yieldEvery, func(ctx context.Context) []byte {
		body.src = nil // write closes it
		resp := t.write(ctx, src, put)
		return report(resp, copyHeaders).Encode(format, "copy")
	})
	return &web.Response{
		Status: http.StatusAccepted, Header: http.Header{"Content-Type": {format}}, Body: body, ContentLength: -1,
	}
}

// heartbeatBody is the response body. It owns the source response until the copy begins.
type heartbeatBody struct {
	*heartbeat.Body
	src *web.Response
}

// Close stops the copy.
func (r *heartbeatBody) Close() error {
	err := r.Body.Close()
	if r.src != nil {
		r.src.Abandon()
		r.src = nil
	}
	return err
}

// report consumes resp, the response to the PUT, and builds the final report.
func report(resp *web.Response, copyHeaders http.Header) heartbeat.Report {
	text, _ := resp.ReadAll(maxReportBody) // an unreadable body is left out of the report
	status := heartbeat.StatusLine(resp.Status)
	r := heartbeat.Report{Values: map[string]any{"Response Status": status, "Response Body": string(text)}}
	if resp.ContentLength >= 0 {
		r.Values["Content-Length"] = strconv.FormatInt(resp.ContentLength, 10)
	}
	for _, h := range [...]http.Header{copyHeaders, resp.Header} {
		for name, v := range h {
			if !gatekeeper.Internal(name) { // that filter does not see the body
				r.Values[name] = strings.Join(v, ",")
			}
		}
	}
	if !resp.OK() {
		r.Failures = []heartbeat.Failure{{Name: swift.QuotePath(copyHeaders.Get("X-Copied-From")), Status: status}}
	}
	return r
}
