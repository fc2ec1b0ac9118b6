package s3api

import (
	"context"
	"net/http"
	"strings"

	"apus/impl/expirer/registry"
	"apus/impl/info"
	"apus/impl/web"
)

// keepsSysmeta marks containers with objects that have something which a POST
// through Swift's API must not remove. All others need no look at the object.
const (
	keepsSysmeta = "X-Container-Sysmeta-S3api-Keeps"
	keepsKey     = "s3api-keeps"
)

// keepsMeta marks the bucket if the request gave an object such metadata.
func (c *call) keepsMeta(r *web.Request) error {
	for name, v := range r.Header {
		if strings.HasPrefix(name, keptMeta) && len(v) > 0 && v[0] != "" {
			return c.markBucket()
		}
	}
	return nil
}

func (c *call) markBucket() error {
	have, err := c.container(c.bucket)
	if err != nil || have.Sysmeta[keepsKey] != "" {
		return err
	}
	r := c.client.PreAuthorized(http.MethodPost, "", source)
	r.SetSwift("v1", swiftPath(c.request(http.MethodPost, c.bucket, "")))
	r.Header.Set(keepsSysmeta, "yes")
	return c.done(r)
}

// native passes on a request of Swift's own API.
func (f *filter) native(ctx context.Context, req *web.Request) *web.Response {
	f.guardPolicies(req)
	path, ok := req.API()
	if ok && path.IsContainer() && req.Method == http.MethodPost && req.AuthorizeOverride && req.Header.Get(registry.Header) != "" {
		return f.act(ctx, req, path)
	}
	if ok {
		if refusal := f.protectLocked(ctx, req, path); refusal != nil {
			return refusal
		}
	}
	if ok && path.IsContainer() && (req.Method == http.MethodPut || req.Method == http.MethodPost) {
		if refusal := f.nativeReaders(ctx, req, path); refusal != nil {
			return refusal
		}
	}
	if !ok || req.Method != http.MethodPost || !path.IsObject() || req.Query().Has("version-id") {
		return f.next.Serve(ctx, req)
	}
	if info.Container(ctx, f.next, req, path.Account, path.Container).Sysmeta[keepsKey] == "" {
		return f.next.Serve(ctx, req)
	}
	defer f.amending.Take(ctx, path.String())()
	return f.post(ctx, req)
}

// post replaces the metadata of an object, but for that of S3.
func (f *filter) post(ctx context.Context, req *web.Request) *web.Response {
	a := &amendment{next: f.next, now: f.now, request: func(method string) *web.Request {
		if method == http.MethodHead {
			return req.PreAuthorized(method, req.Path, source)
		}
		again := *req
		again.Header = req.Header.Clone()
		return &again
	}, change: func(post, have http.Header) error {
		for name, v := range have {
			if strings.HasPrefix(name, keptMeta) {
				post[name] = v
			}
		}
		return nil
	}}
	resp, _ := a.try(ctx) // change does not fail
	if resp.Status == http.StatusNotFound {
		resp.Discard()
		return f.next.Serve(ctx, req) // which has the right answer for everybody
	}
	return resp
}
