package symlink

import (
	"context"
	"net/http"
	"strings"

	"apus/impl/web"
)

// PostedToLink is the text of the response to a POST that has been applied to a link.
const PostedToLink = "The requested POST was applied to a symlink. POST directly to the target to apply requested metadata."

// post redirects the client to the target if the POST was applied to a link. The POST is
// applied regardless, because it is not known beforehand whether the newest object is a link.
func (f *filter) post(ctx context.Context, req *web.Request) *web.Response {
	resp := f.next.Serve(ctx, req)
	link := linkOf(resp.Header)
	if !resp.OK() || link.target == "" {
		return resp
	}
	resp.Discard()
	redirect := web.HTML(http.StatusTemporaryRedirect, PostedToLink)
	for name, values := range resp.Header {
		if strings.HasPrefix(name, "X-Object-Sysmeta-") {
			redirect.Header[name] = values // versioned_writes reads them
		}
	}
	redirect.Header.Set("Location", link.path(req))
	if link.etag != "" {
		redirect.Header.Set(etagHeader, link.etag)
	}
	req.Meta.RelativeLocation = true
	return redirect
}
