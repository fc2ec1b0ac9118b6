package deployments

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"net/http"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/ci/harness"
	"apus/ci/openstack"
	api "apus/impl/client/keystone"
	"apus/sim/keystone"
	"apus/sim/keystone/keystonetest"
)

// The network namespace is private, so all services have their usual ports.
const (
	proxyAddr    = "127.0.0.1:8080"
	innerAddr    = "127.0.0.1:8081" // of a proxy behind another server
	barbicanURL  = "http://127.0.0.1:9311"
	transportURL = "rabbit://guest:guest@127.0.0.1:5672/"
)

// services are the rest of the cloud.
type services struct {
	keystone    *openstack.Admin
	keystoneURL string            // without /v3
	swift       keystone.User     // in the project service
	keyID       map[string]string // the ID of a root secret in Barbican, by project
}

func startServices(t *testing.T) *services {
	s := &services{keystone: openstack.OwnKeystone(t), keyID: map[string]string{}}
	s.keystoneURL = strings.TrimSuffix(s.keystone.URL(), "/v3")
	harness.Serve(t, "127.0.0.1:11211", "memcached", "-u", "root", "-l", "localhost")
	dir := t.TempDir()
	harness.Serve(t, "127.0.0.1:5672", "env", "HOME="+dir, "RABBITMQ_NODENAME=rabbit@localhost", "RABBITMQ_MNESIA_BASE="+dir, "RABBITMQ_LOG_BASE="+dir,
		"RABBITMQ_ENABLED_PLUGINS_FILE="+dir+"/plugins", "/usr/lib/rabbitmq/bin/rabbitmq-server")

	barbican := s.keystone.AddUser(keystone.User{Name: "barbican", Project: "service", Roles: []string{"admin"}})
	script, err := filepath.Abs("../openstack/services/serve_barbican.py")
	require.NoError(t, err)
	harness.Serve(t, strings.TrimPrefix(barbicanURL, "http://"), openstack.Python, script, t.TempDir(), "9311", s.keystone.URL(), barbican.Name, barbican.Password, barbican.Project)
	s.keystone.AddEndpoint("key-manager", keystone.Region, barbicanURL)
	s.keystone.AddEndpoint("object-store", keystone.Region, "http://"+proxyAddr+"/v1/AUTH_%(project_id)s")

	for _, project := range []string{"services", "service"} { // puppet-swift's default, and everyone else's
		s.swift = s.keystone.AddUser(keystone.User{Name: "swift", Project: project, Roles: []string{"admin", "service"}, SystemRoles: []string{"admin"}})
		resp, err := keystonetest.Client(t, openstack.Host(), s.swift.Options(s.keystone.URL())).Do(t.Context(), api.Request{
			Method: http.MethodPost, URL: barbicanURL + "/v1/secrets", Body: map[string]any{
				"secret_type": "symmetric", "algorithm": "aes", "bit_length": 256, "mode": "ctr",
				"payload": rootSecret(), "payload_content_type": "application/octet-stream", "payload_content_encoding": "base64",
			},
		})
		require.NoError(t, err)
		var stored struct {
			Ref string `json:"secret_ref"`
		}
		require.NoError(t, resp.Decode(&stored))
		s.keyID[project] = path.Base(stored.Ref)
	}
	return s
}

func rootSecret() string {
	secret := make([]byte, 32)
	rand.Read(secret)
	return base64.StdEncoding.EncodeToString(secret)
}

// command runs a program with additional environment variables, and returns its standard output.
func command(t *testing.T, env []string, args ...string) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Env, cmd.Stderr = append(os.Environ(), env...), &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%s:\n%s%s", strings.Join(args, " "), out, &stderr)
	return string(out)
}
