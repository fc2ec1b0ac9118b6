package versioning

import (
	"context"
	"encoding/json"
	"maps"
	"net/url"
	"strconv"
	"strings"

	"apus/impl/config"
	"apus/impl/swift"
	"apus/impl/swift/versioned"
	"apus/impl/web"
)

// serveAccountListing adds the bytes of each container's versions to an account listing. An
// orphaned versions container is listed under the name of its deleted container, so that the
// owner can see all billed usage.
func (f *filter) serveAccountListing(ctx context.Context, req *web.Request, path swift.Path) *web.Response {
	resp := f.next.Serve(ctx, req)
	if !resp.OK() {
		return resp
	}
	text, err := resp.ReadAll(maxListing)
	if err != nil {
		return web.FromError(swift.E("versioning.account", path.String(), swift.Unavailable, err))
	}
	items, ok := decodeListing(text)
	if !ok {
		return replaceBody(resp, text)
	}
	hidden := f.hiddenContainers(ctx, req, path)
	if len(hidden) == 0 {
		return replaceBody(resp, text)
	}
	q := req.Query()
	items = addContainers(items, hidden)
	items = sortAndLimit(items, config.Truth(q.Get("reverse")), parseLimit(q.Get("limit"), f.limits.AccountListingLimit))
	return replaceBody(resp, encodeListing(items))
}

// hiddenContainers lists the versions containers in the range that the client requested. On
// failure it returns nil, which only leaves their usage out.
func (f *filter) hiddenContainers(ctx context.Context, req *web.Request, path swift.Path) []entry {
	sub := f.mover.Request(req, "GET", "v1", path)
	sub.SetQuery(hiddenRange(req.Query()))
	resp := f.next.Serve(ctx, sub)
	if !resp.OK() {
		resp.Discard()
		return nil
	}
	text, err := resp.ReadAll(maxListing)
	if err != nil {
		return nil
	}
	items, _ := decodeListing(text)
	return items
}

// hiddenRange returns the query for the versions containers that correspond to the client's
// query.
func hiddenRange(clientQuery url.Values) url.Values {
	q := maps.Clone(clientQuery)
	if q == nil {
		q = url.Values{}
	}
	for _, name := range [...]string{"prefix", "marker", "end_marker"} {
		if !q.Has(name) {
			continue
		}
		if hidden, ok := versioned.Container(q.Get(name)); ok {
			q[name] = []string{hidden}
		}
	}
	if !q.Has("prefix") {
		q.Set("prefix", swift.Reserved+"versions")
	}
	return q
}

// addContainers merges the versions containers into a listing.
func addContainers(items, hidden []entry) []entry {
	byName := map[string]entry{}
	for _, h := range hidden {
		if name := h.text("name"); name != "" {
			byName[versioned.BucketOf(name)] = h
		}
	}
	for _, e := range items {
		if h := byName[e.text("name")]; h != nil && e["subdir"] == nil {
			e["bytes"] = json.Number(strconv.FormatInt(e.number("bytes")+h.number("bytes"), 10))
			delete(byName, e.text("name"))
		}
	}
	for _, h := range hidden {
		name := versioned.BucketOf(h.text("name"))
		if byName[name] == nil || strings.HasPrefix(name, swift.Reserved) {
			continue
		}
		delete(byName, name)
		h["name"], h["count"] = name, json.Number("0") // it has no current objects
		items = append(items, h)
	}
	return items
}
