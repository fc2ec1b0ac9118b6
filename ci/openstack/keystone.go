package openstack

import (
	"bufio"
	"crypto/rand"
	_ "embed"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	api "apus/impl/client/keystone"
	"apus/sim/keystone"
)

//go:embed serve_keystone.py
var keystoneScript string

// startTimeout is how long Keystone may take to start. It needs about 5 s of CPU time.
const startTimeout = 2 * time.Minute

// Keystone is a running Keystone. It exits and removes its files when this process ends, if Stop
// was not called before.
type Keystone struct {
	// Administrator has the role admin in the project admin and in the system. Only its names, its
	// password and the IDs of its domains are set.
	Administrator keystone.User
	// Log is the name of Keystone's log file, which also has a line for each request.
	Log string

	url    string
	client *api.Client
	cmd    *exec.Cmd
	stdin  io.Closer
}

// StartKeystone starts a Keystone that has only its administrator and its own endpoints, in the
// region [keystone.Region].
func StartKeystone() (*Keystone, error) {
	dir, err := os.MkdirTemp("", "apus-keystone-")
	if err != nil {
		return nil, err
	}
	k := &Keystone{
		Administrator: keystone.User{Name: "admin", Password: rand.Text(), DomainID: "default", ProjectDomainID: "default"}.WithDefaults(),
		Log:           filepath.Join(dir, "log"),
	}
	if err = k.start(dir); err == nil {
		k.client, err = api.New(Host(), api.Config{AuthURL: k.url, Credentials: credentials(k.Administrator), Timeout: time.Minute})
	}
	if err != nil {
		log, _ := os.ReadFile(k.Log)
		k.Stop()
		return nil, fmt.Errorf("starting Keystone, which ci/openstack/install installs: %w\n%s", err, log)
	}
	return k, nil
}

// start does not use package harness, which would kill Keystone when this process ends. Keystone must
// outlive it for a moment to remove its files.
func (k *Keystone) start(dir string) error {
	log, err := os.Create(k.Log)
	if err != nil {
		return err
	}
	defer log.Close()
	k.cmd = exec.Command(Python, "-c", keystoneScript, dir, k.Administrator.Password)
	k.cmd.Dir, k.cmd.Stderr = dir, log
	if k.stdin, err = k.cmd.StdinPipe(); err != nil {
		return err
	}
	stdout, err := k.cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := k.cmd.Start(); err != nil {
		return err
	}
	defer time.AfterFunc(startTimeout, func() { _ = k.cmd.Process.Kill() }).Stop()
	line, err := bufio.NewReader(stdout).ReadString('\n')
	k.url = strings.TrimSpace(line)
	return err
}

// URL returns the root of the v3 API.
func (k *Keystone) URL() string { return k.url }

// Stop ends Keystone and removes its files. It may be called more than once.
func (k *Keystone) Stop() {
	if k.stdin != nil {
		_ = k.stdin.Close()
		_ = k.cmd.Wait()
	}
	_ = os.RemoveAll(filepath.Dir(k.Log))
}

var sharedKeystone = sync.OnceValues(StartKeystone)

// SharedKeystone calls [Require], and returns the administrator of a Keystone that all tests of
// this process share. Tests must choose names of their own.
func SharedKeystone(t testing.TB) *Admin {
	t.Helper()
	Require(t)
	k, err := sharedKeystone()
	if err != nil {
		t.Fatal(err)
	}
	return k.Administer(t)
}

// OwnKeystone is like [SharedKeystone], for a test that stops Keystone or depends on the whole
// catalog. This Keystone stops when the test ends.
func OwnKeystone(t testing.TB) *Admin {
	t.Helper()
	Require(t)
	k, err := StartKeystone()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(k.Stop)
	return k.Administer(t)
}

func credentials(u keystone.User) api.Credentials {
	return api.Credentials{
		Method: api.MethodPassword, Secret: u.Password, User: api.Ref{Name: u.Name}, UserDomain: api.Ref{Name: u.Domain},
		Project: api.Ref{Name: u.Project}, ProjectDomain: api.Ref{Name: u.ProjectDomain},
	}
}
