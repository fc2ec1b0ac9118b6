package legacy

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"

	"apus/impl/client/info"
	"apus/impl/swift"
	"apus/impl/versioning/archive"
	"apus/impl/web"
)

// maxListing limits the size of a listing page in memory. It allows for ten thousand entries
// with names of maximum length.
const maxListing = 64 << 20

// archivedVersion is an entry of the archive's listing.
type archivedVersion struct {
	Name        string `json:"name"`
	ContentType string `json:"content_type"`
}

// versionIterator iterates over the archived versions of an object, newest first.
type versionIterator struct {
	*write
	page        []archivedVersion
	marker      string
	authChecked bool // write access has been checked
	done        bool
}

// next returns the next version, or nil after the last.
func (k *versionIterator) next(ctx context.Context) (*archivedVersion, *web.Response) {
	if len(k.page) == 0 && !k.done {
		if errResp := k.fetch(ctx); errResp != nil {
			return nil, errResp
		}
	}
	if len(k.page) == 0 {
		return nil, nil
	}
	v := &k.page[0]
	k.page = k.page[1:]
	return v, nil
}

// fetch loads the next page. A missing archive is treated as empty.
func (k *versionIterator) fetch(ctx context.Context) *web.Response {
	req := k.mover.Request(k.req, http.MethodGet, "v1", swift.Path{Account: k.path.Account, Container: k.archive})
	req.SetQuery(url.Values{"prefix": {archive.Prefix(k.path.Object)}, "marker": {k.marker}, "reverse": {"on"}})
	info.RequireMajority(req) // a listing that misses a version would restore an older one
	resp := k.filter.next.Serve(ctx, req)
	switch {
	case resp.Status == http.StatusNotFound:
		resp.Discard()
		k.done = true
		return nil
	case resp.Status/100 == 4:
		resp.Discard()
		return web.NewResponse(http.StatusPreconditionFailed)
	case !resp.OK():
		resp.Discard()
		return web.NewResponse(http.StatusInternalServerError)
	}
	text, err := resp.ReadAll(maxListing)
	var page []archivedVersion
	if err == nil && len(text) > 0 {
		err = json.Unmarshal(text, &page)
	}
	if err != nil || !descending(page, k.marker) {
		// Restoring the wrong version would lose the right one.
		k.req.Meta.Log.Error("listing of archived versions is unreadable or out of order", "container", k.archive, "txn", k.req.Meta.TxnID, "err", err)
		return web.NewResponse(http.StatusInternalServerError)
	}
	if len(page) == 0 {
		k.done = true
		return nil
	}
	k.page, k.marker = page, page[len(page)-1].Name
	return nil
}

// descending reports whether a page is ordered newest first and starts below marker.
func descending(page []archivedVersion, marker string) bool {
	for _, v := range page {
		if marker != "" && v.Name >= marker {
			return false
		}
		marker = v.Name
	}
	return true
}

// authorizeOnce checks the client's write access on the first call. It is called only if there
// is a version to act on.
func (k *versionIterator) authorizeOnce(ctx context.Context) *web.Response {
	if k.authChecked {
		return nil
	}
	k.authChecked = true
	return k.authorize(ctx, true)
}
