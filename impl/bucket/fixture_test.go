package bucket_test

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"apus/impl/bucket"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/middleware"
	"apus/impl/middleware/filtertest"
	"apus/impl/middleware/symlink"
	"apus/impl/policy"
	"apus/impl/swift"
	"apus/impl/versioning/archivetest"
	"apus/impl/web"
)

const hidden = "\x00versions\x00c"

// fixture is a container c with versioning enabled, and a container other without.
type fixture struct {
	*archivetest.Store
	t *testing.T
	h web.Handler

	policies *policy.Set // nil for the default
}

// newFixture returns a fixture and enables body tracking.
func newFixture(t *testing.T) *fixture {
	t.Helper()
	filtertest.TrackBodies(t)
	return newUntrackedFixture(t)
}

func newUntrackedFixture(t *testing.T) *fixture {
	t.Helper()
	clock := filtertest.NewClock(1_000_000_000)
	w := &fixture{Store: archivetest.New(clock, "c", "other"), t: t}
	w.build(clock, w.Store)
	w.do(201, "POST", "c", "", "X-Versions-Enabled", "true")
	return w
}

// build puts the bucket, versioning and symlink filters in front of a store.
func (w *fixture) build(clock *filtertest.Clock, store web.Handler) {
	w.t.Helper()
	env := &middleware.Env{
		Host:  &host.Host{Clock: clock},
		Swift: &config.Swift{Limits: swift.DefaultLimits(), Policies: cmp.Or(w.policies, policy.Default())},
	}
	links, _ := filtertest.Filter(w.t, symlink.New, env.Host, "", nil)
	w.h = bucket.NewWithVersioning(env)(links(store))
}

func request(method, path, body string, header ...string) *web.Request {
	req := filtertest.Request(method, "/v1/a/"+path, header...)
	if method == http.MethodPut {
		req.Body, req.ContentLength = strings.NewReader(body), int64(len(body))
		req.Header.Set("Content-Length", fmt.Sprint(len(body)))
	}
	return req
}

// s3Request is a request with the settings of the s3api filter.
func s3Request(method, path, body string, header ...string) *web.Request {
	req := request(method, path, body, header...)
	req.Meta.S3Versioning, req.Meta.StrictContainers = true, true
	return req
}

// do sends a request with a body and expects the status.
func (w *fixture) do(status int, method, path, body string, header ...string) {
	w.t.Helper()
	if got := filtertest.Do(w.h, request(method, path, body, header...)); got.Status != status {
		w.t.Errorf("%s %s: %d %q, want %d", method, path, got.Status, got.Body, status)
	}
}
