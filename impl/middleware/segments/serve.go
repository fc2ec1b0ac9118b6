package segments

import (
	"net/http"
	"strings"

	"apus/impl/swift"
	"apus/impl/web"
)

// Serve applies a GET's conditions and ranges to resp, which has a large object's header, and opens the first
// segment. A 409 keeps the manifest's sysmeta and location, by which the s3api filter authorizes a response.
func (b *Body) Serve(req *web.Request, resp *web.Response, conditions web.ConditionalOptions) *web.Response {
	manifest := resp.Header
	resp.Body = b
	if resp = web.Conditional(req, resp, conditions); resp.Status == http.StatusOK {
		if err := b.Open(); err != nil {
			resp.Abandon()
			resp = web.FromError(err)
		}
	}
	if resp.Status != http.StatusConflict {
		return resp
	}
	if b.f.denied && b.f.isS3() {
		resp.Discard()
		return web.NewResponse(http.StatusForbidden)
	}
	for name, values := range manifest {
		sysmeta := strings.HasPrefix(name, "X-Object-Sysmeta-") || strings.HasPrefix(name, "X-Object-Transient-Sysmeta-")
		if sysmeta || name == swift.BackendTimestamp || name == "Content-Location" {
			resp.Header[name] = values
		}
	}
	return resp
}
