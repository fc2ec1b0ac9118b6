package deployments

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/ci/harness"
	"apus/cmd/filterhost"
	"apus/sim/keystone"
)

// auditConf is what preflight advises for keystonemiddleware.audit, which puppet-swift offers.
const auditConf = `[DEFAULT]
bind_port = 8080
workers = 0
user = root
[pipeline:main]
pipeline = authtoken audit apus
[filter:authtoken]
paste.filter_factory = keystonemiddleware.auth_token:filter_factory
delay_auth_decision = true
auth_type = password
auth_url = %s
username = swift
password = %s
project_name = service
user_domain_id = default
project_domain_id = default
[filter:audit]
paste.filter_factory = keystonemiddleware.audit:filter_factory
audit_map_file = /etc/swift/audit_map.conf
use_oslo_messaging = false
set log_name = wsgi
[app:apus]
paste.app_factory = apus_filter_host:app_factory
backend_port = 8081
`

// checkAudit runs the audit filter in apus-filter-host, in front of a proxy with Keystone.
func checkAudit(t *testing.T, s *services, apus string) {
	d := deployments()[0]
	d.install(t, s, apus)
	const proxyConf = "proxy-server/proxy-server.conf"
	text, err := os.ReadFile(filepath.Join(swiftDir, proxyConf))
	require.NoError(t, err)
	for name, text := range map[string]string{
		proxyConf:          strings.Replace(string(text), "bind_port = 8080", "bind_port = 8081\nrequire_proxy_protocol = true", 1),
		"filter-host.conf": fmt.Sprintf(auditConf, s.keystoneURL, s.swift.Password),
		"audit_map.conf":   "[service_endpoints]\nobject-store = service/storage/object\n",
		filterhost.Name:    filterhost.Program,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(swiftDir, name), []byte(text), 0o755))
	}
	harness.Serve(t, innerAddr, apus, "node", "-v")
	host := harness.Serve(t, proxyAddr, filepath.Join(swiftDir, filterhost.Name), filepath.Join(swiftDir, "filter-host.conf"), "-v")
	u := s.keystone.AddUser(keystone.User{Name: "audited", Roles: []string{"swiftoperator"}})
	d.checkClients(t, s, u)
	log, err := os.ReadFile(host.Log)
	require.NoError(t, err)
	require.Regexp(t, `audit\.http\.response.*`+u.ID, string(log))
}
