package interop

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"apus/ci/harness"
	"apus/ci/interop/peer"
	"apus/impl/daemon"
)

// initFixture holds a configuration directory and a PID file directory, which both
// implementations of swift-init use in turn.
type initFixture struct {
	t                 *testing.T
	bin               *peer.Binaries
	etc, run, daemons string
}

// initSteps is a sequence of swift-init command lines. A step "FILE = TEXT" writes a PID file.
var initSteps = []string{
	"object status", "object stop", "object kill", "object start", "object start", "object start --non-strict", "object status", "object.1 status",
	"object status -c 2", "object status -c 3", "object status -c 3 -v", "object.2 stop", "object status -c 2", "object.2 start", "object reload-seamless",
	"object reload", "object.1 restart -g", "object shutdown", "object-server stop",
	"object-server/1.pid = 4194304", "object status", "object-server/1.pid = 4194304", "object stop -v", "object-server/2.pid = none", "object status",
	"account* start", "account* status", "account-auditor account-reaper stop", "account* start -w", "account* kill", "account status",
	"account-auditor once", "start account", "account force-reload", "account STOP", "account no_wait", "account stop",
	"container start", "container start --non-strict", "container* start", "main status", "proxy restart", "proxy reload",
	"nobody status", "no* status", "object fly", "object", "", "object status -c x", "object status --unknown",
}

// Both implementations of swift-init have the same output, effects and exit codes.
func TestInit(t *testing.T) {
	skipIfShort(t)
	b, dir := requireInterop(t)
	i := &initFixture{t: t, bin: b, etc: filepath.Join(dir, "etc"), run: filepath.Join(dir, "run"), daemons: filepath.Join(dir, "bin")}
	i.setUp(dir)
	theirs := i.runSteps(append([]string{"/usr/bin/python3", "init.py"}, i.etc, i.run))
	ours := i.runSteps([]string{filepath.Join(i.daemons, "swift-init"), "--swift-dir", i.etc, "--run-dir", i.run})
	for n, step := range initSteps {
		if theirs[n] != ours[n] {
			t.Errorf("swift-init %s (step %d)\nswift: %s\napus:  %s", step, n+1, theirs[n], ours[n])
		}
	}
}

// The apus swift-init recognizes and stops a Python Swift server that Python Swift's
// swift-init started.
func TestInitTakesOver(t *testing.T) {
	skipIfShort(t)
	b, dir := requireInterop(t)
	i := &initFixture{t: t, bin: b, etc: filepath.Join(dir, "etc"), run: filepath.Join(dir, "run"), daemons: filepath.Join(dir, "bin")}
	i.setUp(dir)
	program := filepath.Join(i.daemons, "swift-account-server")
	if err := os.Remove(program); err != nil {
		t.Fatal(err)
	}
	call := strings.Join(b.Command(peer.PythonSwift, i.etc, "account-server"), " ")
	if err := os.WriteFile(program, []byte("#!/bin/sh\nexec "+call+" \"$@\"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	theirs := []string{"/usr/bin/python3", "init.py", i.etc, i.run}
	ours := []string{filepath.Join(i.daemons, "swift-init"), "--swift-dir", i.etc, "--run-dir", i.run}
	for _, step := range []struct {
		tool       []string
		args, want string
	}{
		{theirs, "account start", "exit 0: Starting account-server"},
		{ours, "account status", "exit 0: account-server running (N"},
		{ours, "account stop", "appears to have stopped"},
		{theirs, "account status", "exit 1: No account-server running"},
	} {
		if got := i.call(step.tool, step.args); !strings.Contains(got, step.want) {
			t.Errorf("%s: %q, want %q", step.args, got, step.want)
		}
	}
}

// setUp writes configurations for two object servers and an account server, and creates
// symlinks to apus under Swift's command names.
func (i *initFixture) setUp(dir string) {
	i.t.Helper()
	socket := filepath.Join(dir, "log")
	l, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		i.t.Fatal(err)
	}
	i.t.Cleanup(func() { l.Close() })
	go func() {
		for line := make([]byte, 64<<10); err == nil; {
			_, err = l.Read(line) // the log is discarded, but daemons close their output only if they have one
		}
	}()
	for _, d := range []string{i.etc + "/object-server", i.run, i.daemons, dir + "/srv/d1"} {
		if err := os.MkdirAll(d, 0o755); err != nil {
			i.t.Fatal(err)
		}
	}
	i.write("swift.conf", "[swift-hash]\nswift_hash_path_suffix = x\n")
	for _, name := range []string{"object-server/1", "object-server/2", "account-server"} {
		kind, _, _ := strings.Cut(name, "-server")
		port := harness.Port(i.t)
		i.write(name+".conf", fmt.Sprintf("[DEFAULT]\nbind_ip = 127.0.0.1\nbind_port = %d\nswift_dir = %s\ndevices = %s/srv\nmount_check = false\n%s\n"+
			"log_address = %s\nrecon_cache_path = %[3]s\n[pipeline:main]\npipeline = %[6]s-server\n[app:%[6]s-server]\nuse = egg:swift#%[6]s\n"+
			"[%[6]s-auditor]\n[%[6]s-replicator]\n[%[6]s-reaper]\n", port, i.etc, dir, strings.Join(peer.Common(), "\n"), socket, kind))
	}
	for _, kind := range append(daemon.Kinds(), "init") {
		if err := os.Symlink(i.bin.Path("apus"), filepath.Join(i.daemons, "swift-"+string(kind))); err != nil {
			i.t.Fatal(err)
		}
	}
}

func (i *initFixture) write(name, text string) {
	i.t.Helper()
	if err := os.WriteFile(filepath.Join(i.etc, name), []byte(text), 0o644); err != nil {
		i.t.Fatal(err)
	}
}

// runSteps runs initSteps with the given swift-init, then kills any remaining daemons.
func (i *initFixture) runSteps(tool []string) (results []string) {
	i.t.Helper()
	defer i.call(tool, "all kill --kill-after-timeout")
	for _, step := range initSteps {
		name, text, write := strings.Cut(step, " = ")
		if !write {
			results = append(results, i.call(tool, step)+i.files())
			continue
		}
		results = append(results, "")
		name = filepath.Join(i.run, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o644)); err != nil {
			i.t.Fatal(err)
		}
	}
	return results
}

var numbers = regexp.MustCompile(`(pid: |pid |\()\d+`)

// call runs swift-init and returns its exit code and sorted output lines; Python Swift handles
// daemons in arbitrary order.
func (i *initFixture) call(tool []string, args string) string {
	i.t.Helper()
	cmd := exec.Command(tool[0], slices.Concat(tool[1:], strings.Fields(args))...)
	cmd.Env = append(os.Environ(), "PATH="+i.daemons+":"+os.Getenv("PATH"))
	out, err := cmd.Output()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		i.t.Fatal(err)
	}
	text := string(out)
	if at := strings.Index(text, "ERROR: "); at >= 0 { // skip the help text, which differs
		text = text[at:]
	}
	lines := strings.Split(strings.TrimSpace(numbers.ReplaceAllString(text, "${1}N")), "\n")
	lines = slices.DeleteFunc(lines, func(line string) bool { // apus does not change resource limits
		return strings.HasPrefix(line, "WARNING: Unable to modify")
	})
	slices.Sort(lines)
	return fmt.Sprintf("exit %d: %s", cmd.ProcessState.ExitCode(), strings.Join(lines, "\n"))
}

// files lists the existing PID files.
func (i *initFixture) files() string {
	i.t.Helper()
	var all []string
	err := filepath.WalkDir(i.run, func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			all = append(all, strings.TrimPrefix(name, i.run+"/"))
		}
		return err
	})
	if err != nil {
		i.t.Fatal(err)
	}
	return "\nfiles: " + strings.Join(all, " ")
}
