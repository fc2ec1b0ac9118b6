package tempauth_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// reconfigured returns a proxy with other options that shares the cache and the time of f.
func (f *fixture) reconfigured(options string) *fixture {
	next := buildWith(f.t, options, false)
	next.cache = f.cache
	next.clock.Advance(f.clock.Now().Sub(next.clock.Now()))
	return next
}

func (f *fixture) accepts(token string) bool {
	return f.do("GET", "/v1/AUTH_test", "X-Auth-Token", token).Status != 401
}

// pythonToken stores a token as Python Swift does.
func (f *fixture) pythonToken(token, groups string) string {
	entry := fmt.Sprintf("[%d, %q]", f.clock.Now().Add(24*time.Hour).Unix(), groups)
	require.NoError(f.t, f.cache.Set(f.t.Context(), "AUTH_/token/"+token, []byte(entry), 0))
	return token
}

func TestTokenEndsWithItsUser(t *testing.T) {
	const before = "user_test_app = key .admin staff\n"
	for name, tt := range map[string]struct {
		after string
		valid bool
	}{
		"nothing changed":    {before, true},
		"another user added": {before + "user_test_other = key .admin", true},
		"key replaced":       {"user_test_app = new .admin staff", false},
		"group removed":      {"user_test_app = key .admin", false},
		"no longer an owner": {"user_test_app = key staff", false},
		"user removed":       {"user_test_other = key .admin staff", false},
	} {
		t.Run(name, func(t *testing.T) {
			for kind, options := range map[string]string{"cached": "", "fernet": fernetOptions, "Python": ""} {
				f := buildWith(t, options+before, true)
				token := f.token("test:app", "key")
				if kind == "Python" {
					token = f.pythonToken("AUTH_tk01", "test,test:app,staff,AUTH_test")
				}
				require.True(t, f.accepts(token), kind)
				f.clock.Advance(time.Minute)
				require.Equal(t, tt.valid, f.reconfigured(options+tt.after).accepts(token), kind)
				_, cached := f.cache.Get(t.Context(), "AUTH_/token/"+token)
				require.Equal(t, tt.valid && kind != "fernet", cached, "%s: Python Swift accepts what is in the cache", kind)
			}
		})
	}
}

func TestLoginWithNewKeyEndsOldToken(t *testing.T) {
	f := buildWith(t, "user_test_app = key .admin", true)
	old := f.token("test:app", "key")
	next := f.reconfigured("user_test_app = new .admin")
	token := next.token("test:app", "new")
	require.NotEqual(t, old, token)
	require.True(t, next.accepts(token))
	require.False(t, f.accepts(old), "a proxy with the old configuration")
}

func TestPythonTokenAfterChangeOfKey(t *testing.T) {
	const groups = "test,test:app,AUTH_test"
	f := buildWith(t, "user_test_app = key .admin", true)
	old := f.pythonToken("AUTH_tk01", groups)
	require.True(t, f.accepts(old))
	f.clock.Advance(time.Minute)
	f = f.reconfigured("user_test_app = new .admin")
	require.False(t, f.accepts(old))
	f.clock.Advance(time.Minute)
	require.True(t, f.accepts(f.pythonToken("AUTH_tk02", groups)))
}

func TestRevokedServiceTokenAddsNoGroups(t *testing.T) {
	const user = "user_test_app = key .admin\n"
	f := buildWith(t, user+"user_glance_glance = key .service", true)
	token, service := f.token("test:app", "key"), f.token("glance:glance", "key")
	f = f.reconfigured(user + "user_glance_glance = new .service")
	f.do("GET", "/v1/AUTH_test", "X-Auth-Token", token, "X-Service-Token", service)
	require.Equal(t, "test,test:app,AUTH_test", f.next.Last().Meta.User)
}
