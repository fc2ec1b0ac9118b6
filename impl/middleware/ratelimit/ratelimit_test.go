package ratelimit_test

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"apus/impl/client/info"
	"apus/impl/client/memcache"
	"apus/impl/host"
	"apus/impl/middleware/filtertest"
	"apus/impl/middleware/ratelimit"
	"apus/impl/web"
)

// clock reads the synctest bubble's time.
type clock struct{}

func (clock) Now() time.Time { return time.Now() }

// fixture is the filter in front of an account with the given flag and a container of 10
// objects.
type fixture struct {
	h     web.Handler
	cache web.Cache
}

func build(t *testing.T, options, flag string) *fixture {
	t.Helper()
	f, _ := filtertest.Filter(t, ratelimit.New, &host.Host{Clock: clock{}, Log: slog.New(slog.DiscardHandler)}, options, nil)
	next := func(_ context.Context, req *web.Request) *web.Response {
		switch req.Method + " " + req.Path {
		case "HEAD /v1/a":
			return filtertest.Response(204, "", "X-Account-Sysmeta-Global-Write-Ratelimit", flag)
		case "HEAD /v1/a/c":
			return filtertest.Response(204, "", "X-Container-Object-Count", "10")
		case "HEAD /v1/a/empty":
			return filtertest.Response(204, "")
		}
		return filtertest.Response(299, "went on")
	}
	return &fixture{f(web.HandlerFunc(next)), memcache.NewLocal(1<<20, clock{})}
}

// do returns the response and how long it took.
func (w *fixture) do(method, path string) (filtertest.Result, time.Duration) {
	req := filtertest.Request(method, path)
	req.Meta.Cache = w.cache
	start := time.Now()
	return filtertest.Do(w.h, req), time.Since(start)
}

func bubble(t *testing.T, f func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		filtertest.TrackBodies(t)
		f(t)
	})
}

// Each kind of limit slows the matching requests to its rate, and no others.
func TestRates(t *testing.T) {
	for _, tt := range []struct {
		name, options, flag, method, path string
		limited                           bool // to 5 per second
	}{
		{"container PUT", "account_ratelimit = 5", "", "PUT", "/v1/a/c", true},
		{"container DELETE", "account_ratelimit = 5", "", "DELETE", "/v1/a/c", true},
		{"container POST", "account_ratelimit = 5", "", "POST", "/v1/a/c", false},
		{"container GET", "account_ratelimit = 5", "", "GET", "/v1/a/c", false},
		{"account", "account_ratelimit = 5", "", "PUT", "/v1/a", false},
		{"object PUT", "account_ratelimit = 5", "", "PUT", "/v1/a/c/o", false},
		{"object in a large container", "container_ratelimit_10 = 5", "", "PUT", "/v1/a/c/o", true},
		{"object in a small container", "container_ratelimit_11 = 5", "", "PUT", "/v1/a/c/o", false},
		{"object in an empty container", "container_ratelimit_0 = 5", "", "PUT", "/v1/a/empty/o", false},
		{"object in between", "container_ratelimit_0 = 9\ncontainer_ratelimit_20 = 1", "", "POST", "/v1/a/c/o", true},
		{"COPY", "container_ratelimit_1 = 5", "", "COPY", "/v1/a/c/o", true},
		{"REWRITE", "container_ratelimit_1 = 5", "", "REWRITE", "/v1/a/c/o", true},
		{"GET of an object", "container_ratelimit_1 = 5", "", "GET", "/v1/a/c/o", false},
		{"listing", "container_listing_ratelimit_1 = 5", "", "GET", "/v1/a/c", true},
		{"HEAD", "container_listing_ratelimit_1 = 5", "", "HEAD", "/v1/a/c/o", false},
		{"all writes", "", "5", "POST", "/v1/a", true},
		{"all writes to objects", "", "5", "DELETE", "/v1/a/c/o", true},
		{"reading", "", "5", "GET", "/v1/a/c/o", false},
		{"flag is nonsense", "", "much", "PUT", "/v1/a/c/o", false},
		{"whitelist", "account_ratelimit = 5\naccount_whitelist = b, a", "", "PUT", "/v1/a/c", false},
		{"whitelist of the account", "account_ratelimit = 5", "WHITELIST", "PUT", "/v1/a/c", false},
		{"version", "account_ratelimit = 5", "", "PUT", "/v2/a/c", false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				w := build(t, tt.options, tt.flag)
				start := time.Now()
				for range 51 {
					if got, _ := w.do(tt.method, tt.path); got.Status != 299 {
						t.Fatal(got.Status)
					}
				}
				// The first request creates the counter; each later one waits for a slot.
				took := time.Since(start)
				if tt.limited && (took < 9700*time.Millisecond || took > 10100*time.Millisecond) || !tt.limited && took != 0 {
					t.Errorf("51 requests took %v", took)
				}
			})
		})
	}
}

// A burst can use at most rate_buffer_seconds of unused capacity.
func TestBurst(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := build(t, "account_ratelimit = 10\nrate_buffer_seconds = 2", "")
		w.do("PUT", "/v1/a/c")
		time.Sleep(2 * time.Second)
		start := time.Now()
		for range 20 {
			w.do("PUT", "/v1/a/c")
		}
		if took := time.Since(start); took > 200*time.Millisecond {
			t.Errorf("a burst within the buffer took %v", took)
		}
		time.Sleep(time.Hour)
		start = time.Now()
		for range 20 {
			w.do("PUT", "/v1/a/c")
		}
		if took := time.Since(start); took < 1700*time.Millisecond {
			t.Errorf("after an hour 20 requests took %v", took)
		}
	})
}

func TestTooLong(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := build(t, "account_ratelimit = 1\nmax_sleep_time_seconds = 3", "")
		w.do("PUT", "/v1/a/c") // creates the counter, which is not atomic
		time.Sleep(time.Second)
		results := make(chan filtertest.Result, 10)
		for range 10 {
			go func() {
				got, _ := w.do("PUT", "/v1/a/c")
				results <- got
			}()
		}
		status := map[int]int{}
		for range 10 {
			got := <-results
			status[got.Status]++
			if got.Status == 498 && got.Body != "Slow down" {
				t.Errorf("%q", got.Body)
			}
		}
		if status[498] < 6 || status[299] < 3 || status[299]+status[498] != 10 {
			t.Errorf("statuses %v", status)
		}
		// Rejected requests do not use slots, so the next request proceeds soon.
		if got, took := w.do("PUT", "/v1/a/c"); got.Status != 299 || took > 3*time.Second {
			t.Errorf("later: %d after %v", got.Status, took)
		}
	})
}

func TestBlacklist(t *testing.T) {
	for options, flag := range map[string]string{"account_blacklist = a": "", "clock_accuracy = 100": "BLACKLIST"} {
		bubble(t, func(t *testing.T) {
			got, took := build(t, options, flag).do("GET", "/v1/a/c/o")
			if got.Status != 497 || got.Body != "Your account has been blacklisted" || took != time.Second {
				t.Errorf("%d %q after %v", got.Status, got.Body, took)
			}
		})
	}
}

// The wait ends when the client disconnects.
func TestClientGone(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := build(t, "account_ratelimit = 0.1", "")
		w.do("PUT", "/v1/a/c")
		w.do("PUT", "/v1/a/c")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		req := filtertest.Request("PUT", "/v1/a/c")
		req.Meta.Cache = w.cache
		start := time.Now()
		resp := w.h.Serve(ctx, req)
		resp.Discard()
		if took := time.Since(start); resp.Status != 499 || took != time.Second {
			t.Errorf("%d after %v", resp.Status, took)
		}
	})
}

type brokenCache struct{ web.Cache }

func (brokenCache) Get(context.Context, string) ([]byte, bool) { return nil, false }
func (brokenCache) Set(context.Context, string, []byte, time.Duration) error {
	return errors.New("down")
}
func (brokenCache) Incr(context.Context, string, int64, time.Duration) (int64, error) {
	return 0, errors.New("down")
}

func TestWithoutCache(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := build(t, "account_ratelimit = 0.001\naccount_blacklist = a", "")
		w.cache = nil
		for range 3 {
			if got, took := w.do("PUT", "/v1/a/c"); got.Status != 299 || took != 0 {
				t.Errorf("%d after %v", got.Status, took)
			}
		}
		w = build(t, "account_ratelimit = 0.001", "")
		w.cache = brokenCache{}
		for range 3 {
			if got, took := w.do("PUT", "/v1/a/c"); got.Status != 299 || took != 0 {
				t.Errorf("broken: %d after %v", got.Status, took)
			}
		}
	})
}

func TestInfo(t *testing.T) {
	h := &host.Host{Clock: clock{}, Log: slog.New(slog.DiscardHandler)}
	for options, want := range map[string]string{
		"": `{"account_ratelimit":0,"container_listing_ratelimits":[],"container_ratelimits":[],"max_sleep_time_seconds":60}`,
		"account_ratelimit = 200\nmax_sleep_time_seconds = 5\ncontainer_ratelimit_100 = 10\ncontainer_ratelimit_20 = 9.5\n" +
			"container_listing_ratelimit_0 = 1": `{"account_ratelimit":200,"container_listing_ratelimits":[[0,1]],` +
			`"container_ratelimits":[[20,9.5],[100,10]],"max_sleep_time_seconds":5}`,
	} {
		_, env := filtertest.Filter(t, ratelimit.New, h, options, nil)
		if got, err := json.Marshal(env.Info.Public()["ratelimit"]); err != nil || string(got) != want {
			t.Errorf("%s %v", got, err)
		}
	}
}

func TestInternalRequestsAreNotLimited(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := build(t, "account_ratelimit = 1", "")
		client := filtertest.Request("PUT", "/bucket/key")
		client.Meta.Cache = w.cache
		for path, limited := range map[string]bool{"/v1/.hidden/c": false, "/v1/a/c": true} {
			start := time.Now()
			for range 3 {
				filtertest.Do(w.h, client.PreAuthorized("PUT", path, "S3"))
			}
			if took := time.Since(start); took > 0 != limited {
				t.Errorf("%s: took %v", path, took)
			}
		}
	})
}

// The pipeline has the filter before s3api and again after the auth filter.
func TestTwoFiltersCountOnce(t *testing.T) {
	for name, path := range map[string]string{"Swift": "/v1/a/c", "S3": "/bucket", "S3 key like a Swift path": "/v1/a/c/o"} {
		bubble(t, func(t *testing.T) {
			f, _ := filtertest.Filter(t, ratelimit.New, &host.Host{Clock: clock{}}, "account_ratelimit = 1", nil)
			lookups := 0
			inner := f(web.HandlerFunc(func(_ context.Context, req *web.Request) *web.Response {
				if req.Method == "HEAD" {
					lookups++
				}
				return filtertest.Response(204, "")
			}))
			w := &fixture{cache: memcache.NewLocal(1<<20, clock{})}
			w.h = f(web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
				if name != "Swift" && req.Source == "" {
					req.Meta.S3Versioning = true
					req = req.Sub("PUT", "/v1/a/c", "S3")
				}
				return inner.Serve(ctx, req)
			}))
			w.do("PUT", path)
			if lookups != 1 {
				t.Errorf("%s: %d account lookups", name, lookups)
			}
			if _, took := w.do("PUT", path); took != time.Second {
				t.Errorf("%s: the second request took %v", name, took)
			}
		})
	}
}

func TestIncidentalListingsAreNotLimited(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w, start := build(t, "container_listing_ratelimit_1 = 1", ""), time.Now()
		for range 3 {
			req := filtertest.Request("GET", "/v1/a/c", info.IncidentalListingHeader, "true")
			req.Meta.Cache = w.cache
			filtertest.Do(w.h, req)
		}
		if took := time.Since(start); took > 0 {
			t.Errorf("took %v", took)
		}
	})
}

func TestOnlyWriteProbesAreChecked(t *testing.T) {
	bubble(t, func(t *testing.T) {
		w := build(t, "", "BLACKLIST")
		for method, want := range map[string]int{"": 299, "PUT": 497} {
			req := filtertest.Request("GET", "/bucket/key").Sub("TEST", "/v1/a", "S3")
			req.Meta.Cache = w.cache
			req.Header.Set(info.ProbeMethodHeader, method)
			if got := filtertest.Do(w.h, req).Status; got != want {
				t.Errorf("probe for %q: status %d", method, got)
			}
		}
	})
}
