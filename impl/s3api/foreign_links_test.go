package s3api

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/middleware/dlo"
	"apus/impl/middleware/filtertest"
	"apus/impl/swift/acl"
	"apus/impl/web"
)

const enableVersioning = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"

// newLinkWorld has a user who is limited to the bucket, in which everyone may read the keys target and link.
func newLinkWorld(t *testing.T, versioned bool) *world {
	conf := strings.Replace(users, "[filter:s3api]", "user_test_limited = testing .bucket=bucket http://localhost/v1/a\n[filter:s3api]", 1)
	w := newWorldWithAuth(t, conf+"s3_acl = yes", behindAuth(dlo.New))
	w.ok("PUT", "/bucket", "")
	w.ok("PUT", "/bucket/target", "secret", "X-Amz-Acl", "public-read")
	w.nativePut("tester", "bucket/source", "", "X-Symlink-Target", "bucket/target")
	if versioned {
		w.ok("PUT", "/bucket?versioning", enableVersioning)
	}
	w.ok("PUT", "/bucket/link", "", "X-Amz-Acl", "public-read")
	return w
}

// putPublicManifest stores a static large object with the grants that a ranged copy of a public object gives it.
func (w *world) putPublicManifest(user, key, segment string) int {
	public, _ := w.Object("bucket/target")
	return w.nativePut(user, "bucket/"+key+"?multipart-manifest=put", `[{"path":"bucket/`+segment+`"}]`, objectGrants, public.Header.Get(objectGrants))
}

// linkWrites are the requests by which a user makes bucket/link lead to bucket/target. They return their status.
var linkWrites = map[string]func(w *world, user string) int{
	"symlink": func(w *world, user string) int {
		return w.nativePut(user, "bucket/link", "", "X-Symlink-Target", "bucket/target")
	},
	"copy of a symlink": func(w *world, user string) int {
		return w.nativePut(user, "bucket/link?symlink=get", "", "X-Copy-From", "bucket/source")
	},
	"static large object": func(w *world, user string) int { return w.putPublicManifest(user, "link", "target") },
	"manifest by POST": func(w *world, user string) int {
		return w.native(user, "POST", "/v1/a/bucket/link", "X-Object-Manifest", "bucket/target")
	},
	"manifest by a copy": func(w *world, user string) int {
		return w.nativePut(user, "bucket/link", "", "X-Copy-From", "bucket/link", "X-Object-Manifest", "bucket/target")
	},
}

func TestGrantsExtendOnlyThroughLinksOfTheOwner(t *testing.T) {
	for name, write := range linkWrites {
		for user, want := range map[string]int{"tester": http.StatusOK, "limited": http.StatusForbidden} {
			for _, versioned := range []bool{false, true} {
				t.Run(fmt.Sprint(name, "/", user, "/", versioned), func(t *testing.T) {
					w := newLinkWorld(t, versioned)
					require.Less(t, write(w, user), 300)
					w.wantStatus(want, "guest", "GET", "/bucket/link", "")
					w.wantStatus(http.StatusOK, "tester", "GET", "/bucket/link", "")

					// The mark survives what stores the link again.
					if strings.HasPrefix(name, "manifest") { // a symlink has neither tags nor grants
						w.ok("PUT", "/bucket/link?tagging", "<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>")
						w.ok("PUT", "/bucket/link?acl", "", "X-Amz-Acl", "public-read")
						require.Equal(t, 202, linkWrites["manifest by POST"](w, "tester"))
						require.Equal(t, 201, w.nativePut("tester", "bucket/link?multipart-manifest=get", "", "X-Copy-From", "bucket/link", "X-Fresh-Metadata", "true"))
						w.wantStatus(want, "guest", "GET", "/bucket/link", "")
					}
					w.ok("PUT", "/bucket?versioning", enableVersioning)
					newer := w.as("tester", "PUT", "/bucket/link", "newer").Header.Get("X-Amz-Version-Id")
					w.ok("DELETE", "/bucket/link?versionId="+newer, "")
					w.wantStatus(want, "guest", "GET", "/bucket/link", "")

					// It concerns only its own link.
					require.Less(t, linkWrites["symlink"](w, "tester"), 300)
					w.wantStatus(http.StatusOK, "guest", "GET", "/bucket/link", "")
				})
			}
		}
	}
}

// The bucket has lost every trace of its write ACL when the link is stored, as if it had been deleted and created again.
func TestLinkOutlastsTheSettingsOfItsBucket(t *testing.T) {
	for name, write := range linkWrites {
		t.Run(name, func(t *testing.T) {
			w := newLinkWorld(t, false)
			w.Set("bucket", "X-Container-Read", "test:guest", "X-Container-Write", "test:guest")
			require.Less(t, write(w, "guest"), 300)
			w.Set("bucket", "X-Container-Read", "", "X-Container-Write", "", acl.HadWritersHeader, "")
			w.wantStatus(http.StatusForbidden, "guest", "GET", "/bucket/link", "")
		})
	}
}

func TestGrantsDoNotExtendThroughSyncedLink(t *testing.T) {
	w := newLinkWorld(t, false)
	req := filtertest.Request("PUT", "/v1/a/bucket/link", "X-Symlink-Target", "bucket/target", "Content-Length", "0")
	req.AuthorizeOverride, req.Verbatim = true, true
	require.Equal(t, http.StatusCreated, filtertest.Do(w.h, req).Status)
	w.wantStatus(http.StatusForbidden, "guest", "GET", "/bucket/link", "")
}

func TestOwnerReplacesManifestOfAnotherUser(t *testing.T) {
	for _, versioned := range []bool{false, true} {
		w := newLinkWorld(t, versioned)
		require.Equal(t, 202, w.native("limited", "POST", "/v1/a/bucket/link", "X-Object-Manifest", "bucket/t"))
		w.Fail = func(r *web.Request) int {
			if r.Method == http.MethodHead && strings.HasSuffix(r.Path, "/link") {
				return http.StatusServiceUnavailable
			}
			return 0
		}
		require.Equal(t, 503, linkWrites["manifest by POST"](w, "tester"))
		w.Fail = nil
		require.Equal(t, 202, linkWrites["manifest by POST"](w, "tester"))
		w.wantStatus(http.StatusOK, "guest", "GET", "/bucket/link", "")
	}
}

func TestGrantsDoNotExtendThroughNestedManifestOfAnotherUser(t *testing.T) {
	for user, readable := range map[string]bool{"tester": true, "limited": false} {
		w := newLinkWorld(t, false)
		require.Equal(t, 201, w.putPublicManifest(user, "nested", "target"))
		require.Equal(t, 201, w.putPublicManifest("tester", "link", "nested"))
		require.Equal(t, readable, w.as("guest", "GET", "/bucket/link", "").Body == "secret", user)
	}
}

func TestPolicyExtendsOnlyToTheSegmentsOfAnotherUsersLink(t *testing.T) {
	byTag := keyRule("Allow", "GetObject", "link") + "," + rule("Allow", "GetObject", condition(`"Null":{"s3:ExistingObjectTag/secret":"true"}`))
	for name, write := range linkWrites {
		w := newLinkWorld(t, false)
		require.Less(t, write(w, "limited"), 300)
		for _, policy := range []string{keyRule("Allow", "GetObject", "link"), byTag} {
			w.putPolicy(policy)
			w.wantStatus(http.StatusForbidden, "guest", "GET", "/bucket/link", "")
		}
		w.putPolicy(rule("Allow", "GetObject") + "," + keyRule("Allow", "*", "link"))
		if name == "static large object" {
			w.wantStatus(http.StatusOK, "guest", "GET", "/bucket/link", "")
		} else if name == "symlink" {
			w.wantStatus(http.StatusForbidden, "guest", "GET", "/bucket/link?acl", "")
			w.wantStatus(http.StatusForbidden, "guest", "GET", "/bucket/link?tagging", "")
		}
	}
}

func TestCopyOfForeignLargeObjectIsNoLink(t *testing.T) {
	w := newLinkWorld(t, false)
	require.Equal(t, 201, w.putPublicManifest("limited", "large", "target"))
	require.Equal(t, 201, w.nativePut("tester", "bucket/link", "", "X-Copy-From", "bucket/large"))
	require.Equal(t, 202, linkWrites["manifest by POST"](w, "tester"))
	w.wantStatus(http.StatusOK, "guest", "GET", "/bucket/link", "")
}

// Python Swift has stored the archived link, which therefore has no mark.
func TestGrantsDoNotExtendThroughRestoredLink(t *testing.T) {
	w := newLinkWorld(t, false)
	w.ok("PUT", "/archive", "")
	archived := filtertest.Request("PUT", "/v1/a/archive/004link/1700000000.00000", "X-Object-Sysmeta-Symlink-Target", "bucket/target")
	require.Equal(t, http.StatusCreated, filtertest.Do(w.Store, archived).Status)
	w.Set("bucket", "X-Versions-Location", "archive")
	require.Equal(t, http.StatusNoContent, w.native("tester", "DELETE", "/v1/a/bucket/link"))
	w.Set("bucket", "X-Versions-Location", "")
	w.wantStatus(http.StatusOK, "tester", "GET", "/bucket/link", "")
	w.wantStatus(http.StatusForbidden, "guest", "GET", "/bucket/link", "")
}
