package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/ci/harness"
)

// TestInstalled installs the package from the directory PACKAGES on a fresh Debian, over
// stand-ins for Debian's Swift packages, and runs a cluster of three machines.
func TestInstalled(t *testing.T) {
	dir := os.Getenv("PACKAGES")
	if dir == "" {
		t.Skip("run by make package-test")
	}
	base := debian(t, dir)
	installed := filepath.Join(t.TempDir(), "installed")
	install(t, overlay(t, base, installed), dir)

	net := network(t)
	var nodes []*machine
	for i := range 3 {
		root := overlay(t, installed+":"+base, filepath.Join(t.TempDir(), "changes"))
		configure(t, root, address(i))
		nodes = append(nodes, boot(t, root, net))
	}
	t.Run("cluster", func(t *testing.T) { testCluster(t, nodes) })
	t.Run("upgrade", func(t *testing.T) {
		before := nodes[0].run("systemctl", "show", "-P", "MainPID", "swift-proxy.service")
		nodes[0].run("dpkg", "-i", "/apus.deb")
		require.Equal(t, before, nodes[0].run("systemctl", "show", "-P", "MainPID", "swift-proxy.service"), "the proxy was stopped")
		checkRoundTrip(t, nodes[0], "http://"+address(0)+":8080/auth/v1.0", "test:tester", "secret")
	})
	t.Run("version", func(t *testing.T) {
		packaged := strings.TrimSpace(nodes[0].run("dpkg-query", "-W", "-f", "${Version}", "apus"))
		require.Regexp(t, regexp.QuoteMeta(packaged)+", commit [0-9a-f]{7}", nodes[0].run("/usr/bin/apus", "--version"))
	})
	t.Run("aio", func(t *testing.T) { testAIO(t, nodes[0]) })
	t.Run("remove", func(t *testing.T) {
		nodes[2].run("dpkg", "--purge", "apus")
		require.FileExists(t, filepath.Join(nodes[2].root, "etc/swift/object-server.conf"))
		require.FileExists(t, filepath.Join(nodes[2].root, "etc/swift/object.ring.gz"))
		require.NoFileExists(t, filepath.Join(nodes[2].root, "usr/bin/swift-object-server"))
		_, err := nodes[2].try("systemctl", "is-active", "swift-object.service")
		require.Error(t, err, "a daemon is still running after the package was removed")
	})
}

func address(node int) string { return fmt.Sprintf("127.0.0.%d", 11+node) }

// install replaces a stand-in Swift package with apus and checks that the existing
// configuration is kept.
func install(t *testing.T, root, dir string) {
	t.Helper()
	const conf = "etc/swift/object-server.conf"
	old := t.TempDir()
	for name, text := range map[string]string{
		"DEBIAN/control":              "Package: swift-object\nVersion: 2.30.1\nArchitecture: all\nMaintainer: test <test@localhost>\nDescription: stands for Debian's\n",
		"DEBIAN/conffiles":            "/" + conf + "\n",
		conf:                          "[DEFAULT]\n",
		"usr/bin/swift-object-server": "#!/bin/sh\n", "lib/systemd/system/swift-object.service": "[Service]\nExecStart=/bin/false\n",
	} {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(old, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(old, name), []byte(text), 0o644))
	}
	require.NoError(t, os.Chmod(old, 0o755))
	command(t, "dpkg-deb", "--build", "--root-owner-group", old, filepath.Join(root, "old.deb"))
	command(t, "chroot", root, "dpkg", "-i", "/old.deb")
	mine := "# the operator's own\n[DEFAULT]\n"
	require.NoError(t, os.WriteFile(filepath.Join(root, conf), []byte(mine), 0o644))

	copyPackage(t, dir, root)
	library := filepath.Join(root, "var/lib/dpkg/info/python3-swift.postrm") // the real script deletes /etc/swift
	require.NoError(t, os.WriteFile(library, nil, 0o755))
	command(t, "chroot", root, "dpkg", "-i", "/apus.deb")
	require.FileExists(t, filepath.Join(root, "var/backups/apus-etc-swift/object-server.conf"))
	require.NoError(t, os.Remove(library))
	status := command(t, "chroot", root, "dpkg-query", "-W", "-f", "${Package} ${db:Status-Status}\n", "apus", "swift-object")
	require.Equal(t, "apus installed\nswift-object config-files\n", status)
	text, err := os.ReadFile(filepath.Join(root, conf))
	require.NoError(t, err)
	require.Equal(t, mine, string(text))
	require.Contains(t, command(t, "cat", filepath.Join(root, "lib/systemd/system/swift-object.service")), "man:apus-object-server")
	require.FileExists(t, filepath.Join(root, "usr/bin/swift-object-server"))
}

// configure copies the samples and makes the changes that docs/deploy/install.md requires.
func configure(t *testing.T, root, ip string) {
	t.Helper()
	samples, err := filepath.Glob(filepath.Join(root, "usr/share/apus/samples/*.conf"))
	require.NoError(t, err)
	require.NotEmpty(t, samples)
	for _, name := range samples {
		text, err := os.ReadFile(name)
		require.NoError(t, err)
		edited := string(text)
		for option, value := range map[string]string{
			"swift_hash_path_suffix": "three machines", "bind_ip": ip, "mount_check": "false", "memcache_backend": "local", "user_test_tester": "secret .admin",
		} {
			edited = set(edited, option, value)
		}
		require.NoError(t, os.WriteFile(filepath.Join(root, "etc/swift", filepath.Base(name)), []byte(edited), 0o644))
	}
	command(t, "chroot", root, "install", "-d", "-o", "swift", "-g", "swift", "/srv/node/d1")
	for kind, port := range map[string]int{"account": 6202, "container": 6201, "object": 6200} {
		builder := "/etc/swift/" + kind + ".builder"
		command(t, "chroot", root, "swift-ring-builder", builder, "create", "6", "3", "0")
		for i := range 3 {
			command(t, "chroot", root, "swift-ring-builder", builder, "add", fmt.Sprintf("r1z%d-%s:%d/d1", i+1, address(i), port), "100")
		}
		command(t, "chroot", root, "swift-ring-builder", builder, "rebalance", "--seed", "1")
	}
}

// set sets an option to value wherever the sample has it.
func set(text, option, value string) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		if strings.HasPrefix(strings.TrimPrefix(line, "# "), option+" =") {
			lines[i] = option + " = " + value
		}
	}
	return strings.Join(lines, "\n")
}

func testCluster(t *testing.T, nodes []*machine) {
	for _, m := range nodes {
		m.run("systemctl", "start", "swift-account.target", "swift-container.target", "swift-object.target")
	}
	nodes[0].run("systemctl", "start", "swift-proxy.target")
	for _, m := range nodes {
		for server, daemons := range servers() {
			if server == "proxy" {
				continue
			}
			for _, name := range append([]string{server}, daemons...) {
				eventually(t, name, func() error {
					_, err := m.try("systemctl", "is-active", "swift-"+name+".service")
					return err
				})
			}
		}
	}
	checkRoundTrip(t, nodes[0], "http://"+address(0)+":8080/auth/v1.0", "test:tester", "secret")
	nodes[0].run("systemctl", "reload", "swift-proxy.service")
	checkRoundTrip(t, nodes[0], "http://"+address(0)+":8080/auth/v1.0", "test:tester", "secret")
}

// checkRoundTrip authenticates, stores an object and reads it back.
func checkRoundTrip(t *testing.T, m *machine, auth, user, key string) {
	t.Helper()
	curl := func(args ...string) (string, error) {
		args = append([]string{"--target", m.pid, "--net", "curl", "-sS", "-f", "-m", "20", "--noproxy", "*"}, args...)
		out, err := exec.Command("nsenter", args...).CombinedOutput()
		if err != nil {
			err = fmt.Errorf("%w: %s", err, out)
		}
		return string(out), err
	}
	eventually(t, "the cluster responds", func() error {
		out, err := curl("-i", "-H", "X-Auth-User: "+user, "-H", "X-Auth-Key: "+key, auth)
		if err != nil {
			return err
		}
		token, url := header(out, "X-Auth-Token"), header(out, "X-Storage-Url")
		for _, args := range [][]string{{"-X", "PUT", url + "/c"}, {"-X", "PUT", "-d", "hello", url + "/c/o"}} {
			if _, err = curl(append(args, "-H", "X-Auth-Token: "+token)...); err != nil {
				return err
			}
		}
		if out, err = curl("-H", "X-Auth-Token: "+token, url+"/c/o"); err == nil && out != "hello" {
			err = fmt.Errorf("the object is %q", out)
		}
		return err
	})
}

func header(response, name string) string {
	for line := range strings.Lines(response) {
		if key, value, ok := strings.Cut(line, ":"); ok && strings.EqualFold(key, name) {
			return strings.TrimSpace(value)
		}
	}
	return ""
}

func testAIO(t *testing.T, m *machine) {
	cmd := exec.Command("nsenter", m.enter("/usr/bin/apus", "aio", "/tmp/aio", "--port", "0", "--json")...)
	aio, err := harness.StartAIO(cmd, machineTimeout)
	require.NoError(t, err)
	defer aio.Process.Kill()
	checkRoundTrip(t, m, aio.Auth, aio.User, aio.Key)
}
