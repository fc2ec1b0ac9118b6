package s3api

import (
	"strings"
	"testing"

	"apus/impl/middleware/filtertest"
	"apus/impl/swift/acl"
	"apus/impl/web"
)

func blockDocument(on ...string) string {
	text := "<PublicAccessBlockConfiguration>"
	for _, name := range on {
		text += "<" + name + ">true</" + name + ">"
	}
	return text + "</PublicAccessBlockConfiguration>"
}

func TestPublicAccessBlock(t *testing.T) {
	w := newWorld(t, "", "bucket")
	const path, readers = "/bucket?publicAccessBlock", "X-Container-Read"
	w.fails("NoSuchPublicAccessBlockConfiguration", "GET", path, "")
	w.Set("bucket", readers, "friend:joe")
	w.ok("PUT", "/bucket?acl", "", "X-Amz-Acl", "public-read")
	w.ok("PUT", path, blockDocument(ignoreACLs))
	if got := w.Container("bucket").Get(readers); got != "" {
		t.Errorf("public readers are not ignored: %q", got)
	}
	if got := w.ok("GET", "/bucket?acl", "").Body; !strings.Contains(got, "AllUsers") {
		t.Errorf("the ACL that is ignored is not shown: %s", got)
	}
	w.ok("PUT", "/bucket?acl", "", "X-Amz-Acl", "public-read")
	if got := w.Container("bucket").Get(readers); got != "" {
		t.Errorf("new public readers are not ignored: %q", got)
	}
	native := func() int {
		return filtertest.Do(w.h, filtertest.Request("POST", "/v1/a/bucket", readers, ".r:*")).Status
	}
	if got := native(); got != 403 {
		t.Errorf("Swift's API makes the bucket public: %d", got)
	}
	w.ok("PUT", path, blockDocument(blockACLs))
	if got := w.Container("bucket").Get(readers); got != publicRead {
		t.Errorf("the readers were not restored: %q", got)
	}
	w.fails("AccessDenied", "PUT", "/bucket?acl", "", "X-Amz-Acl", "public-read")
	w.fails("AccessDenied", "PUT", "/bucket/o", "x", "X-Amz-Acl", "public-read")
	w.fails("AccessDenied", "PUT", "/bucket?acl", `<AccessControlPolicy><Owner><ID>test:tester</ID></Owner><AccessControlList><Grant>`+
		`<Grantee xmlns:xsi="x" xsi:type="Group"><URI>http://acs.amazonaws.com/groups/global/AllUsers</URI></Grantee>`+
		`<Permission>READ</Permission></Grant></AccessControlList></AccessControlPolicy>`)
	w.ok("PUT", "/bucket?acl", "", "X-Amz-Acl", "private")
	if got := native(); got != 403 {
		t.Errorf("Swift's API makes the bucket public: %d", got)
	}
	w.ok("DELETE", path, "")
	w.fails("NoSuchPublicAccessBlockConfiguration", "GET", path, "")
	if got := native(); got/100 != 2 {
		t.Errorf("without a block: %d", got)
	}
	w.fails("MalformedXML", "PUT", path, blockDocument("Odd"))
}

func TestACLRevokedThroughSwiftIsNotRestored(t *testing.T) {
	for _, header := range [][]string{{"X-Container-Read", "friend:joe"}, {"X-Remove-Container-Read", "x"}} {
		t.Run(header[0], func(t *testing.T) {
			w := newWorld(t, "", "bucket")
			w.ok("PUT", "/bucket?acl", "", "X-Amz-Acl", "public-read")
			w.ok("PUT", "/bucket?publicAccessBlock", blockDocument(ignoreACLs))
			filtertest.Do(w.h, filtertest.Request("POST", "/v1/a/bucket", header...))
			w.ok("DELETE", "/bucket?publicAccessBlock", "")
			if got := w.Container("bucket").Get("X-Container-Read"); acl.IsPublic(got) {
				t.Errorf("after %s, the bucket is public again: %q", header[0], got)
			}
		})
	}
}

// An ignored ACL returns when the block is removed, so the bucket does not count as private.
func TestIgnoredACLIsNotPrivate(t *testing.T) {
	w := newWorld(t, "recreate_own_bucket = yes", "bucket")
	w.ok("PUT", "/bucket?acl", "", "X-Amz-Acl", "public-read")
	w.ok("PUT", "/bucket?publicAccessBlock", blockDocument(ignoreACLs))
	w.fails("InvalidBucketAclWithObjectOwnership", "PUT", "/bucket?ownershipControls", ownershipDocument(bucketOwnerEnforced))
	w.fails("BucketAlreadyOwnedByYou", "PUT", "/bucket", "", "X-Amz-Acl", "private")
}

// Whenever the block is removed, the bucket does not count as private.
func TestOwnershipSeesACLThatIsBeingRestored(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket?acl", "", "X-Amz-Acl", "public-read")
	for at := 0; w.before == nil; at++ {
		w.ok("PUT", "/bucket?publicAccessBlock", blockDocument(ignoreACLs))
		remaining := at
		w.before = func(*web.Request) {
			if remaining--; remaining < 0 {
				w.before = nil
				w.ok("DELETE", "/bucket?publicAccessBlock", "")
			}
		}
		w.fails("InvalidBucketAclWithObjectOwnership", "PUT", "/bucket?ownershipControls", ownershipDocument(bucketOwnerEnforced))
	}
}

// Writing an ACL back would undo a change that another client makes meanwhile.
func TestPublicAccessBlockLeavesPrivateACLAlone(t *testing.T) {
	w := newWorld(t, "", "bucket")
	const readers, unnormalized = "X-Container-Read", "friend:joe , friend:ann"
	w.Set("bucket", readers, unnormalized)
	w.ok("PUT", "/bucket?publicAccessBlock", blockDocument(ignoreACLs))
	w.ok("DELETE", "/bucket?publicAccessBlock", "")
	if got := w.Container("bucket").Get(readers); got != unnormalized {
		t.Errorf("the ACL was rewritten as %q", got)
	}
}

func TestSplitReaders(t *testing.T) {
	for list, want := range map[string][2]string{
		"": {"", ""}, ".r:*,.rlistings": {".r:*,.rlistings", ""}, "a:b,.r:*, c ,.r:-x": {".r:*,.r:-x", "a:b,c"}, ".": {"", "."},
	} {
		if public, private := splitReaders(list); public != want[0] || private != want[1] {
			t.Errorf("%s: %q %q", list, public, private)
		}
	}
}

func ownershipDocument(ownership string) string {
	return "<OwnershipControls><Rule><ObjectOwnership>" + ownership + "</ObjectOwnership></Rule></OwnershipControls>"
}

func TestOwnership(t *testing.T) {
	w := newWorld(t, "", "bucket")
	const path = "/bucket?ownershipControls"
	w.fails("OwnershipControlsNotFoundError", "GET", path, "")
	w.fails("NotImplemented", "PUT", path, ownershipDocument(objectWriterOwns))
	w.fails("MalformedXML", "PUT", path, ownershipDocument("Nobody"))
	w.ok("PUT", "/bucket?acl", "", "X-Amz-Acl", "public-read")
	w.fails("InvalidBucketAclWithObjectOwnership", "PUT", path, ownershipDocument(bucketOwnerEnforced))
	w.ok("PUT", "/bucket?acl", "", "X-Amz-Acl", "private")
	w.ok("PUT", path, ownershipDocument(bucketOwnerEnforced))
	if got := w.ok("GET", path, "").Body; !strings.Contains(got, bucketOwnerEnforced) {
		t.Error(got)
	}
	w.fails("AccessControlListNotSupported", "PUT", "/bucket?acl", "", "X-Amz-Acl", "private")
	w.fails("AccessControlListNotSupported", "PUT", "/bucket/o", "x", "X-Amz-Acl", "private")
	w.ok("PUT", "/bucket/o", "x", "X-Amz-Acl", ownerFullControlACL)
	w.ok("DELETE", path, "")
	w.ok("PUT", "/bucket/o", "x", "X-Amz-Acl", "private")

	w.fails("InvalidBucketAclWithObjectOwnership", "PUT", "/other", "", "X-Amz-Object-Ownership", bucketOwnerEnforced, "X-Amz-Acl", "public-read")
	w.ok("PUT", "/other", "", "X-Amz-Object-Ownership", bucketOwnerEnforced)
	w.fails("AccessControlListNotSupported", "PUT", "/other/o", "x", "X-Amz-Acl", "private")
}

// With s3_acl, the ownership setting decides whether the writer owns an object.
func TestOwnershipOfGrants(t *testing.T) {
	w := newWorld(t, "s3_acl = yes")
	w.ok("PUT", "/bucket", "")
	w.ok("PUT", "/bucket?acl", "", "X-Amz-Acl", "public-read-write")
	guest := func(path string, header ...string) string {
		me := w.signer.Key
		defer func() { w.signer.Key = me }()
		w.signer.Key = "test:guest"
		w.ok("PUT", path, "x", header...)
		o, _ := w.Object(strings.TrimPrefix(path, "/"))
		return o.Header.Get(objectGrants)
	}
	full := []string{"X-Amz-Acl", ownerFullControlACL}
	for _, c := range []struct {
		ownership, owner string
		header           []string
	}{
		{objectWriterOwns, "guest", nil}, {objectWriterOwns, "guest", full}, {bucketOwnerPreferred, "guest", nil}, {bucketOwnerPreferred, "tester", full},
	} {
		w.ok("PUT", "/bucket?ownershipControls", ownershipDocument(c.ownership))
		if got := guest("/bucket/o", c.header...); !strings.Contains(got, `"Owner":"test:`+c.owner) {
			t.Errorf("%s %v: %s", c.ownership, c.header, got)
		}
	}
	guest("/bucket/theirs")
	w.fails("AccessDenied", "GET", "/bucket/theirs", "")
	w.ok("PUT", "/bucket?acl", "", "X-Amz-Acl", "private")
	w.ok("PUT", "/bucket?ownershipControls", ownershipDocument(bucketOwnerEnforced))
	w.ok("GET", "/bucket/theirs", "")
}
