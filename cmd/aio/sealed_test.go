//go:build linux && !portable

package aio_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/cmd/aio"
	"apus/cmd/aio/aiotest"
)

// filesWith returns the files below dir that contain text.
func filesWith(t *testing.T, dir, text string) (names []string) {
	t.Helper()
	require.NoError(t, filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || filepath.Base(filepath.Dir(name)) == "ballast" {
			return err
		}
		content, err := os.ReadFile(name)
		if strings.Contains(string(content), text) {
			names = append(names, name)
		}
		return err
	}))
	return names
}

func TestEncryptionKeyIsNeeded(t *testing.T) {
	const key, password = "my-key:first", "password-of-me"
	for name, cfg := range map[string]aio.Config{"new": {EncryptionKey: key}, "secret on the volume": {Encrypt: true}, "unencrypted": {}} {
		t.Run(name, func(t *testing.T) {
			cfg.Dir, cfg.Reconfigure, cfg.Nodes, cfg.Buckets = t.TempDir(), true, 1, oneBucket()
			cfg.Users = []aio.User{{AccessKey: "me", SecretKey: password}}
			c := aiotest.Start(t, cfg)
			owner(t, c).want(200, "PUT /bucket/old", "earlier text")
			require.NoError(t, c.Close())

			cfg.Encrypt, cfg.EncryptionKey = false, key
			c = aiotest.Start(t, cfg)
			require.True(t, c.Config().Encrypt)
			owner(t, c).want(200, "PUT /bucket/new", "later text")
			require.NoError(t, c.Close())
			for _, secret := range []string{"later text", "encryption_root_secret", key, password} {
				require.Empty(t, filesWith(t, cfg.Dir, secret), secret)
			}

			for wrong, want := range map[string]string{"": "is not set", "my-key:second": "does not decrypt"} {
				other := cfg
				other.EncryptionKey = wrong
				_, err := aio.Start(t.Context(), other)
				require.ErrorContains(t, err, want)
			}
			c = aiotest.Start(t, cfg)
			require.Equal(t, "earlier text", owner(t, c).want(200, "GET /bucket/old", "").body)
			require.Equal(t, "later text", owner(t, c).want(200, "GET /bucket/new", "").body)
		})
	}
}
