package access

import (
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"time"
)

func s3Operations() []operation {
	return []operation{
		(*testCase).onTags, (*testCase).onTags, (*testCase).onLock, (*testCase).onObjectACL, (*testCase).getAttributes, (*testCase).deleteObjects,
		(*testCase).createUpload, (*testCase).onUpload, (*testCase).onUpload, (*testCase).onDocument, (*testCase).onDocument, (*testCase).followLink,
		(*testCase).browserUpload,
	}
}

// withDocument sets a body together with its digest, which many operations require.
func (q *request) withDocument(format string, args ...any) *request {
	body := fmt.Sprintf(format, args...)
	sum := md5.Sum([]byte(body))
	return q.withBody(body).withHeader("Content-Md5", base64.StdEncoding.EncodeToString(sum[:]))
}

func (q *request) withTagsDocument(tags map[string]string) *request {
	return q.withDocument("%s", tagsDocument(tags))
}

func tagsDocument(tags map[string]string) string {
	var set string
	for _, name := range names(tags) {
		set += "<Tag><Key>" + name + "</Key><Value>" + tags[name] + "</Value></Tag>"
	}
	return "<Tagging><TagSet>" + set + "</TagSet></Tagging>"
}

func (c *testCase) followLink(t subject) *request {
	return pick(c.rng, (*testCase).getObject, (*testCase).copyObject)(c, s3API, c.preferLink(t))
}

func (c *testCase) onTags(t subject) *request {
	q := t.versionRequest(s3API, pick(c.rng, http.MethodGet, http.MethodGet, http.MethodPut, http.MethodDelete)).withQuery("tagging", "")
	n := t.need("GetObjectTagging")
	switch q.method {
	case http.MethodPut:
		tags := c.drawTags()
		q, n = q.withTagsDocument(tags), t.need("PutObjectTagging").with(requestTagKey, tags[classTag])
	case http.MethodDelete:
		n = t.need("DeleteObjectTagging")
	}
	return q.plainIf(c.isOrdinary(t), n)
}

func (c *testCase) drawRetention() (mode, until string) {
	const day = 24 * time.Hour
	return pick(c.rng, "GOVERNANCE", "COMPLIANCE"), c.clock.Now().Add(pick(c.rng, 30*day, 60*day)).UTC().Format(time.RFC3339)
}

// addLock makes an upload lock its object.
func (c *testCase) addLock(q *request) *request {
	if q.withDocument("%s", q.body); oneIn(c.rng, 3) {
		return q.withHeader("X-Amz-Object-Lock-Legal-Hold", "ON")
	}
	mode, until := c.drawRetention()
	return q.withHeader("X-Amz-Object-Lock-Mode", mode).withHeader("X-Amz-Object-Lock-Retain-Until-Date", until)
}

func (c *testCase) onLock(t subject) *request {
	q := t.versionRequest(s3API, http.MethodPut)
	switch c.rng.IntN(4) {
	case 0:
		return q.withQuery("legal-hold", "").withDocument("<LegalHold><Status>%s</Status></LegalHold>", pick(c.rng, "ON", "OFF"))
	case 1:
		mode, until := c.drawRetention()
		q.withQuery("retention", "").withDocument("<Retention><Mode>%s</Mode><RetainUntilDate>%s</RetainUntilDate></Retention>", mode, until)
	case 2:
		return c.addLock(t.request(s3API, http.MethodPut).withBody(c.newMarker()))
	default:
		q.method = http.MethodDelete
	}
	if oneIn(c.rng, 2) {
		q.withHeader("X-Amz-Bypass-Governance-Retention", "true")
	}
	return q
}

func (c *testCase) addGrant(q *request) *request {
	if c.deployment.s3ACL && oneIn(c.rng, 2) {
		return q.withHeader("X-Amz-Grant-"+pick(c.rng, "Read", "Write"), "id="+c.guest.keys.AccessKeyID)
	}
	return q.withHeader("X-Amz-Acl", pick(c.rng, "private", "private", "public-read"))
}

func (c *testCase) onObjectACL(t subject) *request {
	return c.addGrant(t.versionRequest(s3API, pick(c.rng, http.MethodGet, http.MethodPut)).withQuery("acl", ""))
}

func (c *testCase) getAttributes(t subject) *request {
	return t.versionRequest(s3API, http.MethodGet).withQuery("attributes", "").withHeader("X-Amz-Object-Attributes", "ETag,ObjectParts")
}

func (c *testCase) deleteObjects(t subject) *request {
	first := "<Key>" + t.key + "</Key>"
	if t.byID {
		first += "<VersionId>" + t.version.id + "</VersionId>"
	}
	q := newRequest(s3API, http.MethodPost, t.bucket.name, "").withQuery("delete", "")
	return q.withDocument("<Delete><Object>%s</Object><Object><Key>%s</Key></Object></Delete>", first, pick(c.rng, c.keys[t.bucket.name]...))
}

func (c *testCase) createUpload(t subject) *request {
	q := c.putObject(s3API, t).withQuery("uploads", "").withBody("")
	q.method = http.MethodPost
	return q
}

// onUpload continues an open upload, sometimes under another key.
func (c *testCase) onUpload(t subject) *request {
	if len(t.bucket.uploads) == 0 {
		return c.createUpload(t)
	}
	id := pick(c.rng, names(t.bucket.uploads)...)
	if !oneIn(c.rng, 6) {
		t.key = t.bucket.uploads[id]
	}
	q := t.request(s3API, pick(c.rng, http.MethodPut, http.MethodPut, http.MethodPost, http.MethodGet, http.MethodDelete)).withQuery("uploadId", id)
	switch {
	case q.method == http.MethodPost:
		return completion(t.bucket, t.key, id)
	case q.method != http.MethodPut:
		return q
	case oneIn(c.rng, 2):
		return q.withQuery("partNumber", "1").withHeader("X-Amz-Copy-Source", c.drawReference())
	}
	return q.withQuery("partNumber", "1").withBody(c.newMarker())
}

// completion returns the request that completes an upload with its first part.
func completion(b *bucket, key, id string) *request {
	etag := ""
	for _, part := range inOrder(b.parts) {
		if strings.Contains(part.key, id+"/") {
			etag = part.etag()
		}
	}
	q := newRequest(s3API, http.MethodPost, b.name, key).withQuery("uploadId", id)
	return q.withDocument("<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>%s</ETag></Part></CompleteMultipartUpload>", etag)
}

func setVersioning(bucket, status string) *request {
	q := newRequest(s3API, http.MethodPut, bucket, "").withQuery("versioning", "")
	return q.withDocument("<VersioningConfiguration><Status>%s</Status></VersioningConfiguration>", status)
}

// onDocument reads, writes or deletes a setting of the bucket.
func (c *testCase) onDocument(t subject) *request {
	name, subresource := t.bucket.name, pick(c.rng, names(documentActions)...)
	q := newRequest(s3API, pick(c.rng, http.MethodGet, http.MethodPut, http.MethodPut, http.MethodDelete), name, "").withQuery(subresource, "")
	if q.method != http.MethodPut {
		isStored := t.bucket.settings["?"+subresource] != "" && subresource != "acl"
		return q.plainIf(q.method == http.MethodGet && isStored, onBucket("Get"+documentActions[subresource], name))
	}
	switch subresource {
	case "acl":
		return c.addGrant(q)
	case "policy":
		return q.withDocument("%s", c.drawBucketPolicy(name))
	case "versioning":
		return setVersioning(name, pick(c.rng, "Enabled", "Suspended"))
	case "tagging":
		return q.withTagsDocument(c.drawTags()).plainIf(t.bucket.exists, onBucket("PutBucketTagging", name))
	}
	return q.withDocument("%s", strings.Replace(documents[subresource], "MARKER", c.newMarker(), 1))
}

// documents are settings that do not affect what clients may do with objects that exist.
var documents = map[string]string{
	"cors": "<CORSConfiguration><CORSRule><ID>MARKER</ID><AllowedMethod>GET</AllowedMethod><AllowedOrigin>*</AllowedOrigin></CORSRule></CORSConfiguration>",
	"lifecycle": "<LifecycleConfiguration><Rule><ID>MARKER</ID><Filter><Prefix>unused/</Prefix></Filter><Status>Enabled</Status>" +
		"<Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>",
	"object-lock":       "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>",
	"ownershipControls": "<OwnershipControls><Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule></OwnershipControls>",
	"publicAccessBlock": "<PublicAccessBlockConfiguration><BlockPublicPolicy>true</BlockPublicPolicy></PublicAccessBlockConfiguration>",
}
