package s3token

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/middleware"
	"apus/impl/middleware/authtoken/identity"
	"apus/impl/middleware/filtertest"
	"apus/impl/swift"
	"apus/impl/web"
	"apus/sim/keystone"
	"apus/sim/keystone/keystonetest"
)

// world is the filter with a simulated Keystone, in which alice has an access key.
type world struct {
	*keystonetest.World
	h           web.Handler
	alice       keystone.User
	key, secret string
}

// run runs a test with a filter whose service user has the given role. No secret may be logged.
func run(t *testing.T, role, options string, test func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{World: keystonetest.Start(t)}
		var log bytes.Buffer
		w.Host.Log = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
		service := w.AddUser(keystone.User{Name: "swift", Roles: []string{role}})
		w.alice = w.AddUser(keystone.User{Name: "alice", Domain: "people", Project: "acme", Roles: []string{"member"}})
		w.key, w.secret = w.AddEC2Credential(w.alice)
		f, _ := filtertest.Filter(t, func(env *middleware.Env, opts *config.Section) (web.Filter, error) {
			env.After = []string{"keystoneauth"}
			return New(env, opts)
		}, w.Host, "auth_uri = "+w.URL()+"\n"+service.Options(w.URL())+options, nil)
		w.h = f(web.HandlerFunc(func(context.Context, *web.Request) *web.Response { return web.Empty(200) }))
		test(t, w)
		require.NotContains(t, log.String(), w.secret)
		require.NotContains(t, log.String(), service.Password)
	})
}

// signed returns a sub-request of s3api with a signature of text.
func signed(key, secret, text string) *web.Request {
	sign := func(secret string) string {
		if strings.HasPrefix(text, "policy") { // like a form with signature version 4
			return fmt.Sprintf("%x", sha256.Sum256([]byte(secret+text)))
		}
		return keystone.Sign(secret, []byte(text))
	}
	req := filtertest.Request("GET", "/v1/"+key+"/bucket/"+key)
	req.Proof = &web.Proof{
		AccessKey: key, StringToSign: []byte(text), Signature: sign(secret), FormV4: strings.HasPrefix(text, "policy"),
		Check: func(other string) bool { return sign(other) == sign(secret) },
	}
	return req
}

func (w *world) status(req *web.Request) int { return filtertest.Do(w.h, req).Status }

// asked returns how often Keystone was asked to verify a signature, and for a secret.
func (w *world) asked() [2]int { return [2]int{w.Counts().S3Tokens, w.Counts().EC2Secrets} }

// concurrently sends n requests at once, and returns their statuses.
func (w *world) concurrently(n int, request func(i int) *web.Request) []int {
	statuses := make([]int, n)
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() { statuses[i] = w.status(request(i)) })
		if i == 0 {
			synctest.Wait() // so that it is the first to ask
		}
	}
	all.Wait()
	return statuses
}

func TestIdentity(t *testing.T) {
	run(t, "admin", "reseller_prefix = KEY", func(t *testing.T, w *world) {
		own := "KEY_" + w.alice.ProjectID
		for _, c := range []struct{ suffix, account, home string }{
			{"", own, ""}, {":", own, ""}, {":" + w.alice.ProjectID, own, ""}, {":other", "KEY_other", own},
		} {
			req := signed(w.key+c.suffix, w.secret, "GET")
			req.Header.Set("X-Service-Roles", "service")
			require.Equal(t, 200, w.status(req))
			p := req.Proof
			require.Equal(t, []string{c.account, c.home, w.alice.ProjectID}, []string{p.Account, p.HomeAccount, p.Project})
			require.NoError(t, p.Err)
			require.Equal(t, "/v1/"+c.account+"/bucket/"+p.AccessKey, req.Path)
			for name, want := range map[string]string{
				identity.Status: identity.Confirmed, "X-User-Id": w.alice.ID, "X-Project-Id": w.alice.ProjectID,
				"X-User-Domain-Id": w.alice.DomainID, "X-Roles": "member,reader", "X-Service-Roles": "",
			} {
				require.Equal(t, want, req.Header.Get(name), name)
			}
		}
		require.Equal(t, [2]int{1, 1}, w.asked())
	})
}

func TestRefusals(t *testing.T) {
	for options, want := range map[string]int{"": 401, "delay_auth_decision = true": 200} {
		run(t, "admin", options, func(t *testing.T, w *world) {
			refused := func(req *web.Request) {
				t.Helper()
				req.Header.Set(identity.Status, identity.Confirmed)
				require.Equal(t, want, w.status(req), req.Path)
				require.True(t, swift.Is(req.Proof.Err, swift.Invalid))
				require.Empty(t, req.Proof.Account+req.Proof.Project)
				require.Empty(t, req.Header)
			}
			for _, key := range []string{w.key + ":a/b", w.key + ":a:b", w.key + ":.hidden", w.key + ":\x00", w.key + "\xff", ":a", strings.Repeat("k", 600)} {
				refused(signed(key, w.secret, "GET"))
			}
			require.Zero(t, w.Counts().Total)
			for range 2 { // without and with the secret in the cache
				for _, text := range []string{"GET", "policy"} {
					refused(signed("unknown", w.secret, text))
					refused(signed(w.key, "wrong", text))
				}
				require.Equal(t, 200, w.status(signed(w.key, w.secret, "GET")))
			}
			require.Equal(t, 2+2+1, w.Counts().S3Tokens, "wrong signatures do not evict the secret")
		})
	}
}

func TestOtherRequestsPass(t *testing.T) {
	run(t, "admin", "", func(t *testing.T, w *world) {
		withToken := filtertest.Request("GET", "/v1/AUTH_p", identity.Status, identity.Confirmed)
		require.Equal(t, 200, w.status(withToken))
		require.Equal(t, identity.Confirmed, withToken.Header.Get(identity.Status))
		ofTempauth := signed("test:tester", "testing", "GET")
		ofTempauth.Proof.Account = "AUTH_test"
		require.Equal(t, 200, w.status(ofTempauth))
		require.Zero(t, w.Counts().Total)
	})
}

func TestDeletedKeyWorksUntilItsEntryExpires(t *testing.T) {
	run(t, "admin", "secret_cache_duration = 30", func(t *testing.T, w *world) {
		require.Equal(t, 200, w.status(signed(w.key, w.secret, "first")))
		w.DeleteEC2Credential(w.alice, w.key)
		time.Sleep(29 * time.Second)
		require.Equal(t, 200, w.status(signed(w.key, w.secret, "second")))
		time.Sleep(time.Second)
		require.Equal(t, 401, w.status(signed(w.key, w.secret, "third")))
	})
}

func TestWithoutSecrets(t *testing.T) {
	for _, c := range []struct {
		role, options string
		reads         int
	}{{"service", "", 1}, {"admin", "secret_cache_duration = 0", 0}} {
		run(t, c.role, c.options, func(t *testing.T, w *world) {
			for i := range 3 {
				req := signed(w.key, w.secret, fmt.Sprint(i))
				require.Equal(t, 200, w.status(req))
				require.True(t, swift.Is(req.Proof.Err, swift.NotImplemented))
				require.Equal(t, 200, w.status(req.Sub("HEAD", req.Path, "S3")))
			}
			require.Equal(t, [2]int{3, c.reads}, w.asked(), "Keystone verifies each request, but not each sub-request")

			w.SetFault(keystone.Fault{Delay: time.Millisecond})
			statuses := w.concurrently(20, func(i int) *web.Request {
				req := signed(w.key, w.secret, "GET")
				if i%2 == 1 {
					req.Proof.StringToSign = []byte("DELETE")
				}
				return req
			})
			for i, status := range statuses {
				require.Equal(t, 200+i%2*201, status, "a signature is valid only for its own string")
			}
			require.Equal(t, 3+2, w.Counts().S3Tokens)

			form := signed(w.key, w.secret, "policy")
			require.Equal(t, 401, w.status(form))
			require.True(t, swift.Is(form.Proof.Err, swift.NotImplemented))
		})
	}
}

func TestSignaturesThatKeystoneCannotVerifyAsSent(t *testing.T) {
	run(t, "admin", "", func(t *testing.T, w *world) {
		form := signed(w.key, w.secret, "policy")
		require.Equal(t, 200, w.status(form))
		require.Equal(t, w.alice.ID, form.Header.Get("X-User-Id"))
		require.Equal(t, [2]int{1, 1}, w.asked())

		time.Sleep(time.Minute)
		slashed := signed(w.key, w.secret, "/bucket/")
		slashed.Proof.StringToSign, slashed.Proof.AltStringToSign = []byte("/bucket"), slashed.Proof.StringToSign
		require.Equal(t, 200, w.status(slashed))
	})
}

func TestConcurrentRequestsShareTheSecret(t *testing.T) {
	for firstSecret, wantChecks := range map[string]int{"": 1, "wrong": 2} {
		run(t, "admin", "", func(t *testing.T, w *world) {
			w.SetFault(keystone.Fault{Delay: 100 * time.Millisecond})
			statuses := w.concurrently(1000, func(i int) *web.Request {
				if i == 0 && firstSecret != "" {
					return signed(w.key, firstSecret, "0")
				}
				return signed(w.key, w.secret, fmt.Sprint(i))
			})
			require.Equal(t, firstSecret == "", statuses[0] == 200)
			for _, status := range statuses[1:] {
				require.Equal(t, 200, status)
			}
			require.Equal(t, [2]int{wantChecks, 1}, w.asked())
		})
	}
}

func TestConcurrentRequestsDoNotShareVerdicts(t *testing.T) {
	run(t, "admin", "", func(t *testing.T, w *world) {
		w.SetFault(keystone.Fault{Delay: 100 * time.Millisecond})
		statuses := w.concurrently(20, func(i int) *web.Request {
			return signed(w.key, []string{w.secret, "wrong"}[i%2], fmt.Sprint(i))
		})
		for i, status := range statuses {
			require.Equal(t, 200+i%2*201, status, i)
		}
	})
}

// Anyone who knows an access key can send a request on which Keystone fails, such as one that
// exceeds its size limit.
func TestConcurrentRequestsDoNotShareErrors(t *testing.T) {
	run(t, "admin", "", func(t *testing.T, w *world) {
		require.Equal(t, 401, w.status(signed(w.key, "wrong", "makes the filter log in")))
		w.SetFault(keystone.Fault{Delay: time.Second, Status: 413})
		statuses := w.concurrently(3, func(i int) *web.Request {
			if i == 0 {
				return signed(w.key, "wrong", "too large")
			}
			time.Sleep(time.Second / 2)
			w.SetFault(keystone.Fault{})
			return signed(w.key, w.secret, fmt.Sprint(i))
		})
		require.Equal(t, []int{503, 200, 200}, statuses)
	})
}

func TestFirstClientDisconnects(t *testing.T) {
	run(t, "admin", "", func(t *testing.T, w *world) {
		w.SetFault(keystone.Fault{Delay: time.Second})
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		go func() { w.h.Serve(ctx, signed(w.key, w.secret, "first")).Discard() }()
		synctest.Wait()
		require.Equal(t, 200, w.status(signed(w.key, w.secret, "second")))
	})
}

func TestKeystoneIsUnavailable(t *testing.T) {
	for name, fail := range map[string]func(*world){
		"stopped": func(w *world) { w.Stop() },
		"slow":    func(w *world) { w.SetFault(keystone.Fault{Delay: time.Hour}) },
		"failing": func(w *world) { w.SetFault(keystone.Fault{Status: 500}) },
	} {
		run(t, "admin", "http_timeout = 2", func(t *testing.T, w *world) {
			require.Equal(t, 200, w.status(signed(w.key, w.secret, "GET")))
			fail(w)
			require.Equal(t, 200, w.status(signed(w.key, w.secret, "cached")), name)
			time.Sleep(time.Minute)
			begun := time.Now()
			for _, status := range w.concurrently(50, func(i int) *web.Request { return signed(w.key, w.secret, fmt.Sprint(i)) }) {
				require.Equal(t, 503, status, name)
			}
			require.LessOrEqual(t, time.Since(begun), 2*time.Second, name)
		})
	}
}

func TestCacheIsBounded(t *testing.T) {
	c := cache{lifetime: time.Hour}
	e := &entry{age: host.StartStopwatch(), lifetime: time.Hour}
	for i := range maxCachedKeys + 1 {
		c.set(fmt.Sprint(i), e)
	}
	require.Nil(t, c.get("0"))
	last := fmt.Sprint(maxCachedKeys - 1)
	require.Same(t, e, c.get(last))
	c.set(last, nil)
	require.Nil(t, c.get(last))
	c.set(last, &entry{age: host.StartStopwatch()})
	require.Nil(t, c.get(last), "an entry does not outlive its token")
}

func TestOptions(t *testing.T) {
	const uri = "auth_uri = https://keystone.invalid/v3\n"
	for _, c := range []struct{ options, after, want string }{
		{uri, "keystoneauth", ""},
		{uri, "tempauth", "add keystoneauth after it"},
		{"", "keystoneauth", "auth_uri"},
		{"auth_uri = keystone.invalid:5000", "keystoneauth", "auth_uri"},
		{uri + "http_timeout = 0", "keystoneauth", "http_timeout"},
		{uri + "http_timeout = 61", "keystoneauth", "http_timeout"},
		{uri + "secret_cache_duration = -1", "keystoneauth", "secret_cache_duration"},
	} {
		file, err := config.Parse("[filter:test]\n"+c.options, "test.conf")
		require.NoError(t, err)
		env := &middleware.Env{Host: &host.Host{Clock: filtertest.NewClock(0), Log: slog.New(slog.DiscardHandler)}, Lifecycle: new(middleware.Lifecycle), After: []string{c.after}}
		_, err = New(env, file.Section("filter:test"))
		if err = file.Join(err); c.want == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, c.want)
		}
	}
	for options, want := range map[string][2]string{
		"certfile = a": {"a", ""}, "certfile = a\nkeyfile = b": {"", "a"}, "certfile = a\ncafile = b": {"b", "a"},
	} {
		file, err := config.Parse("[filter:test]\n"+uri+options, "test.conf")
		require.NoError(t, err)
		files := readConfig(file.Section("filter:test")).TLS
		require.Equal(t, want, [2]string{files.CA, files.Cert}, options)
	}
}

func TestOlderNames(t *testing.T) {
	for _, line := range []string{
		"use = egg:swift3#s3token", "paste.filter_factory = keystonemiddleware.s3_token:filter_factory",
		"paste.filter_factory = swift.common.middleware.s3api.s3token:filter_factory",
	} {
		file, err := config.Parse("[pipeline:main]\npipeline = ours egg:swift#proxy\n[filter:ours]\n"+line, "test.conf")
		require.NoError(t, err)
		filters, _, err := file.Pipeline()
		require.NoError(t, err)
		require.Equal(t, "s3token", filters[0].Use, line)
	}
}
