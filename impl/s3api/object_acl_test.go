package s3api

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"apus/impl/middleware/filtertest"
	"apus/impl/s3/lock"
	"apus/impl/swift"
	"apus/impl/versioning"
	"apus/impl/web"
)

func newS3ACLWorld(t *testing.T) *world {
	t.Helper()
	filtertest.TrackBodies(t)
	return newWorldWithAuth(t, users+"s3_acl = yes", anySignature)
}

// The ACL of every kind of version changes in place.
func TestGrantsOfVersions(t *testing.T) {
	w := newS3ACLWorld(t)
	w.ok("PUT", "/bucket", "")
	w.ok("PUT", "/bucket/early", "data", "X-Amz-Acl", "public-read")
	w.ok("PUT", "/bucket?versioning", enabled)
	var ids []string
	for range 2 {
		ids = append(ids, w.ok("PUT", "/bucket/o", "data", "X-Amz-Acl", "public-read").Header.Get("X-Amz-Version-Id"))
	}
	w.ok("PUT", "/bucket/o?acl", "", "X-Amz-Acl", "private")
	w.wantStatus(403, "guest", "GET", "/bucket/o?versionId="+ids[1], "")
	w.wantStatus(200, "guest", "GET", "/bucket/o?versionId="+ids[0], "")
	w.ok("PUT", "/bucket/o?acl&versionId="+ids[0], "", "X-Amz-Acl", "private")
	w.wantStatus(403, "guest", "GET", "/bucket/o?versionId="+ids[0], "")
	if got := w.ok("GET", "/bucket?versions&prefix=o", "").Body; strings.Count(got, "<VersionId>") != 2 || w.ok("GET", "/bucket/o", "").Body != "data" {
		t.Errorf("the versions are %s", got)
	}
	w.ok("PUT", "/bucket/early?acl", "", "X-Amz-Acl", "private")
	w.wantStatus(403, "guest", "GET", "/bucket/early?versionId=null", "")
	w.uploadOnePart("tester", "/bucket/large")
	before := w.ok("GET", "/bucket?versions", "").Body
	w.ok("PUT", "/bucket/large?acl", "", "X-Amz-Acl", "public-read")
	w.wantStatus(200, "guest", "GET", "/bucket/large", "")
	w.ok("PUT", "/bucket/large?acl", "", "X-Amz-Acl", "private")
	w.wantStatus(403, "guest", "GET", "/bucket/large", "")
	identity := regexp.MustCompile("<(VersionId|ETag|Size)>[^<]*")
	if after := w.ok("GET", "/bucket?versions", "").Body; !slices.Equal(identity.FindAllString(after, -1), identity.FindAllString(before, -1)) {
		t.Errorf("the versions were %s, and are %s", before, after)
	}
}

func TestGrantsOfVersionInUnversionedBucket(t *testing.T) {
	const target = "/bucket/o?versionId=1767225705.41232"
	w := newS3ACLWorld(t)
	w.fails("NoSuchBucket", "GET", target, "")
	w.ok("PUT", "/bucket", "")
	w.ok("PUT", "/bucket/o", "data")
	w.fails("NoSuchVersion", "GET", target, "")
	w.wantStatus(403, "guest", "GET", target, "")
}

func TestBucketOwnerEnforcedDisablesGrants(t *testing.T) {
	w := newS3ACLWorld(t)
	w.fails("InvalidBucketAclWithObjectOwnership", "PUT", "/bucket", "", "X-Amz-Object-Ownership", bucketOwnerEnforced, "X-Amz-Grant-Read", "id=test:guest")
	w.ok("PUT", "/own", "", "X-Amz-Object-Ownership", bucketOwnerEnforced, "X-Amz-Grant-Full-Control", "id=test:tester")
	w.ok("PUT", "/bucket", "", "X-Amz-Grant-Read", "id=test:guest", "X-Amz-Grant-Full-Control", "id=test:tester")
	w.ok("PUT", "/bucket/o", "data")
	w.Container("bucket").Set(ownershipSysmeta, bucketOwnerEnforced) // as a change of the ACL that overlaps this setting can
	w.wantStatus(403, "guest", "GET", "/bucket/o", "")
	w.wantStatus(403, "guest", "GET", "/bucket", "")
	w.ok("GET", "/bucket/o", "")
}

func TestGroupCannotBeNamedByID(t *testing.T) {
	w := newS3ACLWorld(t)
	w.ok("PUT", "/bucket", "")
	w.fails("InvalidArgument", "PUT", "/bucket/o", "data", "X-Amz-Grant-Read", "id=AllUsers")
	w.fails("InvalidArgument", "PUT", "/bucket?acl", `<AccessControlPolicy><Owner><ID>test:tester</ID></Owner><AccessControlList><Grant>`+
		`<Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="CanonicalUser"><ID>AllUsers</ID></Grantee>`+
		`<Permission>READ</Permission></Grant></AccessControlList></AccessControlPolicy>`)
}

// A symlink in another bucket does not revive grants that the target's bucket has disabled.
func TestGrantsOfSymlinkTarget(t *testing.T) {
	for setting, document := range map[string]string{
		"publicAccessBlock": "<PublicAccessBlockConfiguration><IgnorePublicAcls>true</IgnorePublicAcls></PublicAccessBlockConfiguration>",
		"ownershipControls": "<OwnershipControls><Rule><ObjectOwnership>BucketOwnerEnforced</ObjectOwnership></Rule></OwnershipControls>",
	} {
		t.Run(setting, func(t *testing.T) {
			w := newS3ACLWorld(t)
			w.ok("PUT", "/bucket", "")
			w.ok("PUT", "/other", "")
			w.ok("PUT", "/other/o", "data", "X-Amz-Acl", "public-read")
			w.Serve(t.Context(), filtertest.Request("PUT", "/v1/a/bucket/link", "X-Object-Sysmeta-Symlink-Target", "other/o")).Discard()
			w.wantStatus(200, "guest", "GET", "/bucket/link", "")
			w.fails("NotImplemented", "PUT", "/bucket/link?acl", "", "X-Amz-Acl", "private")
			w.ok("PUT", "/other?"+setting, document)
			w.wantStatus(403, "guest", "GET", "/bucket/link", "")
			w.wantStatus(200, "tester", "GET", "/bucket/link", "")
		})
	}
}

func TestEqualGrantsInAnotherBucketGiveNoAccess(t *testing.T) {
	w := newS3ACLWorld(t)
	for _, bucket := range []string{"/bucket", "/other"} {
		w.ok("PUT", bucket, "")
		w.ok("PUT", bucket+"/o", bucket, "X-Amz-Acl", "public-read")
	}
	w.ok("PUT", "/other?publicAccessBlock", "<PublicAccessBlockConfiguration><IgnorePublicAcls>true</IgnorePublicAcls></PublicAccessBlockConfiguration>")
	w.before = func(r *web.Request) {
		if r.Method == "GET" { // the grants have been checked
			w.before = nil
			w.clock.Advance(time.Second)
			w.Serve(t.Context(), filtertest.Request("PUT", "/v1/a/bucket/o", "X-Object-Sysmeta-Symlink-Target", "other/o")).Discard()
		}
	}
	w.wantStatus(503, "guest", "GET", "/bucket/o", "")
}

func TestACLOfSymlinkToVersion(t *testing.T) {
	w := newS3ACLWorld(t)
	w.ok("PUT", "/bucket", "")
	w.ok("PUT", "/bucket?versioning", enabled)
	w.ok("PUT", "/bucket/target", "data")
	w.Serve(t.Context(), filtertest.Request("PUT", "/v1/a/bucket/link", "X-Object-Sysmeta-Symlink-Target", "bucket/target")).Discard()
	w.fails("NotImplemented", "PUT", "/bucket/link?acl", "", "X-Amz-Acl", "public-read")
}

// Owning a bucket grants no access to the targets of its symlinks in other accounts.
func TestGrantsEndWithTheAccount(t *testing.T) {
	w := newS3ACLWorld(t)
	w.ok("PUT", "/bucket", "", "X-Amz-Object-Ownership", "BucketOwnerEnforced")
	for _, path := range []string{"/v1/b/theirs", "/v1/b/theirs/secret"} {
		w.Serve(t.Context(), filtertest.Request("PUT", path)).Discard()
	}
	w.Serve(t.Context(), filtertest.Request("PUT", "/v1/a/bucket/link",
		"X-Object-Sysmeta-Symlink-Target", "theirs/secret", "X-Object-Sysmeta-Symlink-Target-Account", "b")).Discard()
	w.wantStatus(403, "tester", "GET", "/bucket/link", "")
	w.wantStatus(403, "tester", "PUT", "/bucket/copy", "", copySource, "/bucket/link")
}

func TestBypassGovernancePermission(t *testing.T) {
	w := newS3ACLWorld(t)
	w.ok("PUT", "/bucket", "", "X-Amz-Bucket-Object-Lock-Enabled", "true", "X-Amz-Grant-Write", "id=test:guest")
	locked := func(user string) string {
		got := w.as(user, "PUT", "/bucket/o", "data", lockModeHeader, lock.Governance, lockUntilHeader, w.dateIn(time.Hour))
		return "/bucket/o?versionId=" + got.Header.Get("X-Amz-Version-Id")
	}
	path := locked("guest")
	w.wantStatus(403, "guest", "DELETE", path, "", bypassHeader, "true")
	w.wantStatus(403, "guest", "PUT", path+"&retention", w.retention(lock.Governance, time.Minute), bypassHeader, "true")
	w.wantStatus(204, "tester", "DELETE", path, "", bypassHeader, "true")
	w.putPolicy(rule("Allow", "BypassGovernanceRetention"))
	w.wantStatus(204, "guest", "DELETE", locked("tester"), "", bypassHeader, "true")
}

func TestPutObjectAclLosesToUploadInProgress(t *testing.T) {
	for _, state := range []string{"off", "suspended", "link"} {
		t.Run(state, func(t *testing.T) {
			w := newS3ACLWorld(t)
			w.ok("PUT", "/bucket", "")
			w.ok("PUT", "/bucket/o", "old")
			if state != "off" {
				w.ok("PUT", "/bucket?versioning", enabled)
				if w.clock.Advance(time.Second); state == "link" { // the null version is archived, and becomes current again
					id := w.ok("PUT", "/bucket/o", "version").Header.Get("X-Amz-Version-Id")
					w.clock.Advance(time.Second)
					w.ok("DELETE", "/bucket/o?versionId="+id, "")
				}
				w.ok("PUT", "/bucket?versioning", strings.Replace(enabled, "Enabled", "Suspended", 1))
			}
			w.clock.Advance(time.Second)
			w.before = func(r *web.Request) {
				if r.Method == "PUT" {
					w.before = nil
					r.Header.Set("X-Timestamp", cmp.Or(r.Header.Get("X-Timestamp"), swift.TimestampOf(w.clock.Now()).Internal()))
					w.clock.Advance(time.Second)
					w.ok("PUT", "/bucket/o?acl", "", "X-Amz-Acl", "public-read")
					w.wantStatus(200, "guest", "GET", "/bucket/o", "")
				}
			}
			w.ok("PUT", "/bucket/o", "new")
			w.wantObject("/bucket/o", "new")
		})
	}
}

// Whichever of the two requests overtakes the other, the archived null version has the new ACL.
func TestPutObjectAclWhileNullVersionIsArchived(t *testing.T) {
	for _, overtaken := range []string{"ACL change", "upload"} {
		t.Run(overtaken, func(t *testing.T) {
			w := newS3ACLWorld(t)
			w.ok("PUT", "/bucket", "")
			w.ok("PUT", "/bucket/o", "null", "X-Amz-Acl", "public-read")
			w.ok("PUT", "/bucket?versioning", enabled)
			w.clock.Advance(time.Second)
			requests := []func(){
				func() { w.ok("PUT", "/bucket/o?acl", "", "X-Amz-Acl", "private") },
				func() { w.ok("PUT", "/bucket/o", "version") },
			}
			if overtaken == "upload" {
				slices.Reverse(requests)
			}
			w.before = func(r *web.Request) {
				if r.Method == "PUT" {
					w.before = nil
					requests[1]()
				}
			}
			requests[0]()
			w.wantObject("/bucket/o", "version")
			w.wantObject("/bucket/o?versionId=null", "null")
			w.wantStatus(403, "guest", "GET", "/bucket/o?versionId=null", "")
		})
	}
}

func TestPutObjectAclWinsOverSecondCopyOfNullVersion(t *testing.T) {
	w := newS3ACLWorld(t)
	w.ok("PUT", "/bucket", "")
	w.ok("PUT", "/bucket/o", "null", "X-Amz-Acl", "public-read")
	w.ok("PUT", "/bucket?versioning", enabled)
	w.fails("BadDigest", "PUT", "/bucket/o", "version", "Content-Md5", "1B2M2Y8AsgTpgAmY7PhCfg==") // it leaves the first copy
	w.clock.Advance(time.Second)
	var stamps []swift.Timestamp // of the refused copy, the second copy, the version and its link
	w.before = func(r *web.Request) {
		if at, err := swift.ParseTimestamp(r.Header.Get("X-Timestamp")); err == nil && r.Method == "PUT" {
			stamps = append(stamps, at)
		}
	}
	w.ok("PUT", "/bucket/o", "version")
	if len(stamps) != 4 || !stamps[1].After(stamps[0]) || !versioning.RewriteTimestamp(stamps[0], w.clock.Now()).After(stamps[1]) {
		t.Errorf("the second of the timestamps %v must win over the first, and lose to a rewrite of the first", stamps)
	}
}

func TestPutObjectAclChangesCopyThatFailedUploadHasArchived(t *testing.T) {
	w := newS3ACLWorld(t)
	w.ok("PUT", "/bucket", "")
	w.ok("PUT", "/bucket/o", "null", "X-Amz-Acl", "public-read")
	w.ok("PUT", "/bucket?versioning", enabled)
	w.fails("BadDigest", "PUT", "/bucket/o", "version", "Content-Md5", "1B2M2Y8AsgTpgAmY7PhCfg==")
	w.clock.Advance(time.Second)
	w.ok("PUT", "/bucket/o?acl", "", "X-Amz-Acl", "private")
	const versions = "\x00versions\x00bucket"
	names := w.Names(versions)
	if len(names) != 1 {
		t.Fatalf("the archived copies are %q", names)
	}
	if stored, _ := w.Object(versions + "/" + names[0]); strings.Contains(stored.Header.Get(objectGrants), "AllUsers") {
		t.Errorf("the archived copy has the grants %s", stored.Header.Get(objectGrants))
	}
}

func TestPutObjectAclOfMultipartVersionKeepsNullVersion(t *testing.T) {
	w := newS3ACLWorld(t)
	w.ok("PUT", "/bucket", "")
	w.ok("PUT", "/bucket/o", "null")
	w.ok("PUT", "/bucket?versioning", enabled)
	w.uploadOnePart("tester", "/bucket/o")
	w.ok("PUT", "/bucket?versioning", strings.Replace(enabled, "Enabled", "Suspended", 1))
	w.ok("PUT", "/bucket/o?acl", "", "X-Amz-Acl", "public-read")
	w.wantObject("/bucket/o?versionId=null", "null")
}
