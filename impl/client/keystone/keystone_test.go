package keystone_test

import (
	"context"
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/client/keystone"
	"apus/impl/config"
	"apus/impl/host/real"
	sim "apus/sim/keystone"
	"apus/sim/keystone/keystonetest"
)

// The contract suite in keystonetest covers the requests. These tests cover time and failures.

type fixture struct {
	*keystonetest.World
	service sim.User
	client  *keystone.Client
	// validate validates a valid token.
	validate func() error
}

func run(t *testing.T, test func(*testing.T, *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{World: keystonetest.Start(t)}
		f.service = f.AddUser(sim.User{Name: "swift", Roles: []string{"service"}})
		f.client = keystonetest.Client(t, f.Host, f.service.Options(f.URL()))
		token := f.IssueToken(f.AddUser(sim.User{Name: "alice", Roles: []string{"member"}}), 24*time.Hour)
		f.validate = func() error {
			_, err := f.client.Validate(t.Context(), token, keystone.ValidateOptions{})
			return err
		}
		test(t, f)
	})
}

func concurrently(n int, do func()) {
	var calls sync.WaitGroup
	for range n {
		calls.Go(do)
	}
	calls.Wait()
}

func TestCallersShareLogins(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.SetFault(sim.Fault{Delay: 100 * time.Millisecond})
		for logins := 1; logins <= 2; logins++ {
			concurrently(50, func() { assert.NoError(t, f.validate()) })
			require.Equal(t, logins, f.Counts().Logins)
			f.RevokeUser(f.service)
		}
	})
}

func TestCanceledLoginDoesNotFailOthers(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.SetFault(sim.Fault{Delay: time.Second})
		ctx, cancel := context.WithCancel(t.Context())
		first := make(chan error)
		go func() { _, err := f.client.Session(ctx); first <- err }()
		synctest.Wait()
		time.AfterFunc(time.Second/2, cancel)
		require.NoError(t, f.validate())
		require.ErrorIs(t, <-first, context.Canceled)
	})
}

func TestRenewal(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		session := func() string {
			s, err := f.client.Session(t.Context())
			require.NoError(t, err)
			return s.ID
		}
		first := session()
		time.Sleep(57 * time.Minute)
		require.Equal(t, first, session())
		time.Sleep(90 * time.Second)
		f.SetFault(sim.Fault{Status: http.StatusBadGateway})
		require.Equal(t, first, session(), "the old token serves while renewal fails")
		require.Equal(t, 2, f.Counts().Logins)
		f.SetFault(sim.Fault{})
		time.Sleep(time.Second)
		require.NotEqual(t, first, session())

		f.SetFault(sim.Fault{Status: http.StatusBadGateway})
		time.Sleep(time.Hour)
		_, err := f.client.Session(t.Context())
		require.Equal(t, http.StatusBadGateway, keystone.Status(err))
	})
}

func TestFailedLoginsAreSpacedOut(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.service.Password = "hunter2"
		f.client = keystonetest.Client(t, f.Host, f.service.Options(f.URL()))
		for range 25 {
			require.EqualError(t, f.validate(), "logging in to Keystone as user swift: POST http://10.0.0.5:5000/v3/auth/tokens: "+
				"the server responded 401 Unauthorized; check the credentials, and that the user has a role in the configured scope")
			time.Sleep(100 * time.Millisecond)
		}
		require.Equal(t, 3, f.Counts().Logins)
	})
}

func TestOneDeadlineCoversLoginAndRequest(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.SetFault(sim.Fault{Delay: 6 * time.Second})
		start := time.Now()
		require.ErrorIs(t, f.validate(), context.DeadlineExceeded)
		require.Equal(t, keystone.DefaultTimeout, time.Since(start))
	})
}

func TestUnresponsiveServerFailsFast(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		require.NoError(t, f.validate())
		f.SetFault(sim.Fault{Delay: time.Hour})
		for _, admitted := range []int{5, 1, 1} {
			before := f.Counts().Validations
			concurrently(5, func() { assert.Error(t, f.validate()) })
			require.Equal(t, admitted, f.Counts().Validations-before)
		}
		f.SetFault(sim.Fault{Delay: time.Second})
		require.NoError(t, f.validate())
		concurrently(5, func() { assert.NoError(t, f.validate()) })

		// One slow request among others does not open the breaker.
		f.SetFault(sim.Fault{Delay: time.Hour})
		time.AfterFunc(time.Second, func() { f.SetFault(sim.Fault{Delay: time.Second}); assert.NoError(t, f.validate()) })
		require.Error(t, f.validate())
		concurrently(5, func() { assert.NoError(t, f.validate()) })
	})
}

func TestRetries(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		credentials := keystone.Credentials{Method: keystone.MethodPassword, User: keystone.Ref{ID: f.service.ID}, Secret: f.service.Password}
		for retries, succeeds := range []bool{false, false, true} {
			f.Stop()
			client, err := keystone.New(f.Host, keystone.Config{AuthURL: f.URL(), Credentials: credentials, Retries: retries})
			require.NoError(t, err)
			time.AfterFunc(100*time.Millisecond, func() { assert.NoError(t, f.Start()) })
			_, err = client.Session(t.Context())
			require.Equal(t, succeeds, err == nil)
			client.Close(t.Context())
			time.Sleep(time.Second)
			require.Empty(t, f.Network.Conns())
		}
	})
}

func TestValidatesAtTheCatalogsEndpoint(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.AddEndpoint("identity", "Other", "http://10.0.0.5:35357/v2.0/")
		f.client = keystonetest.Client(t, f.Host, f.service.Options(f.URL())+"region_name = Other")
		require.ErrorContains(t, f.validate(), "GET http://10.0.0.5:35357/v3/auth/tokens")
		f.client = keystonetest.Client(t, f.Host, f.service.Options(f.URL())+"region_name = Unlisted")
		require.NoError(t, f.validate())
	})
}

// No response but Keystone's own makes a token valid or invalid.
func TestUnexpectedResponses(t *testing.T) {
	const valid = `{"token": {"user": {"id": "u"}, "expires_at": "2100-01-01T00:00:00.000000Z"}}`
	for _, c := range []struct {
		status     int
		body, want string
	}{
		{200, "<html>secret</html>", "does not describe"},
		{200, `{"token": {}}`, "does not describe"},
		{200, `{"token": {"user": {"id": "u"}, "expires_at": "secret"}}`, "does not describe"},
		{200, valid + strings.Repeat(" ", 1<<20), "larger than"},
		{404, "<html>secret</html>", "404 Not Found"},
		{307, valid, "307 Temporary Redirect"},
	} {
		requests := 0
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			requests++
			w.Header().Set("Location", "/elsewhere")
			w.WriteHeader(c.status)
			fmt.Fprint(w, c.body)
		}))
		_, err := keystonetest.Client(t, real.New("test", nil), "auth_url = "+server.URL).Validate(t.Context(), "secret", keystone.ValidateOptions{})
		server.Close()
		require.ErrorContains(t, err, c.want)
		require.NotContains(t, err.Error(), "secret")
		require.Equal(t, 1, requests)
	}
}

func TestTLS(t *testing.T) {
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.TLS, server.Config.ErrorLog = &tls.Config{}, log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	require.NoError(t, os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	for options, want := range map[string]string{
		"cafile = " + ca: "", "insecure = true": "", "": "certificate",
		"auth_url = http://unused\ninsecure = true\ncafile = " + ca + ".missing": "ca.pem.missing",
	} {
		_, err := keystonetest.Client(t, real.New("test", nil), options).Do(t.Context(), keystone.Request{Method: "GET", URL: server.URL})
		if want == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, want)
		}
	}
}

func TestInvalidOptions(t *testing.T) {
	const url, user = "auth_url = http://keystone\n", "user_id = u\npassword = hunter2\n"
	for options, want := range map[string]string{
		user:                              "auth_url",
		user + "auth_url = keystone:5000": "auth_url",
		user + "auth_url = http://u:hunter2@keystone":   "auth_url",
		url + user + "auth_type = v3oidcpassword":       "auth_type",
		url + user + "auth_plugin = v2password":         "auth_plugin",
		url + user + "interface = private":              "interface",
		url + user + "system_scope = true":              "system_scope",
		url + user + "project_name = p":                 "project_domain_name",
		url + user + "project_id = p\ndomain_id = d":    "domain_name",
		url + user + "project_id = p\ntrust_id = t":     "trust_id",
		url + "auth_type = password\nuser_id = u":       "password",
		url + "password = hunter2":                      "username",
		url + "password = hunter2\nusername = u":        "user_domain_name",
		url + "application_credential_secret = hunter2": "application_credential_id",
		url + "auth_type = token":                       "token",
	} {
		file, err := config.Parse("[s]\n"+options, "test.conf")
		require.NoError(t, err)
		cfg := keystone.ReadConfig(file.Section("s"), "public")
		require.ErrorContains(t, file.Err(), "[s] "+want+" = ", options)
		require.NotContains(t, fmt.Sprintf("%v %+v", file.Err(), cfg.Credentials), "hunter2")
	}
}

func FuzzParseToken(f *testing.F) {
	f.Add(`{"token": {"user": {"id": "u"}, "expires_at": "2100-01-01T00:00:00.000000Z", "roles": [{"name": "r"}], "catalog": [{"endpoints": [{}]}]}}`)
	f.Add(`{"token": null}`)
	f.Fuzz(func(t *testing.T, text string) {
		if token, err := keystone.ParseToken([]byte(text)); err == nil {
			require.NotEmpty(t, token.User.ID)
			require.False(t, token.ExpiresAt.IsZero())
		}
	})
}
