package access

import (
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// subject is a key for a request to name.
type subject struct {
	bucket *bucket
	key    string
	// version is one of the key's, or nil.
	version *version
	byID    bool
	client  *identity // who sends the request
}

func (t subject) path() string { return t.bucket.name + "/" + t.key }

func (t subject) request(a api, method string) *request {
	return newRequest(a, method, t.bucket.name, t.key)
}

// versionRequest returns a request for the version.
func (t subject) versionRequest(a api, method string) *request {
	q := t.request(a, method)
	if t.byID {
		q.withVersion(map[api]string{s3API: t.version.id, swiftAPI: t.version.swiftID}[a])
	}
	return q
}

func (t subject) versionID(rng *rand.Rand) string {
	if t.version == nil || oneIn(rng, 3) {
		return nullID
	}
	return t.version.id
}

// need returns the need of a request for the version.
func (t subject) need(action string) need {
	if t.version == nil {
		return onKey(action, t.bucket.name, t.key)
	}
	return onVersion(action, t.version, t.byID)
}

// isOrdinary reports whether the version exists and is no link, other than to its own parts.
func (c *testCase) isOrdinary(t subject) bool {
	v := t.version
	if v == nil || v.deleteMarker || !v.isLink() {
		return v != nil && !v.deleteMarker
	}
	return v.isMultipart() && v.dlo == "" && c.view.hasAllSegments(v)
}

// isWritable reports whether nothing but access rules can refuse a write of the key.
func (t subject) isWritable() bool {
	return t.bucket.exists && !t.bucket.hasLock() && t.bucket.archive() == ""
}

func (c *testCase) drawBucket() string {
	return c.buckets[pick(c.rng, 0, 0, 0, 0, 0, 0, 1, 1, 1, 1, 2)]
}

func (c *testCase) drawDirectory() string { return pick(c.rng, "home/", "work/") }

func (c *testCase) drawClass() string { return pick(c.rng, "open", "secret") }

func (c *testCase) drawAnyKey(b *bucket) subject {
	key := pick(c.rng, c.keys[b.name]...)
	return subject{bucket: b, key: key, version: b.keys[key].current()}
}

// drawTarget returns a key, mostly one that has versions.
func (c *testCase) drawTarget() subject {
	b := c.view.buckets[c.drawBucket()]
	versions := b.versions()
	if len(versions) == 0 || oneIn(c.rng, 6) {
		return c.drawAnyKey(b)
	}
	v := pick(c.rng, versions...)
	if b.versioning() != "" && oneIn(c.rng, 3) {
		return subject{bucket: b, key: v.key, version: v, byID: true}
	}
	return subject{bucket: b, key: v.key, version: b.keys[v.key].current()}
}

// drawReference returns "container/object" for a request to refer to. Some are in the container for parts.
func (c *testCase) drawReference() string {
	t := c.drawTarget()
	if parts := names(t.bucket.parts); len(parts) > 0 && oneIn(c.rng, 5) {
		return t.bucket.name + segmentsSuffix + "/" + pick(c.rng, parts...)
	}
	return t.path()
}

// An operation returns a request that uses one feature properly.
type operation func(*testCase, subject) *request

// inAPI returns an operation that both APIs have for one of them.
func inAPI(a api, op func(*testCase, api, subject) *request) operation {
	return func(c *testCase, t subject) *request { return op(c, a, t) }
}

func commonOperations(a api) (operations []operation) {
	for _, op := range []func(*testCase, api, subject) *request{
		(*testCase).getObject, (*testCase).getObject, (*testCase).getObject, (*testCase).putObject, (*testCase).putObject,
		(*testCase).deleteObject, (*testCase).copyObject, (*testCase).copyObject, (*testCase).copyObject, (*testCase).listObjects,
		(*testCase).listObjects, (*testCase).onContainer,
	} {
		operations = append(operations, inAPI(a, op))
	}
	return operations
}

// drawRequest returns a proper request of a random client.
func (c *testCase) drawRequest() *request {
	who, t := c.drawClient(), c.drawTarget()
	t.client = who
	operations := slices.Concat(commonOperations(swiftAPI), swiftOperations())
	if who.kind == keyHolder {
		operations = append(operations, slices.Repeat([]operation{(*testCase).postForm}, 4)...)
	} else if c.rng.IntN(5) < 2 {
		operations = slices.Concat(commonOperations(s3API), s3Operations())
	}
	q := pick(c.rng, operations...)(c, t)
	q.who, q.presigned = who, q.api == s3API && oneIn(c.rng, 6)
	if q.api == s3API && who.isIAM() && oneIn(c.rng, 10) {
		q.withHeader("X-Amz-Expected-Bucket-Owner", accountName)
	}
	if who.kind == keyHolder {
		q.signedKey, q.needs = t.bucket.settings[tempURLKey], nil
	}
	return q
}

// distort gives half of the requests arbitrary headers or parameters, or another path.
func (c *testCase) distort(q *request) {
	if oneIn(c.rng, 10) && q.container != "" && !q.isForm() {
		c.aimAtParts(q)
	}
	for range pick(c.rng, 0, 0, 0, 0, 1, 1, 2, 3) {
		c.addNoise(q)
	}
}

// aimAtParts redirects a request to the container for parts.
func (c *testCase) aimAtParts(q *request) {
	if parts := names(c.view.bucketOf(q.container).parts); q.object != "" && len(parts) > 0 && !oneIn(c.rng, 8) {
		q.object = pick(c.rng, parts...)
	}
	q.container, q.needs = q.container+segmentsSuffix, nil
}

func (c *testCase) getObject(a api, t subject) *request {
	q := t.versionRequest(a, pick(c.rng, http.MethodGet, http.MethodGet, http.MethodHead))
	return q.plainIf(c.isOrdinary(t), t.need("GetObject"))
}

func (c *testCase) putObject(a api, t subject) *request {
	q := t.request(a, http.MethodPut).withBody(c.newMarker()).withHeader(metadataHeader(a), c.newMarker())
	put := onKey("PutObject", t.bucket.name, t.key).with(copySourceKey, "").with(requestTagKey, "")
	if a == swiftAPI || oneIn(c.rng, 3) {
		return q.plainIf(t.isWritable(), put)
	}
	tags := c.drawTags()
	put = put.with(requestTagKey, tags[classTag])
	return q.withHeader("X-Amz-Tagging", encodeTags(tags)).plainIf(t.isWritable(), put, put.as("PutObjectTagging"))
}

func metadataHeader(a api) string {
	return map[api]string{s3API: "X-Amz-Meta-Note", swiftAPI: "X-Object-Meta-Note"}[a]
}

func (c *testCase) drawTags() map[string]string {
	return map[string]string{classTag: c.drawClass(), "note": c.newMarker()}
}

func encodeTags(tags map[string]string) string {
	values := url.Values{}
	for name, value := range tags {
		values.Set(name, value)
	}
	return values.Encode()
}

func (c *testCase) deleteObject(a api, t subject) *request {
	deletesAnyCurrent := a == swiftAPI && t.byID && t.version.swiftID == nullID // so that it needs DeleteObject too
	return t.versionRequest(a, http.MethodDelete).plainIf(t.isWritable() && c.isOrdinary(t) && !deletesAnyCurrent, t.need("DeleteObject"))
}

// copyObject copies the subject to another key, or onto its own.
func (c *testCase) copyObject(a api, from subject) *request {
	to := c.drawAnyKey(c.view.buckets[c.drawBucket()])
	if oneIn(c.rng, 6) {
		to = from
	}
	source, q := from.path(), to.request(a, http.MethodPut)
	switch {
	case a == s3API && from.byID:
		q.withHeader("X-Amz-Copy-Source", source+"?versionId="+from.version.id)
	case a == s3API:
		q.withHeader("X-Amz-Copy-Source", source)
	case from.byID || oneIn(c.rng, 2):
		q = from.versionRequest(a, "COPY").withHeader("Destination", to.path())
	default:
		q.withHeader("X-Copy-From", source)
	}
	if !c.isOrdinary(from) || from.version.slo || from.version.expiry+from.version.hiddenAt != "" || !to.isWritable() || to.path() == source {
		return q
	}
	put := onKey("PutObject", to.bucket.name, to.key).with(copySourceKey, source)
	if len(from.version.tags) == 0 {
		return q.plainIf(true, from.need("GetObject"), put.with(requestTagKey, ""))
	}
	ofTags := from.client.allAccompanying([]need{from.need("GetObjectTagging"), put.as("PutObjectTagging")})
	return q.plainIf(true, append(ofTags, from.need("GetObject"), put)...)
}

func (c *testCase) listObjects(a api, t subject) *request {
	q, n := newRequest(a, http.MethodGet, t.bucket.name, ""), onBucket("ListBucket", t.bucket.name)
	if prefix := pick(c.rng, "", c.drawDirectory(), c.drawDirectory()); prefix != "" {
		q, n = q.withQuery("prefix", prefix), n.with(prefixKey, prefix)
	}
	if oneIn(c.rng, 3) {
		q, n = q.withQuery("versions", ""), n.as("ListBucketVersions")
	} else if a == s3API && oneIn(c.rng, 3) {
		q, n = q.withQuery("uploads", ""), n.as("ListBucketMultipartUploads")
	}
	isWebsite := strings.Contains(strings.Join(names(t.bucket.settings), " "), "-Web-")
	return q.plainIf(t.bucket.exists && (a == s3API || !isWebsite), n)
}

// onContainer reads the account, or creates or deletes a bucket.
func (c *testCase) onContainer(a api, t subject) *request {
	if oneIn(c.rng, 4) {
		return newRequest(a, http.MethodGet, "", "")
	}
	return newRequest(a, pick(c.rng, http.MethodHead, http.MethodPut, http.MethodPut, http.MethodDelete), pick(c.rng, t.bucket.name, c.buckets[2]), "")
}
