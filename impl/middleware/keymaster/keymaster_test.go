package keymaster_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/host/memory"
	"apus/impl/lib/atrest"
	"apus/impl/middleware"
	"apus/impl/middleware/filtertest"
	"apus/impl/middleware/keymaster"
	"apus/impl/swift"
	"apus/impl/web"
)

const (
	secret   = "c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2U="
	pipeline = "[pipeline:main]\npipeline = km proxy\n[app:proxy]\nuse = egg:swift#proxy\n[filter:km]\nuse = egg:swift#keymaster\n"
	external = "keymaster_config_path = /keymaster.conf\n"
)

// load loads the secrets of the first file. files are name, content pairs; $S stands for a secret.
func load(t *testing.T, files ...string) (*atrest.Secrets, error) {
	h := &host.Host{FS: memory.New(1<<20, filtertest.NewClock(0))}
	for i := 0; i < len(files); i += 2 {
		require.NoError(t, host.ReplaceFile(h.FS, files[i], []byte(strings.ReplaceAll(files[i+1], "$S", secret))))
	}
	return keymaster.Load(t.Context(), h, files[0], []keymaster.Kind{keymaster.Configured()})
}

func TestOptions(t *testing.T) {
	for _, test := range []struct {
		name, filter, file string
		ids                []string
		want               atrest.KeyID
	}{
		{"one secret", "encryption_root_secret = $S\n", "", []string{""}, atrest.KeyID{Version: "2"}},
		{"several lines", "encryption_root_secret = " + secret[:20] + "\n  " + secret[20:] + "\n", "", []string{""}, atrest.KeyID{Version: "2"}},
		{"IDs keep their case", "encryption_root_secret = $S\nencryption_root_secret_New_1 = $S\nactive_root_secret_id = New_1\nmeta_version_to_write = 3\n", "",
			[]string{"", "New_1"}, atrest.KeyID{SecretID: "New_1", Version: "3"}},
		{"external file", external + "meta_version_to_write = 1\n", "[keymaster]\nencryption_root_secret_A = $S\nactive_root_secret_id = A\n",
			[]string{"A"}, atrest.KeyID{SecretID: "A", Version: "2"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			s, err := load(t, "/proxy.conf", pipeline+test.filter, "/keymaster.conf", test.file)
			require.NoError(t, err)
			require.Equal(t, test.ids, s.IDs())
			test.want.Path = "/a/c/o"
			require.Equal(t, test.want, s.ActiveKeys(swift.Path{Account: "a", Container: "c", Object: "o"}).ID)
		})
	}
}

func TestInvalidOptions(t *testing.T) {
	const valid = "[keymaster]\nencryption_root_secret = $S\n"
	for _, test := range []struct{ filter, file, want string }{
		{"", "", "configures no root secret"},
		{"encryption_root_secret = " + secret[:40] + "\n", "", "at least 32 random bytes"},
		{"encryption_root_secret = $S!\n", "", "must be the base64 encoding"},
		{"encryption_root_secret = $S\nencryption_root_secret2 = $S\n", "", "encryption_root_secret2"},
		{"encryption_root_secret = $S\nencryption_root_secret_ = $S\n", "", "not a valid option name"},
		{"encryption_root_secret_1 = $S\n", "", `one of ["1"]`},
		{"encryption_root_secret = $S\nactive_root_secret_id = 2\n", "", "active_root_secret_id"},
		{"encryption_root_secret = $S\nmeta_version_to_write = 4\n", "", "must be 1, 2 or 3"},
		{external + "encryption_root_secret_1 = $S\n", valid, "must not be set together with keymaster_config_path"},
		{external + "active_root_secret_id =\n", valid, "must not be set together with keymaster_config_path"},
		{external + " encryption_root_secret = $S\n", valid, "must be one line"},
		{external, "[kms_keymaster]\n", "has no section [keymaster]"},
		{external, valid + "encryption_root_secret_1 = $S$S\n", "/keymaster.conf"},
		{"keymaster_config_path = /missing.conf\n", "", "/missing.conf"},
	} {
		_, err := load(t, "/proxy.conf", pipeline+test.filter, "/keymaster.conf", test.file)
		require.ErrorContains(t, err, test.want)
		require.NotContains(t, err.Error(), secret[:12])
	}
}

func TestLoad(t *testing.T) {
	s, err := load(t, "/keymaster.conf", "[keymaster]\nencryption_root_secret = $S\n")
	require.NoError(t, err)
	require.Equal(t, []string{""}, s.IDs())

	s, err = load(t, "/proxy.conf", strings.Replace(pipeline, "= km", "= old km", 1)+"encryption_root_secret_2 = $S\nactive_root_secret_id = 2\n"+
		"[filter:old]\nuse = egg:swift#keymaster\nencryption_root_secret = $S\n")
	require.NoError(t, err)
	require.Equal(t, []string{"", "2"}, s.IDs())
	require.Equal(t, "2", s.Active())

	_, err = load(t, "/proxy.conf", strings.Replace(pipeline, "= km", "=", 1))
	require.ErrorContains(t, err, "configures no keymaster")
}

func TestLoadWarnsIfOrderIsUnknown(t *testing.T) {
	other := keymaster.Configured()
	other.Name = "other"
	const first, second = "encryption_root_secret = $S\n", "encryption_root_secret_2 = $S\nactive_root_secret_id = 2\n"
	for text, warns := range map[string]bool{
		"[keymaster]\n" + first + "[other]\n" + second: true,
		"[other]\n" + second:                           false,
		strings.Replace(pipeline, "= km", "= old km", 1) + second + "[filter:old]\nuse = egg:swift#other\n" + first: false,
	} {
		var log strings.Builder
		h := &host.Host{FS: memory.New(1<<20, filtertest.NewClock(0)), Log: slog.New(slog.NewTextHandler(&log, nil))}
		require.NoError(t, host.ReplaceFile(h.FS, "/k.conf", []byte(strings.ReplaceAll(text, "$S", secret))))
		s, err := keymaster.Load(t.Context(), h, "/k.conf", []keymaster.Kind{keymaster.Configured(), other})
		require.NoError(t, err)
		require.Equal(t, "2", s.Active())
		require.Equal(t, warns, strings.Contains(log.String(), "section=other active_root_secret_id=2"), text)
	}
}

func TestFilterPassesSecrets(t *testing.T) {
	filter, _ := filtertest.Filter(t, keymaster.Configured().New, &host.Host{Clock: filtertest.NewClock(0)}, "encryption_root_secret = "+secret, nil)
	got := filtertest.Do(filter(web.HandlerFunc(func(ctx context.Context, _ *web.Request) *web.Response {
		require.Equal(t, []string{""}, atrest.SecretsFrom(ctx).IDs())
		return web.Empty(204)
	})), filtertest.Request("GET", "/v1/a/c/o"))
	require.Equal(t, 204, got.Status)
}

// unreachable is a Source whose server is down.
type unreachable struct{}

func (unreachable) IDs() []string { return []string{""} }

func (unreachable) Load(context.Context) (map[string]atrest.Secret, error) {
	return nil, errors.New("connection refused")
}

func TestSecretsAreLoadedAtStart(t *testing.T) {
	kind := keymaster.Kind{Name: "remote", NewSource: func(*host.Host, *config.Section) (keymaster.Source, error) { return unreachable{}, nil }}
	file, err := config.Parse("", "proxy.conf")
	require.NoError(t, err)
	env := &middleware.Env{Host: &host.Host{Clock: filtertest.NewClock(0)}, Info: middleware.NewCapabilities(), Lifecycle: new(middleware.Lifecycle)}
	_, err = kind.New(env, file.Section("filter:remote"))
	require.NoError(t, err)
	require.EqualError(t, env.Lifecycle.Start(t.Context()), "remote: cannot load the root secrets: connection refused")
}

// Pipelines are built from the innermost filter, whose secret is the active one.
func TestInfo(t *testing.T) {
	file, err := config.Parse(strings.ReplaceAll("[inner]\nencryption_root_secret_b = $S\nactive_root_secret_id = b\n[outer]\nencryption_root_secret = $S\n", "$S", secret), "proxy.conf")
	require.NoError(t, err)
	clock := filtertest.NewClock(7)
	env := &middleware.Env{Host: &host.Host{Clock: clock}, Info: middleware.NewCapabilities(), Lifecycle: new(middleware.Lifecycle)}
	for _, name := range file.Sections() {
		_, err := keymaster.Configured().New(env, file.Section(name))
		require.NoError(t, err)
	}
	require.Equal(t, middleware.Keymaster{Active: "b", IDs: []string{"", "b"}, Since: clock.Now()}, env.Info.Admin()[middleware.KeymasterSection])
	require.Empty(t, env.Info.Public())
}

// Without its equals sign, a line is split at the secret's padding, and the secret becomes part of the name.
func TestSecretInOptionNameIsNotQuoted(t *testing.T) {
	text := strings.Repeat("Zm9v+/", 7) + "A"
	for _, line := range []string{
		"encryption_root_secret " + text + "=",
		"encryption_root_secret_2 " + text + "=",
		"encryption_root_secret =\n" + text + "A",
	} {
		_, err := load(t, "/keymaster.conf", "[keymaster]\n"+line+"\n")
		require.ErrorContains(t, err, "line ")
		require.NotContains(t, strings.ToLower(err.Error()), "zm9v")
	}
}
