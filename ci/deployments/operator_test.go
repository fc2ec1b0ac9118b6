package deployments

import (
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"text/template"

	"github.com/stretchr/testify/require"

	"apus/sim/keystone"
)

// renderOperator writes /etc/swift as swift-operator mounts it into its pods. Its files
// NN-DAEMON.conf go into DAEMON.conf.d.
func renderOperator(t *testing.T, s *services, applicationCredential bool) {
	parameters := map[string]any{
		"SwiftHashPathPrefix": "prefix", "SwiftHashPathSuffix": "suffix", "BindIP": "0.0.0.0",
		"MemcachedServers": "localhost:11211", "MemcachedTLS": false, "MemcachedAuthCert": "",
		"KeystonePublicURL": s.keystoneURL, "KeystoneRegion": keystone.Region, "ServiceUser": s.swift.Name, "ServicePassword": s.swift.Password,
		"SecretRef": s.keyID["service"], "TransportURL": transportURL, "UseApplicationCredentials": applicationCredential,
	}
	if applicationCredential {
		parameters["ApplicationCredentialID"], parameters["ApplicationCredentialSecret"] = s.keystone.AddApplicationCredential(s.swift, "operator")
	}
	files, err := filepath.Glob(filepath.Join(os.Getenv("CHECKOUTS"), "swift-operator/templates/*/config/*.conf"))
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		name := filepath.Base(file)
		if name == "httpd.conf" {
			startFrontEnd(t)
			continue
		}
		if name[0] == '0' {
			name = filepath.Join(name[len("00-"):]+".d", name)
		}
		parsed, err := template.ParseFiles(file)
		require.NoError(t, err)
		var text strings.Builder
		require.NoError(t, parsed.Option("missingkey=error").Execute(&text, parameters))
		name = filepath.Join(swiftDir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
		require.NoError(t, os.WriteFile(name, []byte(text.String()), 0o644))
	}
}

// startFrontEnd stands in for the operator's Apache, which only forwards requests to the proxy.
func startFrontEnd(t *testing.T) {
	ln, err := net.Listen("tcp", proxyAddr)
	require.NoError(t, err)
	server := &http.Server{Handler: httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: innerAddr})}
	go func() { _ = server.Serve(ln) }()
	t.Cleanup(func() { _ = server.Close() })
}
