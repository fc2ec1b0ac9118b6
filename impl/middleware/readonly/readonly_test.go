package readonly_test

import (
	"strings"
	"testing"

	"apus/impl/middleware/filtertest"
	"apus/impl/middleware/readonly"
	"apus/impl/web"
)

// fakeProxy serves accounts whose name is the value of their read-only flag.
func fakeProxy(req *web.Request) *web.Response {
	if req.Method == "HEAD" && strings.Count(req.Path, "/") == 2 {
		return filtertest.Response(204, "", "X-Account-Sysmeta-Read-Only", strings.TrimPrefix(req.Path, "/v1/"))
	}
	return filtertest.Response(299, "went on")
}

func TestReadOnly(t *testing.T) {
	filtertest.TrackBodies(t)
	for _, tt := range []struct {
		options, method, path, to string
		want                      int
	}{
		{"", "PUT", "/v1/none/c/o", "", 299},
		{"", "PUT", "/v1/true/c/o", "", 405},
		{"", "POST", "/v1/true/c", "", 405},
		{"", "DELETE", "/v1/true/c", "", 405},
		{"", "POST", "/v1/true", "", 405},
		{"", "GET", "/v1/true/c/o", "", 299},
		{"", "HEAD", "/v1/true/c/o", "", 299},
		{"", "OPTIONS", "/v1/true/c/o", "", 299},
		{"", "PUT", "/v2/true/c/o", "", 299},
		{"", "POST", "/auth", "", 299},
		{"read_only = true", "PUT", "/v1/none/c/o", "", 299}, // an explicit flag of "none" counts as false
		{"read_only = true", "PUT", "/v1/false/c/o", "", 299},
		{"read_only = true", "PUT", "/v1/true/c/o", "", 405},
		{"allow_deletes = true", "DELETE", "/v1/true/c/o", "", 299},
		{"allow_deletes = true", "PUT", "/v1/true/c/o", "", 405},
		{"", "COPY", "/v1/true/c/o", "", 405},
		{"", "REWRITE", "/v1/true/c/o", "", 405},
		{"", "COPY", "/v1/true/c/o", "none", 299},
		{"", "COPY", "/v1/none/c/o", "true", 405},
		{"", "COPY", "/v1/none/c/o", "%74rue", 405},
		{"", "COPY", "/v1/none/c/o", "a/b", 412},
		{"", "COPY", "/v1/none/c/o", "a%2Fb", 412},
		{"", "PUT", "/v1/none/c/o", "true", 299},
	} {
		f, env := filtertest.Filter(t, readonly.New, nil, tt.options, nil)
		req := filtertest.Request(tt.method, tt.path)
		if tt.to != "" {
			req.Header.Set("Destination-Account", tt.to)
		}
		got := filtertest.Do(f(web.HandlerFunc(func(_ filtertest.Context, r *web.Request) *web.Response { return fakeProxy(r) })), req)
		if got.Status != tt.want || got.Status == 405 && got.Body != "Writes are disabled for this account." {
			t.Errorf("%+v: %d %q", tt, got.Status, got.Body)
		}
		if _, listed := env.Info.Public()["read_only"]; listed != strings.HasPrefix(tt.options, "read_only") {
			t.Errorf("%s: in /info: %v", tt.options, listed)
		}
	}
}

func TestClusterSettingAppliesWithoutAccountFlag(t *testing.T) {
	filtertest.TrackBodies(t)
	f, _ := filtertest.Filter(t, readonly.New, nil, "read_only = yes", nil)
	if got := filtertest.Do(f(filtertest.NewNext(filtertest.Respond(204, ""))), filtertest.Request("PUT", "/v1/a/c")); got.Status != 405 {
		t.Error(got.Status)
	}
	// An account that does not exist is not created either.
	if got := filtertest.Do(f(filtertest.NewNext(filtertest.Respond(404, ""))), filtertest.Request("PUT", "/v1/a/c")); got.Status != 405 {
		t.Error(got.Status)
	}
}

func TestUnavailableAccountMayBeReadOnly(t *testing.T) {
	filtertest.TrackBodies(t)
	f, _ := filtertest.Filter(t, readonly.New, nil, "", nil)
	next := filtertest.NewNext(filtertest.Respond(503, ""), filtertest.Respond(201, ""))
	if got := filtertest.Do(f(next), filtertest.Request("PUT", "/v1/a/c/o")); got.Status != 503 {
		t.Error(got.Status)
	}
}

func TestOnlyInternalWritesToHiddenAccountsAreExempt(t *testing.T) {
	filtertest.TrackBodies(t)
	f, _ := filtertest.Filter(t, readonly.New, nil, "read_only = yes", nil)
	h := f(web.HandlerFunc(func(filtertest.Context, *web.Request) *web.Response { return filtertest.Response(204, "") }))
	client := filtertest.Request("PUT", "/v1/.hidden/c/o")
	for req, want := range map[*web.Request]int{
		client:                               405,
		client.Sub("PUT", client.Path, "S3"): 405,
		client.PreAuthorized("PUT", "/v1/a/c/o", "S3"): 405,
		client.PreAuthorized("PUT", client.Path, "S3"): 204,
	} {
		if got := filtertest.Do(h, req); got.Status != want {
			t.Errorf("%s from %q, pre-authorized %v: %d", req.Path, req.Source, req.AuthorizeOverride, got.Status)
		}
	}
}
