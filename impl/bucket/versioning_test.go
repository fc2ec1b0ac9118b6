package bucket_test

import (
	"context"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/middleware/filtertest"
	"apus/impl/policy"
	"apus/impl/swift"
	"apus/impl/web"
)

// withPolicies makes the store treat storage policies as a proxy does.
func (w *fixture) withPolicies(ctx context.Context, req *web.Request) *web.Response {
	_, p, _ := req.Swift()
	have, requested := w.Container(p.Container), req.Header.Get("X-Storage-Policy")
	if req.Method == "PUT" && p.IsContainer() && have != nil && requested != "" && requested != have.Get("X-Storage-Policy") {
		return web.NewResponse(http.StatusConflict)
	}
	resp := w.Store.Serve(ctx, req)
	if resp.Header.Get("X-Storage-Policy") == "strong" {
		resp.Header.Set(swift.BackendStoragePolicyIndex, "1")
	}
	return resp
}

func TestLeftoverVersionsContainerInOtherPolicy(t *testing.T) {
	const leftover = "\x00versions\x00new"
	filtertest.TrackBodies(t)
	for _, c := range []struct {
		method, policy string
		occupied       bool
		status         int
		want           string
	}{
		{"POST", "strong", false, 201, "strong"},
		{"PUT", "strong", false, 201, "strong"},
		{"POST", "strong", true, 409, "gold"},
		{"POST", "silver", false, 201, "gold"},
	} {
		w := newUntrackedFixture(t)
		var err error
		w.policies, err = policy.NewSet([]policy.Policy{{Name: "gold", Default: true}, {Index: 1, Name: "strong", Strong: true}, {Index: 2, Name: "silver"}})
		require.NoError(t, err)
		w.build(filtertest.NewClock(1_000_001_000), web.HandlerFunc(w.withPolicies))
		filtertest.Do(w.Store, request("PUT", leftover, "", swift.BackendAllowReservedNames, "true", "X-Storage-Policy", "gold"))
		if c.occupied {
			filtertest.Do(w.Store, request("PUT", leftover+"/\x00o\x001", "x", swift.BackendAllowReservedNames, "true"))
		}
		if c.method == "POST" {
			w.do(201, "PUT", "new", "", "X-Storage-Policy", c.policy)
		}
		w.do(c.status, c.method, "new", "", "X-Versions-Enabled", "true", "X-Storage-Policy", c.policy)
		require.Equal(t, c.want, w.Container(leftover).Get("X-Storage-Policy"), c)
	}
}

// The container is on a minority of nodes, which accepts the setting although the POST gets 404.
func TestVersionsContainerOutlivesPostToMinority(t *testing.T) {
	w := newFixture(t)
	deletes := 0
	w.Fail = func(req *web.Request) int {
		if req.Method == http.MethodDelete {
			deletes++
		}
		return map[string]int{http.MethodPost: 404}[req.Method]
	}
	w.do(404, "POST", "other", "", "X-Versions-Enabled", "true")
	if deletes != 0 {
		t.Error("the versions container of an existing container was deleted")
	}
	w.do(404, "POST", "missing", "", "X-Versions-Enabled", "true")
	if deletes != 1 {
		t.Error("the versions container of a missing container was not deleted")
	}
}
