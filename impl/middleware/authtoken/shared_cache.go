package authtoken

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"apus/impl/client/keystone"
	"apus/impl/client/memcache"
	"apus/impl/client/tlsconfig"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/middleware"
	"apus/impl/web"
)

// sharedCache keeps descriptions of tokens in memcached, where other proxies find them, including
// those that run keystonemiddleware.
//
// A proxy that reads an entry keeps it in the process for a tenth of token_cache_time, so entries
// are written for only the other nine tenths. That needs no synchronized clocks. An entry also
// records when it was validated, in case it reached memcached late or the writer had a longer
// token_cache_time. keystonemiddleware's entries lack that time and use all of token_cache_time,
// so they are not kept in the process.
type sharedCache struct {
	clock     host.Clock
	cacheTime time.Duration
	// useSwift prefers the cache filter's cache to own, which may be nil.
	useSwift   bool
	own        web.Cache
	protection protection
}

const (
	// localShare is the divisor of token_cache_time for entries read from memcached.
	localShare = 10
	// validatedField is inside the token's description, because keystonemiddleware takes a
	// document with two members for an older format.
	validatedField = "apus_validated_at"

	defaultPoolSize = 10
	maxPoolSize     = 10000
)

func newSharedCache(env *middleware.Env, opts *config.Section, cacheTime time.Duration) (*sharedCache, error) {
	name := opts.String("cache", "")
	c := &sharedCache{clock: env.Host.Clock, cacheTime: cacheTime, useSwift: name == "swift.cache", protection: readProtection(opts)}
	if name != "" && !c.useSwift {
		opts.Doubt("cache", "unset; the cache filter's cache is named swift.cache")
	}
	cfg := memcache.ClientConfig{
		PythonMemcached: true, Log: env.Host.Log,
		Servers:  opts.List("memcached_servers", opts.List("memcache_servers")...),
		MaxConns: int(opts.Int("memcache_pool_maxsize", defaultPoolSize, 0, maxPoolSize)),
	}
	for i, server := range cfg.Servers {
		cfg.Servers[i] = strings.TrimPrefix(strings.TrimPrefix(server, "inet:"), "inet6:")
	}
	files := tlsconfig.Files{
		CA: opts.String("memcache_tls_cafile", ""), Cert: opts.String("memcache_tls_certfile", ""), Key: opts.String("memcache_tls_keyfile", ""),
	}
	useTLS := opts.Bool("memcache_tls_enabled", false)
	if opts.Bool("memcache_sasl_enabled", false) {
		opts.Doubt("memcache_sasl_enabled", "a reason not to use memcached_servers, because SASL is not supported")
		return c, nil
	}
	if len(cfg.Servers) == 0 {
		return c, nil
	}
	var err error
	if useTLS {
		if cfg.TLS, err = tlsconfig.Load(env.Host, files); err != nil {
			return nil, fmt.Errorf("memcache_tls_enabled: %w", err)
		}
	}
	client, err := memcache.NewClient(env.Host.Net, env.Host.Clock, cfg)
	if err != nil {
		return nil, err
	}
	env.Lifecycle.OnStop(func(context.Context) { client.Close() })
	c.own = client
	return c, nil
}

// backend returns the cache to use, or nil. In Swift's cache, values are JSON strings.
func (c *sharedCache) backend(swiftCache web.Cache) (cache web.Cache, quoted bool) {
	switch {
	case c.cacheTime == 0:
		return nil, false
	case c.useSwift && swiftCache != nil:
		return swiftCache, true
	}
	return c.own, false
}

// get returns a token's description and how long the process may keep it, or nil. An entry that
// is damaged or forged is a miss.
func (c *sharedCache) get(ctx context.Context, swiftCache web.Cache, token string) (*keystone.Token, time.Duration) {
	cache, quoted := c.backend(swiftCache)
	if cache == nil {
		return nil, 0
	}
	keys, now := c.protection.keys(token), c.clock.Now()
	value, ok := cache.Get(ctx, keys.name)
	if !ok {
		return nil, 0
	}
	if quoted {
		var text string
		if json.Unmarshal(value, &text) != nil {
			return nil, 0
		}
		value = []byte(text)
	}
	document := keys.open(value)
	t, err := keystone.ParseToken(document)
	var extra struct {
		Token struct {
			Validated time.Time `json:"apus_validated_at"`
		} `json:"token"`
	}
	if err != nil || json.Unmarshal(document, &extra) != nil {
		return nil, 0
	}
	if extra.Token.Validated.IsZero() {
		return t, 0
	}
	left := extra.Token.Validated.Add(c.cacheTime).Sub(now)
	if left <= 0 {
		return nil, 0
	}
	return t, min(left, c.cacheTime/localShare)
}

// put stores the description of a token whose validation began when age started.
func (c *sharedCache) put(ctx context.Context, swiftCache web.Cache, token string, t *keystone.Token, age host.Stopwatch) {
	cache, quoted := c.backend(swiftCache)
	ttl := (c.cacheTime - c.cacheTime/localShare - age.Elapsed()).Truncate(time.Second)
	var document struct {
		Token map[string]json.RawMessage `json:"token"`
	}
	if cache == nil || ttl <= 0 || json.Unmarshal(t.JSON, &document) != nil {
		return
	}
	// Times, strings and JSON that was just parsed always encode.
	document.Token[validatedField], _ = json.Marshal(c.clock.Now().Add(-age.Elapsed()).UTC())
	value, _ := json.Marshal(document)
	keys := c.protection.keys(token)
	if value = keys.seal(value); quoted {
		value, _ = json.Marshal(string(value))
	}
	_ = cache.Set(ctx, keys.name, value, ttl) // the client logs failures
}
