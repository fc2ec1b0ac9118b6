package iam_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
	"apus/cmd/aio/aiotest"
	"apus/impl/host/real"
)

// guest returns the tempauth user who has only what ACLs give it.
func (c client) guest() client { return c.with("test:tester3", "testing3") }

// putInParts uploads a multipart object with one part, and returns the path of that part.
func (c client) putInParts(path, body string, headers ...string) (part string) {
	id := element(c.want(200, "POST "+path+"?uploads", "", headers...).body, "UploadId")
	etag := c.want(200, "PUT "+path+"?partNumber=1&uploadId="+id, body).header.Get("Etag")
	c.want(200, "POST "+path+"?uploadId="+id, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+etag+"</ETag></Part></CompleteMultipartUpload>")
	manifest := c.byName().swift().want(200, "GET "+path+"?multipart-manifest=get", "").body
	return regexp.MustCompile(`/data\+segments/[^"]+`).FindString(manifest)
}

func hasGrants(t *testing.T) bool { return filepath.Base(t.Name()) == "s3_acl" }

func TestBucketACLOpensNoPrivateObject(t *testing.T) {
	variants(t, func(t *testing.T, owner client) {
		const acl = "X-Amz-Acl"
		swift, anyone, guest, user := owner.byName().swift(), owner.with("", ""), owner.guest(), owner.user("user")
		owner.want(200, "PUT /data/null", "secret", acl, "private")
		owner.want(200, "PUT /data?versioning", enableVersioning)
		owner.want(200, "PUT /data/put", "secret", acl, "private")
		owner.want(200, "PUT /data/copy", "", "X-Amz-Copy-Source", "data/in/a", acl, "bucket-owner-full-control")
		part := owner.putInParts("/data/parts", "secret", acl, "private")
		owner.want(200, "PUT /data/later", "secret")
		owner.want(200, "PUT /data/later?acl", "", acl, "private")
		owner.want(200, "PUT /data/put", "", "X-Amz-Copy-Source", "data/put", "X-Amz-Metadata-Directive", "REPLACE")
		swift.want(201, "COPY /data/put", "", "Destination", "data/put")
		swift.want(202, "POST /data/put", "", "X-Object-Meta-A", "b")
		swift.want(201, "PUT /data/link", "", "X-Symlink-Target", "data/put")
		swift.want(201, "PUT /data/slo?multipart-manifest=put", `[{"path":"data/put"}]`)
		swift.want(201, "PUT /data/dlo", "", "X-Object-Manifest", "data/put")
		swift.want(204, "POST /data", "", "X-Container-Read", ".r:*,.rlistings,test:tester3", "X-Container-Write", "test:tester3")

		for _, key := range []string{"null", "put", "copy", "parts", "later", "link"} {
			for _, c := range []client{anyone, guest, guest.swift(), user, user.swift()} {
				c.want(403, "GET /data/"+key, "")
				c.want(403, "HEAD /data/"+key, "")
			}
			anyone.want(403, "GET /v1/AUTH_test/data/"+key, "")
			if key != "link" { // that is public itself
				guest.swift().want(403, "HEAD /data/"+key+"?symlink=get", "")
				guest.swift().want(403, "HEAD /data/"+key+"?symlink=get&version-id=null", "")
				swift.want(200, "HEAD /data/"+key+"?symlink=get", "")
			}
			guest.want(403, "PUT /data/loot", "", "X-Amz-Copy-Source", "data/"+key)
			guest.want(403, "PUT /data/"+key+"?acl", "", acl, "public-read")
			guest.swift().want(403, "COPY /data/"+key, "", "Destination", "data/"+key)
			swift.want(200, "GET /data/"+key, "")
		}
		for _, path := range []string{"/data/slo", "/data/dlo"} {
			guest.swift().want(409, "GET "+path, "")
			guest.want(403, "GET "+path, "")
		}
		guest.swift().want(403, "GET "+part, "")
		assert.Equal(t, "private", owner.want(200, "GET /data/put?acl", "").header.Get("X-Amz-Apus-Acl"))
		assert.NotContains(t, owner.want(200, "GET /data/put?acl", "").body, "AllUsers")

		anyone.want(200, "GET /v1/AUTH_test/data/in/a", "")
		swift.want(201, "COPY /data/put", "", "Destination", "data/published")
		anyone.want(200, "GET /v1/AUTH_test/data/published", "")
		owner.want(200, "PUT /data/later?acl", "", acl, "public-read")
		anyone.want(200, "GET /v1/AUTH_test/data/later", "")
		anyone.want(200, "GET /data/later", "")
		anyone.want(200, "HEAD /v1/AUTH_test/data/later?symlink=get", "")
		if !hasGrants(t) {
			guest.want(200, "PUT /data/own", "mine", acl, "private")
			guest.want(200, "GET /data/own", "")
			guest.swift().want(200, "GET /data/own", "")
			anyone.want(403, "GET /data/own", "")
			owner.with("test6:tester6", "testing6").swift().want(200, "GET /data/own", "")
		}
		owner.want(204, "PUT /data?policy", document(`{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::data/*"}`))
		for _, path := range []string{"/data/put", "/data/parts", "/v1/AUTH_test/data/put", "/v1/AUTH_test/data/parts"} {
			assert.Equal(t, "secret", anyone.want(200, "GET "+path, "").body)
		}
	})
}

func TestRightToNullVersionRevealsNoOtherVersion(t *testing.T) {
	owner := start(t, oneNode())
	anyone := owner.with("", "")
	owner.want(200, "PUT /data/o", "null", "X-Amz-Tagging", "public=yes")
	owner.want(200, "PUT /data?versioning", enableVersioning)
	owner.want(200, "PUT /data/o", "secret", "X-Amz-Tagging", "public=no")

	for _, condition := range []string{`{"s3:VersionId":"null"}`, `{"s3:ExistingObjectTag/public":"yes"}`} {
		owner.want(204, "PUT /data?policy", document(`{"Effect":"Allow","Principal":"*","Action":"s3:GetObjectVersion",
			"Resource":"arn:aws:s3:::data/*","Condition":{"StringEquals":`+condition+`}}`))
		assert.Equal(t, "null", anyone.want(200, "GET /data/o?versionId=null", "").body)
		for _, query := range []string{"version-id=null", "version-id=null&symlink=get"} { // Swift's null version is never archived
			anyone.want(404, "GET /v1/AUTH_test/data/o?"+query, "")
			anyone.want(404, "GET /v1/AUTH_test/data/o?"+query, "", "If-None-Match", "*")
		}
	}
}

func TestNullVersionIsJudgedByTheFirstLink(t *testing.T) {
	owner := start(t, oneNode())
	swift := owner.byName().swift()
	swift.want(201, "PUT /data/null", "", "X-Symlink-Target", "data/target")
	owner.want(200, "PUT /data?versioning", enableVersioning)
	swift.want(201, "PUT /data/target", "versioned")
	swift.want(201, "PUT /data/version", "", "X-Symlink-Target", "other/in/a")

	assert.Equal(t, "versioned", swift.want(200, "GET /data/null?version-id=null", "").body)
	assert.Empty(t, swift.want(404, "GET /data/version?version-id=null", "").header.Get("Content-Location"))
}

func TestStaticLinkConfirmsNoETagOfPrivateVersion(t *testing.T) {
	owner := start(t, oneNode())
	swift := owner.byName().swift()
	swift.want(204, "POST /data", "", "X-Container-Read", "test:tester3", "X-Container-Write", "test:tester3")
	owner.want(200, "PUT /data?versioning", enableVersioning)
	etag := owner.want(200, "PUT /data/o", "secret", "X-Amz-Acl", "private").header.Get("Etag")

	link := func(c client, status int, etag string) {
		c.want(status, "PUT /data/link", "", "X-Symlink-Target", "data/o", "X-Symlink-Target-Etag", etag)
	}
	link(owner.guest().swift(), 403, etag)
	link(owner.guest().swift(), 403, "wrong")
	link(swift, 201, etag)
	link(swift, 409, "wrong")
}

func TestWriteACLHidesNoObjectThatItCannotOverwrite(t *testing.T) {
	variants(t, func(t *testing.T, owner client) {
		owner.byName().swift().want(204, "POST /data", "", "X-Container-Read", ".r:*", "X-Container-Write", "test:tester3")
		owner.want(204, "PUT /data?policy", document(`{"Effect":"Deny","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::data/*"}`))
		owner.guest().want(403, "PUT /data/in/a?acl", "", "X-Amz-Acl", "private")

		owner.want(204, "PUT /data?policy", document(`{"Effect":"Deny","Principal":"*","Action":"s3:PutObject","Resource":"arn:aws:s3:::data/*",
			"Condition":{"StringEquals":{"s3:x-amz-acl":"private"}}}`))
		owner.guest().want(403, "PUT /data/in/a?acl", `<AccessControlPolicy><Owner><ID>test:tester</ID></Owner><AccessControlList/></AccessControlPolicy>`)
		owner.want(200, "PUT /data/in/a?acl", "", "X-Amz-Acl", "private")
	})
}

func TestACLChangesUnderObjectLock(t *testing.T) {
	variants(t, func(t *testing.T, owner client) {
		const acl, public = "X-Amz-Acl", "/v1/AUTH_test"
		swift, anyone := owner.byName().swift(), owner.with("", "")
		owner.want(200, "PUT /data?versioning", enableVersioning)
		owner.want(200, "PUT /data?object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>"+
			"<DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>")
		for _, bucket := range []string{"/data", "/other"} {
			swift.want(204, "POST "+bucket, "", "X-Container-Read", ".r:*")
		}
		put := func() string {
			stored := owner.want(200, "PUT /data/o", "secret", acl, "public-read")
			return "/data/o?versionId=" + stored.header.Get("X-Amz-Version-Id")
		}
		old, current := put(), put()
		owner.putInParts("/data/parts", "secret", acl, "public-read")

		for _, path := range []string{"/data/o", "/data/parts", "/data/in/a"} { // the last is a null version
			owner.want(200, "PUT "+path+"?acl", "", acl, "private")
			owner.want(200, "PUT "+path+"?tagging", "<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>")
			anyone.want(403, "GET "+path, "")
			anyone.want(403, "GET "+public+path, "")
			owner.want(200, "GET "+path, "")
			assert.NotContains(t, owner.want(200, "GET "+path+"?acl", "").body, "AllUsers")
		}
		assert.Contains(t, owner.want(200, "GET "+old+"&acl", "").body, "AllUsers")
		owner.want(200, "PUT "+old+"&acl", "", acl, "private")
		assert.NotContains(t, owner.want(200, "GET "+old+"&acl", "").body, "AllUsers")
		owner.want(403, "DELETE "+old, "")
		owner.want(403, "DELETE "+current, "")
		assert.Equal(t, 2, strings.Count(owner.want(200, "GET /data?versions&prefix=o&delimiter=/", "").body, "<VersionId>"))

		// A copy has its own ACL, unless it replaces its source.
		owner.want(200, "PUT /other/copy", "", "X-Amz-Copy-Source", "data/o", acl, "public-read")
		anyone.want(200, "GET /other/copy", "")
		owner.want(200, "PUT /data/o", "", "X-Amz-Copy-Source", "data/o", "X-Amz-Metadata-Directive", "REPLACE")
		anyone.want(403, "GET "+public+"/data/o", "")

		owner.want(200, "PUT /data/o?acl", "", acl, "public-read")
		anyone.want(200, "GET /data/o", "")
		anyone.want(200, "GET "+public+"/data/o", "")
		owner.want(200, "PUT /other/copy", "", "X-Amz-Copy-Source", "data/o", acl, "private")
		anyone.want(403, "GET "+public+"/other/copy", "")
	})
}

func denyEveryone(action, resource string) string {
	return document(fmt.Sprintf(`{"Effect":"Deny","Principal":"*","Action":%q,"Resource":"arn:aws:s3:::%s"}`, action, resource))
}

func TestDenyBindsWithoutPoliciesInSwiftAPI(t *testing.T) {
	if real.Portable {
		t.Skip("the portable host has no directories")
	}
	cfg := aio.Config{Nodes: 1, Dir: t.TempDir()}
	require.NoError(t, aiotest.Start(t, cfg).Close())
	conf := filepath.Join(cfg.Dir, "etc/proxy-server.conf")
	text, err := os.ReadFile(conf)
	require.NoError(t, err)
	option := regexp.MustCompile(`policies_in_swift_api = true`)
	require.Regexp(t, option, string(text))
	require.NoError(t, os.WriteFile(conf, option.ReplaceAll(text, []byte("policies_in_swift_api = false")), 0o600))
	owner := start(t, cfg)
	swift := owner.byName().swift()
	swift.want(201, "PUT /other/link", "", "X-Symlink-Target", "data/in/a")
	swift.want(201, "PUT /other/slo?multipart-manifest=put", `[{"path":"data/in/a"}]`)
	owner.putInParts("/data/parts", "parts")

	owner.want(204, "PUT /data?policy", document(`{"Effect":"Allow","Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::data/*"}`))
	owner.guest().swift().want(403, "GET /data/in/a", "")

	owner.want(204, "PUT /data?policy", denyEveryone("s3:*", "data/in/*"))
	for _, request := range []string{"GET /data/in/a", "HEAD /data/in/a", "PUT /data/in/a", "POST /data/in/a", "DELETE /data/in/a", "GET /other/link"} {
		swift.want(403, request, "")
	}
	owner.want(403, "GET /other/link", "")
	swift.want(403, "COPY /data/in/a", "", "Destination", "other/copy")
	swift.want(403, "COPY /other/in/a", "", "Destination", "data/in/a")
	swift.want(409, "GET /other/slo", "")
	swift.want(403, "DELETE /other/slo?multipart-manifest=delete", "")
	assert.Contains(t, swift.want(200, "POST /v1/AUTH_test?bulk-delete", "data/in/a").body, "403 Forbidden")
	swift.want(200, "GET /data/out/b", "")

	owner.want(204, "PUT /data?policy", denyEveryone("s3:GetObjectVersion", "data/*"))
	assert.Equal(t, "parts", swift.want(200, "GET /data/parts", "").body)
	assert.Equal(t, "/data/in/a", swift.want(200, "GET /data/in/a", "").body)
}

func TestDeniedSegmentIsAccessDeniedInS3(t *testing.T) {
	owner := start(t, oneNode())
	swift := owner.byName().swift()
	swift.want(201, "PUT /data/in/z", "last")
	swift.want(201, "PUT /other/slo?multipart-manifest=put", `[{"path":"data/in/a"},{"path":"data/in/z"}]`)
	swift.want(201, "PUT /other/nested?multipart-manifest=put", `[{"path":"other/in/a"},{"path":"other/slo"}]`)
	swift.want(201, "PUT /other/dlo", "", "X-Object-Manifest", "data/in/")
	user := owner.user("user", "read-write")
	owner.want(204, "PUT /data?policy", denyEveryone("s3:GetObject", "data/in/z"))
	for _, c := range []client{owner, user} {
		for _, key := range []string{"slo", "nested", "dlo"} {
			assert.Contains(t, c.want(403, "GET /other/"+key, "").body, "AccessDenied")
			c.want(403, "GET /other/"+key, "", "Range", "bytes=-2")
			c.want(403, "PUT /other/copy", "", "X-Amz-Copy-Source", "other/"+key)
			c.want(206, "GET /other/"+key, "", "Range", "bytes=0-2")
		}
	}
	swift.want(409, "GET /other/slo", "", "Range", "bytes=-2")
}
