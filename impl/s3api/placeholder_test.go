package s3api

import (
	"context"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/middleware"
	"apus/impl/middleware/filtertest"
	"apus/impl/middleware/tempauth"
	"apus/impl/swift"
	"apus/impl/web"
	"apus/sim/keystone"
)

// Users may choose their access keys, so a key can be the name of another account.
func TestAccountNamedLikeAccessKeyIsNotReplaced(t *testing.T) {
	check := func(t *testing.T, w *world) {
		client := filtertest.Request("GET", "/bucket")
		client.Host, w.signer.Now = "localhost", w.clock.Now()
		w.signer.Sign(client)
		filtertest.Do(w.h, client)
		require.NotEmpty(t, client.Proof.Account)

		other := "/v1/" + client.Proof.AccessKey + "/bucket"
		for _, r := range []*web.Request{client.Sub("HEAD", other, source), client.PreAuthorized("HEAD", other, source)} {
			filtertest.Do(w.h, r)
			require.Equal(t, other, r.Path)
		}
		w.before = func(r *web.Request) { require.Equal(t, other, r.Path) }
		info.RefreshContainer(t.Context(), w.h, client, client.Proof.AccessKey, "bucket")
		w.before = nil
	}
	withKeystone(t, "admin", "", "", func(t *testing.T, c *cloud) { check(t, c.world) })
	check(t, newWorldWithAuth(t, "[filter:auth]\nuser_test_tester = testing .admin", tempauth.New))
}

// Filters between s3api and the auth filter, such as ratelimit, must see the real account.
func TestOnlyAuthenticationUsesPlaceholder(t *testing.T) {
	w := newWorldWithAuth(t, "", func(*middleware.Env, *config.Section) (web.Filter, error) {
		return func(next web.Handler) web.Handler {
			return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
				if swiftPath(req).Account == req.Proof.AccessKey {
					require.Equal(t, "TEST", req.Method)
				}
				return ownerAuth{next}.Serve(ctx, req)
			})
		}, nil
	})
	for _, r := range [][2]string{{"GET", "/"}, {"PUT", "/new"}, {"PUT", "/new/o"}, {"GET", "/new?uploads"}} {
		w.ok(r[0], r[1], "")
	}
}

func TestOwnershipIsDecidedForResolvedAccount(t *testing.T) {
	var decided []string
	auth := web.HandlerFunc(func(_ context.Context, req *web.Request) *web.Response {
		req.Proof.Account = "a"
		req.Authorize = func(_ context.Context, r *web.Request) *web.Response {
			decided = append(decided, swiftPath(r).Account)
			return nil
		}
		return web.NewResponse(http.StatusServiceUnavailable)
	})
	s3, _ := filtertest.Filter(t, New, &host.Host{Clock: filtertest.NewClock(0)}, "", nil)
	filtertest.Do(s3(auth), filtertest.Request("GET", "/bucket?AWSAccessKeyId=other&Expires=60&Signature=s"))
	require.Equal(t, []string{"a"}, decided)
}

// If keystoneauth cannot read the account, it does not name the user.
func TestAccessKeyIsNotNameOfKeystoneUser(t *testing.T) {
	withKeystone(t, "admin", "", "", func(t *testing.T, c *cloud) {
		bob := c.add(keystone.User{Name: "bob", Project: "shop"})
		c.putPolicy(`{"Effect":"Allow","Principal":{"AWS":"` + bob.key + `"},"Action":"s3:GetObject","Resource":"arn:aws:s3:::bucket/*"}`)
		pipeline, account := c.h, swift.Path{Account: "AUTH_" + c.alice.ProjectID}
		c.h = web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
			info.Container(ctx, pipeline, req, account.Account, "bucket") // only the container is cached
			info.Clear(ctx, req, account)
			c.failAccountOnce = true
			return pipeline.Serve(ctx, req)
		})
		c.expect(503, bob, "GET", "/bucket/o", "")
	})
}
