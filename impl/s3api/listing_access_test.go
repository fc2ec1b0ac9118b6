package s3api

import (
	"testing"

	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/middleware/dlo"
	"apus/impl/middleware/filtertest"
	"apus/impl/middleware/staticweb"
	"apus/impl/web"
)

// behindAuth returns anySignature followed by another filter.
func behindAuth(other middleware.Constructor) middleware.Constructor {
	return func(env *middleware.Env, opts *config.Section) (web.Filter, error) {
		auth, err := anySignature(env, opts)
		if err != nil {
			return nil, err
		}
		f, err := other(env, opts)
		return func(next web.Handler) web.Handler { return auth(f(next)) }, err
	}
}

func TestWebSiteObeysBucketPolicy(t *testing.T) {
	filtertest.TrackBodies(t)
	const directory = `{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::bucket/d/"}`
	for _, acl := range []string{"no", "yes"} {
		w := newWorldWithAuth(t, users+"s3_acl = "+acl, behindAuth(staticweb.New))
		w.ok("PUT", "/bucket", "")
		w.ok("PUT", "/bucket/d/", "", "Content-Type", "application/directory")
		w.ok("PUT", "/bucket/d/private", "data")
		w.Set("bucket", "X-Container-Meta-Web-Listings", "true")
		w.putPolicy(rule("Allow", "GetObject"))
		w.wantStatus(403, "", "GET", "/bucket/d/", "")
		w.Set("bucket", "X-Container-Meta-Web-Index", "private")
		if acl == "yes" {
			w.wantStatus(200, "", "GET", "/bucket/d/", "")
		}
		w.putPolicy(directory)
		w.wantStatus(403, "", "GET", "/bucket/d/", "")
	}
}

func TestUnsignedRequestIsNotRedirectedByWebSite(t *testing.T) {
	filtertest.TrackBodies(t)
	w := newWorldWithAuth(t, users, behindAuth(staticweb.New))
	w.ok("PUT", "/bucket", "")
	w.ok("PUT", "/bucket/d/index", "data")
	w.Set("bucket", "X-Container-Meta-Web-Index", "index")
	w.putPolicy(`{"Effect":"Allow","Principal":"*","Action":"s3:*","Resource":["arn:aws:s3:::bucket","arn:aws:s3:::bucket/*"]}`)
	w.Set("bucket", "X-Container-Read", ".r:*,.rlistings")
	w.wantStatus(200, "", "GET", "/bucket", "")
	w.wantStatus(200, "", "HEAD", "/bucket", "")
	w.wantStatus(404, "", "GET", "/bucket/d", "")
}

func TestDynamicLargeObjectListsNoOtherKeys(t *testing.T) {
	filtertest.TrackBodies(t)
	w := newWorldWithAuth(t, users, behindAuth(dlo.New))
	w.ok("PUT", "/bucket", "")
	w.ok("PUT", "/bucket/private", "data")
	w.putPolicy(rule("Allow", "GetObject"))
	w.before = func(r *web.Request) {
		if r.Method == "PUT" {
			r.Header.Set("X-Object-Manifest", "bucket/p")
		}
	}
	w.ok("PUT", "/bucket/o", "")
	w.wantStatus(200, "tester", "HEAD", "/bucket/o", "")
	w.wantStatus(403, "guest", "HEAD", "/bucket/o", "")
}

// With s3_acl, a grant on a large object or symlink extends to the keys behind it. A policy does not.
func TestPolicyDoesNotExtendToOtherKeys(t *testing.T) {
	filtertest.TrackBodies(t)
	const allow = `{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::bucket/o"}`
	for header, target := range map[string]string{"X-Object-Manifest": "bucket/p", "X-Object-Sysmeta-Symlink-Target": "bucket/private"} {
		for acl, want := range map[string]int{"private": 403, "public-read": 200} {
			w := newWorldWithAuth(t, users+"s3_acl = yes", behindAuth(dlo.New))
			w.ok("PUT", "/bucket", "")
			w.ok("PUT", "/drop", "", "X-Amz-Acl", "public-read-write")
			w.ok("PUT", "/bucket/private", "data")
			if header != "X-Object-Manifest" { // a symlink has the grants of its target
				w.ok("PUT", "/bucket/private", "data", "X-Amz-Acl", acl)
			}
			w.ok("PUT", "/bucket/o", "", "X-Amz-Acl", acl)
			o, _ := w.Object("bucket/o")
			o.Header.Set(header, target)
			w.putPolicy(allow)
			w.wantStatus(200, "tester", "GET", "/bucket/o", "")
			w.wantStatus(want, "guest", "HEAD", "/bucket/o", "")
			w.wantStatus(want, "guest", "GET", "/bucket/o", "")
			w.wantStatus(want, "guest", "PUT", "/drop/copy", "", copySource, "/bucket/o")
		}
	}
}

func TestPolicyDoesNotExtendToContainerWithSimilarName(t *testing.T) {
	w := newWorldWithAuth(t, users, behindAuth(dlo.New))
	w.ok("PUT", "/bucket", "")
	w.ok("PUT", "/bucket/o", "")
	for _, path := range []string{"/v1/a/bucket+segments2", "/v1/a/bucket+segments2/o"} {
		filtertest.Do(w.Store, filtertest.Request("PUT", path))
	}
	o, _ := w.Object("bucket/o")
	o.Header.Set("X-Object-Sysmeta-Symlink-Target", "bucket%2Bsegments2/o")
	w.putPolicy(rule("Allow", "GetObject"))
	w.wantStatus(200, "tester", "GET", "/bucket/o", "")
	w.wantStatus(403, "guest", "GET", "/bucket/o", "")
}

func TestPolicyAllowsVersionedSymlinkTarget(t *testing.T) {
	filtertest.TrackBodies(t)
	w := newWorldWithAuth(t, users+"s3_acl = yes", anySignature)
	w.ok("PUT", "/bucket", "")
	w.ok("PUT", "/bucket/o", "")
	w.ok("PUT", "/bucket?versioning", enabled)
	w.ok("PUT", "/bucket/target", "data")
	o, _ := w.Object("bucket/o")
	o.Header.Set("X-Object-Sysmeta-Symlink-Target", "bucket/target")
	w.putPolicy(rule("Allow", "GetObject"))
	if got := w.as("guest", "GET", "/bucket/o", ""); got.Body != "data" {
		t.Errorf("GET: %d %s", got.Status, got.Body)
	}
}

func TestCopyOfSymlinkUsesSourcePolicy(t *testing.T) {
	filtertest.TrackBodies(t)
	w := newWorldWithAuth(t, users+"s3_acl = yes", anySignature)
	w.ok("PUT", "/bucket", "")
	w.ok("PUT", "/drop", "", "X-Amz-Acl", "public-read-write")
	w.ok("PUT", "/bucket/o", "")
	w.ok("PUT", "/bucket/target", "data")
	o, _ := w.Object("bucket/o")
	o.Header.Set("X-Object-Sysmeta-Symlink-Target", "bucket/target")
	w.putPolicy(rule("Allow", "GetObject"))
	w.wantStatus(200, "guest", "PUT", "/drop/copy", "", copySource, "/bucket/o")
}

func TestTagLookupDoesNotEvaluatePolicy(t *testing.T) {
	filtertest.TrackBodies(t)
	w := newWorldWithAuth(t, users+"s3_acl = yes", anySignature)
	w.ok("PUT", "/bucket", "")
	for _, link := range [][2]string{{"o", "t1"}, {"t1", "t2"}, {"t2", "t1"}} {
		w.ok("PUT", "/bucket/"+link[0], "")
		o, _ := w.Object("bucket/" + link[0])
		o.Header.Set("X-Object-Sysmeta-Symlink-Target", "bucket/"+link[1])
	}
	const allow = `{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::bucket/`
	w.putPolicy(allow + `o"},` + allow + `t*","Condition":{"StringEquals":{"s3:ExistingObjectTag/a":"b"}}}`)
	const limit = 100
	requests := 0
	w.Fail = func(*web.Request) int {
		if requests++; requests > limit {
			return 503
		}
		return 0
	}
	if got := w.as("guest", "GET", "/bucket/o", ""); got.Status/100 != 4 || requests > limit {
		t.Errorf("GET: %d after %d storage requests", got.Status, requests)
	}
}

func TestDeletingADynamicLargeObjectNeedsNoListing(t *testing.T) {
	filtertest.TrackBodies(t)
	w := newWorldWithAuth(t, users, behindAuth(dlo.New))
	w.ok("PUT", "/bucket", "")
	if got := w.nativePut("tester", "bucket/large", "", "X-Object-Manifest", "bucket/d/"); got != 201 {
		t.Fatalf("the upload of the manifest got %d", got)
	}
	w.putPolicy(rule("Allow", "DeleteObject"), rule("Deny", "ListBucket"))
	w.wantStatus(204, "guest", "DELETE", "/bucket/large", "")
	w.expectNative(404, "tester", "HEAD", "bucket/large")
}
