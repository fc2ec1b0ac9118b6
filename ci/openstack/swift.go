package openstack

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"apus/ci/harness"
	"apus/sim/keystone"
)

// SwiftOptions configure a cluster.
type SwiftOptions struct {
	// Flags are added to the command apus aio.
	Flags []string
	// Filters replace "s3api tempauth" in the proxy's pipeline. The default is
	// "authtoken s3api s3token keystoneauth". tempauth, if named, has the prefix TEMPAUTH.
	Filters string
	// Options holds further lines for the section of each filter.
	Options map[string]string
	// Replace maps lines of the proxy's configuration to those that take their place.
	Replace map[string]string
	// ServiceRole is the role of the proxy's service user, by default admin.
	ServiceRole string
}

// Swift is a running apus aio whose proxy authenticates with Keystone. The role swiftoperator owns
// a project's AUTH_ account, and with a service token that has the role service, its SERVICE_
// account.
type Swift struct {
	// URL is that of the proxy, without a path.
	URL string

	dir     string
	process *harness.Process
}

// StartSwift starts a cluster with the apus executable at path. It does not change the catalog.
func (a *Admin) StartSwift(path string, o SwiftOptions) (*Swift, error) {
	role := cmp.Or(o.ServiceRole, "admin")
	login := a.AddUser(keystone.User{Name: "swift-" + role, Project: "service", Roles: []string{role}}).Options(a.URL())
	dir, err := os.MkdirTemp("", "apus-swift-")
	if err != nil {
		return nil, err
	}
	s := &Swift{dir: dir}
	if err = s.start(path, o.Flags); err == nil { // creates the configuration
		s.stopProcess()
		err = errors.Join(s.configure(a.URL(), login, o), s.restoreLimits())
	}
	if err == nil {
		err = s.start(path, o.Flags)
	}
	if err != nil {
		s.Stop()
		return nil, err
	}
	return s, nil
}

// Swift is like StartSwift, for a test of this package. The cluster stops when the test ends.
func (a *Admin) Swift(t testing.TB, o SwiftOptions) *Swift {
	t.Helper()
	s, err := a.StartSwift("../../bin/apus", o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Stop)
	return s
}

func (s *Swift) start(path string, flags []string) error {
	cmd := exec.Command(path, append([]string{"aio", filepath.Join(s.dir, "aio"), "--port", "0", "--json"}, flags...)...)
	aio, err := harness.StartAIO(cmd, startTimeout)
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%w; make build builds it", err)
	}
	if err != nil {
		return err
	}
	s.process = aio.Process
	s.URL = strings.TrimSuffix(aio.Auth, "/auth/v1.0")
	return nil
}

func (s *Swift) configure(keystoneURL, login string, o SwiftOptions) error {
	name := filepath.Join(s.dir, "aio/etc/proxy-server.conf")
	old, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	text := string(old) +
		"\n[filter:authtoken]\npaste.filter_factory = keystonemiddleware.auth_token:filter_factory\n" + login +
		"www_authenticate_uri = " + keystoneURL + "\ndelay_auth_decision = true\ninclude_service_catalog = false\n" +
		"\n[filter:s3token]\nuse = egg:swift#s3token\nauth_uri = " + keystoneURL + "\n" + login +
		"\n[filter:keystoneauth]\nuse = egg:swift#keystoneauth\nreseller_prefix = AUTH, SERVICE\nSERVICE_service_roles = service\n"
	edits := map[string]string{
		" s3api tempauth ": " " + cmp.Or(o.Filters, "authtoken s3api s3token keystoneauth") + " ",
		"tempauth\nreseller_prefix = AUTH, SERVICE\nSERVICE_require_group = service\n": "tempauth\nreseller_prefix = TEMPAUTH\n",
	}
	maps.Copy(edits, o.Replace)
	for filter, lines := range o.Options {
		edits["[filter:"+filter+"]\n"] = "[filter:" + filter + "]\n" + lines + "\n"
	}
	for from, to := range edits {
		if !strings.Contains(text, from) {
			return fmt.Errorf("%s does not contain %q", name, from)
		}
		text = strings.Replace(text, from, to, 1)
	}
	return os.WriteFile(name, []byte(text), 0o600)
}

// restoreLimits selects Swift's default limits on metadata, which OpenStack's tests assume.
func (s *Swift) restoreLimits() error {
	name := filepath.Join(s.dir, "aio/etc/swift.conf")
	old, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	text, _, _ := strings.Cut(string(old), "[swift-constraints]")
	return os.WriteFile(name, []byte(text), 0o600)
}

func (s *Swift) stopProcess() {
	if s.process != nil {
		_ = s.process.Signal(syscall.SIGTERM)
		_ = s.process.Wait()
		s.process = nil
	}
}

// Stop ends the cluster and removes its files.
func (s *Swift) Stop() {
	s.stopProcess()
	_ = os.RemoveAll(s.dir)
}
