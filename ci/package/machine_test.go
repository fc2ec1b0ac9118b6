package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/ci/harness"
)

// machine is a Debian system in a directory, running systemd in its own PID and mount
// namespaces and its own cgroup.
type machine struct {
	t    *testing.T
	root string
	pid  string // PID of its systemd, in the test's namespace
	// halt kills all its processes and waits for them.
	halt func()
}

// debian returns the directory of a minimal Debian system, which it creates in dir if necessary.
func debian(t *testing.T, dir string) (base string) {
	t.Helper()
	require.Zero(t, os.Getuid(), "only root can set up machines")
	base = filepath.Join(dir, "base")
	if _, err := os.Stat(filepath.Join(base, "complete")); err != nil {
		require.NoError(t, os.RemoveAll(base))
		command(t, "debootstrap", "--variant=minbase", "--include=systemd,systemd-sysv,dbus,rsyslog,logrotate", "bookworm", base)
		require.NoError(t, os.WriteFile(filepath.Join(base, "complete"), nil, 0o644))
	}
	return base
}

// copyPackage copies the package in dir to /apus.deb of the system in root.
func copyPackage(t *testing.T, dir, root string) {
	t.Helper()
	packages, err := filepath.Glob(filepath.Join(dir, "apus_*.deb"))
	require.NoError(t, err)
	require.Len(t, packages, 1)
	command(t, "cp", packages[0], filepath.Join(root, "apus.deb"))
}

// cgroup creates a cgroup below that of the test. If two machines shared one, their services of
// the same name would too, and stopping one of those would kill the other.
func cgroup(t *testing.T) (fd int) {
	t.Helper()
	mount := strings.TrimSpace(command(t, "findmnt", "--noheadings", "--first-only", "--types", "cgroup2", "--output", "TARGET"))
	own := strings.TrimSpace(command(t, "sed", "-n", "s/^0:://p", "/proc/self/cgroup"))
	name, err := os.MkdirTemp(filepath.Join(mount, own), "apus-machine-")
	require.NoError(t, err)
	t.Cleanup(func() { command(t, "find", name, "-depth", "-type", "d", "-delete") })
	require.NoError(t, os.Chmod(name, 0o755))
	dir, err := os.Open(name)
	require.NoError(t, err)
	t.Cleanup(func() { _ = dir.Close() })
	return int(dir.Fd())
}

// overlay mounts an overlay file system on lower that stores changes in upper.
func overlay(t *testing.T, lower, upper string) (root string) {
	t.Helper()
	work := t.TempDir()
	root = filepath.Join(work, "root")
	require.NoError(t, os.MkdirAll(upper, 0o755))
	for _, dir := range []string{root, upper + ".work"} {
		require.NoError(t, os.MkdirAll(dir, 0o755))
	}
	options := "lowerdir=" + lower + ",upperdir=" + upper + ",workdir=" + upper + ".work"
	command(t, "mount", "-t", "overlay", "overlay", "-o", options, root)
	t.Cleanup(func() { command(t, "umount", root) })
	return root
}

// network creates a network namespace with loopback and returns the PID of the process that
// holds it.
func network(t *testing.T) (pid string) {
	t.Helper()
	holder, err := harness.Start(exec.Command("unshare", "--net", "sh", "-c", "ip link set lo up && echo up && exec sleep infinity"))
	require.NoError(t, err)
	t.Cleanup(holder.Kill)
	require.NoError(t, holder.Await(t.Context(), machineTimeout, func() error {
		if !strings.HasSuffix(holder.Output(), "up\n") {
			return errors.New("loopback is down")
		}
		return nil
	}))
	return strconv.Itoa(holder.PID())
}

// boot boots the system in root, in the network namespace of the process net. The script boot
// describes the further arguments.
func boot(t *testing.T, root, net string, args ...string) *machine {
	t.Helper()
	script, err := filepath.Abs("boot")
	require.NoError(t, err)
	args = append([]string{"--target", net, "--net", "unshare", "--fork", "--kill-child", "--pid", "--mount", "--uts", "--ipc", "--cgroup", script, root}, args...)
	cmd := exec.Command("nsenter", args...)
	console, err := os.Create(filepath.Join(t.TempDir(), "console"))
	require.NoError(t, err)
	defer console.Close()
	cmd.Stderr = console
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true, UseCgroupFD: true, CgroupFD: cgroup(t)}
	require.NoError(t, cmd.Start())
	m, first := &machine{t: t, root: root}, cmd.Process
	// unshare exits after systemd, and systemd after all other processes of its namespace.
	m.halt = sync.OnceFunc(func() { _ = first.Kill(); _ = cmd.Wait() })
	t.Cleanup(m.halt)
	children := fmt.Sprintf("/proc/%d/task/%d/children", cmd.Process.Pid, cmd.Process.Pid)
	eventually(t, "systemd starts", func() error {
		text, err := os.ReadFile(children)
		if m.pid = strings.TrimSpace(string(text)); err != nil || m.pid == "" {
			return fmt.Errorf("no child yet: %v; boot has printed %q", err, command(t, "cat", console.Name()))
		}
		if name, _ := os.ReadFile("/proc/" + m.pid + "/comm"); string(name) != "systemd\n" {
			return fmt.Errorf("the first process is %q", name) // its root is still the host's
		}
		_, err = m.try("systemctl", "is-active", "basic.target")
		return err
	})
	pid, err := strconv.Atoi(m.pid)
	require.NoError(t, err)
	first, err = os.FindProcess(pid)
	require.NoError(t, err)
	return m
}

func (m *machine) enter(args ...string) []string {
	return append([]string{"--target", m.pid, "--all", "--root", "--wd"}, args...)
}

func (m *machine) try(args ...string) (string, error) {
	ctx, stop := context.WithTimeout(context.Background(), machineTimeout)
	defer stop()
	out, err := exec.CommandContext(ctx, "nsenter", m.enter(args...)...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", strings.Join(args, " "), err, out)
	}
	return string(out), err
}

func (m *machine) run(args ...string) string {
	m.t.Helper()
	out, err := m.try(args...)
	require.NoError(m.t, err)
	return out
}

// machineTimeout allows for a heavily loaded host.
const machineTimeout = 100 * time.Second

func eventually(t *testing.T, what string, try func() error) {
	t.Helper()
	within(t, machineTimeout, what, try)
}

func within(t *testing.T, limit time.Duration, what string, try func() error) {
	t.Helper()
	var err error
	for end := time.Now().Add(limit); time.Now().Before(end); time.Sleep(time.Second) {
		if err = try(); err == nil {
			return
		}
	}
	t.Fatalf("%s: timed out after %s: %v", what, limit, err)
}

func command(t *testing.T, args ...string) string {
	t.Helper()
	out, err := exec.Command(args[0], args[1:]...).CombinedOutput()
	require.NoError(t, err, "%s\n%s", strings.Join(args, " "), out)
	return string(out)
}
