package listing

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

// Account serves the GET of an account, and adds the bytes of each container's versions to the listing. An
// orphaned versions container is listed under the name of its deleted container, so that the
// owner can see all billed usage.
func (l *Lister) Account(ctx context.Context, req *web.Request, path swift.Path) *web.Response {
	resp := l.Next.Serve(ctx, req)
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
	hidden := l.hiddenContainers(ctx, req, path)
	if len(hidden) == 0 {
		return replaceBody(resp, text)
	}
	q := req.Query()
	items = addContainers(items, hidden)
	items = sortAndLimit(items, config.Truth(q.Get("reverse")), parseLimit(q.Get("limit"), l.Limits.AccountListingLimit))
	return replaceBody(resp, encodeListing(items))
}

// hiddenContainers lists the versions containers in the range that the client requested. On
// failure it returns nil, which only leaves their usage out.
func (l *Lister) hiddenContainers(ctx context.Context, req *web.Request, path swift.Path) []Entry {
	sub := l.Mover.Request(req, "GET", "v1", path)
	sub.SetQuery(hiddenRange(req.Query()))
	resp := l.Next.Serve(ctx, sub)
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

// addContainers adds the bytes of each versions container in hidden to its bucket's entry in items. If the bucket has
// no entry, the versions container is appended under the bucket's name. The result is not sorted.
func addContainers(items, hidden []Entry) []Entry {
	byName := map[string]Entry{}
	for _, h := range hidden {
		if name := h.Text("name"); name != "" {
			byName[versioned.BucketOf(name)] = h
		}
	}
	for _, e := range items {
		if h := byName[e.Text("name")]; h != nil && e["subdir"] == nil {
			e["bytes"] = json.Number(strconv.FormatInt(e.number("bytes")+h.number("bytes"), 10))
			delete(byName, e.Text("name"))
		}
	}
	for _, h := range hidden {
		name := versioned.BucketOf(h.Text("name"))
		if byName[name] == nil || strings.HasPrefix(name, swift.Reserved) {
			continue
		}
		delete(byName, name)
		h["name"], h["count"] = name, json.Number("0") // it has no current objects
		items = append(items, h)
	}
	return items
}
