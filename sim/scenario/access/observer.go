package access

import (
	"cmp"
	"context"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"

	"apus/sim/cluster"
	"apus/sim/scenario/harness"
)

// observerAgent is the User-Agent of the observer. No drawn Deny applies to it.
const observerAgent = "observer"

// observer reads the view as an administrator. To save time, it keeps each response until a daemon writes to its subject.
type observer struct {
	run        *run
	user, root *identity
	cache      map[string]observation // by URL
	err        error                  // the first response that it did not expect

	mu      sync.Mutex
	written []string // the paths of backend writes since the last view
}

type observation struct {
	response
	// outdatedBy reports whether a backend write can change the response.
	outdatedBy func(path string) bool
}

func (o *observer) noteBackendRequest(t harness.TappedRequest) error {
	if t.Method != http.MethodGet && t.Method != http.MethodHead {
		path, _ := url.PathUnescape(t.Object()) // daemons send valid paths
		o.mu.Lock()
		defer o.mu.Unlock()
		o.written = append(o.written, path)
	}
	return nil
}

// dropOutdated removes the responses that may have changed, and reports whether anything was written.
func (o *observer) dropOutdated() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	written := o.written
	o.written = nil
	maps.DeleteFunc(o.cache, func(_ string, seen observation) bool { return slices.ContainsFunc(written, seen.outdatedBy) })
	return len(written) > 0
}

func (o *observer) dropAll() { o.cache = map[string]observation{} }

// get sends a request, unless its response is known. The body is empty if there is no such thing.
func (o *observer) get(ctx context.Context, q *request) response {
	if seen, ok := o.cache[q.method+q.url()]; ok {
		return seen.response
	}
	q.who = o.user
	resp := o.run.send(ctx, q.withHeader("User-Agent", observerAgent))
	if resp.refused() || resp.status == 0 || resp.status >= 500 && resp.status != http.StatusNotImplemented {
		o.err = cmp.Or(o.err, fmt.Errorf("the observer's %v got %v", q, resp))
	}
	if resp.status/100 != 2 {
		resp.body, resp.header = "", nil
	}
	o.cache[q.method+q.url()] = observation{resp, outdatedBy(q)}
	return resp
}

func outdatedBy(q *request) func(path string) bool {
	bucket, key := strings.TrimSuffix(q.container, segmentsSuffix), cmp.Or(markerPattern.FindString(q.object), q.object)
	switch {
	case bucket == "":
		return func(path string) bool { return path == "/"+cluster.Account }
	case q.object != "" || q.query.Has("encoding-type") || q.query.Has("format"):
		return func(path string) bool {
			return strings.Contains(path, bucket) && (strings.Contains(path, key) || strings.Count(path, "/") == 2)
		}
	}
	return func(path string) bool { return strings.Contains(path, bucket) && strings.Count(path, "/") == 2 }
}

// read returns the view of some buckets. policies are the drawn bucket policies by their markers.
func (o *observer) read(ctx context.Context, buckets []string, policies map[string]*policy) *view {
	w := &view{account: o.headers(ctx, ""), buckets: map[string]*bucket{}}
	for _, name := range buckets {
		b := &bucket{name: name, settings: o.headers(ctx, name), partSettings: o.headers(ctx, name+segmentsSuffix)}
		if b.exists = b.settings != nil; b.exists {
			o.readDocuments(ctx, b)
			o.readKeys(ctx, b)
			o.readUploads(ctx, b)
			b.policy = policies[markerPattern.FindString(b.settings["?policy"])]
			if b.closed = o.isClosed(ctx, name); b.closed { // the policy allows only once it is open
				b.policy = b.policy.onlyDenies()
			}
		}
		o.readParts(ctx, b)
		w.buckets[name] = b
	}
	return w
}

// headers returns the settings of a container or the account in the Swift API, or nil if it does not exist.
func (o *observer) headers(ctx context.Context, container string) settings {
	resp := o.get(ctx, newRequest(swiftAPI, http.MethodHead, container, ""))
	if !resp.succeeded() {
		return nil
	}
	patterns := []string{"*-Meta-*", "*-Read", "*-Write", "*-Sync-*", "*-Location", "*-Access-Control", "*-Quota-*", "X-Versions-Enabled"}
	found := settings{}
	for name := range resp.header {
		if matchesAny(patterns, name) {
			found[name] = resp.header.Get(name)
		}
	}
	return found
}

func (o *observer) readDocuments(ctx context.Context, b *bucket) {
	for _, subresource := range names(documentActions) {
		if subresource == "acl" && !o.run.deployment.s3ACL { // it shows the container's ACLs
			continue
		}
		b.settings["?"+subresource] = o.get(ctx, newRequest(s3API, http.MethodGet, b.name, "").withQuery(subresource, "")).body
	}
	if b.versioning() == "" {
		delete(b.settings, "?versioning")
	}
}

// isClosed reports whether an import has created a bucket, and not yet opened it.
func (o *observer) isClosed(ctx context.Context, bucket string) bool {
	q := newRequest(s3API, http.MethodGet, bucket, "").withQuery("apus-import", "").withHeader(importHeader, observerAgent)
	return strings.Contains(o.get(ctx, q).body, "<Closed>true<")
}

// listed is an entry of a listing in the Swift API.
type listed struct {
	Name        string
	VersionID   string `json:"version_id"`
	ContentType string `json:"content_type"`
}

func (o *observer) list(ctx context.Context, q *request) (entries []listed) {
	_ = json.Unmarshal([]byte(o.get(ctx, q.withQuery("format", "json")).body), &entries) // a missing container has no body
	return entries
}

func (o *observer) readKeys(ctx context.Context, b *bucket) {
	listing, s3Versions := newRequest(swiftAPI, http.MethodGet, b.name, ""), ""
	if b.versioning() != "" {
		listing.withQuery("versions", "")
		s3Versions = o.get(ctx, newRequest(s3API, http.MethodGet, b.name, "").withQuery("versions", "").withQuery("encoding-type", "url")).body
	}
	b.keys = map[string]history{}
	for _, entry := range o.list(ctx, listing) {
		v := &version{bucket: b.name, key: entry.Name, id: nullID, swiftID: cmp.Or(entry.VersionID, nullID)}
		if strings.Contains(s3Versions, "<VersionId>"+v.swiftID+"<") {
			v.id = v.swiftID
		} else if b.keys[v.key].find(func(newer *version) bool { return newer.id == nullID }) != nil {
			v.id, v.replaced = v.swiftID, true
		}
		if v.deleteMarker = strings.Contains(entry.ContentType, "swift_versions_deleted"); v.deleteMarker || o.readVersion(ctx, b, v) {
			b.keys[v.key] = append(b.keys[v.key], v)
		}
	}
}

// readRaw reads an object without following it, if it is a link.
func (o *observer) readRaw(ctx context.Context, v *version, id string) response {
	q := newRequest(swiftAPI, http.MethodGet, v.bucket, v.key).withVersion(id)
	return o.get(ctx, q.withQuery("symlink", "get").withQuery("multipart-manifest", "get"))
}

// readVersion fills in a version, and reports whether it exists.
func (o *observer) readVersion(ctx context.Context, b *bucket, v *version) bool {
	resp := o.readRaw(ctx, v, "")
	v.current = resp.succeeded() && cmp.Or(resp.header.Get("X-Object-Version-Id"), nullID) == v.swiftID
	if v.current && v.swiftID != nullID {
		v.hiddenAt = resp.header.Get("X-Delete-At")
	}
	id := ""
	if b.versioning() != "" {
		id, resp = v.id, o.readRaw(ctx, v, v.swiftID)
	}
	if v.fill(resp); !resp.succeeded() {
		return false
	}
	document := func(subresource string) string {
		return o.get(ctx, newRequest(s3API, http.MethodGet, v.bucket, v.key).withVersion(id).withQuery(subresource, "")).body
	}
	if v.symlink != "" { // S3 would describe its target
		return true
	}
	v.tags = parseTags(document("tagging"))
	if b.hasLock() {
		retention := document("retention")
		v.retention = strings.TrimSpace(element(retention, "Mode") + " " + element(retention, "RetainUntilDate"))
		v.hold = strings.TrimSuffix(element(document("legal-hold"), "Status"), "OFF")
	}
	acl := o.get(ctx, newRequest(s3API, http.MethodGet, v.bucket, v.key).withVersion(id).withQuery("acl", ""))
	if v.private = acl.header.Get("X-Amz-Apus-Acl") == "private"; o.run.deployment.s3ACL {
		v.acl = grantsIn(acl.body)
	}
	return true
}

func (v *version) fill(resp response) {
	h := resp.header
	v.content = content{bytes: resp.body, contentType: h.Get("Content-Type"), slo: h.Get("X-Static-Large-Object") != ""}
	v.symlink, _ = url.PathUnescape(h.Get("X-Symlink-Target")) // the clients send valid paths
	v.dlo, _ = url.PathUnescape(h.Get("X-Object-Manifest"))
	for _, name := range names(h) {
		if matchesAny([]string{"X-Object-Meta-*", "Content-Disposition", "Content-Encoding", "Cache-Control"}, name) {
			v.metadata += name + "=" + h.Get(name) + ";"
		}
	}
	v.expiry = h.Get("X-Delete-At")
}

func parseTags(document string) map[string]string {
	var parsed struct {
		Tags []struct{ Key, Value string } `xml:"TagSet>Tag"`
	}
	_ = xml.Unmarshal([]byte(document), &parsed) // an empty document has no tags
	tags := map[string]string{}
	for _, tag := range parsed.Tags {
		tags[tag.Key] = tag.Value
	}
	return tags
}

func (o *observer) readUploads(ctx context.Context, b *bucket) {
	listing := o.get(ctx, newRequest(s3API, http.MethodGet, b.name, "").withQuery("uploads", "").withQuery("encoding-type", "url")).body
	b.uploads = map[string]string{}
	for _, upload := range strings.Split(listing, "<Upload>")[1:] {
		key, _ := url.QueryUnescape(element(upload, "Key"))                          // the proxy has encoded it
		if id := element(upload, "UploadId"); partName.MatchString(key + "/" + id) { // the listing also has other objects of the container for parts
			b.uploads[id] = key
		}
	}
}

func (o *observer) readParts(ctx context.Context, b *bucket) {
	b.parts = map[string]*version{}
	for _, entry := range o.list(ctx, newRequest(swiftAPI, http.MethodGet, b.name+segmentsSuffix, "")) {
		part := &version{bucket: b.name + segmentsSuffix, key: entry.Name, id: nullID, current: true}
		if resp := o.readRaw(ctx, part, ""); resp.succeeded() {
			part.fill(resp)
			b.parts[part.key] = part
		}
	}
}
