package aio

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
)

// Only the proxy is exposed to the network, and without the features that disclose information
// to unauthenticated clients.
func TestPublicBind(t *testing.T) {
	for _, tt := range []struct {
		bind, address string
		public        bool
	}{
		{"127.0.0.1", "127.0.0.1:8080", false},
		{"localhost", "localhost:8080", false},
		{"0.0.0.0", "127.0.0.1:8080", true},
	} {
		c := Config{Dir: t.TempDir(), Bind: tt.bind, Port: 8080, Nodes: 3}
		require.NoError(t, c.openDir())
		require.Equal(t, tt.address, c.proxyAddress())
		text := func(name string) string {
			b, err := os.ReadFile(c.etc(name))
			if err != nil {
				t.Fatal(err)
			}
			return string(b)
		}
		if proxy := text("proxy-server.conf"); strings.Contains(proxy, "list_endpoints") == tt.public ||
			strings.Contains(proxy, "allow_open_expired") == tt.public || !strings.Contains(proxy, "bind_ip = "+tt.bind+"\n") {
			t.Errorf("%s: the proxy has\n%s", tt.bind, proxy)
		}
		if node := text("node1/object-server.conf"); strings.Contains(node, "0.0.0.0") {
			t.Errorf("%s: a node has\n%s", tt.bind, node)
		}
	}
}

// The space that an upload needs depends on the cluster's storage policy.
func TestStoredSize(t *testing.T) {
	for coding, want := range map[string]uint64{"": 3000, "4+2": 1500, "10+4": 1400, "3+1": 1336} {
		c := Config{ErasureCoding: coding}
		if got := c.storedSize(1000); got != want {
			t.Errorf("%q: 1000 bytes take %d; want %d", coding, got, want)
		}
	}
}

// newDir returns the directory of a new cluster with three nodes.
func newDir(t *testing.T) string {
	t.Helper()
	c := Config{Dir: t.TempDir(), Nodes: 3}
	require.NoError(t, c.openDir())
	return c.Dir
}

// An existing cluster keeps its settings, and a Config that contradicts them is refused.
func TestOpenExistingDir(t *testing.T) {
	plain := Config{Dir: t.TempDir(), Consistency: Eventual, Nodes: 3}
	coded := Config{Dir: t.TempDir(), ErasureCoding: "4+2", Consistency: Strong, Encrypt: true}
	require.NoError(t, errors.Join(plain.openDir(), coded.openDir()))
	for _, tt := range []struct {
		existing, requested Config
		err                 string
	}{
		{plain, Config{}, ""},
		{plain, Config{Consistency: Eventual, Nodes: 3, Bind: loopback}, ""},
		{coded, Config{}, ""},
		{coded, Config{ErasureCoding: "4+2", Consistency: Strong, Encrypt: true}, ""},
		{plain, Config{ErasureCoding: "4+2"}, "stores objects as 3 replicas; omit the setting"},
		{coded, Config{ErasureCoding: "2+1"}, "stores objects as 4+2 fragments; omit the setting"},
		{plain, Config{Consistency: Strong}, "has eventual consistency"},
		{coded, Config{Consistency: Eventual}, "has strong consistency"},
		{plain, Config{Nodes: 4, Reconfigure: true}, "has 3 nodes"},
		{plain, Config{Encrypt: true}, "does not encrypt"},
		{plain, Config{Bind: "localhost"}, "listens on 127.0.0.1"},
		{plain, Config{Region: "eu-west-1"}, `has the region "us-east-1"`},
	} {
		c := tt.requested
		c.Dir, c.Port = tt.existing.Dir, tt.existing.Port
		if err := c.openDir(); tt.err != "" {
			require.ErrorContains(t, err, tt.err)
		} else {
			require.NoError(t, err)
			require.Equal(t, tt.existing, c)
		}
	}
}

func TestCreateDirOnlyIfEmpty(t *testing.T) {
	for entry, ok := range map[string]bool{"lost+found": true, "photos": false, "etc": false, "srv": false} {
		c := Config{Dir: t.TempDir()}
		require.NoError(t, os.Mkdir(filepath.Join(c.Dir, entry), 0o700))
		require.Equal(t, ok, c.openDir() == nil, entry)
	}
}

// interruptedFS fails after it has created a file whose name contains part.
type interruptedFS struct {
	host.FS
	part string
}

func (i interruptedFS) OpenFile(name string, flag int, perm fs.FileMode) (host.File, error) {
	f, err := i.FS.OpenFile(name, flag, perm)
	if err == nil && strings.Contains(filepath.Base(name), i.part) {
		return nil, errors.Join(errors.New("interrupted"), f.Close())
	}
	return f, err
}

// A first start that was interrupted is repeated, but a cluster that has run is never replaced.
func TestInterruptedCreation(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, part := range []string{"swift.conf", proxyConf, "internal-client"} {
		first := Config{Dir: dir, Nodes: 5, Reconfigure: true}
		require.ErrorContains(t, first.createDir(interruptedFS{disk(), part}), "interrupted")
	}
	cfg := Config{Dir: dir, Reconfigure: true, Log: t.Output(), Buckets: []Bucket{{Name: "bucket"}}}
	c, err := Start(t.Context(), cfg)
	require.NoError(t, err)
	require.NoError(t, c.Close())
	require.NoDirExists(t, cfg.etc("node5"))

	require.NoError(t, os.Remove(filepath.Join(dir, stateFile)))
	require.ErrorContains(t, cfg.openDir(), "neither empty nor an existing cluster")
	require.FileExists(t, cfg.etc("swift.conf"))
}

// After an interrupted first start, an operator restores etc and srv from a backup.
func TestInterruptedCreationKeepsRestoredData(t *testing.T) {
	cfg := Config{Dir: t.TempDir(), Reconfigure: true}
	require.ErrorContains(t, cfg.createDir(interruptedFS{disk(), proxyConf}), "interrupted")
	data := filepath.Join(nodeLayout(cfg.Dir, 0).DeviceDir, deviceName(0), "1.data")
	require.NoError(t, os.WriteFile(data, []byte("ciphertext"), 0o600))
	require.NoError(t, os.WriteFile(cfg.etc("keymaster.conf"), []byte("root secret"), 0o600))

	require.ErrorContains(t, cfg.openDir(), data)
	require.FileExists(t, cfg.etc("keymaster.conf"))
}

// The operator has restored etc, but has not yet restored or mounted the devices.
func TestInterruptedCreationKeepsRestoredSecrets(t *testing.T) {
	cfg := Config{Dir: t.TempDir(), Reconfigure: true}
	require.ErrorContains(t, cfg.createDir(interruptedFS{disk(), proxyConf}), "interrupted")
	require.NoError(t, os.WriteFile(cfg.etc("keymaster.conf"), []byte("root secret"), 0o600))

	require.NoError(t, cfg.openDir())
	kept, err := filepath.Glob(filepath.Join(cfg.Dir, "etc.old-*", "keymaster.conf"))
	require.NoError(t, err)
	require.Len(t, kept, 1)
}

// Absolute paths to the directory's old location become relative, and the user's own settings
// are kept.
func TestMigrateConfigs(t *testing.T) {
	dir := t.TempDir()
	files := map[string][2]string{
		"proxy-server.conf": {
			"[DEFAULT]\nbind_ip = 0.0.0.0\nswift_dir = /old/etc\npipeline = a list_endpoints b\nallow_open_expired = true\nuse = egg:swift#slo\n\n",
			"[DEFAULT]\nbind_ip = 0.0.0.0\nswift_dir = %(here)s\npipeline = a b\nuse = egg:swift#slo\nrate_limit_segments_per_sec = 0\n\n",
		},
		"node1/object-server.conf": {
			"[DEFAULT]\nbind_ip = 0.0.0.0\nswift_dir = /old/etc\ndevices = /old/srv/node1\nrecon_cache_path = /var/mine\n# /old/etc\n",
			"[DEFAULT]\nbind_ip = 127.0.0.1\nswift_dir = %(here)s/..\ndevices = %(here)s/../../srv/node1\nrecon_cache_path = /var/mine\n# /old/etc\n",
		},
	}
	for name, text := range files {
		name = filepath.Join(dir, "etc", name)
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text[0]), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 {
		if err := migrateConfigs(dir, true); err != nil {
			t.Fatal(err)
		}
		for name, text := range files {
			if got, err := os.ReadFile(filepath.Join(dir, "etc", name)); err != nil || string(got) != text[1] {
				t.Errorf("%s: %q, %v", name, got, err)
			}
		}
	}
}

func TestAnyTextInDirectoryAndKeys(t *testing.T) {
	cfg := Config{
		Dir: filepath.Join(t.TempDir(), "é b%(x)s#c?'[*\n;%"), Nodes: 1, Reconfigure: true, Encrypt: true,
		Users: []User{{AccessKey: "o'brien", SecretKey: "%(x)s#%"}}, Buckets: []Bucket{{Name: "bucket"}},
	}
	_, err := Start(t.Context(), cfg)
	require.ErrorContains(t, err, `contains "\n"`)
	cfg.Encrypt = false
	c, err := Start(t.Context(), cfg)
	require.NoError(t, err)
	require.NoError(t, c.Close())
}
