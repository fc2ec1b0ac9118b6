package keystoneauth_test

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/middleware"
	"apus/impl/middleware/authtoken/identity"
	"apus/impl/middleware/filtertest"
	"apus/impl/middleware/keystoneauth"
	"apus/impl/middleware/tempauth"
	"apus/impl/web"
)

const domainSysmeta = "X-Account-Sysmeta-Project-Domain-Id"

// app authorizes requests as the proxy does.
type app struct {
	acl, syncKey  string
	accountStatus int // of account lookups; the default is 204
	domain        string
	lookups       int
	last          *web.Request
}

func (a *app) Serve(ctx context.Context, req *web.Request) *web.Response {
	if req.Source == "GET_ACCOUNT_INFO" && req.Authorize == nil {
		a.lookups++
		return filtertest.Response(max(a.accountStatus, 204), "", domainSysmeta, a.domain)
	}
	a.last, req.ACL, req.SyncKey = req, a.acl, a.syncKey
	if req.Authorize != nil {
		if denial := req.Authorize(ctx, req); denial != nil {
			return denial
		}
	}
	return filtertest.Response(200, "", domainSysmeta, a.domain)
}

// build returns the filter, as if the named filters preceded it.
func build(t testing.TB, options string, before ...string) web.Filter {
	f, _ := filtertest.Filter(t, func(env *middleware.Env, opts *config.Section) (web.Filter, error) {
		env.Before = before
		return keystoneauth.New(env, opts)
	}, nil, options, nil)
	return f
}

func newFilter(t *testing.T, options string) (web.Handler, *app) {
	filtertest.TrackBodies(t)
	a := &app{}
	return build(t, options, "authtoken")(a), a
}

// request returns a request of the user alice in the project p1. header replaces her headers.
func request(method, path, roles string, header ...string) *web.Request {
	req := filtertest.Request(method, path, identity.Status, identity.Confirmed, "X-Roles", roles,
		"X-User-Id", "u1", "X-User-Name", "alice", "X-User-Domain-Id", "default",
		"X-Project-Id", "p1", "X-Project-Name", "acme", "X-Project-Domain-Id", "default")
	for pair := range slices.Chunk(header, 2) {
		req.Header.Set(pair[0], pair[1])
	}
	return req
}

func TestVisitorGetsNoS3NameWhileTheAccountIsUnavailable(t *testing.T) {
	h, a := newFilter(t, "")
	a.accountStatus = 503
	req := request("GET", "/v1/AUTH_p2/c/o", "admin")
	req.Proof = &web.Proof{Account: "AUTH_p2", Project: "p1"}
	require.Equal(t, 503, filtertest.Do(h, req).Status)
	require.Empty(t, req.Proof.User)
}

func TestStatuses(t *testing.T) {
	h, a := newFilter(t, "")
	for name, c := range map[string]struct {
		req  *web.Request
		acl  string
		want int
	}{
		"operator":              {request("GET", "/v1/AUTH_p1", "Member, SwiftOperator"), "", 200},
		"deprecated headers":    {request("GET", "/v1/AUTH_p2", "admin", "X-Project-Id", "", "X-Tenant-Id", "p2"), "", 200},
		"member":                {request("GET", "/v1/AUTH_p1", "member"), "", 403},
		"similar role":          {request("GET", "/v1/AUTH_p1", "ſwiftoperator"), "", 403},
		"anonymous":             {filtertest.Request("GET", "/v1/AUTH_p1"), "", 401},
		"invalid token":         {request("GET", "/v1/AUTH_p1", "admin", identity.Status, identity.Invalid), "", 401},
		"invalid service token": {request("GET", "/v1/AUTH_p1", "admin", identity.ServiceStatus, identity.Invalid), "", 401},
		"valid service token":   {request("GET", "/v1/AUTH_p1", "admin", identity.ServiceStatus, identity.Confirmed), "", 200},
		"Keystone is down":      {filtertest.Request("GET", "/v1/AUTH_p1/c/o", identity.Unavailable, "True"), "*:*", 503},
		"but the object public": {filtertest.Request("GET", "/v1/AUTH_p1/c/o", identity.Unavailable, "True"), ".r:*", 200},
		"no version":            {request("GET", "/", "ResellerAdmin"), "", 404},
	} {
		a.acl = c.acl
		got := filtertest.Do(h, c.req)
		require.Equal(t, c.want, got.Status, name)
		require.Equal(t, c.want == 401, got.Header.Get("Www-Authenticate") != "", name)
	}
	require.Zero(t, a.lookups)
}

func TestResultsForOtherFilters(t *testing.T) {
	h, a := newFilter(t, "")
	a.acl, a.domain = "*:*", "d1"
	for roles, want := range map[string][2]bool{"member": {}, "admin": {true, false}, "ResellerAdmin": {true, true}} {
		got := filtertest.Do(h, request("GET", "/v1/AUTH_p1/c", roles))
		require.Equal(t, want, [2]bool{a.last.Owner, a.last.Reseller}, roles)
		require.Equal(t, "d1", got.Header.Get("X-Account-Project-Domain-Id"))
		require.Equal(t, [2]string{keystoneauth.User, "u1"}, [2]string{a.last.Meta.User, a.last.Meta.UserID})
		require.NotNil(t, a.last.CleanACL)
	}
}

// A sub-request has no identity headers. Owning the source of a copy is not owning its destination.
func TestSubRequests(t *testing.T) {
	h, a := newFilter(t, "")
	filtertest.Do(h, request("GET", "/v1/AUTH_p1/c/o", "admin"))
	sub := a.last.Sub("PUT", "/v1/AUTH_p2/c/o", "TEST")
	require.Equal(t, 403, filtertest.Do(a, sub).Status)
	a.acl = "p1:u1"
	sub = a.last.Sub("PUT", "/v1/AUTH_p2/c/o", "TEST")
	sub.Owner = true
	require.Equal(t, 200, filtertest.Do(a, sub).Status)
	require.False(t, sub.Owner)
}

func TestGateOfEarlierFilter(t *testing.T) {
	h, a := newFilter(t, "")
	a.acl = "*:*"
	refuseAll := func(context.Context, *web.Request, any, web.Authorizer) *web.Response {
		return web.NewResponse(http.StatusTeapot)
	}
	refuseNonOwner := func(ctx context.Context, req *web.Request, _ any, authorize web.Authorizer) *web.Response {
		if denial := authorize(ctx, req); denial != nil || req.Owner {
			return denial
		}
		return web.NewResponse(http.StatusTeapot)
	}
	for roles, want := range map[string]int{"member": http.StatusTeapot, "admin": 200} {
		req := request("GET", "/v1/AUTH_p1/c", roles)
		req.Gate = refuseNonOwner
		require.Equal(t, want, filtertest.Do(h, req).Status, roles)
		req = request("GET", "/v1/AUTH_p1/c", roles)
		req.Gate = refuseAll
		require.Equal(t, http.StatusTeapot, filtertest.Do(h, req).Status, roles)
	}
}

// A filter between authtoken and keystoneauth can ask whether a write will be allowed.
func TestProbeWrite(t *testing.T) {
	h, _ := newFilter(t, "")
	require.Nil(t, info.ProbeWrite(t.Context(), h, request("POST", "/v1/AUTH_p1/c", "admin")))
	denial := info.ProbeWrite(t.Context(), h, request("POST", "/v1/AUTH_p1/c", "member"))
	denial.Discard()
	require.Equal(t, 403, denial.Status)
}

func TestSyncKey(t *testing.T) {
	h, a := newFilter(t, "")
	for _, c := range []struct {
		stored, sent string
		want         int
	}{{"key", "key", 200}, {"key", "other", 401}, {"", "", 401}} {
		a.syncKey = c.stored
		require.Equal(t, c.want, filtertest.Do(h, filtertest.Request("PUT", "/v1/AUTH_p1/c/o", "X-Container-Sync-Key", c.sent)).Status, c)
	}
}

func TestNamesDependOnTheAccountsDomain(t *testing.T) {
	h, a := newFilter(t, "")
	a.acl = "acme:alice"
	for _, c := range []struct {
		status int
		domain string
		want   int
	}{{204, "default", 200}, {204, "", 200}, {204, "d1", 403}, {204, "_unknown", 403}, {404, "", 403}, {503, "", 503}} {
		a.accountStatus, a.domain = c.status, c.domain
		require.Equal(t, c.want, filtertest.Do(h, request("GET", "/v1/AUTH_p2/c", "")).Status, c)
	}
}

func TestProjectDomainIsRecorded(t *testing.T) {
	h, a := newFilter(t, "")
	a.accountStatus = 404
	for _, c := range []struct{ method, path, roles, want string }{
		{"PUT", "/v1/AUTH_p1", "admin", "d1"},
		{"POST", "/v1/AUTH_p1", "admin", "d1"},
		{"PUT", "/v1/AUTH_p1/c", "admin", "d1"},
		{"PUT", "/v1/AUTH_p2/c", "ResellerAdmin", "_unknown"},
		{"POST", "/v1/AUTH_p1/c", "admin", ""},
		{"PUT", "/v1/AUTH_p1/c/o", "admin", ""},
		{"PUT", "/v1/AUTH_p2/c", "admin", ""},
	} {
		a.lookups = 0
		filtertest.Do(h, request(c.method, c.path, c.roles, "X-Project-Domain-Id", "d1"))
		require.Equal(t, c.want, a.last.Header.Get(domainSysmeta), c)
		require.Equal(t, c.want != "", a.lookups > 0, c)
	}
	bucket := request("PUT", "/v1/AUTH_p1/c", "admin")
	bucket.AuthorizeOverride = true // as with s3_acl
	filtertest.Do(h, bucket)
	require.Equal(t, "default", a.last.Header.Get(domainSysmeta))

	a.accountStatus = 503
	require.Equal(t, 503, filtertest.Do(h, request("POST", "/v1/AUTH_p2", "ResellerAdmin")).Status, "a recorded domain must not be overwritten")
}

func TestOverrides(t *testing.T) {
	for options, want := range map[string]int{"": 200, "allow_overrides = false": 401} {
		t.Run(options, func(t *testing.T) {
			h, _ := newFilter(t, options)
			tempURL, sync := filtertest.Request("GET", "/v1/AUTH_p1/c/o"), filtertest.Request("PUT", "/v1/AUTH_p1/c/o")
			tempURL.Authorize = func(context.Context, *web.Request) *web.Response { return nil }
			tempURL.AuthorizeOverride, sync.AuthorizeOverride = true, true
			require.Equal(t, 200, filtertest.Do(h, tempURL.PreAuthorized("HEAD", "/v1/AUTH_p1/c", "TEST")).Status)
			require.Equal(t, want, filtertest.Do(h, tempURL).Status)
			require.Equal(t, want, filtertest.Do(h, sync).Status)
		})
	}
}

func TestBesideTempauth(t *testing.T) {
	filtertest.TrackBodies(t)
	const users = "reseller_prefix = TEMPAUTH\nuser_test_tester = testing .admin\nactive_fernet_key_id = a\n" +
		"fernet_key_a = MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE="
	temp, _ := filtertest.Filter(t, tempauth.New, &host.Host{Clock: filtertest.NewClock(1_800_000_000)}, users, nil)
	keystone, a := build(t, "", "authtoken"), &app{}
	for order, h := range map[string]web.Handler{"keystoneauth first": keystone(temp(a)), "tempauth first": temp(keystone(a))} {
		token := filtertest.Do(h, filtertest.Request("GET", "/auth/v1.0", "X-Auth-User", "test:tester", "X-Auth-Key", "testing")).Header.Get("X-Auth-Token")
		for _, c := range []struct {
			account, acl                  string
			keystone, tempauth, anonymous int
		}{
			{"AUTH_p1", "", 200, 403, 401},
			{"AUTH_p2", ".r:*", 200, 403, 200},
			{"AUTH_p2", "test:tester", 403, 403, 401},
			{"TEMPAUTH_test", "", 403, 200, 401},
			{"TEMPAUTH_other", ".r:*", 200, 200, 200},
			{"OTHER_x", "", 403, 403, 401},
		} {
			a.acl = c.acl
			path := "/v1/" + c.account + "/c/o"
			// Names from Keystone are not groups of tempauth.
			mimic := request("GET", path, "admin", "X-User-Name", ".reseller_admin", "X-Project-Name", "TEMPAUTH_test")
			require.Equal(t, []int{c.keystone, c.tempauth, c.anonymous}, []int{
				filtertest.Do(h, mimic).Status,
				filtertest.Do(h, filtertest.Request("GET", path, "X-Auth-Token", token, identity.Status, identity.Invalid)).Status,
				filtertest.Do(h, filtertest.Request("GET", path)).Status,
			}, "%s: %+v", order, c)
		}
	}
}

func TestPipelineMustProtectIdentityHeaders(t *testing.T) {
	for _, c := range []struct{ before, after, options, want string }{
		{"authtoken s3api s3token", "", "", ""},
		{"s3api s3token", "", "", ""},
		{"", "", "trust_identity_headers = true", ""},
		{"gatekeeper tempauth", "s3token", "", "add authtoken, or set trust_identity_headers"},
		{"s3token", "authtoken", "", "put authtoken first"},
	} {
		file, err := config.Parse("[filter:test]\n"+c.options, "test.conf")
		require.NoError(t, err)
		_, err = keystoneauth.New(&middleware.Env{Before: strings.Fields(c.before), After: strings.Fields(c.after)}, file.Section("filter:test"))
		if c.want == "" {
			require.NoError(t, err, c)
		} else {
			require.ErrorContains(t, err, c.want)
		}
	}
}

func TestHeadersThatNoFilterSetAreIgnored(t *testing.T) {
	filtertest.TrackBodies(t)
	a := &app{}
	require.Equal(t, 401, filtertest.Do(build(t, "", "s3token")(a), request("GET", "/v1/AUTH_p1", "admin")).Status)
	require.Empty(t, a.last.Header)

	a.acl = ".r:*"
	unverified := request("GET", "/v1/AUTH_p1/c/o", "admin")
	unverified.Proof = &web.Proof{AccessKey: "AUTH_p1"}
	require.Equal(t, 401, filtertest.Do(build(t, "", "authtoken", "s3token")(a), unverified).Status)
}

func BenchmarkOperatorGet(b *testing.B) {
	h := build(b, "", "authtoken")(web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		if req.Authorize(ctx, req) != nil {
			b.Fatal("denied")
		}
		return &web.Response{}
	}))
	req := request("GET", "/v1/AUTH_p1/c/o", "member,reader,SwiftOperator")
	b.ReportAllocs()
	for b.Loop() {
		req.Grant = web.Grant{}
		h.Serve(b.Context(), req)
	}
}

func TestRolesThatResembleOthers(t *testing.T) {
	h, a := newFilter(t, "operator_roles = admin, kunde, Ärzte")
	a.acl = "editor"
	for role, status := range map[string]int{"ADMIN": 200, "äRZTE": 200, "Editor": 200, "admİn": 403, "ResellerAdmİn": 403, "\u212aunde": 403, "edİtor": 403} {
		require.Equal(t, status, filtertest.Do(h, request("GET", "/v1/AUTH_p1/c/o", role)).Status, role)
	}
}

// s3api's Gate must not make a sub-request the owner of another account.
func TestOwnerIsNotInherited(t *testing.T) {
	h, a := newFilter(t, "")
	req := request("GET", "/v1/AUTH_p1/c", "admin")
	req.Gate = func(ctx context.Context, req *web.Request, _ any, authorize web.Authorizer) *web.Response {
		return authorize(ctx, req)
	}
	require.Equal(t, 200, filtertest.Do(h, req).Status)
	require.True(t, req.Owner)
	a.acl = "p1:u1"
	require.Equal(t, 200, filtertest.Do(a, req.Sub("GET", "/v1/AUTH_p2/c", "X")).Status)
	require.False(t, a.last.Owner)
}
