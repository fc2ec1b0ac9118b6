package authtoken

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/client/info"
	api "apus/impl/client/keystone"
	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/middleware/authtoken/identity"
	"apus/impl/middleware/filtertest"
	"apus/impl/web"
	"apus/sim/keystone"
	"apus/sim/keystone/keystonetest"
)

// fixture is a simulated Keystone with a user and the service user.
type fixture struct {
	*keystonetest.World
	t            testing.TB
	alice, swift keystone.User
}

func newFixture(t testing.TB) *fixture {
	w := keystonetest.Start(t)
	return &fixture{w, t,
		w.AddUser(keystone.User{Name: "alice", Domain: "people", ProjectDomain: "teams", Project: "photos", Roles: []string{"member"}}),
		w.AddUser(keystone.User{Name: "swift", Project: "service", Roles: []string{"service"}}),
	}
}

// run runs a test in a bubble.
func run(t *testing.T, test func(*testing.T, *fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		filtertest.TrackBodies(t)
		test(t, newFixture(t))
	})
}

func (f *fixture) filter(options string) web.Filter {
	filter, _ := filtertest.Filter(f.t, New, f.Host, f.swift.Options(f.URL())+options, nil)
	return filter
}

// echo responds with the request's header.
var echo = web.HandlerFunc(func(_ context.Context, req *web.Request) *web.Response {
	resp := web.Empty(http.StatusOK)
	resp.Header = req.Header
	return resp
})

func (f *fixture) proxy(options string) web.Handler { return f.filter(options)(echo) }

func (f *fixture) token() string { return f.IssueToken(f.alice, time.Hour) }

func get(h web.Handler, token string, header ...string) filtertest.Result {
	return filtertest.Do(h, filtertest.Request("GET", "/v1/a/c/o", append(header, "X-Auth-Token", token)...))
}

func flatten(h http.Header) map[string]string {
	out := map[string]string{}
	for name := range h {
		out[name] = strings.Join(h[name], "|")
	}
	return out
}

const delay = "delay_auth_decision = true\n"

func TestHeaders(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.AddEndpoint("object-store", "East", "http://swift/v1/AUTH_%(project_id)s")
		token, serviceToken, u := f.token(), f.IssueToken(f.swift, time.Hour), f.alice
		h := flatten(get(f.proxy(""), token, "X-Service-Token", serviceToken).Header)
		endpoints := func(url, region string) string {
			return `"endpoints":[{"adminURL":"` + url + `","internalURL":"` + url + `","publicURL":"` + url + `","region":"` + region + `"}]`
		}
		require.Equal(t, map[string]string{
			"X-Auth-Token": token, "X-Identity-Status": "Confirmed", "X-Is-Admin-Project": "True", "X-Roles": "member,reader",
			"X-User-Id": u.ID, "X-User-Name": "alice", "X-User-Domain-Id": u.DomainID, "X-User-Domain-Name": "people",
			"X-Project-Id": u.ProjectID, "X-Project-Name": "photos", "X-Project-Domain-Id": u.ProjectDomainID, "X-Project-Domain-Name": "teams",
			"X-Role": "member,reader", "X-User": "alice", "X-Tenant-Id": u.ProjectID, "X-Tenant-Name": "photos", "X-Tenant": "photos",
			"X-Service-Token": serviceToken, "X-Service-Identity-Status": "Confirmed", "X-Service-Roles": "service",
			"X-Service-User-Id": f.swift.ID, "X-Service-User-Name": "swift", "X-Service-User-Domain-Id": "default", "X-Service-User-Domain-Name": "Default",
			"X-Service-Project-Id": f.swift.ProjectID, "X-Service-Project-Name": "service",
			"X-Service-Project-Domain-Id": "default", "X-Service-Project-Domain-Name": "Default",
			"X-Service-Catalog": `[{"type":"identity","name":"identity",` + endpoints(f.URL(), keystone.Region) + `},` +
				`{"type":"object-store","name":"object-store",` + endpoints("http://swift/v1/AUTH_"+u.ProjectID, "East") + `}]`,
		}, h)

		proxy := f.proxy("include_service_catalog = False")
		storage := filtertest.Do(proxy, filtertest.Request("GET", "/v1/a", "X-Storage-Token", token)).Header
		require.Equal(t, u.ID, storage.Get("X-User-Id"))
		require.NotContains(t, storage, identity.Catalog)
		require.NotContains(t, storage, identity.ServiceStatus)
		storage["X-Roles"][0] = "admin"
		require.Equal(t, "member,reader", get(proxy, token).Header.Get("X-Roles"), "requests share no values")

		f.AddEndpoint("compute", "East", "http://"+strings.Repeat("x", 3000))
		require.NotContains(t, get(f.proxy(""), token).Header, identity.Catalog, "the catalog exceeds max_header_size")
	})
}

func TestOtherScopes(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		u := f.AddUser(keystone.User{Name: "bob", DomainRoles: []string{"auditor", "x,admin"}, SystemRoles: []string{"reader"}})
		proxy := f.proxy("")
		login := "auth_url = " + f.URL() + "\nuser_id = " + u.ID + "\npassword = " + u.Password + "\n"
		for scope, want := range map[string][]string{
			"system_scope = all": {"reader", "all", ""}, "domain_id = default": {"auditor", "", "Default"}, "": {"", "", ""},
		} {
			h := get(proxy, keystonetest.LogIn(t, f.Host, login+scope), "X-Service-Token", f.IssueToken(f.swift, time.Hour)).Header
			require.Equal(t, identity.Confirmed, h.Get(identity.Status))
			require.Equal(t, want, []string{h.Get("X-Roles"), h.Get("OpenStack-System-Scope"), h.Get("X-Domain-Name")})
			require.NotContains(t, h, "X-Project-Id")
			require.NotContains(t, h, "X-Tenant-Id")
		}
	})
}

func TestClientsCannotSetIdentityHeaders(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		proxy := f.proxy(delay)
		forged := []string{identity.Unavailable, "forged", "OpenStack-System-Scope", "forged"}
		for _, name := range []string{"X-Domain-Id", "X-Domain-Name", "X-Service-Domain-Id", "X-Service-Domain-Name"} {
			forged = append(forged, name, "forged")
		}
		for name := range get(proxy, f.token(), "X-Service-Token", f.IssueToken(f.swift, time.Hour)).Header {
			if !strings.HasSuffix(name, "-Token") {
				forged = append(forged, name, "forged")
			}
		}
		require.Len(t, forged, 2*33)
		for _, token := range []string{"", "unknown", f.token()} {
			h := flatten(get(proxy, token, append(forged, "X-User-Agent", "kept", "Roles", "kept")...).Header)
			for name, value := range h {
				require.NotContains(t, value, "forged", name)
			}
			require.Equal(t, "keptkept", h["X-User-Agent"]+h["Roles"])
		}
	})
}

func TestRejection(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		next := filtertest.NewNext()
		proxy := f.filter("www_authenticate_uri = https://public:5000\nauth_uri = https://older")(next)
		for _, token := range []string{"", "unknown", "two words", "nul\x00", "é", strings.Repeat("x", 5000)} {
			r := get(proxy, token)
			require.Equal(t, http.StatusUnauthorized, r.Status)
			require.Equal(t, []string{`Keystone uri="https://public:5000"`}, r.Header["Www-Authenticate"])
			require.JSONEq(t, unauthorizedBody, r.Body)
		}
		require.Empty(t, next.Requests())
		require.Equal(t, 1, f.Counts().Validations, "malformed tokens are not sent to Keystone")

		// A filter before authtoken can still get account information.
		next.Script(filtertest.Respond(http.StatusNoContent, ""))
		require.Equal(t, http.StatusNoContent, info.Account(t.Context(), proxy, filtertest.Request("GET", "/v1/a"), "a").Status)
		sub := filtertest.Request("GET", "/v1/a").PreAuthorized("PUT", "/v1/a/c/o", "FP")
		require.Equal(t, http.StatusUnauthorized, filtertest.Do(proxy, sub).Status)
	})
}

func TestDelayedDecision(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		next := filtertest.NewNext(filtertest.Respond(http.StatusUnauthorized, "denied"), filtertest.Respond(http.StatusOK, "public"))
		proxy := f.filter(delay + "auth_uri = https://older")(next)
		r := get(proxy, "unknown")
		require.Equal(t, []string{`Swift realm="a"`, `Keystone uri="https://older"`}, r.Header["Www-Authenticate"])
		require.Equal(t, map[string]string{"X-Auth-Token": "unknown", identity.Status: identity.Invalid}, flatten(next.Last().Header))
		r = get(proxy, "")
		require.Equal(t, "public", r.Body)
		require.Empty(t, r.Header)
	})
}

func TestServiceTokens(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		tokens := map[string]string{
			"user": f.token(), "service": f.IssueToken(f.swift, time.Hour), "unknown": "unknown", "none": "",
			"expired user": f.IssueToken(f.alice, time.Second), "expired service": f.IssueToken(f.swift, time.Second),
		}
		time.Sleep(time.Second)
		const lax, member = "service_token_roles_required = false", "service_token_roles = other, member"
		proxies := map[string]web.Handler{"": f.proxy(delay), lax: f.proxy(delay + lax), member: f.proxy(delay + member)}
		for _, c := range []struct{ options, user, service, want string }{
			{"", "user", "service", "Confirmed Confirmed"},
			{"", "user", "user", "Confirmed Invalid"},
			{"", "user", "unknown", "Confirmed Invalid"},
			{"", "user", "expired service", "Confirmed Invalid"},
			{"", "none", "service", "Invalid Confirmed"},
			{"", "unknown", "service", "Invalid Confirmed"},
			{"", "expired user", "none", "Invalid "},
			{"", "expired user", "service", "Confirmed Confirmed"}, // despite the cached refusal
			{"", "expired user", "none", "Invalid "},               // despite the cached token
			{"", "expired user", "user", "Invalid Invalid"},
			{"", "expired service", "service", "Confirmed Confirmed"},
			{"", "expired user", "expired service", "Invalid Invalid"},
			{lax, "user", "user", "Confirmed Confirmed"},
			{lax, "expired user", "user", "Invalid Confirmed"},
			{member, "expired user", "user", "Confirmed Confirmed"},
			{member, "user", "service", "Confirmed Invalid"},
		} {
			h := get(proxies[c.options], tokens[c.user], "X-Service-Token", tokens[c.service]).Header
			require.Equal(t, c.want, h.Get(identity.Status)+" "+h.Get(identity.ServiceStatus), "%+v", c)
			require.Equal(t, strings.HasPrefix(c.want, "Confirmed"), h["X-Roles"] != nil, "%+v", c)
			require.Equal(t, strings.HasSuffix(c.want, "Confirmed"), h["X-Service-Roles"] != nil, "%+v", c)
		}
		require.Equal(t, http.StatusUnauthorized, get(f.proxy(""), tokens["user"], "X-Service-Token", "unknown").Status)
	})
}

func TestAccessRules(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.AddEndpoint("object-store", keystone.Region, "http://swift")
		logIn := func(u keystone.User, rules ...api.AccessRule) string {
			id, secret := f.AddApplicationCredential(u, "application", rules...)
			return keystonetest.LogIn(t, f.Host, keystonetest.ApplicationOptions(f.URL(), id, secret))
		}
		rules := []api.AccessRule{
			{Service: "object-store", Method: "GET", Path: "/v1/*/my%20photos/**"}, {Service: "image", Method: "PUT", Path: "/**"},
		}
		restricted, restrictedService, free := logIn(f.alice, rules...), logIn(f.swift, rules...), logIn(f.alice)
		const typed, inside, outside = "service_type = object-store\n", "/v1/a/my photos/2026/x", "/v1/a/secret/x"
		const lax = typed + "service_token_roles_required = false"
		for _, c := range []struct {
			name, options, token, method, path, service string
			allowed                                     bool
		}{
			{"matching rule", typed, restricted, "GET", inside, "", true},
			{"without a catalog", typed + "include_service_catalog = false", restricted, "GET", inside, "", true},
			{"no rules", "", free, "PUT", outside, "", true},
			{"other path", typed, restricted, "GET", outside, "", false},
			{"other method", typed, restricted, "HEAD", inside, "", false},
			{"rule of another service", typed, restricted, "PUT", inside, "", false},
			{"no service_type", "", restricted, "GET", inside, "", false},
			{"service_type not in the catalog", "service_type = image", restricted, "PUT", inside, "", false},
			{"service token", typed, restricted, "PUT", outside, f.IssueToken(f.swift, time.Hour), true},
			{"service token, but no service_type", "", restricted, "GET", inside, f.IssueToken(f.swift, time.Hour), false},
			{"service token, but a wrong service_type", "service_type = image", restricted, "GET", inside, f.IssueToken(f.swift, time.Hour), false},
			{"invalid service token", lax, restricted, "GET", outside, "unknown", false},
			{"service token without the role", lax, restricted, "GET", outside, restricted, false},
			{"restricted token as its own service token", typed, restrictedService, "GET", outside, restrictedService, false},
		} {
			proxy := f.proxy(delay + c.options)
			require.Equal(t, http.StatusOK, filtertest.Do(proxy, filtertest.Request("GET", inside, "X-Auth-Token", c.token)).Status) // fills the cache
			h := filtertest.Do(proxy, filtertest.Request(c.method, c.path, "X-Auth-Token", c.token, "X-Service-Token", c.service)).Header
			require.Equal(t, c.allowed, h.Get(identity.Status) == identity.Confirmed, c.name)
			require.Equal(t, c.allowed, h["X-User-Id"] != nil, c.name)
		}
	})
}

func TestOutages(t *testing.T) {
	for name, c := range map[string]struct {
		begin  func(*fixture)
		within time.Duration
	}{
		"down":        {func(f *fixture) { f.Stop() }, time.Second},
		"failing":     {func(f *fixture) { f.SetFault(keystone.Fault{Status: http.StatusInternalServerError}) }, time.Second},
		"refusing us": {func(f *fixture) { f.SetFault(keystone.Fault{Status: http.StatusUnauthorized}) }, time.Second},
		"forbidding":  {func(f *fixture) { f.SetFault(keystone.Fault{Status: http.StatusForbidden}) }, time.Second},
		"slow":        {func(f *fixture) { f.SetFault(keystone.Fault{Delay: time.Minute}) }, 2 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T, f *fixture) {
				next := filtertest.NewNext()
				const timeout = "http_connect_timeout = 2\n"
				strict, delayed := f.proxy(timeout), f.filter(timeout+delay)(next)
				cached, token := f.token(), f.token()
				get(strict, cached)
				get(delayed, cached)
				c.begin(f)
				var log strings.Builder
				status := func(h web.Handler, inner int, header ...string) int {
					next.Script(filtertest.Respond(inner, "body"))
					req, start := filtertest.Request("GET", "/v1/a", header...), time.Now()
					req.Meta.Log = slog.New(slog.NewTextHandler(&log, nil))
					defer func() { require.LessOrEqual(t, time.Since(start), c.within) }()
					return filtertest.Do(h, req).Status
				}
				require.Equal(t, 200, status(strict, 200, "X-Auth-Token", cached))
				require.Equal(t, 503, status(strict, 200, "X-Auth-Token", token))
				require.Equal(t, 503, status(strict, 200, "X-Auth-Token", token, "X-Service-Token", f.IssueToken(f.swift, time.Hour)))
				require.Equal(t, 503, status(delayed, 401, "X-Auth-Token", cached, "X-Service-Token", token))
				require.Equal(t, 503, status(delayed, 401, "X-Auth-Token", token))
				require.Equal(t, 200, status(delayed, 200, "X-Auth-Token", token), "a public container")
				require.Equal(t, map[string]string{"X-Auth-Token": token, identity.Status: identity.Invalid, identity.Unavailable: "True"},
					flatten(next.Last().Header))
				require.Equal(t, 401, status(delayed, 401), "no token")
				require.Equal(t, 401, status(delayed, 401, "X-Auth-Token", "AUTH_tk"+strings.Repeat("0a", 16)), "an expired tempauth token")
				require.Contains(t, log.String(), "cannot validate a token")
				require.NotContains(t, log.String(), "gAAAAA")
				require.NotContains(t, log.String(), f.swift.Password)

				f.Stop()
				f.SetFault(keystone.Fault{})
				require.NoError(t, f.Start())
				time.Sleep(time.Second)
				require.Equal(t, 200, status(strict, 200, "X-Auth-Token", token), "failures are not cached")
			})
		})
	}
}

func TestTempauthTokens(t *testing.T) {
	hex := strings.Repeat("0a", 16)
	for token, want := range map[string]bool{
		"AUTH_tk" + hex: true, "tk" + hex: true, "TEMPAUTH_ftkgAAAAABm": true, "AUTH_zftkgAAAAABm": true,
		hex: false, "tk": false, "AUTH_tk" + hex[1:] + "x": false, "gAAAAABtk" + hex: false, "eyJftkgAAAAA": false,
	} {
		require.Equal(t, want, isTempauthToken(token), token)
	}
}

// S3 requests need no token if s3token authenticates them, before or after this filter.
func TestS3Requests(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		for _, c := range []struct {
			after, project string
			status         int
			user           string
		}{{"s3token", "", 200, ""}, {"", "p1", 200, "u1"}, {"", "", 401, ""}} {
			filter, _ := filtertest.Filter(t, func(env *middleware.Env, opts *config.Section) (web.Filter, error) {
				env.After = []string{c.after}
				return New(env, opts)
			}, f.Host, f.swift.Options(f.URL()), nil)
			req := filtertest.Request("GET", "/v1/a/c/o", "X-User-Id", "u1")
			req.Proof = &web.Proof{Project: c.project}
			got := filtertest.Do(filter(echo), req)
			require.Equal(t, []any{c.status, c.user}, []any{got.Status, got.Header.Get("X-User-Id")}, c)
		}
	})
}
