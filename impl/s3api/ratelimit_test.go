package s3api

import (
	"context"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"

	"apus/impl/client/info"
	"apus/impl/client/memcache"
	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/middleware/ratelimit"
	"apus/impl/web"
)

func TestListingLimitSparesObjectRequests(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	list, id := w.uploadParts("/bucket/key", nil, "part")
	w.Fail = func(r *web.Request) int {
		if p := swiftPath(r); r.Method == http.MethodGet && p.IsContainer() && !info.IsInternal(r) && r.Header.Get(info.IncidentalListingHeader) == "" && r.Source == source {
			return 498
		}
		return 0
	}
	w.fails("NoSuchKey", "GET", "/bucket/missing", "")
	w.fails("SlowDown", "GET", "/bucket", "")
	w.ok("POST", "/bucket/key?uploadId="+id, list)
}

func TestRateLimitedUploadStateIsSlowDown(t *testing.T) {
	w := newWorld(t, "", "bucket")
	_, id := w.uploadParts("/bucket/key", nil, "part")
	w.Fail = func(r *web.Request) int {
		if swiftPath(r).IsObject() && r.Method == http.MethodGet {
			return 498
		}
		return 0
	}
	w.fails("SlowDown", "DELETE", "/bucket/key?uploadId="+id, "")
}

type countingCache struct {
	web.Cache
	reads int
}

func (c *countingCache) Get(ctx context.Context, key string) ([]byte, bool) {
	c.reads++
	return c.Cache.Get(ctx, key)
}

func (c *countingCache) GetEach(ctx context.Context, keys ...string) [][]byte {
	c.reads++
	return c.Cache.GetEach(ctx, keys...)
}

func TestRatelimitAddsNoCacheReadToGet(t *testing.T) {
	w := newWorld(t, "", "bucket")
	w.ok("PUT", "/bucket/o", "data")
	w.start("[filter:s3api]\n[filter:auth]", func(env *middleware.Env, opts *config.Section) (web.Filter, error) {
		f, err := ratelimit.New(env, opts)
		return func(next web.Handler) web.Handler { return f(ownerAuth{next}) }, err
	})
	cache, pipeline := &countingCache{Cache: memcache.NewLocal(1<<20, w.clock)}, w.h
	w.h = web.HandlerFunc(func(ctx context.Context, r *web.Request) *web.Response {
		r.Meta.Cache = cache
		return pipeline.Serve(ctx, r)
	})
	w.ok("GET", "/bucket/o", "")
	cache.reads = 0
	w.ok("GET", "/bucket/o", "")
	assert.Equal(t, 1, cache.reads)
}
