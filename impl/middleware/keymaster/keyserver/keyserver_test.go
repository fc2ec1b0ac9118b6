package keyserver_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/lib/atrest"
	"apus/impl/middleware/keymaster"
	"apus/impl/middleware/keymaster/keyserver"
	"apus/impl/swift"
)

const (
	first    = "first-key-material-0123456789abc"
	second   = "second-key-material-0123456789ab"
	password = "hunter2"
)

// load loads the secrets of a section of keymaster.conf. A repeated option replaces the earlier
// one. Errors must not reveal a secret.
func load(t *testing.T, h *host.Host, kind, options string) (*atrest.Secrets, error) {
	t.Helper()
	require.NoError(t, h.FS.MkdirAll("/conf.d", 0o755))
	base, changes, _ := strings.Cut(options, "\n\n")
	require.NoError(t, host.ReplaceFile(h.FS, "/conf.d/1.conf", []byte("["+kind+"]\n"+base)))
	require.NoError(t, host.ReplaceFile(h.FS, "/conf.d/2.conf", []byte("["+kind+"]\n"+changes)))
	secrets, err := keymaster.Load(t.Context(), h, "/conf.d", []keymaster.Kind{keyserver.KMIP(), keyserver.KMS()})
	if err != nil {
		require.NotContains(t, err.Error(), "key-material")
		require.NotContains(t, err.Error(), password)
	}
	return secrets, err
}

// requireSecrets checks that got derives the same keys as the given root secrets, by ID.
func requireSecrets(t *testing.T, got *atrest.Secrets, want map[string]string) {
	t.Helper()
	byID := map[string]atrest.Secret{}
	for id, material := range want {
		var err error
		byID[id], err = atrest.NewSecret([]byte(material))
		require.NoError(t, err)
	}
	expected, err := atrest.NewSecrets(byID, got.Active(), atrest.Version2)
	require.NoError(t, err)
	macs := func(s *atrest.Secrets) (out []string) {
		for _, keys := range s.AllKeys(swift.Path{Account: "a", Container: "c", Object: "o"}) {
			out = append(out, keys.ID.SecretID+" "+keys.Object.EtagMAC("etag"))
		}
		return out
	}
	require.Equal(t, macs(expected), macs(got))
}
