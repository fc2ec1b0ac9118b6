package s3api

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"

	"apus/impl/multipart"
	"apus/impl/s3/s3err"
	"apus/impl/web"
)

// responder builds the responses that are not an operation's direct result: error documents, and
// the early 200 that keeps the connection alive during a slow operation.
type responder struct {
	call     *call
	versions *versioningHandler
}

// logError counts an error and adds it to the request's access log line.
func (rs *responder) logError(f *s3err.Error) {
	c := rs.call
	c.events.Tick("s3api", strconv.Itoa(f.Status)+"."+f.Summary())
	c.client.Meta.AddLogInfo("s3:err:" + f.Summary())
}

// errorResponse returns the response for an error, and counts and logs the error. Failures of the store of multipart
// uploads become the corresponding S3 errors. Any other error that is not an S3 error becomes InternalError, and its cause
// appears only in the log.
func (rs *responder) errorResponse(err error) *web.Response {
	c := rs.call
	var f *s3err.Error
	var unavailable *multipart.StatusError
	if errors.As(err, &unavailable) && unavailable.Status == statusRateLimited {
		f = s3err.SlowDown.New()
	} else if unavailable != nil && unavailable.Status == http.StatusInsufficientStorage {
		f = c.storageFullError()
	} else if unavailable != nil || errors.Is(err, multipart.ErrConflict) || errors.Is(err, context.Canceled) {
		f = s3err.ServiceUnavailable.WithReason("upload_state")
	} else if !errors.As(err, &f) {
		c.client.Meta.Log.Error("an S3 request failed", "method", c.client.Method, "path", c.client.Path, "err", err)
		f = s3err.InternalError.New()
	}
	f = rs.versions.explainMissing(f)
	if f.Code == s3err.SlowDown && c.slowDownIs429 {
		f.Status = http.StatusTooManyRequests
	}
	rs.logError(f)
	f.ExplainUnavailable(c.client.Meta.Failures.Load())
	if c.client.Meta.Watched {
		c.client.Meta.Explain(c.explain(f))
	}
	resp := f.Response(c.client.Meta.TxnID)
	if c.client.Method == http.MethodHead {
		resp.Replace(http.NoBody, 0)
	}
	return resp
}

// explain returns the text of an error for web.Meta.Explain, followed by details that the response omits, such as why a
// signature does not match or why access was denied.
func (c *call) explain(f *s3err.Error) string {
	cause := c.client.Meta.Explanation()
	if f.Code == s3err.SignatureDoesNotMatch && c.sig != nil {
		cause = c.sig.Diagnose(c.client)
	} else if cause == f.Message {
		cause = ""
	} else if f.Code == s3err.AccessDenied && c.unsignedAccount != "" {
		cause = cmp.Or(cause, "The request is not signed, and no bucket policy or ACL allows it to everyone.")
	} else if f.Reason == "forbidden" || f.Reason == "grants" {
		cause = cmp.Or(cause, "No bucket policy or ACL gives this user access.")
	}
	return strings.TrimSpace(f.Error() + "\n" + cause)
}
