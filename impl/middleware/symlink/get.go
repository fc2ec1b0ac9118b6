package symlink

import (
	"context"
	"net/http"
	"strings"

	"apus/impl/assert"
	"apus/impl/config"
	"apus/impl/lib/atrest"
	"apus/impl/swift"
	"apus/impl/swift/linkmeta"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// getLink serves the link itself.
func (f *filter) getLink(ctx context.Context, req *web.Request) *web.Response {
	resp := f.next.Serve(ctx, req)
	for _, name := range [...]struct{ stored, shown string }{
		{linkmeta.StoredTarget, linkmeta.TargetHeader}, {linkmeta.StoredAccount, linkmeta.AccountHeader},
		{linkmeta.StoredEtag, linkmeta.EtagHeader}, {linkmeta.StoredBytes, linkmeta.BytesHeader},
	} {
		if v, ok := resp.Header[name.stored]; ok {
			resp.Header[name.shown] = v
			delete(resp.Header, name.stored)
		}
	}
	return resp
}

// get follows links and serves the final target.
func (f *filter) get(ctx context.Context, client *web.Request) *web.Response {
	req := client.IgnoringRangeFor(linkmeta.StoredTarget) // a link is empty, so the response would be a 416
	w := walk{filter: f, origin: req}
	resp := w.follow(ctx, req, "", true)
	if w.beganAtVersionLink {
		resp.Header.Set(swift.BackendVersionLink, "true")
	}
	return resp
}

// walk follows links for one request.
type walk struct {
	*filter
	origin   *web.Request // supplies the permissions, headers and query of every hop
	hops     int
	location string // encoded path of the latest target; empty before the first hop
	followed bool   // location came from a link, not from the client
	// beganAtVersionLink is set if the object that the client has named is the link to a version.
	beganAtVersionLink bool
}

// follow sends req and follows links until it reaches another object. etag is the ETag
// required by the link that led to req. If req itself is a dynamic link, it is followed only
// if followDynamic is set.
func (w *walk) follow(ctx context.Context, req *web.Request, etag string, followDynamic bool) *web.Response {
	for {
		hop := *req // the proxy modifies the request
		resp := w.next.Serve(ctx, &hop)
		link := linkOf(resp.Header)
		if link.target == "" || link.etag == "" && !followDynamic {
			return w.finish(resp, etag)
		}
		resp.Discard()
		link.reserved = link.reserved && mayLeadTo(req.Path, swift.Unquote(link.path(req)))
		if link.reserved && !w.followed {
			w.beganAtVersionLink = true
		}
		if found := linkEtag(link, resp.Header); etag != "" && etag != found {
			return w.refuseOtherEtag(ctx, req, link)
		}
		if w.hops >= w.loopMax {
			return web.Plain(http.StatusConflict,
				"Too many levels of symbolic links, maximum allowed is %d", w.loopMax)
		}
		if !link.extends {
			w.hops++
		}
		assert.That(w.hops <= w.loopMax, "no request follows more than symloop_max links")
		w.location, w.followed = link.path(req), true
		if !link.reserved { // a version has a mark of its own
			req.InheritLink(resp.Header)
		}
		req, etag, followDynamic = w.request(link), link.etag, true
	}
}

// refuseOtherEtag returns the response to req if it has found a link that lacks the required ETag. The link to a version
// has that version's ETag. A client who may not read the version gets the same response as if the ETag had matched.
func (w *walk) refuseOtherEtag(ctx context.Context, req *web.Request, link link) *web.Response {
	if link.reserved {
		next := *w
		next.location = link.path(req)
		version := w.next.Serve(ctx, next.request(link))
		isRefused := version.Status == http.StatusForbidden
		isUnknown := version.Status == http.StatusNotFound || version.Status >= http.StatusInternalServerError
		if isRefused || isUnknown {
			return next.finish(version, "")
		}
		version.Abandon()
	}
	return w.conflict("X-Symlink-Target-Etag headers do not match")
}

// mayLeadTo reports whether a link's Allow-Reserved-Names flag is valid for its target, which
// must be in a reserved container of the same account and must not be a version of another
// object. A copy made by a Python proxy or an earlier release keeps the flag even if the
// client changed the target.
func mayLeadTo(link, target string) bool {
	from, to := strings.SplitN(link, "/", 5), strings.SplitN(target, "/", 5) // "", version, account, container, object
	if len(from) < 5 || len(to) < 5 || from[2] != to[2] || !strings.Contains(to[3], swift.Reserved) {
		return false
	}
	bucket, role := objectlock.BucketOf(to[3])
	return role != objectlock.Versions || bucket == from[3] && strings.HasPrefix(to[4], swift.Reserved+from[4]+swift.Reserved)
}

// finish checks the final target's ETag and sets Content-Location on its response.
func (w *walk) finish(resp *web.Response, etag string) *web.Response {
	if resp.Header[atrest.BodyMetaHeader] != nil {
		etag = "" // the caller accepts the stored form, whose ETag is that of the ciphertext
	}
	if found := web.BareETag(resp.Header.Get("Etag")); etag != "" && found != "" && etag != found {
		resp.Abandon() // the body may be large
		return w.conflict("Object Etag '" + found + "' does not match X-Symlink-Target-Etag header '" + etag + "'")
	}
	if w.location != "" {
		resp.Header.Set("Content-Location", w.location)
		resp.Header.Set(swift.BackendLinkTarget, w.location)
	}
	return resp
}

func (w *walk) conflict(text string) *web.Response {
	resp := web.Plain(http.StatusConflict, "%s", text)
	at := w.location
	if !w.followed {
		at = swift.Unquote(at) // a target that the client supplied is reported decoded
	}
	resp.Header.Set("Content-Location", at)
	return resp
}

// request returns the request for the current target. It inherits nothing from the previous
// hop, in particular not access to reserved names.
func (w *walk) request(link link) *web.Request {
	path := swift.Unquote(w.location)
	var sub *web.Request
	switch {
	case !link.reserved:
		sub = w.origin.Sub(w.origin.Method, path, source)
	case strings.Contains(path, "/"+objectlock.VersionsOf("")):
		sub = w.origin.Permitted(w.origin.Method, path, source)
	default: // the container of another filter, whose objects belong to no key
		sub = w.origin.PreAuthorized(w.origin.Method, path, source)
	}
	assert.That(link.reserved || w.origin.Authorize == nil || sub.Authorize != nil, "the target of a client's link is read with the client's rights")
	sub.RawQuery = w.origin.RawQuery
	sub.Header = w.origin.Header.Clone()
	sub.Header.Del(swift.BackendStoragePolicyIndex) // of the link's container
	sub.Header.Del(swift.BackendAllowReservedNames)
	if link.reserved {
		sub.Header.Set(swift.BackendAllowReservedNames, "true")
	}
	return sub
}

// link holds the symlink metadata of an object. Paths are percent-encoded.
type link struct {
	target   string // empty if the object is not a link
	account  string
	etag     string // empty for a dynamic link
	extends  bool
	reserved bool
}

func linkOf(h http.Header) link {
	return link{
		target: h.Get(linkmeta.StoredTarget), account: h.Get(linkmeta.StoredAccount), etag: h.Get(linkmeta.StoredEtag),
		extends: config.Truth(h.Get(linkmeta.SymloopExtend)), reserved: h.Get(linkmeta.AllowReservedNames) != "",
	}
}

// linkEtag returns the ETag that other static links expect of this link: its target's ETag if
// it is static, and otherwise its own.
func linkEtag(l link, h http.Header) string {
	if l.etag != "" {
		return l.etag
	}
	return web.BareETag(h.Get("Etag"))
}

// path returns the encoded target path of the link that req addressed.
func (l link) path(req *web.Request) string {
	version, path, _ := req.Swift()
	account := l.account
	if account == "" {
		account = swift.QuotePath(path.Account)
	}
	return "/" + version + "/" + account + "/" + strings.TrimLeft(l.target, "/")
}
