package versioning

import (
	"context"
	"net/http"
	"strconv"

	"apus/impl/swift"
	"apus/impl/swift/versioned"
	"apus/impl/versioning/archive"
	"apus/impl/versioning/listing"
	"apus/impl/web"
)

// serveContainer adds the state of versioning to the response for a container, and rewrites its listing.
// Package bucket serves the requests that change that state.
func (f *Filter) serveContainer(ctx context.Context, client *web.Request, path swift.Path) *web.Response {
	req := *client
	req.Header = client.Header.Clone()
	if req.Method == http.MethodGet && req.Query().Has("versions") {
		listing.DeclareEffects(&req)
	}
	resp := f.next.Serve(ctx, &req)
	versioned.ShowEnabled(resp.Header)
	hidden := archive.ContainerOf(resp.Header.Get(versioned.ContainerSysmeta))
	if hidden != "" {
		f.addBytes(ctx, &req, resp, swift.Path{Account: path.Account, Container: hidden})
	}
	if !resp.OK() || req.Method != http.MethodGet {
		return resp
	}
	if hidden == "" {
		// The settings in the response may be stale, so look for versions anyway.
		hidden, _ = versioned.Container(path.Container)
	}
	reader := keyReader{&objectRequest{Filter: f, req: &req, version: "v1", path: path, hidden: hidden}}
	return f.lister.Container(ctx, &req, resp, path, hidden, reader)
}

// addBytes adds the bytes used by the versions to the container's X-Container-Bytes-Used.
func (f *Filter) addBytes(ctx context.Context, req *web.Request, resp *web.Response, hidden swift.Path) {
	used, err := strconv.ParseInt(resp.Header.Get(bytesHeader), 10, 64)
	if err != nil {
		return
	}
	head := f.next.Serve(ctx, f.mover.Request(req, http.MethodHead, "v1", hidden))
	head.Discard()
	if n, err := strconv.ParseInt(head.Header.Get(bytesHeader), 10, 64); err == nil && head.OK() {
		resp.Header.Set(bytesHeader, formatLength(used+n))
	}
}

func formatLength(n int64) string { return strconv.FormatInt(n, 10) }
