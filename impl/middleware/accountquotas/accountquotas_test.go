package accountquotas_test

import (
	"net/http"
	"testing"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/middleware"
	"apus/impl/middleware/accountquotas"
	"apus/impl/middleware/filtertest"
	"apus/impl/policy"
	"apus/impl/swift"
	"apus/impl/web"
)

func policies(t *testing.T) *policy.Set {
	t.Helper()
	set, err := policy.NewSet([]policy.Policy{
		{Index: 0, Name: "gold", Default: true, Type: policy.Replication}, {Index: 7, Name: "unu", Type: policy.Replication},
	})
	if err != nil {
		t.Fatal(err)
	}
	return set
}

func build(t *testing.T, next web.Handler) web.Handler {
	t.Helper()
	env := &middleware.Env{Swift: &config.Swift{Policies: policies(t), Limits: swift.DefaultLimits()}, Info: middleware.NewCapabilities()}
	f, err := accountquotas.New(env, nil)
	if err != nil {
		t.Fatal(err)
	}
	if v, ok := env.Info.Public()["account_quotas"].(map[string]any); !ok || len(v) != 0 {
		t.Error("not in /info")
	}
	return f(next)
}

// fakeAccount serves an account with 100 bytes and 5 objects. Of these, 60 bytes and 3 objects
// are in policy 7, the policy of its container.
func fakeAccount(t *testing.T, header ...string) web.Handler {
	set := policies(t)
	serve := func(req *web.Request) *web.Response {
		switch req.Method + " " + req.Path {
		case "HEAD /v1/a", "GET /v1/a":
			resp := filtertest.Response(204, "", append([]string{
				"X-Account-Bytes-Used", "100", "X-Account-Object-Count", "5",
				"X-Account-Storage-Policy-Unu-Bytes-Used", "60", "X-Account-Storage-Policy-Unu-Object-Count", "3",
			}, header...)...)
			info.SetAccount(t.Context(), req, "a", resp.Status, resp.Header, set)
			return resp
		case "HEAD /v1/a/c", "HEAD /v1/a/c+segments":
			return filtertest.Response(204, "", "X-Backend-Storage-Policy-Index", "7")
		}
		if req.Authorize != nil {
			if denial := req.Authorize(t.Context(), req); denial != nil {
				return denial
			}
		}
		return filtertest.Response(201, "stored")
	}
	return web.HandlerFunc(func(_ filtertest.Context, req *web.Request) *web.Response { return serve(req) })
}

func TestUploads(t *testing.T) {
	filtertest.TrackBodies(t)
	const sys = "X-Account-Sysmeta-"
	for _, tt := range []struct {
		name   string
		length int64
		header []string
		want   string
	}{
		{"no quota", 10, nil, "stored"},
		{"just fits", 10, []string{sys + "Quota-Bytes", "110"}, "stored"},
		{"one too many", 11, []string{sys + "Quota-Bytes", "110"}, "Upload exceeds quota."},
		{"unknown length", -1, []string{sys + "Quota-Bytes", "100"}, "stored"},
		{"unknown length, over already", -1, []string{sys + "Quota-Bytes", "99"}, "Upload exceeds quota."},
		{"old form", 11, []string{"X-Account-Meta-Quota-Bytes", "110"}, "Upload exceeds quota."},
		{"new form before old", 11, []string{"X-Account-Meta-Quota-Bytes", "110", sys + "Quota-Bytes", "111"}, "stored"},
		{"no number", 11, []string{sys + "Quota-Bytes", "abc"}, "stored"},
		{"longer than a number", 11, []string{sys + "Quota-Bytes", "123456789012345678901234567890"}, "stored"},
		{"as many", 10, []string{sys + "Quota-Count", "6"}, "stored"},
		{"one more", 10, []string{sys + "Quota-Count", "5"}, "Upload exceeds quota."},
		{"policy just fits", 10, []string{sys + "Quota-Bytes-Policy-7", "70"}, "stored"},
		{"policy one too many", 11, []string{sys + "Quota-Bytes-Policy-7", "70"}, "Upload exceeds policy quota."},
		{"policy as many", 10, []string{sys + "Quota-Count-Policy-7", "4"}, "stored"},
		{"policy one more", 10, []string{sys + "Quota-Count-Policy-7", "3"}, "Upload exceeds policy quota."},
		{"another policy", 11, []string{sys + "Quota-Bytes-Policy-0", "0"}, "stored"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			req := filtertest.Request("PUT", "/v1/a/c/o")
			req.ContentLength = tt.length
			got := filtertest.Do(build(t, fakeAccount(t, tt.header...)), req)
			if got.Body != tt.want || (got.Status == 201) != (tt.want == "stored") || got.Status != 201 && got.Status != 413 {
				t.Errorf("%d %q", got.Status, got.Body)
			}
		})
	}
}

func TestWhichRequestsAreLimited(t *testing.T) {
	filtertest.TrackBodies(t)
	quota := []string{"X-Account-Sysmeta-Quota-Bytes", "0"}
	for _, tt := range []struct {
		name, method, path string
		reseller           bool
		denial, want       int
	}{
		{"user", "PUT", "/v1/a/c/o", false, 0, 413},
		{"unauthorized", "PUT", "/v1/a/c/o", false, 401, 401},
		{"reseller", "PUT", "/v1/a/c/o", true, 0, 201},
		{"POST", "POST", "/v1/a/c/o", false, 0, 201},
		{"DELETE", "DELETE", "/v1/a/c/o", false, 0, 201},
		{"container", "PUT", "/v1/a/c", false, 0, 201},
	} {
		t.Run(tt.name, func(t *testing.T) {
			req := filtertest.Request(tt.method, tt.path)
			req.ContentLength, req.Reseller = 1, tt.reseller
			req.Authorize = func(filtertest.Context, *web.Request) *web.Response {
				if tt.denial != 0 {
					return web.NewResponse(tt.denial)
				}
				return nil
			}
			if got := filtertest.Do(build(t, fakeAccount(t, quota...)), req); got.Status != tt.want {
				t.Errorf("%d %q", got.Status, got.Body)
			}
		})
	}
}

func TestSettingQuotas(t *testing.T) {
	filtertest.TrackBodies(t)
	const sys = "X-Account-Sysmeta-"
	for _, tt := range []struct {
		name   string
		header []string
		want   http.Header // sysmeta seen behind the filter
	}{
		{"bytes", []string{"X-Account-Quota-Bytes", "10"}, http.Header{sys + "Quota-Bytes": {"10"}}},
		{"count", []string{"X-Account-Quota-Count", "10"}, http.Header{sys + "Quota-Count": {"10"}}},
		{"by policy", []string{"X-Account-Quota-Count-Policy-Unu", "10"}, http.Header{sys + "Quota-Count-Policy-7": {"10"}}},
		{"old form", []string{"X-Account-Meta-Quota-Bytes", "10"}, http.Header{sys + "Quota-Bytes": {"10"}}},
		{"new form before old", []string{"X-Account-Meta-Quota-Bytes", "10", "X-Account-Quota-Bytes", "11"}, http.Header{sys + "Quota-Bytes": {"11"}}},
		{"empty", []string{"X-Account-Quota-Bytes", ""}, http.Header{sys + "Quota-Bytes": {""}}},
		{"removed", []string{"X-Remove-Account-Quota-Bytes", "x"}, http.Header{sys + "Quota-Bytes": {""}}},
		{"removal wins", []string{"X-Remove-Account-Quota-Bytes", "x", "X-Account-Quota-Bytes", "7"}, http.Header{sys + "Quota-Bytes": {""}}},
		{"old form removed", []string{"X-Remove-Account-Meta-Quota-Bytes", "x"}, http.Header{sys + "Quota-Bytes": {""}}},
		{"old form removed by an empty header", []string{"X-Remove-Account-Meta-Quota-Bytes", ""}, http.Header{sys + "Quota-Bytes": {""}}},
		{"policy removed", []string{"X-Remove-Account-Quota-Bytes-Policy-gold", "x"}, http.Header{sys + "Quota-Bytes-Policy-0": {""}}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			for _, reseller := range []bool{true, false} {
				next := filtertest.NewNext(filtertest.Respond(204, ""))
				req := filtertest.Request("POST", "/v1/a", tt.header...)
				req.Reseller = reseller
				got := filtertest.Do(build(t, next), req)
				if !reseller {
					if got.Status != 403 || next.Last() != nil {
						t.Errorf("status for a non-reseller: %d", got.Status)
					}
					continue
				}
				if got.Status != 204 {
					t.Fatal(got.Status)
				}
				for name, values := range next.Last().Header {
					if len(name) > len(sys) && name[:len(sys)] == sys && (tt.want[name] == nil || tt.want[name][0] != values[0]) {
						t.Errorf("%s is %q", name, values)
					}
				}
				for name := range tt.want {
					if _, ok := next.Last().Header[name]; !ok {
						t.Errorf("%s is not set", name)
					}
				}
			}
		})
	}
}

func TestInvalidQuota(t *testing.T) {
	filtertest.TrackBodies(t)
	for _, name := range []string{"X-Account-Quota-Bytes", "X-Account-Quota-Count", "X-Account-Quota-Bytes-Policy-gold", "X-Account-Meta-Quota-Bytes"} {
		for _, value := range []string{"abc", "-1", "1.0"} {
			req := filtertest.Request("PUT", "/v1/a", name, value)
			req.Reseller = true
			if got := filtertest.Do(build(t, filtertest.NewNext()), req); got.Status != 400 {
				t.Errorf("%s %s: %d", name, value, got.Status)
			}
		}
	}
}

func TestQuotaOfUnknownPolicy(t *testing.T) {
	filtertest.TrackBodies(t)
	req := filtertest.Request("POST", "/v1/a", "X-Account-Quota-Bytes-Policy-Other", "10")
	req.Reseller = true
	if got := filtertest.Do(build(t, filtertest.NewNext()), req); got.Status != 400 {
		t.Errorf("%d %q", got.Status, got.Body)
	}
}

func TestQuotasAreShown(t *testing.T) {
	filtertest.TrackBodies(t)
	h := build(t, filtertest.NewNext(filtertest.Respond(204, "", "X-Account-Sysmeta-Quota-Bytes", "1", "X-Account-Sysmeta-Quota-Count-Policy-7", "2")))
	got := filtertest.Do(h, filtertest.Request("HEAD", "/v1/a"))
	if got.Header.Get("X-Account-Quota-Bytes") != "1" || got.Header.Get("X-Account-Quota-Count-Policy-Unu") != "2" || got.Header.Get("X-Account-Quota-Count") != "" {
		t.Errorf("%v", got.Header)
	}
}
