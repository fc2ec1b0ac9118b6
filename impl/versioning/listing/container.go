package listing

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/swift"
	"apus/impl/swift/effect"
	"apus/impl/swift/objectlock"
	"apus/impl/swift/versioned"
	"apus/impl/web"
)

// linkKey is the listing key under which the symlink filter reports a link's target.
const linkKey = "symlink_path"

// Container rewrites resp, the successful response to the GET of a bucket. It shows links to versions as the objects
// that they represent. With ?versions it also lists the versions, which are in the container hidden.
func (l *Lister) Container(
	ctx context.Context, req *web.Request, resp *web.Response, path swift.Path, hidden string, reader KeyReader,
) *web.Response {
	text, err := resp.ReadAll(maxListing)
	if err != nil {
		return web.FromError(swift.E("versioning.listing", path.String(), swift.Unavailable, err))
	}
	all := req.Query().Has("versions")
	if !all && !swift.HasMarker(text, linkKey, strings.IndexByte(linkKey, 'k')) {
		return replaceBody(resp, text)
	}
	items, ok := decodeListing(text)
	if !ok {
		return replaceBody(resp, text)
	}
	r := &request{Lister: l, req: req, path: path, hidden: hidden, reader: reader}
	if all && req.Meta.S3Versioning {
		items, errResp := r.listForS3(ctx, resp.Header.Get(objectlock.BucketHeader) != "", items)
		if errResp != nil {
			return errResp
		}
		resp.Header.Set(swift.BackendKeepListing, "true")
		return replaceBody(resp, encodeListing(items))
	}
	if all {
		return r.listVersions(ctx, resp, page{items: items, hidden: hidden})
	}
	for _, e := range items {
		name, account := showLink(e, hidden)
		if object, id, ok := versioned.ParseName(name); ok {
			if req.Meta.S3Versioning {
				e["last_modified"] = id.ISO() // a link that was moved is newer than its version
			}
			p := swift.Path{Account: account, Container: path.Container, Object: object}
			e["symlink_path"] = swift.QuotePath("/v1"+p.String()) + "?version-id=" + id.Internal()
		}
	}
	return replaceBody(resp, encodeListing(items))
}

// linkTarget returns the name and account of the version that an entry links to; empty if it does not.
func linkTarget(e Entry, hidden string) (name, account string) {
	if _, sized := e["symlink_bytes"].(json.Number); !sized || e.Text("symlink_etag") == "" {
		return "", ""
	}
	_, rest, _ := strings.Cut(strings.TrimPrefix(swift.Unquote(e.Text("symlink_path")), "/"), "/")
	p, err := swift.ParsePath("/" + rest)
	if err != nil || hidden == "" || p.Container != hidden {
		return "", ""
	}
	return p.Object, p.Account
}

// showLink changes the entry of a link so that it has the size and ETag of its version, and returns what linkTarget
// returned before the change. It leaves any other entry as it is.
func showLink(e Entry, hidden string) (name, account string) {
	if name, account = linkTarget(e, hidden); name == "" {
		return "", ""
	}
	etag, size := e.Text("symlink_etag"), e["symlink_bytes"]
	if _, params, ok := strings.Cut(e.Text("hash"), ";"); ok {
		etag += ";" + params
	}
	e["hash"], e["bytes"], e["version_symlink"] = etag, size, true
	delete(e, "symlink_bytes")
	delete(e, "symlink_etag")
	return name, account
}

// page is one page of a version listing under construction.
type page struct {
	items   []Entry             // entries of the client's container
	current map[string]Entry    // the items that are links, by version name
	hidden  string              // the versions container
	views   map[string]*keyView // of the objects that have versions on the page
	// older is the object named by marker and version_marker. The page shows only its versions
	// that are older than version_marker.
	older string
	// prefix is the name prefix of the objects whose versions were listed. items need not
	// match it, because the path parameter takes precedence in their listing.
	prefix string
}

// listVersions serves ?versions, which is available only as JSON.
func (r *request) listVersions(ctx context.Context, resp *web.Response, p page) *web.Response {
	req, path := r.req, r.path
	if mime, err := web.Acceptable(req.Header.Get("Accept"), "application/json"); err != nil || mime == "" {
		return web.NewResponse(http.StatusNotAcceptable)
	}
	clientQuery := req.Query()
	q, older, problem := versionsRange(clientQuery)
	if problem != "" {
		return web.Escaped(http.StatusBadRequest, problem)
	}
	p.older = older
	var versions []Entry
	// Check the cached info first: the versions container is often missing, and listing a
	// missing container queries every node.
	if p.hidden != "" && (info.RequiresMajority(req) || info.Container(ctx, r.Next, req, path.Account, p.hidden).Status != http.StatusNotFound) {
		sub := r.Mover.Request(req, http.MethodGet, "v1", swift.Path{Account: path.Account, Container: p.hidden})
		sub.SetQuery(q)
		info.InheritMajority(sub, req)
		found := r.Next.Serve(ctx, sub)
		switch {
		case found.Status == http.StatusNotFound:
			found.Discard()
		case !found.OK():
			return found
		default:
			text, err := found.ReadAll(maxListing)
			var ok bool
			if versions, ok = decodeListing(text); err != nil || !ok {
				return web.NewResponse(http.StatusServiceUnavailable)
			}
			p.prefix = clientQuery.Get("prefix")
		}
	}
	reverse, limit := config.Truth(clientQuery.Get("reverse")), parseLimit(clientQuery.Get("limit"), r.Limits.ContainerListingLimit)
	keys := summarize(p.items, versions, p.hidden)
	markIncomplete(keys, clientQuery, reverse && len(versions) == limit)
	var errResp *web.Response
	if p.views, errResp = r.viewKeys(ctx, p.within(keys, reverse, limit)); errResp != nil {
		return errResp
	}
	items := sortAndLimit(p.merge(versions, reverse), reverse, limit)
	resp.Header.Set(swift.BackendKeepListing, "true")
	return replaceBody(resp, encodeListing(items))
}

// versionsRange translates the client's query into q, the query for the versions container. older is the key within
// which the listing resumes, if version_marker is a version ID. problem is the message for a 400, or "" if the query is
// valid.
func versionsRange(clientQuery url.Values) (q url.Values, older, problem string) {
	marker, after := clientQuery.Get("marker"), clientQuery.Get("version_marker")
	switch {
	case clientQuery.Has("version_marker") && !clientQuery.Has("marker"):
		return nil, "", "version_marker param requires marker"
	case !clientQuery.Has("version_marker"):
		if marker != "" {
			marker = versioned.Prefix(marker) + ":" // after all timestamps
		}
	case after == versioned.NullID:
		marker = versioned.Prefix(marker) // before all timestamps
	default:
		id, err := swift.ParseTimestamp(after)
		if err != nil {
			return nil, "", "invalid version_marker param"
		}
		marker, older = versioned.Name(marker, id), marker
	}
	if strings.ContainsAny(clientQuery.Get("delimiter"), "0123456789."+swift.Reserved) {
		return nil, "", "invalid delimiter param" // version names contain these characters
	}
	q = url.Values{"marker": {marker}}
	for _, name := range [...]string{"limit", "delimiter", "reverse"} {
		q.Set(name, clientQuery.Get(name))
	}
	if clientQuery.Has("prefix") {
		q.Set("prefix", swift.Reserved+clientQuery.Get("prefix"))
	}
	return q, older, ""
}

// markIncomplete sets partial and linkUnread for the keys of which this page may not have read all rows. cut reports
// that the page is reversed and full, so that the last key may have newer versions on the next page.
func markIncomplete(keys []keyRows, clientQuery url.Values, cut bool) {
	narrowed := clientQuery.Has("path") || clientQuery.Get("end_marker") != "" // these do not apply to the versions
	for i := range keys {
		resumed := keys[i].key == clientQuery.Get("marker")
		keys[i].partial, keys[i].linkUnread = resumed || cut && i == len(keys)-1, resumed || narrowed
	}
}

// within returns the keys that lie within the page. If the bucket's listing is full, it drops the keys after its last
// item: their links have not been read, and the page has no room for them.
func (p *page) within(keys []keyRows, reverse bool, limit int) []keyRows {
	if len(p.items) < max(limit, 1) {
		return keys
	}
	last := p.items[len(p.items)-1].Key()
	return slices.DeleteFunc(keys, func(k keyRows) bool { return k.key != last && (k.key > last) != reverse })
}

// outdated reports whether a row of the bucket disagrees with the view of its key, which may have been read later. Such
// a row is left out of the listing.
func (p *page) outdated(item Entry) bool {
	v, listed := p.views[item.Key()], currentOfRow(item, p.hidden)
	if v == nil || listed.Plain {
		return v != nil && !v.shown.Plain
	}
	return !v.shown.LinksTo(listed.ID)
}

// merge returns all entries of the page, unsorted: unversioned objects, versions,
// subdirectories, and links whose versions were not listed, most likely because they are new.
func (p *page) merge(versions []Entry, reverse bool) []Entry {
	var out, dirs []Entry
	seen := map[string]bool{}
	p.current = map[string]Entry{}
	addDir := func(name string) {
		if !seen[name] {
			seen[name] = true
			dirs = append(dirs, Entry{"subdir": name})
		}
	}
	for _, e := range p.items {
		switch version, _ := linkTarget(e, p.hidden); {
		case e["name"] == nil:
			addDir(e.Text("subdir"))
		case p.outdated(e):
		case version == "":
			e["version_id"], e["is_latest"] = versioned.NullID, true
			out = append(out, e)
		default:
			showLink(e, p.hidden)
			p.current[version] = e
		}
	}
	deleted := p.latestDeleteMarkers(versions, reverse)
	listed := map[string]bool{}
	for _, e := range versions {
		name, isObject := e["name"].(string)
		if !isObject {
			dir, _, _ := strings.Cut(strings.TrimPrefix(e.Text("subdir"), swift.Reserved), swift.Reserved)
			addDir(dir)
			continue
		}
		object, id, _ := versioned.ParseName(name)
		if p.views[object] == nil {
			continue
		}
		e["is_latest"] = p.views[object].latest(id, e.IsMarker()) || deleted[object] == name
		e["name"], e["version_id"] = object, id.Internal()
		e.TakeNull(id.Internal())
		listed[name] = true
		out = append(out, e)
	}
	return append(append(out, dirs...), p.unlisted(listed)...)
}

// latestDeleteMarkers returns, for each key that has no current object, the name of the delete marker to list as the
// latest. That is the newest marker which is neither pending nor deleted. Unless the listing is reversed, the key that
// resumes after version_marker gets none, because its newer versions are on an earlier page.
func (p *page) latestDeleteMarkers(versions []Entry, reverse bool) map[string]string {
	newest := map[string]string{}
	for _, e := range versions {
		name := e.Text("name")
		object, id, _ := versioned.ParseName(name)
		v := p.views[object]
		if v == nil || !v.shown.Absent() || !e.IsMarker() {
			continue
		}
		if v.pending(id) || v.deleted(id) || object == p.older && !reverse {
			continue
		}
		if have := newest[object]; have == "" || name < have {
			newest[object] = name
		}
	}
	return newest
}

// unlisted returns the current versions that match the listing but are known only from their
// links.
func (p *page) unlisted(listed map[string]bool) []Entry {
	var out []Entry
	for _, name := range slices.Sorted(maps.Keys(p.current)) {
		e := p.current[name]
		object, id, ok := versioned.ParseName(name)
		if !ok || listed[name] || !strings.HasPrefix(object, p.prefix) {
			continue
		}
		out = append(out, Entry{
			"name": object, "is_latest": true, "version_id": id.Internal(), "content_type": e["content_type"],
			"bytes": e["bytes"], "hash": e["hash"], "last_modified": e["last_modified"],
		})
	}
	return out
}

// DeclareEffects tells access control what a container's GET with ?versions does: it needs the S3 action
// ListBucketVersions for the keys that it lists.
func DeclareEffects(req *web.Request) {
	req.Declared = req.Effects()
	if req.Query().Has("path") { // it selects the current objects, but the prefix selects the versions
		byPrefix, query := *req, maps.Clone(req.Query())
		query.Del("path")
		byPrefix.SetQuery(query)
		byPrefix.Declared = nil
		req.Declared = append(req.Declared, byPrefix.Effects()...)
	}
	for i, e := range req.Declared {
		if e.Kind == effect.List && e.Action == "" {
			req.Declared[i].Action = "ListBucketVersions"
		}
	}
}
