// Package peer runs the daemons of two Swift implementations side by side: apus and Debian's
// Python Swift. The tests and benchmarks that compare them share it.
//
// Every daemon is a separate process on loopback, started through package harness.
package peer

import (
	"context"
	_ "embed"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"apus/ci/harness"
)

// Implementation identifies apus or Python Swift.
type Implementation string

// The implementations.
const (
	Apus        Implementation = "apus"
	PythonSwift Implementation = "swift"
)

// Binaries are the apus commands, built from the source tree.
type Binaries struct {
	dir   string
	quiet bool
}

// Build compiles the commands of the module at root into dir.
func Build(root, dir string) (*Binaries, error) {
	if err := harness.Build(root, dir); err != nil {
		return nil, err
	}
	return &Binaries{dir: dir}, os.WriteFile(filepath.Join(dir, "launch.py"), launcher, 0o644)
}

// Prebuilt returns Binaries that run an existing apus binary through a link in dir. They cannot
// start Python Swift.
func Prebuilt(binary, dir string) (*Binaries, error) {
	binary, err := filepath.Abs(binary)
	if err != nil {
		return nil, err
	}
	if _, err := exec.LookPath(binary); err != nil {
		return nil, fmt.Errorf("%w; build it with \"make build\"", err)
	}
	b := &Binaries{dir: dir}
	return b, os.Symlink(binary, b.Path("apus"))
}

//go:embed launch.py
var launcher []byte

// Path returns the path of an apus command.
func (b *Binaries) Path(name string) string { return filepath.Join(b.dir, name) }

// Quiet returns a copy of b whose Python Swift daemons do not copy their log to the file, for
// benchmarks.
func (b *Binaries) Quiet() *Binaries { return &Binaries{dir: b.dir, quiet: true} }

// Command returns the start of a command line that runs the program name ("ring-builder",
// "object-server") of implementation m, with swift.conf in swiftDir.
func (b *Binaries) Command(m Implementation, swiftDir, name string) []string {
	if m == Apus {
		return []string{b.Path("apus"), name}
	}
	return append(b.Python(swiftDir), "/usr/bin/swift-"+name)
}

// Python returns the start of a command line that runs a script with Debian's Swift as a
// library.
func (b *Binaries) Python(swiftDir string) []string {
	return []string{"/usr/bin/python3", b.Path("launch.py"), swiftDir}
}

// Start starts the daemon kind ("object-server") of implementation m with a configuration file
// and swift.conf in swiftDir, without waiting for it.
func (b *Binaries) Start(m Implementation, kind, swiftDir, conf, log string) (*harness.Process, error) {
	args := append(b.Command(m, swiftDir, kind), conf)
	if m == PythonSwift && !b.quiet {
		args = append(args, "-v")
	}
	return run(kind+" "+string(m), log, args...)
}

// StartNodes starts all apus daemons that are configured in dirs in one process, without
// waiting for it.
func (b *Binaries) StartNodes(dirs []string, log string) (*harness.Process, error) {
	return run("nodes "+string(Apus), log, append([]string{b.Path("apus"), "node"}, dirs...)...)
}

// Serve starts a server of implementation m and waits until it listens on addr.
func (b *Binaries) Serve(ctx context.Context, m Implementation, kind, swiftDir, conf, log, addr string) (*harness.Process, error) {
	d, err := b.Start(m, kind, swiftDir, conf, log)
	if err != nil {
		return nil, err
	}
	if err := d.AwaitListener(ctx, harness.StartTimeout, addr); err != nil {
		d.Kill()
		return nil, err
	}
	return d, nil
}

// run starts a command in the directory of its log.
func run(name, log string, args ...string) (*harness.Process, error) {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir = filepath.Dir(log)
	p, err := harness.StartLogged(cmd, log)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	p.Name = name
	return p, nil
}

// Memcached runs memcached on addr.
func Memcached(ctx context.Context, log, addr string) (*harness.Process, error) {
	ip, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	args := []string{"memcached", "-l", ip, "-p", port, "-m", "64", "-c", "2048"}
	if os.Getuid() == 0 {
		args = append(args, "-u", "root")
	}
	return harness.StartServer(ctx, log, addr, args...)
}

// Rsyncd starts an rsync daemon on addr. modules maps each module name to a writable
// directory.
func Rsyncd(ctx context.Context, log, addr string, modules map[string]string) (*harness.Process, error) {
	ip, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	conf := "use chroot = no\n"
	if os.Getuid() == 0 {
		conf += "uid = root\ngid = root\n"
	}
	for _, name := range slices.Sorted(maps.Keys(modules)) {
		conf += fmt.Sprintf("[%s]\npath = %s\nread only = no\n", name, modules[name])
	}
	if err := os.MkdirAll(filepath.Dir(log), 0o755); err != nil {
		return nil, err
	}
	if err := os.WriteFile(log+".conf", []byte(conf), 0o600); err != nil {
		return nil, err
	}
	return harness.StartServer(ctx, log, addr,
		"rsync", "--daemon", "--no-detach", "--log-file=/dev/stdout", "--address="+ip, "--port="+port, "--config="+log+".conf")
}

// Version is the Python Swift version that the tests are written against.
const Version = "2.30.1"

// CheckPythonSwift returns an error if Debian's Swift is missing or has the wrong version.
func CheckPythonSwift() error {
	out, err := exec.Command("/usr/bin/python3", "-c", "import swift; print(swift.__version__)").Output()
	if err != nil {
		return fmt.Errorf("package python3-swift is not installed (%w); run ci/interop/install", err)
	}
	if got := strings.TrimSpace(string(out)); got != Version {
		return fmt.Errorf("the installed Python Swift is %s; these tests are written against %s", got, Version)
	}
	for _, name := range []string{"object-server", "container-server", "account-server", "proxy-server", "ring-builder"} {
		if _, err := os.Stat("/usr/bin/swift-" + name); err != nil {
			return fmt.Errorf("%w; run ci/interop/install", err)
		}
	}
	return nil
}
