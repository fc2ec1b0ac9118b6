package s3api

import (
	"context"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"

	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/middleware/filtertest"
	"apus/impl/web"
)

// An auth filter before s3api sets its authorizer before the Gate hook exists.
func TestUnsignedRequestAfterAuthFilter(t *testing.T) {
	w := newSwiftACLWorld(t)
	for _, bucket := range []string{"links", "blocked"} {
		w.ok("PUT", "/"+bucket, "")
		w.ok("PUT", "/"+bucket+"/o", "data")
	}
	w.ok("PUT", "/links/link", "")
	link, _ := w.Object("links/link")
	link.Header.Set("X-Object-Sysmeta-Symlink-Target", "bucket/o")
	w.putPolicy(rule("Deny", "GetObject"))
	w.ok("PUT", "/blocked?publicAccessBlock",
		"<PublicAccessBlockConfiguration><IgnorePublicAcls>true</IgnorePublicAcls></PublicAccessBlockConfiguration>")
	for _, bucket := range []string{"bucket", "links", "blocked"} {
		w.Set(bucket, "X-Container-Read", ".r:*")
	}
	w.start(users, func(*middleware.Env, *config.Section) (web.Filter, error) {
		return func(next web.Handler) web.Handler { return next }, nil
	})
	for _, tt := range []struct {
		path string
		want int
	}{{"/links/o", 200}, {"/bucket/o", 403}, {"/links/link", 403}, {"/blocked/o", 403}} {
		req := filtertest.Request("GET", tt.path)
		req.Decide(func(_ context.Context, r *web.Request) *web.Response {
			if r.ACL == ".r:*" {
				return nil
			}
			return web.NewResponse(http.StatusForbidden)
		})
		assert.Equal(t, tt.want, filtertest.Do(w.h, req).Status, tt.path)
	}
}

func TestConditionKeysOfUnsignedRequest(t *testing.T) {
	w := newSwiftACLWorld(t)
	for _, key := range []string{"aws:PrincipalAccount", "aws:userid"} {
		for _, rules := range [][]string{
			{rule("Allow", "GetObject"), rule("Deny", "GetObject", condition(`"StringEquals":{"`+key+`":"anonymous"}`))},
			{rule("Allow", "GetObject"), rule("Deny", "GetObject", condition(`"Null":{"`+key+`":"true"}`))},
			{rule("Allow", "GetObject", condition(`"Null":{"`+key+`":"false"}`))},
		} {
			w.putPolicy(rules...)
			w.wantStatus(403, "", "GET", "/bucket/o", "")
			w.wantStatus(200, "guest", "GET", "/bucket/o", "")
		}
	}
}
