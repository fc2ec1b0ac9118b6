package managed

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"

	"apus/ci/bench/load"
	"apus/ci/harness"
)

const (
	machines = 3
	// subnet is reserved for documentation. It exists only in the benchmark's namespaces.
	subnet = "198.51.100."
	// namespaceVariable tells the re-executed benchmark which network namespace it has created.
	namespaceVariable = "APUS_BENCH_NAMESPACE"
)

// machine is a directory and an IP address, which may be in a network namespace of its own.
type machine struct {
	name, dir, ip string
	enter         []string // the prefix of a command line that enters the namespace
	processes     []*harness.Process
}

func (m *machine) path(name string) string { return filepath.Join(m.dir, name) }

func (m *machine) disks() []string { return []string{m.path("srv/a"), m.path("srv/b")} }

// endpoint returns the address of the machine's S3 API.
func (m *machine) endpoint() string { return m.ip + ":" + s3Port }

func (m *machine) command(args ...string) *exec.Cmd {
	args = append(append([]string{}, m.enter...), args...)
	return exec.Command(args[0], args[1:]...)
}

// start starts a command from m.command, which then runs until the benchmark ends.
func (m *machine) start(r *load.Run, cmd *exec.Cmd) error {
	p, err := r.Start(cmd, m.path("log"))
	if err == nil {
		m.processes = append(m.processes, p)
	}
	return err
}

func (m *machine) pids() (all []int) {
	for _, p := range m.processes {
		all = append(all, p.PIDs()...)
	}
	return all
}

// newMachines creates the directories of the machines of one cluster, with addresses on loopback.
func newMachines(r *load.Run, cluster string) (all []*machine, err error) {
	if err := os.Chmod(r.Dir, 0o755); err != nil { // if there is a user swift, root's processes switch to it
		return nil, err
	}
	loopback := fmt.Sprintf("127.%d.%d.", 100+rand.IntN(100), rand.IntN(250))
	for n := 1; n <= machines; n++ {
		m := &machine{name: fmt.Sprint("s", n), dir: filepath.Join(r.Dir, cluster, fmt.Sprint("s", n)), ip: fmt.Sprint(loopback, n)}
		for _, disk := range m.disks() {
			if err := os.MkdirAll(disk, 0o755); err != nil {
				return nil, err
			}
		}
		all = append(all, m)
	}
	return all, nil
}

// enterNamespace executes the benchmark again in a new network namespace, because a process with several threads
// cannot move as a whole. In that second execution it creates the bridge and returns. The kernel removes the
// namespaces and their devices when the last process in them exits.
func enterNamespace() error {
	if own, err := os.Readlink("/proc/self/ns/net"); err != nil {
		return err
	} else if own == os.Getenv(namespaceVariable) {
		return ip(&machine{}, "link set lo up", "link add hub type bridge", "address add "+subnet+"1/24 dev hub", "link set hub up")
	}
	runtime.LockOSThread() // the namespace belongs to this thread until it calls exec
	if err := syscall.Unshare(syscall.CLONE_NEWNET); err != nil {
		return fmt.Errorf("creating a network namespace, which needs root: %w", err)
	}
	created, err := os.Readlink("/proc/thread-self/ns/net")
	if err == nil {
		err = os.Setenv(namespaceVariable, created)
	}
	if err != nil {
		return err
	}
	return syscall.Exec("/proc/self/exe", os.Args, os.Environ())
}

// isolate gives m a network namespace on the bridge, and the address that ends in host.
func (m *machine) isolate(r *load.Run, host int) error {
	cmd := exec.Command("sleep", "infinity")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	holder, err := r.Start(cmd, m.path("log"))
	if err != nil {
		return err
	}
	link, pid := fmt.Sprint("veth", host), fmt.Sprint(holder.PID())
	if err := ip(&machine{}, "link add "+link+" type veth peer name eth0 netns "+pid, "link set "+link+" master hub up"); err != nil {
		return err
	}
	m.ip, m.enter = fmt.Sprint(subnet, host), []string{"nsenter", "--target", pid, "--net"}
	return ip(m, "link set lo up", "address add "+m.ip+"/24 dev eth0", "link set eth0 up")
}

// ip runs commands of ip(8) in the network namespace of m.
func ip(m *machine, commands ...string) error {
	cmd := m.command("ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
	out, err := cmd.CombinedOutput()
	return load.Unless(err == nil, "ip %q: %w: %s", commands, err, out)
}
