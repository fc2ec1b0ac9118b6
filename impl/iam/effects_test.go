package iam_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"apus/impl/s3/iamapi"
)

func TestPostToVersionNeedsRightToDeleteIt(t *testing.T) {
	variants(t, func(t *testing.T, owner client) {
		writer := owner.user("writer", string(iamapi.BucketsPolicy([]string{"data"}, false))).swift()
		writer.want(202, "POST /data/in/a", "")
		owner.want(200, "PUT /data?versioning", enableVersioning)
		writer.want(201, "PUT /data/new", "x")
		for _, request := range []string{"POST /data/in/a", "POST /data/new"} {
			writer.want(403, request, "")
			writer.want(403, request, "", "X-Delete-After", "1")
			writer.want(403, request, "", "X-Object-Manifest", "data/out")
		}
		owner.user("deleter", "read-write").swift().want(202, "POST /data/new", "")
	})
}

func TestCopyNeedsRightsToItsTagsAndSource(t *testing.T) {
	variants(t, func(t *testing.T, owner client) {
		owner.want(200, "PUT /other/tagged", "x", "X-Amz-Tagging", "a=b")
		for i, deny := range []string{
			statement("Deny", "s3:GetObjectTagging", "other/*"),
			statement("Deny", "s3:PutObjectTagging", "data/*"),
			`{"Effect":"Deny","Action":"s3:PutObjectTagging","Resource":"*","Condition":{"StringEquals":{"s3:RequestObjectTag/a":"b"}}}`,
			`{"Effect":"Deny","Action":"s3:PutObject","Resource":"*","Condition":{"StringLike":{"s3:x-amz-copy-source":"other/t*"}}}`,
		} {
			u := owner.user(fmt.Sprint("u", i), "read-write", document(deny))
			u.want(403, "PUT /data/copy", "", "X-Amz-Copy-Source", "/other/tagged")
			u.swift().want(403, "COPY /other/tagged", "", "Destination", "data/copy")
			u.want(200, "PUT /data/untagged", "", "X-Amz-Copy-Source", "/other/in/a")
			u.swift().want(201, "COPY /other/in/a", "", "Destination", "data/untagged")
		}
		owner.want(404, "HEAD /data/copy", "")
		u := owner.user("allowed", "read-write")
		u.want(200, "PUT /data/copy", "", "X-Amz-Copy-Source", "/other/tagged")
		u.swift().want(201, "COPY /other/tagged", "", "Destination", "data/copy")
	})
}

func TestBucketPolicyBindsAdministratorInSwift(t *testing.T) {
	variants(t, func(t *testing.T, owner client) {
		admin := owner.user("admin", "admin").swift()
		owner.want(204, "PUT /data?policy", document(`{"Effect":"Deny","Principal":"*","Action":"s3:DeleteObject","Resource":"arn:aws:s3:::data/in/*"}`))
		admin.want(403, "DELETE /data/in/a", "")
		admin.want(403, "POST /data/in/a", "", "X-Delete-After", "1")
		admin.want(403, "POST /other", "", "X-Versions-Location", "data")
		admin.want(200, "GET /data/in/a", "")
		admin.want(204, "DELETE /data/out/b", "")
	})
}

func TestBucketPolicyMeansTheSameInBothAPIs(t *testing.T) {
	variants(t, func(t *testing.T, owner client) {
		u := owner.user("guest")
		owner.want(200, "PUT /data/in/secret", "x", "X-Amz-Tagging", "class=secret")
		owner.want(204, "PUT /data?policy", document(
			`{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::test:user/guest"},"Action":"s3:GetObject","Resource":"arn:aws:s3:::data/in/*"}`,
			`{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::data/*","Condition":{"StringEquals":{"s3:ExistingObjectTag/class":"secret"}}}`))
		for _, c := range []client{u, u.swift()} {
			c.want(200, "GET /data/in/a", "")
			c.want(403, "GET /data/in/secret", "")
			c.want(403, "GET /data/out/b", "")
			c.want(403, "DELETE /data/in/a", "")
		}
		owner.byName().swift().want(403, "GET /data/in/secret", "")
		owner.byName().swift().want(200, "GET /data/out/b", "")
	})
}

func TestAdministratorCannotRemoveThePolicyThatDeniesIt(t *testing.T) {
	variants(t, func(t *testing.T, owner client) {
		admin := owner.user("admin", "admin")
		owner.want(204, "PUT /data?policy", document(`{"Effect":"Deny","Principal":"*","Action":"s3:*","Resource":["arn:aws:s3:::data","arn:aws:s3:::data/*"]}`))
		admin.want(403, "DELETE /data?policy", "")
		admin.swift().want(403, "POST /data", "", "X-Container-Read", ".r:*")
		owner.want(204, "DELETE /data?policy", "")
	})
}

func TestSymlinkDoesNotHideTheTagsOrTheNameOfItsTarget(t *testing.T) {
	variants(t, func(t *testing.T, owner client) {
		owner.want(200, "PUT /other?versioning", enableVersioning)
		owner.want(200, "PUT /other/tagged", "x", "X-Amz-Tagging", "a=b")
		owner.byName().swift().want(201, "PUT /other/link", "", "X-Symlink-Target", "other/tagged")
		blind := owner.user("blind", "read-write", document(statement("Deny", "s3:GetObjectTagging", "other/tagged")))
		blind.want(403, "GET /other/link?tagging", "")
		noCopies := `{"Effect":"Deny","Action":"s3:PutObject","Resource":"*","Condition":{"StringLike":{"s3:x-amz-copy-source":"other/t*"}}}`
		for _, u := range []client{blind, owner.user("reader", "read-write", document(noCopies))} {
			u.want(200, "GET /other/link", "")
			u.want(403, "PUT /data/copy", "", "X-Amz-Copy-Source", "/other/link")
			u.swift().want(403, "COPY /other/link", "", "Destination", "data/copy")
		}
	})
}

// The right to read one version does not extend to the current version of its key, even if it is a link to that.
func TestVersionThatLeadsToItsOwnKey(t *testing.T) {
	variants(t, func(t *testing.T, owner client) {
		owner.want(200, "PUT /data?versioning", enableVersioning)
		u := owner.user("u", "read-write", document(statement("Deny", "s3:GetObject", "data/key")))
		reader, swift := owner.user("reader", "read-only"), owner.byName().swift()
		owner.want(200, "PUT /data/key", "secret")
		swift.want(201, "PUT /other/dlo", "", "X-Object-Manifest", "data/key")
		swift.want(201, "PUT /other/slo?multipart-manifest=put", `[{"path":"/data/key"}]`)
		for _, target := range []string{"data/key", "other/dlo", "other/slo"} {
			link := swift.do("PUT /data/key", "", "X-Symlink-Target", target)
			if link.body == "Symlink cannot target itself" { // as a strong policy says
				continue
			}
			version := "/data/key?versionId=" + link.header.Get("X-Object-Version-Id")
			owner.want(200, "PUT /data/key", "secret")
			assert.Equal(t, "secret", reader.want(200, "GET "+version, "").body, target)
			assert.NotEqual(t, "secret", u.do("GET "+version, "").body, target)
			assert.NotEqual(t, 200, u.do("PUT /data/copy", "", "X-Amz-Copy-Source", version).status, target)
		}
	})
}

// The tags of a key are those of its symlink's target. If the client may not read that, they are unknown.
func TestTagsBehindAForbiddenSymlink(t *testing.T) {
	variants(t, func(t *testing.T, owner client) {
		owner.want(200, "PUT /other/tagged", "x", "X-Amz-Tagging", "a=b")
		owner.byName().swift().want(201, "PUT /data/link", "", "X-Symlink-Target", "other/tagged")
		onTag := func(effect, value string) string {
			return `{"Effect":"` + effect + `","Action":"s3:PutObjectTagging","Resource":"*","Condition":{"StringEquals":{"s3:ExistingObjectTag/a":"` + value + `"}}}`
		}
		blind := statement("Deny", "s3:Get*", "other/*")
		const upload = "POST /data/link?uploads"
		owner.user("allowed", document(blind, onTag("Allow", "b")), "read-write").want(200, upload, "", "X-Amz-Tagging", "c=d")
		owner.user("denied", document(blind, onTag("Deny", "x")), "read-write").want(403, upload, "", "X-Amz-Tagging", "c=d")
		owner.user("limited", document(blind, onTag("Allow", "b"), statement("Allow", "s3:PutObject", "*"))).want(403, upload, "", "X-Amz-Tagging", "c=d")
	})
}

func TestPartsBelongToTheirKey(t *testing.T) {
	variants(t, func(t *testing.T, owner client) {
		writer := owner.user("writer", string(iamapi.BucketsPolicy([]string{"data"}, false))).swift()
		owner.multipart("/data/big")
		assert.Contains(t, writer.want(200, "DELETE /data/big?multipart-manifest=delete", "").body, "Number Deleted: 2\nNumber Not Found: 0\nResponse Body: \nResponse Status: 200 OK")

		owner.want(200, "PUT /data?versioning", enableVersioning)
		owner.multipart("/data/big")
		id := owner.want(200, "HEAD /data/big", "").header.Get("X-Amz-Version-Id")
		writer.want(403, "DELETE /data/big?multipart-manifest=delete&version-id="+id, "")
		assert.Contains(t, writer.want(200, "DELETE /data/big?multipart-manifest=delete", "").body, "Response Status: 200 OK")
		owner.want(404, "HEAD /data/big", "")
		assert.Equal(t, "/data/big", writer.want(200, "GET /data/big?version-id="+id, "").body)
	})
}

func TestManifestOfAnotherKeyDoesNotRevealOldVersions(t *testing.T) {
	owner := start(t, oneNode())
	owner.multipart("/data/big")
	owner.byName().swift().want(201, "COPY /data/big?multipart-manifest=get", "", "Destination", "other/same")
	u := owner.user("u", "read-only", document(statement("Deny", "s3:GetObjectVersion", "*"))).swift()
	assert.Equal(t, "/data/big", u.want(200, "GET /other/same", "").body)
	owner.want(200, "PUT /data?versioning", enableVersioning)
	owner.want(200, "PUT /data/big", "newer")
	u.want(409, "GET /other/same", "")
}

func TestETagOfAMissingSymlinkTargetIsIgnored(t *testing.T) {
	variants(t, func(t *testing.T, owner client) {
		owner.want(200, "PUT /data?versioning", enableVersioning)
		swift := owner.byName().swift()
		swift.want(201, "PUT /data/k", "x", "X-Symlink-Target-Etag", "d41d8cd98f00b204e9800998ecf8427e")
		assert.Equal(t, "x", swift.want(200, "GET /data/k", "").body)
	})
}

func TestExpirerDestroysNoVersionForWhoMayNot(t *testing.T) {
	variants(t, func(t *testing.T, owner client) {
		writer := owner.user("writer", string(iamapi.BucketsPolicy([]string{"data", "other"}, false))).swift()
		owner.want(200, "PUT /data?versioning", enableVersioning)
		writer.want(201, "PUT /other/manifest?multipart-manifest=put", `[{"path":"data/in/a"}]`)
		writer.want(403, "DELETE /other/manifest?multipart-manifest=delete&async=true", "")
		writer.want(200, "GET /other/manifest", "")
	})
}

func TestRefusedDeletionOfNestedManifestChangesNothing(t *testing.T) {
	owner := start(t, oneNode())
	owner.byName().swift().want(201, "PUT /data/inner?multipart-manifest=put", `[{"path":"other/in/a"}]`)
	owner.byName().swift().want(201, "PUT /data/outer?multipart-manifest=put", `[{"path":"data/in/a"},{"path":"data/inner"}]`)
	u := owner.user("u", "read-write", document(statement("Deny", "s3:DeleteObject", "other/*"))).swift()
	u.want(403, "DELETE /data/outer?multipart-manifest=delete", "")
	assert.Equal(t, "/data/in/a/other/in/a", u.want(200, "GET /data/outer", "").body)
}

func TestDenyInArchiveAppliesInBothAPIs(t *testing.T) {
	owner := start(t, oneNode())
	owner.byName().swift().want(204, "POST /data", "", "X-Versions-Location", "other")
	owner.want(200, "PUT /data/in/a", "second")
	owner.want(204, "PUT /other?policy", document(`{"Effect":"Deny","Principal":"*","Action":"s3:DeleteObject","Resource":"arn:aws:s3:::other/*"}`))
	admin := owner.user("admin", "admin")
	admin.want(403, "DELETE /data/in/a", "")
	admin.swift().want(403, "DELETE /data/in/a", "")
	admin.want(200, "PUT /third", "")
	admin.want(200, "PUT /third/segment", "x")
	admin.swift().want(201, "PUT /data/manifest?multipart-manifest=put", `[{"path":"third/segment"}]`)
	admin.swift().want(403, "DELETE /data/manifest?multipart-manifest=delete", "")
	admin.want(200, "GET /third/segment", "")
	assert.Equal(t, "second", admin.want(200, "GET /data/in/a", "").body)
}

func TestACLWithoutOwnerIsNotPublic(t *testing.T) {
	variants(t, func(t *testing.T, owner client) {
		admin := owner.user("admin", "admin")
		admin.swift().want(201, "PUT /ownerless", "")
		admin.swift().want(201, "PUT /ownerless/k", "x")
		admin.want(200, "PUT /ownerless?acl", "", "X-Amz-Acl", "private")
		admin.do("PUT /ownerless/k?acl", "", "X-Amz-Acl", "private")
		owner.with("", "").want(403, "GET /ownerless/k", "")
		owner.with("", "").want(403, "PUT /ownerless/new", "x")
	})
}

func TestExpectedBucketOwnerIsTheCallersAccount(t *testing.T) {
	variants(t, func(t *testing.T, owner client) {
		for _, c := range []client{owner, owner.user("reader", "read-only")} {
			c.want(200, "GET /data/in/a", "", "X-Amz-Expected-Bucket-Owner", c.call("GetCallerIdentity").Account)
			c.want(403, "GET /data/in/a", "", "X-Amz-Expected-Bucket-Owner", "test2")
		}
	})
}

// byName returns the owner under the name by which tempauth logs it in.
func (c client) byName() client { return c.with(c.cluster.SwiftUser, c.cluster.SwiftKey) }
