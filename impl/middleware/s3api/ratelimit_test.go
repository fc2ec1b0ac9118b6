package s3api

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"

	"apus/impl/client/memcache"
	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/middleware/ratelimit"
	"apus/impl/web"
)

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
