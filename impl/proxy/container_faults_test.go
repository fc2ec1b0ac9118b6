package proxy_test

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/web"
)

// The container is gone although a quorum has responded with 409.
func TestDeleteThatTookEffectIsNoConflict(t *testing.T) {
	a := start(t)
	rs := a.container(t, "/c")
	f := func(server string, req *web.Request) *web.Response {
		if req.Method != "DELETE" || server == rs[0].server {
			return nil
		}
		a.servers[server].Serve(context.Background(), req).Discard()
		return web.NewResponse(409)
	}
	a.intercept.Store(&f)
	require.Equal(t, 204, a.do(t, "DELETE", "/c", nil, strict...).status)
}

func TestBucketSettingsNeverReachHandoff(t *testing.T) {
	a := start(t)
	rs := a.container(t, "/c")
	rs[3].write(t, "PUT", "", 1)
	var reached atomic.Bool
	f := func(server string, req *web.Request) *web.Response {
		reached.CompareAndSwap(false, req.Method == "POST" && server == rs[3].server)
		if server == rs[0].server {
			return web.NewResponse(503)
		}
		return nil
	}
	a.intercept.Store(&f)
	require.Equal(t, 204, a.do(t, "POST", "/c", nil, append([]string{"X-Container-Meta-A", "b"}, strict...)...).status)
	require.False(t, reached.Load())
}

// A row keeps the container alive on the one replica that has missed its deletion.
func TestSettingThatOnlyAMinorityHasStoredIsNotRefused(t *testing.T) {
	a := start(t)
	rs := a.replicas(t, "/c")
	require.Equal(t, 204, a.do(t, "POST", "", nil).status)
	rs[0].write(t, "PUT", "", 1)
	rs[1].write(t, "PUT", "", 1)
	rs[0].write(t, "PUT", "/o", 2)
	rs[1].write(t, "DELETE", "", 3)
	require.Equal(t, 503, a.do(t, "POST", "/c", nil, append([]string{"X-Container-Meta-A", "b"}, strict...)...).status)
}

// Two replicas get the POST before the container is created, and the third after that.
func TestSettingThatOverlapsCreationIsNotRefused(t *testing.T) {
	a := start(t)
	rs := a.container(t, "/c")
	f := func(server string, req *web.Request) *web.Response {
		if req.Method == "POST" && server != rs[0].server {
			return web.NewResponse(404)
		}
		return nil
	}
	a.intercept.Store(&f)
	require.Equal(t, 503, a.do(t, "POST", "/c", nil, append([]string{"X-Container-Meta-A", "b"}, strict...)...).status)
}

func TestListingWithUnknownACLIsUnavailable(t *testing.T) {
	for _, down := range []string{"account HEAD", "container GET", "container HEAD"} {
		a := start(t)
		a.container(t, "/c", "X-Container-Read", "guest")
		f := func(server string, req *web.Request) *web.Response {
			if strings.TrimRight(server, "0123456789")+" "+req.Method == down {
				return web.NewResponse(503)
			}
			return nil
		}
		a.intercept.Store(&f)
		req := web.NewRequest("GET", "/v1/AUTH_test/c")
		req.Authorize = func(_ context.Context, r *web.Request) *web.Response {
			if r.ACL != "guest" {
				return web.NewResponse(403)
			}
			return nil
		}
		resp := a.proxy.Serve(t.Context(), req)
		resp.Discard()
		assert.Equal(t, 503, resp.Status, down)
	}
}

// The first lookup after the account's creation still gets 404, as from a concurrent request's cache entry.
func TestFirstContainerSurvivesAStaleAccountLookup(t *testing.T) {
	a := start(t)
	var created atomic.Bool
	var refused sync.Map
	f := func(server string, req *web.Request) *web.Response {
		switch {
		case !strings.HasPrefix(server, "account"):
		case req.Method == "PUT":
			created.Store(true)
		case created.Load():
			if _, again := refused.LoadOrStore(server, true); !again {
				return web.NewResponse(404)
			}
		}
		return nil
	}
	a.intercept.Store(&f)
	require.Equal(t, 201, a.do(t, "PUT", "/c", nil).status)
}
