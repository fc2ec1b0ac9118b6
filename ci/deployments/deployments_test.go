package deployments

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/ci/harness"
	"apus/ci/openstack"
	"apus/sim/keystone"
)

// enableEnv is set by ci/deployments/run, in its namespaces, to the directory that has apus.
const enableEnv = "APUS_DEPLOYMENTS"

const swiftDir = "/etc/swift"

// deployment is a tool's way of configuring a single node.
type deployment struct {
	name    string
	render  func(*testing.T, *services)
	host    string         // of the node in the rings
	ports   map[string]int // by ring
	devices string
	proxy   string // the address that the proxy listens on
}

func deployments() []deployment {
	script := func(args ...string) func(*testing.T, *services) {
		return func(t *testing.T, s *services) {
			command(t, []string{
				"KEYSTONE_URL=" + s.keystoneURL, "REGION=" + keystone.Region, "SERVICE_PASSWORD=" + s.swift.Password,
				"TRANSPORT_URL=" + transportURL, "ROOT_SECRET=" + rootSecret(), "KEY_ID=" + s.keyID["services"],
			}, args...)
		}
	}
	operator := func(applicationCredential bool) func(*testing.T, *services) {
		return func(t *testing.T, s *services) { renderOperator(t, s, applicationCredential) }
	}
	older, newer := map[string]int{"object": 6000, "container": 6001, "account": 6002}, map[string]int{"object": 6200, "container": 6201, "account": 6202}
	return []deployment{
		{"OpenStack-Ansible", script(openstack.Python, "openstack_ansible.py"), "127.0.0.1", older, "/srv/node", proxyAddr},
		{"swift-operator", operator(false), "localhost", newer, "/srv/node", innerAddr},
		{"swift-operator with an application credential", operator(true), "localhost", newer, "/srv/node", innerAddr},
		{"puppet-swift", script("bash", "puppet.sh"), "127.0.0.1", older, "/srv/node", proxyAddr},
		{"DevStack", script("bash", "devstack.sh"), "127.0.0.1", map[string]int{"object": 6613, "object-1": 6613, "container": 6611, "account": 6612}, "/srv/swift/1", proxyAddr},
	}
}

func TestDeployments(t *testing.T) {
	if os.Getenv(enableEnv) == "" {
		t.Skip("needs checkouts of deployment tools; run by make deployments")
	}
	require.Equal(t, 1, os.Getppid(), "this test replaces /etc/swift, and must run in the namespaces of ci/deployments/run")
	s := startServices(t)
	apus := filepath.Join(os.Getenv(enableEnv), "apus")
	for _, d := range deployments() {
		t.Run(d.name, func(t *testing.T) {
			d.install(t, s, apus)
			checkPreflight(t, apus)
			node := harness.Serve(t, d.proxy, apus, "node", "-v")
			d.checkClients(t, s, s.keystone.AddUser(keystone.User{Name: "user-" + rand.Text(), Roles: []string{"member", "swiftoperator"}}))
			require.Empty(t, node.Errors())
		})
	}
	t.Run("audit filter", func(t *testing.T) { checkAudit(t, s, apus) })
}

// install creates the configuration, one device and the rings.
func (d deployment) install(t *testing.T, s *services, apus string) {
	require.NoError(t, os.RemoveAll(swiftDir))
	require.NoError(t, os.Mkdir(swiftDir, 0o755))
	d.render(t, s)
	device := filepath.Join(d.devices, "d1")
	require.NoError(t, os.MkdirAll(device, 0o755))
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(d.devices)) })
	require.NoError(t, os.WriteFile(filepath.Join(device, ".ismount"), nil, 0o644))
	for ring, port := range d.ports {
		builder := filepath.Join(swiftDir, ring+".builder")
		command(t, nil, apus, "ring-builder", builder, "create", "4", "1", "0")
		command(t, nil, apus, "ring-builder", builder, "add", "-r1", "-z1", "--ip", d.host, "--port", fmt.Sprint(port), "--device", "d1", "--weight", "1")
		command(t, nil, apus, "ring-builder", builder, "rebalance")
	}
	command(t, nil, "chown", "-R", "swift:", swiftDir, "/srv")
}

// checkPreflight accepts only notes, and the warning that no tool gives the internal clients
// the keys.
func checkPreflight(t *testing.T, apus string) {
	out, err := exec.CommandContext(t.Context(), apus, "preflight", "--json").Output()
	var report struct {
		Findings []struct {
			Level, Title string
			Found        []string
		}
	}
	require.NoError(t, json.Unmarshal(out, &report), "preflight: %v", err)
	for _, f := range report.Findings {
		text := f.Title + "\n  " + strings.Join(f.Found, "\n  ")
		if f.Level == "note" || f.Title == "Objects are encrypted, but an internal client cannot decrypt them" {
			t.Log(text)
		} else {
			t.Errorf("%s: %s", f.Level, text)
		}
	}
}

// checkClients uploads through each API and downloads through the other. The uploads must be
// metered, and stored encrypted.
func (d deployment) checkClients(t *testing.T, s *services, u keystone.User) {
	client := func(args ...string) string {
		return command(t, []string{
			"OS_AUTH_URL=" + s.keystoneURL, "OS_IDENTITY_API_VERSION=3", "OS_USERNAME=" + u.Name, "OS_PASSWORD=" + u.Password,
			"OS_PROJECT_ID=" + u.ProjectID, "OS_USER_DOMAIN_ID=" + u.DomainID,
		}, append([]string{"openstack"}, args...)...)
	}
	content, file := rand.Text(), filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(file, []byte(content), 0o600))
	client("container", "create", "bucket")
	client("object", "create", "bucket", file, "--name", "by-swift")
	accessKey, secret := s.keystone.AddEC2Credential(u)
	require.Equal(t, content, command(t, nil, openstack.Python, "s3_client.py", "http://"+proxyAddr, accessKey, secret, file))
	require.Equal(t, content, client("object", "save", "bucket", "by-s3", "--file", "-"))
	command(t, nil, openstack.Python, "await_event.py", transportURL, u.ProjectID)

	objects := 0
	require.NoError(t, filepath.WalkDir(d.devices, func(name string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(name) != ".data" {
			return nil // the daemons remove temporary files meanwhile
		}
		objects++
		stored, err := os.ReadFile(name)
		require.False(t, bytes.Contains(stored, []byte(content)), "%s is not encrypted", name)
		return err
	}))
	require.Equal(t, 2, objects)
}
