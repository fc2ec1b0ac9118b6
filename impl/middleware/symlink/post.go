package symlink

import (
	"context"
	"net/http"
	"strings"

	"apus/impl/swift/linkmeta"
	"apus/impl/web"
)

// post redirects the client to the target if the POST was applied to a link. The POST is
// applied regardless, because it is not known beforehand whether the newest object is a link.
func (f *filter) post(ctx context.Context, req *web.Request) *web.Response {
	resp := f.next.Serve(ctx, req)
	link := linkOf(resp.Header)
	if !resp.OK() || link.target == "" {
		return resp
	}
	resp.Discard()
	redirect := web.HTML(http.StatusTemporaryRedirect, linkmeta.PostedToLink)
	for name, values := range resp.Header {
		if strings.HasPrefix(name, "X-Object-Sysmeta-") {
			redirect.Header[name] = values // versioned_writes reads them
		}
	}
	redirect.Header.Set("Location", link.path(req))
	if link.etag != "" {
		redirect.Header.Set(linkmeta.EtagHeader, link.etag)
	}
	req.Meta.RelativeLocation = true
	return redirect
}
