package symlink

import (
	"context"
	"io"
	"net/http"
	"strconv"
	"strings"

	"apus/impl/config"
	"apus/impl/swift"
	"apus/impl/swift/linkmeta"
	"apus/impl/web"
)

// put creates a link.
func (f *filter) put(ctx context.Context, client *web.Request) *web.Response {
	nonEmpty, err := hasBody(client)
	switch {
	case err != nil:
		return web.FromError(err)
	case nonEmpty:
		return web.Plain(http.StatusBadRequest, "Symlink requests require a zero byte body")
	}
	version, path, _ := client.Swift()
	target, errResp := parseTarget(client.Header, path)
	if errResp != nil {
		return errResp
	}
	req := *client
	req.Header = client.Header.Clone()
	h := req.Header
	if target.etag != "" {
		if errResp := f.makeStatic(ctx, &req, version, target); errResp != nil {
			return errResp
		}
	} else if h.Get("Content-Type") == "" {
		h.Set("Content-Type", "application/symlink")
	}
	linkmeta.Store(h, target.path, target.hasAccount)
	return f.next.Serve(ctx, &req)
}

// hasBody reports whether the request body is non-empty.
func hasBody(req *web.Request) (bool, error) {
	if req.ContentLength >= 0 {
		return req.ContentLength > 0, nil
	}
	n, err := io.ReadFull(req.Body, make([]byte, 1))
	if err == io.EOF {
		err = nil
	}
	return n > 0, err
}

// targetSpec is the target that a client requests.
type targetSpec struct {
	path       swift.Path
	hasAccount bool // the client specified an account
	etag       string
}

const badTarget = "X-Symlink-Target header must be of the form <container name>/<object name>"

// parseTarget parses and validates the target headers of the link at path.
func parseTarget(h http.Header, path swift.Path) (targetSpec, *web.Response) {
	text := swift.Unquote(h.Get(linkmeta.TargetHeader))
	if strings.HasPrefix(text, "/") {
		return targetSpec{}, web.Plain(http.StatusPreconditionFailed, badTarget)
	}
	container, object, _ := strings.Cut(text, "/")
	if container == "" || object == "" {
		return targetSpec{}, web.HTML(http.StatusPreconditionFailed, badTarget)
	}
	w := targetSpec{path: swift.Path{Account: path.Account, Container: container, Object: object}}
	if _, w.hasAccount = h[linkmeta.AccountHeader]; w.hasAccount {
		w.path.Account = swift.Unquote(h.Get(linkmeta.AccountHeader))
		switch {
		case w.path.Account == "":
			return w, web.HTML(http.StatusPreconditionFailed, "Account name cannot be empty")
		case strings.Contains(w.path.Account, "/"):
			return w, web.HTML(http.StatusPreconditionFailed, "Account name cannot contain slashes")
		}
	}
	if w.path == path {
		return w, web.Plain(http.StatusBadRequest, "Symlink cannot target itself")
	}
	w.etag = web.BareETag(h.Get(linkmeta.EtagHeader))
	if strings.ContainsAny(w.etag, `;"\`) { // these characters cannot be encoded in the listing's ETag
		return w, web.Plain(http.StatusBadRequest, "Bad X-Symlink-Target-Etag format")
	}
	return w, nil
}

// makeStatic makes the link static. It verifies that the target has the ETag that the client
// gave, and stores that ETag and the target's size. The link inherits the target's content
// type unless the client set one. Requests from container-sync are not verified, because the
// target may be synced later.
func (f *filter) makeStatic(ctx context.Context, req *web.Request, version string, spec targetSpec) *web.Response {
	h := req.Header
	if req.Verbatim {
		size := h.Get(linkmeta.BytesHeader)
		if n, err := strconv.ParseInt(size, 10, 64); err != nil || n < 0 {
			return web.Plain(http.StatusBadRequest, "Bad X-Symlink-Target-Bytes format")
		}
		h.Set(linkmeta.StoredEtag, spec.etag)
		h.Set(linkmeta.StoredBytes, size)
		return nil
	}
	target, errResp := f.headTarget(ctx, req, version, spec)
	if errResp != nil {
		return errResp
	}
	if _, ok := h[linkmeta.ListingEtag]; !ok {
		if params := inheritedEtagParams(target.Header); params != "" {
			h.Set(linkmeta.ListingEtag, swift.EmptyMD5+params)
		}
	}
	size := target.Header.Get("X-Object-Sysmeta-Slo-Size")
	if size == "" {
		size = strconv.FormatInt(target.ContentLength, 10)
	}
	h.Set(linkmeta.StoredEtag, spec.etag)
	h.Set(linkmeta.StoredBytes, size)
	if h.Get("Content-Type") == "" {
		h.Set("Content-Type", target.Header.Get("Content-Type"))
	}
	return nil
}

// headTarget sends a HEAD to the target. It returns the closed response if the target exists
// and has the expected ETag, and an error response otherwise.
func (f *filter) headTarget(ctx context.Context, req *web.Request, version string, spec targetSpec) (target, errResp *web.Response) {
	path := "/" + version + spec.path.String()
	head := req.Sub(http.MethodHead, path, source)
	if config.Truth(req.Header.Get(swift.BackendAllowReservedNames)) {
		head.Header.Set(swift.BackendAllowReservedNames, "true")
	}
	w := walk{filter: f, origin: head, location: swift.QuotePath(path)}
	resp := w.follow(ctx, head, spec.etag, false)
	switch {
	case resp.OK():
		resp.Discard()
		return resp, nil
	case resp.Status == http.StatusConflict:
		return nil, resp
	case resp.Status == http.StatusNotFound:
		resp.Discard()
		return nil, w.conflict("X-Symlink-Target does not exist")
	}
	resp.Discard()
	errResp = web.NewResponse(resp.Status)
	if v := resp.Header.Get("Www-Authenticate"); v != "" {
		errResp.Header.Set("Www-Authenticate", v)
	}
	return nil, errResp
}

// inheritedEtagParams returns the listing ETag parameters, such as slo_etag, that a link
// inherits from its target.
func inheritedEtagParams(h http.Header) string {
	if override := h.Get(linkmeta.ListingEtag); override != "" {
		_, params, _ := strings.Cut(override, ";")
		var out strings.Builder
		for param := range strings.SplitSeq(params, ";") {
			if param = strings.TrimSpace(param); param != "" && !strings.HasPrefix(param, linkmeta.ParamPrefix) {
				out.WriteString("; " + param)
			}
		}
		return out.String()
	}
	if etag := h.Get("X-Object-Sysmeta-Slo-Etag"); etag != "" {
		return "; slo_etag=" + etag
	}
	return ""
}
