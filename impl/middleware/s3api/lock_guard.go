package s3api

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"

	"apus/impl/client/info"
	"apus/impl/middleware/s3api/s3err"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// The proxy app protects locked versions and their parts from every caller. This file protects the bucket's
// settings from the Swift API, which would write objects without the default retention, suspend versioning or
// delete the account.
const (
	// locksSysmeta marks accounts that have had a bucket with object lock. Other accounts are not checked.
	locksSysmeta = "X-Account-Sysmeta-S3api-Locks"
	locksKey     = "s3api-locks"
)

// lockGuard checks one Swift API request or sub-request.
type lockGuard struct {
	*filter
	ctx  context.Context
	req  *web.Request
	path swift.Path
}

// protectLocked rejects a Swift API request that would change a bucket with object lock. As part of
// the request's Bar hook it runs only after the auth filter has allowed the request, and
// also for the sub-requests of filters such as copy, bulk and slo.
func (f *filter) protectLocked(ctx context.Context, req *web.Request) *web.Response {
	_, path, ok := req.Swift()
	if !ok || req.Method != http.MethodPut && req.Method != http.MethodPost && req.Method != http.MethodDelete {
		return nil
	}
	account := info.Account
	if path.IsAccount() && req.Method == http.MethodDelete {
		account = info.ConfirmedAccount
	}
	if a := account(ctx, f.next, req, path.Account); a.Sysmeta[locksKey] == "" && a.Status < http.StatusInternalServerError {
		return nil
	}
	switch forbidden, err := (&lockGuard{f, ctx, req, path}).forbidden(); {
	case err != nil:
		return web.NewResponse(http.StatusServiceUnavailable)
	case forbidden:
		return web.Plain(http.StatusForbidden, "This request affects a bucket with object lock, which can only be changed through the S3 API.")
	}
	return nil
}

func splitContainerObject(name string) (container, object string) {
	container, object, _ = strings.Cut(strings.TrimPrefix(name, "/"), "/")
	return container, object
}

func (g *lockGuard) forbidden() (bool, error) {
	deletes := g.req.Method == http.MethodDelete
	switch {
	case g.path.IsAccount() && deletes:
		return g.anyLocked()
	case g.path.IsAccount():
		return false, nil
	case g.path.IsObject() || deletes:
		return g.locked(g.path.Container)
	}
	// The versioned_writes filter turns the client's headers into sysmeta before the request is authorized.
	for _, name := range [...]string{"X-Versions-Location", "X-History-Location", "X-Container-Sysmeta-Versions-Location"} {
		if archive, _ := splitContainerObject(swift.Unquote(g.req.Header.Get(name))); archive != "" {
			if locked, err := g.locked(archive); locked || err != nil {
				return locked, err
			}
		}
	}
	for name := range g.req.Header {
		for _, prefix := range [...]string{"X-Versions-", "X-History-", "X-Remove-Versions-", "X-Remove-History-", "X-Container-Sysmeta-Versions-"} {
			if strings.HasPrefix(name, prefix) {
				return g.locked(g.path.Container)
			}
		}
	}
	return false, nil
}

// locked reports whether a container is a bucket with object lock, or holds its versions or parts.
func (g *lockGuard) locked(container string) (bool, error) {
	bucket, _ := objectlock.BucketOf(container)
	have := info.ConfirmedContainer(g.ctx, g.next, g.req, g.path.Account, bucket)
	if have.Status >= http.StatusInternalServerError {
		return false, s3err.ServiceUnavailable.New()
	}
	return have.Sysmeta[lockKey] != "", nil
}

// anyLocked reports whether the account has a bucket with object lock.
func (g *lockGuard) anyLocked() (bool, error) {
	marker := ""
	for {
		r := g.req.PreAuthorized(http.MethodGet, "", source)
		r.SetSwift("v1", swift.Path{Account: g.path.Account})
		r.SetQuery(url.Values{"format": {"json"}, "marker": {marker}})
		info.RequireMajority(r)
		resp := g.next.Serve(g.ctx, r)
		text, err := resp.ReadAll(maxListingBytes)
		if resp.Status == http.StatusNotFound {
			return false, nil
		}
		var rows []listingRow
		if err != nil || !resp.OK() || len(text) > 0 && json.Unmarshal(text, &rows) != nil {
			return false, s3err.ServiceUnavailable.New()
		}
		if len(rows) == 0 {
			return false, nil
		}
		for _, row := range rows {
			if locked, err := g.locked(row.Name); locked || err != nil {
				return locked, err
			}
		}
		marker = rows[len(rows)-1].Name
	}
}
