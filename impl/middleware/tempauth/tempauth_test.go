package tempauth_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"apus/impl/client/memcache"
	"apus/impl/config"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/middleware"
	"apus/impl/middleware/filtertest"
	"apus/impl/middleware/tempauth"
	"apus/impl/web"
)

const users = `
user_admin_admin = admin .admin .reseller_admin
user_admin_auditor = ro .reseller_reader
user_test_tester = testing .admin
user_test_plain = plain
user_test2_tester2 = testing2 .admin
user_glance_glance = glancepw .service
user64_dW5kZXJfc2NvcmU_YV9i = secret .admin
user_far_away = far .admin https://elsewhere/v1/AUTH_far
`

const fernetOptions = `
fernet_key_old = Y3J5cHRvZ3JhcGh5X19fX2lzX19fX2Z1bl9fX19fX18=
fernet_key_new = cw_0x689RpI-jtRR7oE8h_eQsKImvJapLeSbXpwF4e4=
active_fernet_key_id = new
`

type fixture struct {
	t      *testing.T
	clock  *filtertest.Clock
	cache  web.Cache
	next   *filtertest.Next
	h      web.Handler
	counts []string // counter events received
}

func build(t *testing.T, options string, cache bool, responses ...func(*web.Request) *web.Response) *fixture {
	t.Helper()
	return buildWith(t, users+options, cache, responses...)
}

// buildWith is build without the usual users.
func buildWith(t *testing.T, options string, cache bool, responses ...func(*web.Request) *web.Response) *fixture {
	t.Helper()
	f := &fixture{t: t, clock: filtertest.NewClock(1_800_000_000), next: filtertest.NewNext(responses...)}
	if cache {
		f.cache = memcache.NewLocal(1<<20, f.clock)
	}
	ev := &event.Sink{Count: func(e event.Count) { f.counts = append(f.counts, e.Scope+" "+e.Name) }}
	filter, env := filtertest.Filter(t, tempauth.New, &host.Host{Clock: f.clock}, options, ev)
	f.h = filter(f.next)
	if env.Info.Public()["tempauth"] == nil {
		t.Error("tempauth is not in /info")
	}
	return f
}

// do sends a request. The response comes from tempauth or from next.
func (f *fixture) do(method, path string, header ...string) filtertest.Result {
	f.t.Helper()
	req := filtertest.Request(method, path, header...)
	req.Host, req.Meta.Cache = "swift.example:8080", f.cache
	return filtertest.Do(f.h, req)
}

// token logs in and returns the token.
func (f *fixture) token(user, key string) string {
	f.t.Helper()
	got := f.do("GET", "/auth/v1.0", "X-Auth-User", user, "X-Auth-Key", key)
	token := got.Header.Get("X-Auth-Token")
	if got.Status != 200 || token == "" || got.Header.Get("X-Storage-Token") != token {
		f.t.Fatalf("%s: %d %v", user, got.Status, got.Header)
	}
	return token
}

// countingCache counts calls to Set.
type countingCache struct {
	web.Cache
	sets *int
}

func (c countingCache) Set(ctx context.Context, key string, value []byte, ttl time.Duration) error {
	*c.sets++
	return c.Cache.Set(ctx, key, value, ttl)
}

// Rejected logins and invalid tokens add nothing to the cache.
func TestRejectedLoginsAreNotCached(t *testing.T) {
	f := build(t, "", true)
	sets := 0
	f.cache = countingCache{f.cache, &sets}
	for i := range 1000 {
		user := fmt.Sprint("test:stranger", i)
		if got := f.do("GET", "/auth/v1.0", "X-Auth-User", user, "X-Auth-Key", "testing"); got.Status != 401 {
			t.Fatalf("%s: %d", user, got.Status)
		}
		if got := f.do("GET", "/v1/AUTH_test", "X-Auth-Token", fmt.Sprint("AUTH_tk", i)); got.Status != 401 {
			t.Fatalf("token %d: %d", i, got.Status)
		}
	}
	if sets != 0 {
		t.Errorf("%d entries in the cache", sets)
	}
}

// failingCache is a cache whose Set always fails.
type failingCache struct{ web.Cache }

func (failingCache) Set(context.Context, string, []byte, time.Duration) error {
	return errors.New("no memcached server is reachable")
}

// A token that could not be cached is not issued.
func TestLoginFailsIfTokenCannotBeCached(t *testing.T) {
	f := build(t, "", true)
	f.cache = failingCache{f.cache}
	if got := f.do("GET", "/auth/v1.0", "X-Auth-User", "test:tester", "X-Auth-Key", "testing"); got.Status != 503 || got.Header.Get("X-Auth-Token") != "" {
		t.Errorf("%d %v", got.Status, got.Header)
	}
}

func TestGetToken(t *testing.T) {
	for _, tt := range []struct {
		name, path string
		header     []string
		status     int
		storage    string
		realm      string
	}{
		{"v1.0", "/auth/v1.0", []string{"X-Auth-User", "test:tester", "X-Auth-Key", "testing"}, 200, "http://swift.example:8080/v1/AUTH_test", ""},
		{"v1.0 with slash", "/auth/v1.0/", []string{"X-Auth-User", "test:tester", "X-Auth-Key", "testing"}, 200, "http://swift.example:8080/v1/AUTH_test", ""},
		{"old names", "/auth/v1.0", []string{"X-Storage-User", "test:tester", "X-Storage-Pass", "testing"}, 200, "http://swift.example:8080/v1/AUTH_test", ""},
		{"auth", "/auth/auth", []string{"X-Auth-User", "test:tester", "X-Auth-Key", "testing"}, 200, "http://swift.example:8080/v1/AUTH_test", ""},
		{"account in path", "/auth/v1/test/auth", []string{"X-Auth-User", "test:tester", "X-Auth-Key", "testing"}, 200, "http://swift.example:8080/v1/AUTH_test", ""},
		{"account in path, bare user", "/auth/v1/test/auth", []string{"X-Storage-User", "tester", "X-Storage-Pass", "testing"}, 200, "http://swift.example:8080/v1/AUTH_test", ""},
		{"account in path, other account", "/auth/v1/test2/auth", []string{"X-Auth-User", "test:tester", "X-Auth-Key", "testing"}, 401, "", "test2"},
		{"underscores", "/auth/v1.0", []string{"X-Auth-User", "under_score:a_b", "X-Auth-Key", "secret"}, 200, "http://swift.example:8080/v1/AUTH_under_score", ""},
		{"own storage URL", "/auth/v1.0", []string{"X-Auth-User", "far:away", "X-Auth-Key", "far"}, 200, "https://elsewhere/v1/AUTH_far", ""},
		{"wrong key", "/auth/v1.0", []string{"X-Auth-User", "test:tester", "X-Auth-Key", "wrong"}, 401, "", "test"},
		{"unknown user", "/auth/v1.0", []string{"X-Auth-User", "test:nobody", "X-Auth-Key", "testing"}, 401, "", "test"},
		{"no key", "/auth/v1.0", []string{"X-Auth-User", "test:tester"}, 401, "", "test"},
		{"no user", "/auth/v1.0", []string{"X-Auth-Key", "testing"}, 401, "", "unknown"},
		{"no account", "/auth/v1.0", []string{"X-Auth-User", "tester", "X-Auth-Key", "testing"}, 401, "", "unknown"},
		{"empty account", "/auth/v1.0", []string{"X-Auth-User", ":tester", "X-Auth-Key", "testing"}, 401, "", "unknown"},
		{"unknown version", "/auth/v2", []string{"X-Auth-User", "test:tester", "X-Auth-Key", "testing"}, 400, "", ""},
		{"v1 without account", "/auth/v1", []string{"X-Auth-User", "test:tester", "X-Auth-Key", "testing"}, 400, "", ""},
		{"nothing", "/auth/", nil, 404, "", ""},
		{"empty account in path", "/auth/v1//auth", []string{"X-Storage-User", "tester", "X-Auth-Key", "testing"}, 404, "", ""},
		{"empty part", "/auth/v1.0//x", nil, 404, "", ""},
		{"extra path after v1.0", "/auth/v1.0/x/y/z", []string{"X-Auth-User", "test:tester", "X-Auth-Key", "testing"}, 200, "http://swift.example:8080/v1/AUTH_test", ""},
		{"extra path after auth", "/auth/v1/test/auth/x", []string{"X-Auth-User", "test:tester", "X-Auth-Key", "testing"}, 400, "", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			filtertest.TrackBodies(t)
			got := build(t, "", true).do("GET", tt.path, tt.header...)
			if got.Status != tt.status || got.Header.Get("X-Storage-Url") != tt.storage {
				t.Errorf("%d, X-Storage-Url %q", got.Status, got.Header.Get("X-Storage-Url"))
			}
			want := ""
			if tt.status == 401 {
				want = `Swift realm="` + tt.realm + `"`
			}
			if got.Header.Get("Www-Authenticate") != want {
				t.Errorf("Www-Authenticate %q", got.Header.Get("Www-Authenticate"))
			}
			if token := got.Header.Get("X-Auth-Token"); (tt.status == 200) != strings.HasPrefix(token, "AUTH_tk") {
				t.Errorf("token %q", token)
			}
		})
	}
	filtertest.TrackBodies(t)
	f := build(t, "storage_url_scheme = https\nauth_prefix = login", true)
	if got := f.do("POST", "/login/v1.0"); got.Status != 405 {
		t.Errorf("POST: %d", got.Status)
	}
	got := f.do("GET", "/login/v1.0", "X-Auth-User", "test:tester", "X-Auth-Key", "testing")
	if u := got.Header.Get("X-Storage-Url"); u != "https://swift.example:8080/v1/AUTH_test" {
		t.Errorf("X-Storage-Url %q", u)
	}
	if f := build(t, "", false); f.do("GET", "/auth/v1.0", "X-Auth-User", "test:tester", "X-Auth-Key", "testing").Status != 500 {
		t.Error("login without a cache or fernet key did not fail with 500")
	}
}

func TestTokenLife(t *testing.T) {
	filtertest.TrackBodies(t)
	for _, tt := range []struct {
		name, options, prefix string
		cache                 bool
	}{
		{"cached", "token_life = 100", "AUTH_tk", true},
		{"fernet", "token_life = 100" + fernetOptions, "AUTH_ftk", false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := build(t, tt.options, tt.cache)
			token := f.token("test:tester", "testing")
			if !strings.HasPrefix(token, tt.prefix) {
				t.Fatalf("token %q", token)
			}
			f.clock.Advance(40 * time.Second)
			second := f.do("GET", "/auth/v1.0", "X-Auth-User", "test:tester", "X-Auth-Key", "testing").Header
			if tt.cache && (second.Get("X-Auth-Token") != token || second.Get("X-Auth-Token-Expires") != "60") {
				t.Errorf("second login: %v", second)
			}
			if f.do("GET", "/v1/AUTH_test", "X-Auth-Token", token).Status != 404 { // the 404 comes from next
				t.Error("refused while valid")
			}
			if m := f.next.Last().Meta; m.UserID != "test:tester" || m.User != "test,test:tester,AUTH_test" {
				t.Errorf("user %q groups %q", m.UserID, m.User)
			}
			f.clock.Advance(61 * time.Second)
			if got := f.do("GET", "/v1/AUTH_test", "X-Auth-Token", token); got.Status != 401 || got.Header.Get("Www-Authenticate") != `Swift realm="AUTH_test"` {
				t.Errorf("expired: %d %v", got.Status, got.Header)
			}
		})
	}
}

// These tokens were created by Python's cryptography and zlib with the same keys.
func TestForeignFernetTokens(t *testing.T) {
	filtertest.TrackBodies(t)
	for name, token := range foreignTokens {
		t.Run(name, func(t *testing.T) {
			groups := strings.ReplaceAll(strings.TrimPrefix(foreignGroups[name], "test,test:tester,"), ",", " ")
			f := buildWith(t, fernetOptions+"user_test_tester = testing "+groups, false)
			if got := f.do("GET", "/v1/AUTH_test", "X-Auth-Token", token); got.Status != 404 {
				t.Fatalf("status %d", got.Status)
			}
			if got := f.next.Last().Meta.User; got != foreignGroups[name] {
				t.Errorf("groups %q", got)
			}
			bad := token[:len(token)-10] + "AAAAAAAAA="
			if got := f.do("GET", "/v1/AUTH_test", "X-Auth-Token", bad); got.Status != 401 {
				t.Errorf("a forged token: %d", got.Status)
			}
			f.clock.Advance(-time.Hour)
			if got := f.do("GET", "/v1/AUTH_test", "X-Auth-Token", token); got.Status != 401 {
				t.Errorf("a token from the future: %d", got.Status)
			}
		})
	}
}

func TestBadTokens(t *testing.T) {
	filtertest.TrackBodies(t)
	f := build(t, fernetOptions, true)
	for _, token := range []string{"AUTH_", "AUTH_tk", "AUTH_tkffff", "AUTH_ftk", "AUTH_ftkgAAA", "AUTH_zftkx", "AUTH_other"} {
		if got := f.do("GET", "/v1/AUTH_test", "X-Auth-Token", token); got.Status != 401 {
			t.Errorf("%s: %d", token, got.Status)
		}
	}
	// A token and account with another prefix are left to another auth filter, and denied if
	// there is none.
	f.do("GET", "/v1/OTHER_x", "X-Auth-Token", "OTHER_tk")
	req := f.next.Last()
	if resp := req.Authorize(context.Background(), req); resp == nil || resp.Status != 401 {
		t.Error("a foreign account was not refused")
	} else {
		resp.Abandon()
	}
}

func TestOverride(t *testing.T) {
	filtertest.TrackBodies(t)
	for _, tt := range []struct {
		options string
		kept    bool
	}{{"", true}, {"allow_overrides = false", false}} {
		f := build(t, tt.options, false)
		req := filtertest.Request("GET", "/v1/AUTH_test/c/o")
		req.AuthorizeOverride = true
		req.Authorize = func(context.Context, *web.Request) *web.Response { return nil }
		filtertest.Do(f.h, req)
		last := f.next.Last()
		resp := last.Authorize(context.Background(), last)
		if (resp == nil) != tt.kept {
			t.Errorf("%q: kept %v", tt.options, resp == nil)
		}
		if resp != nil {
			resp.Abandon()
		}
	}
}

// A refused lookup would count as a container without settings.
func TestLookupsOfFiltersNeedNoOverride(t *testing.T) {
	f := build(t, "allow_overrides = false", false)
	filtertest.Do(f.h, filtertest.Request("GET", "/v1/AUTH_test/c/o").PreAuthorized("HEAD", "/v1/AUTH_test/c", "test"))
	if f.next.Last().Authorize != nil {
		t.Error("the lookup must be authorized")
	}
}

func TestBadOptions(t *testing.T) {
	for _, options := range []string{
		"user_only = key", "user_a_b_c = key", "user_a_b =", "user64_a*_b = key", "token_life = long",
		"user_a_b = key .admin .bucket=c", "user_a_b = key .bucket=", "user_a_b = key .bucket=c,d", "user_a_b = key .bucket=c/d", "user_a_b,c = key .bucket=d",
		"fernet_key_x = short", "fernet_keyx = Y3J5cHRvZ3JhcGh5X19fX2lzX19fX2Z1bl9fX19fX18=", "active_fernet_key_id = none",
	} {
		file, err := config.Parse("[filter:x]\n"+options, "test.conf")
		if err != nil {
			t.Fatal(err)
		}
		env := &middleware.Env{Host: &host.Host{Clock: filtertest.NewClock(1)}, Info: middleware.NewCapabilities()}
		if _, err = tempauth.New(env, file.Section("filter:x")); err != nil || file.Err() == nil {
			t.Errorf("%s: accepted (%v)", options, err)
		}
	}
}

func TestCounts(t *testing.T) {
	login := func(path, key string) func(*fixture) {
		return func(f *fixture) { f.do("GET", path, "X-Auth-User", "test:tester", "X-Auth-Key", key) }
	}
	authorize := func(user, key, path string) func(*fixture) {
		return func(f *fixture) {
			var header []string
			if user != "" {
				header = []string{"X-Auth-Token", f.token(user, key)}
			}
			f.do("GET", path, header...)
			req := f.next.Last()
			if resp := req.Authorize(context.Background(), req); resp != nil {
				resp.Discard()
			}
		}
	}
	for _, tt := range []struct {
		name, options string
		cache         bool
		do            func(*fixture)
		want          string
	}{
		{"login", "", true, login("/auth/v1.0", "testing"), ""},
		{"wrong key", "", true, login("/auth/v1.0", "wrong"), "tempauth.AUTH_ token_denied"},
		{"no cache", "", false, login("/auth/v1.0", "testing"), "tempauth.AUTH_ errors"},
		{"no path", "", true, login("/auth/", "testing"), "tempauth.AUTH_ errors"},
		{"unknown version", "", true, login("/auth/v7", "testing"), "tempauth.AUTH_ errors"},
		{"bad token", "", true, func(f *fixture) { f.do("GET", "/v1/AUTH_test", "X-Auth-Token", "AUTH_tkx") }, "tempauth.AUTH_ unauthorized"},
		{"allowed", "", true, authorize("test:tester", "testing", "/v1/AUTH_test/c"), ""},
		{"anonymous", "", true, authorize("", "", "/v1/AUTH_test/c"), "tempauth.AUTH_ unauthorized"},
		{"another user", "", true, authorize("test2:tester2", "testing2", "/v1/AUTH_test/c"), "tempauth.AUTH_ forbidden"},
		{"no prefix", "reseller_prefix =", true, login("/auth/v1.0", "wrong"), "tempauth.NONE token_denied"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			filtertest.TrackBodies(t)
			f := build(t, tt.options, tt.cache)
			tt.do(f)
			if got := strings.Join(f.counts, ","); got != tt.want {
				t.Errorf("counted %q", got)
			}
		})
	}
}

func TestRealm(t *testing.T) {
	filtertest.TrackBodies(t)
	for path, want := range map[string]string{
		"/v1/AUTH_test": "AUTH_test", "/v1/AUTH_test/c/o": "AUTH_test", "//v1/AUTH_test": "unknown", "/v1/": "unknown",
	} {
		got := build(t, "", true).do("GET", path, "X-Auth-Token", "AUTH_tkbad")
		if v := got.Header.Get("Www-Authenticate"); got.Status != 401 || v != `Swift realm="`+want+`"` {
			t.Errorf("%s: %d %s", path, got.Status, v)
		}
	}
}

// The sub-requests of a bulk delete share one Meta. This test needs the race detector.
func TestConcurrentSubrequests(t *testing.T) {
	f := build(t, "", true)
	token := f.token("test2:tester2", "testing2")
	filter, _ := filtertest.Filter(t, tempauth.New, &host.Host{Clock: f.clock}, users, nil)
	h := filter(web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		if denial := req.Authorize(ctx, req); denial != nil {
			return denial
		}
		return web.Empty(204)
	}))
	for range 50 {
		client := filtertest.Request("POST", "/v1/AUTH_test2?bulk-delete")
		client.Meta.Cache = f.cache
		var workers sync.WaitGroup
		for range 4 {
			sub := client.Sub("DELETE", "/v1/AUTH_test2/c/o", "BD")
			sub.Header.Set("X-Auth-Token", token)
			workers.Go(func() {
				if got := filtertest.Do(h, sub); got.Status != 204 {
					t.Errorf("status %d", got.Status)
				}
			})
		}
		workers.Wait()
	}
}
