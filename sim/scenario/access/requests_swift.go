package access

import (
	"archive/tar"
	"fmt"
	"net/http"
	"strings"
	"time"
)

// expiryDelay is long enough that nothing expires before the last request of a case.
const (
	expiryDelay        = 2 * time.Hour
	expiryDelaySeconds = "7200"
)

func swiftOperations() []operation {
	return []operation{
		(*testCase).postObject, (*testCase).postObject, (*testCase).postObject, (*testCase).putSymlink, (*testCase).putDLO, (*testCase).putSLO,
		(*testCase).getLink, (*testCase).deleteSLO, (*testCase).restoreVersion, (*testCase).bulkDelete, (*testCase).extractArchive,
		(*testCase).postContainer, (*testCase).postContainer,
	}
}

func (c *testCase) postObject(t subject) *request {
	q := t.versionRequest(swiftAPI, http.MethodPost).withHeader(metadataHeader(swiftAPI), c.newMarker())
	if oneIn(c.rng, 5) {
		return q.withHeader("X-Object-Manifest", c.drawPrefix())
	}
	needs := []need{onKey("PutObject", t.bucket.name, t.key)}
	if t.bucket.versioning() != "" {
		needs = append(needs, needs[0].as("DeleteObjectVersion"))
	}
	if oneIn(c.rng, 3) {
		q.withHeader("X-Delete-After", expiryDelaySeconds)
		needs = append(needs, t.client.accompanying(needs[0].as("DeleteObject")))
	}
	return q.plainIf(t.isWritable() && c.isOrdinary(t) && !t.byID, needs...)
}

// drawPrefix returns the segments of a dynamic large object.
func (c *testCase) drawPrefix() string {
	return pick(c.rng, c.drawReference(), c.drawBucket()+"/"+c.drawDirectory(), c.drawBucket()+segmentsSuffix+"/"+c.drawDirectory())
}

func (c *testCase) putLink(t subject) *request {
	return c.drawAnyKey(t.bucket).request(swiftAPI, http.MethodPut).withHeader(metadataHeader(swiftAPI), c.newMarker())
}

func (c *testCase) putSymlink(t subject) *request {
	return c.putLink(t).withHeader("X-Symlink-Target", c.drawReference())
}

func (c *testCase) putDLO(t subject) *request {
	return c.putLink(t).withHeader("X-Object-Manifest", c.drawPrefix())
}

func (c *testCase) putSLO(t subject) *request {
	manifest := fmt.Sprintf(`[{"path":%q},{"path":%q}]`, c.drawReference(), c.drawReference())
	return c.putLink(t).withQuery("multipart-manifest", "put").withBody(manifest)
}

// preferLink returns the key of a link in the subject's bucket, if there is one.
func (c *testCase) preferLink(t subject) subject {
	var links []subject
	for _, v := range t.bucket.versions() {
		if v.isLink() {
			links = append(links, subject{bucket: t.bucket, key: v.key, version: v, byID: !v.current, client: t.client})
		}
	}
	if len(links) == 0 {
		return t
	}
	return pick(c.rng, links...)
}

// getLink reads or copies a link.
func (c *testCase) getLink(t subject) *request {
	q := pick(c.rng, (*testCase).getObject, (*testCase).copyObject)(c, swiftAPI, c.preferLink(t))
	if oneIn(c.rng, 3) {
		q.withQuery(pick(c.rng, "symlink", "multipart-manifest"), "get").needs = nil
	}
	return q
}

func (c *testCase) deleteSLO(t subject) *request {
	t = c.preferLink(t)
	q := t.versionRequest(swiftAPI, http.MethodDelete).withQuery("multipart-manifest", "delete")
	if oneIn(c.rng, 4) {
		return q.withQuery("async", "yes")
	}
	plain := t.isWritable() && t.bucket.versioning() == "" && c.isOrdinary(t) && t.version.slo
	plain = plain && t.bucket.partSettings.archive() == "" // deleting a part would write to the archive
	q.plainIf(plain, t.need("GetObject"), t.need("DeleteObject")).sufficientOnly = true
	return q
}

func (c *testCase) restoreVersion(t subject) *request {
	if versions := t.bucket.keys[t.key]; len(versions) > 0 {
		t.version, t.byID = pick(c.rng, versions...), true
	}
	return t.versionRequest(swiftAPI, http.MethodPut)
}

func (c *testCase) bulkDelete(subject) *request {
	paths := c.drawReference() + "\n" + pick(c.rng, c.drawReference(), c.drawBucket()) + "\n"
	return newRequest(swiftAPI, pick(c.rng, http.MethodPost, http.MethodDelete), "", "").withQuery("bulk-delete", "").withBody(paths)
}

func (c *testCase) extractArchive(t subject) *request {
	q, name := newRequest(swiftAPI, http.MethodPut, t.bucket.name, ""), t.key
	if oneIn(c.rng, 2) {
		q.container, name = "", c.drawReference()
	}
	var body strings.Builder
	file, w := c.newMarker(), tar.NewWriter(&body) // writing to a strings.Builder cannot fail
	_ = w.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: int64(len(file))})
	_, _ = w.Write([]byte(file))
	_ = w.Close()
	return q.withQuery("extract-archive", "tar").withBody(body.String())
}

// postContainer changes a setting of a container or of the account.
func (c *testCase) postContainer(t subject) *request {
	q := newRequest(swiftAPI, pick(c.rng, http.MethodPost, http.MethodPost, http.MethodPut), t.bucket.name, "")
	if oneIn(c.rng, 8) {
		q.container, q.method = "", http.MethodPost
		return c.addHeader(q, pick(c.rng, accountHeaders...))
	} else if q.method == http.MethodPost && oneIn(c.rng, 4) {
		return q.withHeader("X-Container-Meta-Note", c.newMarker()).plainIf(t.bucket.exists, onBucket("PutBucketTagging", t.bucket.name))
	}
	return c.addHeader(q, pick(c.rng, containerHeaders...))
}
