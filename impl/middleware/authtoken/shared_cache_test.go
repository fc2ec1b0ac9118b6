package authtoken

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/client/memcache"
	"apus/impl/host"
	"apus/impl/web"
	"apus/sim/memcached"
)

// The entries were written by keystonemiddleware 10.1.0.
func TestEntryFormat(t *testing.T) {
	const document = `{"sixteen":1234}`
	for _, c := range []struct{ strategy, name, value string }{
		{"MAC", "tokens/b'yC4apZW6eWwsziSdyhzD9A=='",
			"Obe01iVlesE99zXqB1Wjnb24hxVbfrpWMSWZ+RTHHt9FEoRoWfKLliWCYmxyyZ2oeyJzaXh0ZWVuIjoxMjM0fQ=="},
		{"ENCRYPT", "tokens/b'9OrjCB1e+PqL+pPVKcPZzA=='",
			"NXvFp37TV7Ke9YotASM3ZtuOm6zTrdAw0azF1jy8Szwd/IceKEwY1x/Su+pITkU8pPqWuo3DpE8+LmBGh4nI0Iojbq3PHn/j/qwten2XVSAsdlBQC4K4CPBiNeFAgqyA"},
		{"", "tokens/3c469e9d6c5875d37a43f353d4f88e61fcf812c66eee3457465a40b0da4153e0", `{"sixteen":1234}`},
	} {
		keys := protection{c.strategy, []byte("secret")}.keys("token")
		require.Equal(t, c.name, keys.name)
		require.Equal(t, document, string(keys.open([]byte(c.value))))
		sealed := keys.seal([]byte(document))
		require.Len(t, sealed, len(c.value))
		require.Equal(t, c.strategy != strategyEncrypt, string(sealed) == c.value)
		require.Equal(t, document, string(keys.open(sealed)))
		if c.strategy == "" {
			continue
		}
		for i := range sealed {
			changed := slices.Clone(sealed)
			changed[i] ^= 1
			require.Nil(t, keys.open(changed))
			require.Nil(t, keys.open(sealed[:i]))
		}
		require.Nil(t, protection{c.strategy, []byte("secret")}.keys("other token").open(sealed))
	}
}

// Not even an authentic value can crash the proxy.
func FuzzOpen(f *testing.F) {
	f.Add([]byte("AAAA"))
	f.Add(bytes.Repeat([]byte("////"), 16))
	keys := protection{strategyEncrypt, []byte("secret")}.keys("token")
	f.Fuzz(func(t *testing.T, text []byte) {
		keys.open(append(keys.sign(text), text...))
		require.True(t, bytes.Equal(text, keys.open(keys.seal(text))))
	})
}

const (
	memcachedAddr = "10.0.0.6:11211"
	encrypted     = "memcache_security_strategy = encrypt\nmemcache_secret_key = secret\n"
)

func (f *fixture) startMemcached() {
	server := memcached.New(f.Network.Process("memcached", "10.0.0.6"), f.Host.Clock, memcachedAddr)
	done := make(chan error)
	go func() { done <- server.Run(f.t.Context()) }()
	<-server.Ready()
	f.t.Cleanup(func() { require.NoError(f.t, <-done) })
}

// withCache is the cache filter.
func withCache(cache web.Cache, next web.Handler) web.Handler {
	return web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		req.Meta.Cache = cache
		return next.Serve(ctx, req)
	})
}

type skewedClock time.Duration

func (c skewedClock) Now() time.Time { return time.Now().Add(time.Duration(c)) }

// However late a proxy reads a shared entry, and whatever its clock shows, the token works for at
// most token_cache_time after its validation.
func TestSharedEntriesDoNotExtendTheCacheTime(t *testing.T) {
	const options = "token_cache_time = 30\nmemcached_servers = " + memcachedAddr + "\n" + encrypted
	for _, skew := range []time.Duration{0, -10 * time.Minute, 5 * time.Second} {
		for _, wait := range []time.Duration{0, 20 * time.Second, 25500 * time.Millisecond} {
			run(t, func(t *testing.T, f *fixture) {
				f.startMemcached()
				writer, token, start := f.proxy(options), f.token(), time.Now()
				require.Equal(t, http.StatusOK, get(writer, token).Status)
				f.Revoke(token)
				time.Sleep(wait)
				f.Host = &host.Host{Net: f.Host.Net, FS: f.Host.FS, Log: f.Host.Log, Clock: skewedClock(skew)}
				reader := f.proxy(options)
				last := lastSuccess(start, func() int { return get(reader, token).Status })
				require.Less(t, last, 30*time.Second)
				if skew <= 0 {
					require.Greater(t, last, 25*time.Second, "the entry was shared")
				}
			})
		}
	}
}

func TestSwiftCache(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		cache := memcache.NewLocal(1<<20, f.Host.Clock)
		proxy := func(options string) web.Handler { // nothing listens at memcached_servers
			return withCache(cache, f.proxy("cache = swift.cache\nmemcached_servers = "+memcachedAddr+"\n"+encrypted+options))
		}
		token := f.token()
		keys := protection{strategyEncrypt, []byte("secret")}.keys(token)
		validations := func(h web.Handler) int {
			before := f.Counts().Validations
			require.Equal(t, f.alice.ID, get(h, token).Header.Get("X-User-Id"))
			return f.Counts().Validations - before
		}
		store := func(value []byte) {
			quoted, err := json.Marshal(string(value))
			require.NoError(t, err)
			require.NoError(t, cache.Set(t.Context(), keys.name, quoted, 0))
		}
		require.Equal(t, 1, validations(proxy("")))
		reader := proxy("")
		require.Equal(t, 0, validations(reader))
		cache.Delete(t.Context(), keys.name)
		require.Equal(t, 0, validations(reader), "the entry is kept in the process")

		require.Equal(t, 1, validations(proxy("")))
		time.Sleep(time.Minute)
		require.Equal(t, 1, validations(proxy("token_cache_time = 60")), "the reader's cache time applies")

		document := f.Describe(token).JSON
		forged := f.Describe(f.IssueToken(f.swift, time.Hour)).JSON
		for _, value := range [][]byte{forged, protection{strategyEncrypt, []byte("guess")}.keys(token).seal(forged), keys.seal([]byte(`"invalid"`))} {
			store(value)
			require.Equal(t, 1, validations(proxy("")))
		}

		store(keys.seal(document)) // as keystonemiddleware does
		reader = proxy("")
		require.Equal(t, 0, validations(reader))
		cache.Delete(t.Context(), keys.name)
		require.Equal(t, 1, validations(reader), "an entry of unknown age is not kept in the process")
	})
}

func TestMemcachedIsOptional(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		proxy, token := f.proxy("cache = swift.cache\nmemcached_servers = "+memcachedAddr), f.token()
		for range 2 {
			require.Equal(t, http.StatusOK, get(proxy, token).Status)
		}
		require.Equal(t, 1, f.Counts().Validations)
	})
}
