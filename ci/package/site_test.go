package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// subnet is reserved for documentation. It exists only in the namespaces of a site.
const subnet = "198.51.100."

// site is a bridge in a private network namespace, in which the clients run, and the machines on it.
type site struct {
	t      *testing.T
	net    string // PID of the process that holds the namespace
	stores []*store
	// dir has the package, base the Debian system, and logs what the machines leave.
	dir, base, logs string
}

// store is a machine with its own host name, address and disks.
type store struct {
	*machine
	site          *site
	name, ip, net string
	disks         string // the directory of its disk images
}

// newSite boots machines with two empty disks each. They have the package in dir as /apus.deb,
// and leave their logs in dir/logs.
func newSite(t *testing.T, dir string, machines int) *site {
	base, logs := debian(t, dir), filepath.Join(dir, "logs")
	require.NoError(t, os.RemoveAll(logs))
	require.NoError(t, os.Mkdir(logs, 0o755))
	s := &site{t: t, net: network(t), dir: dir, base: base, logs: logs}
	ip(t, s.net, "link add hub type bridge", "address add "+subnet+"1/24 dev hub", "link set hub up")
	for i := 1; i <= machines; i++ {
		m := &store{site: s, name: fmt.Sprint("store", i), ip: fmt.Sprint(subnet, 10+i), net: network(t), disks: t.TempDir()}
		ip(t, s.net, "link add "+m.name+" type veth peer name eth0 netns "+m.net, "link set "+m.name+" master hub")
		ip(t, m.net, "address add "+m.ip+"/24 dev eth0", "link set eth0 up")
		m.machine = &machine{t: t}
		m.format("d1")
		m.format("d2")
		m.installSystem()
		s.stores = append(s.stores, m)
	}
	return s
}

// installSystem boots a machine from a new system disk. Its data disks stay as they are.
func (m *store) installSystem() {
	t := m.t
	root := overlay(t, m.site.base, filepath.Join(t.TempDir(), "changes"))
	t.Cleanup(func() { command(t, "cp", "-r", filepath.Join(root, "var/log"), filepath.Join(m.site.logs, m.name)) })
	copyPackage(t, m.site.dir, root)
	m.machine = &machine{t: t, root: root}
	m.powerOn()
}

// ip runs commands of ip(8) in the network namespace of the process net.
func ip(t *testing.T, net string, commands ...string) {
	t.Helper()
	for _, c := range commands {
		command(t, append([]string{"nsenter", "--target", net, "--net", "ip"}, strings.Fields(c)...)...)
	}
}

// client returns a command that runs on the site's network, without the proxies of the test's environment.
func (s *site) client(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.t.Context(), "nsenter", append([]string{"--target", s.net, "--net"}, args...)...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
	return cmd
}

// dial connects to an IP address and port on the site's network.
func (s *site) dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	ns, err := os.Open("/proc/" + s.net + "/ns/net")
	if err != nil {
		return nil, err
	}
	defer ns.Close()
	// The thread must return to its namespace rather than end: that would kill the machines that it has started.
	runtime.LockOSThread()
	own, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		panic(err)
	}
	defer own.Close()
	if err = unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET); err == nil {
		conn, err = new(net.Dialer).DialContext(ctx, network, address)
	}
	if err := unix.Setns(int(own.Fd()), unix.CLONE_NEWNET); err != nil {
		panic(err)
	}
	runtime.UnlockOSThread()
	return conn, err
}

// format creates an empty disk image, in place of any of that name.
func (m *store) format(disk string) (image string) {
	m.t.Helper()
	image = filepath.Join(m.disks, disk)
	require.NoError(m.t, os.RemoveAll(image))
	command(m.t, "truncate", "--size", "2G", image)
	if strings.Contains(command(m.t, "cat", "/proc/filesystems"), "\txfs\n") || exec.Command("modprobe", "xfs").Run() == nil {
		command(m.t, "mkfs.xfs", "-q", image)
	} else {
		command(m.t, "mkfs.ext4", "-q", image)
	}
	return image
}

// plugIn mounts an empty disk on the running machine.
func (m *store) plugIn(disk string) {
	m.t.Helper()
	m.run("mkdir", "-p", "/srv/node/"+disk)
	command(m.t, "nsenter", "--target", m.pid, "--mount", "--pid", "mount", "-o", "loop", m.format(disk), filepath.Join(m.root, "srv/node", disk))
}

// path returns the name under which the test finds a file of the running machine.
func (m *store) path(name string) string { return filepath.Join("/proc", m.pid, "root", name) }

func (m *store) openDisk(disk string) *os.File {
	m.t.Helper()
	m.run("mountpoint", "/srv/node/"+disk) // shutDown must never reach a file system of the host
	f, err := os.Open(m.path("srv/node/" + disk))
	require.NoError(m.t, err)
	return f
}

// shutDown makes all further I/O on a disk fail, discards what has not been synced, and closes it.
func shutDown(t *testing.T, disk *os.File) {
	t.Helper()
	const goingDown, noLogFlush = 0x8004587d, 2 // XFS_IOC_GOINGDOWN, which ext4 has too
	defer disk.Close()
	require.NoError(t, unix.IoctlSetPointerInt(int(disk.Fd()), goingDown, noLogFlush))
}

func (m *store) powerOn() {
	m.t.Helper()
	ip(m.t, m.site.net, "link set "+m.name+" up")
	m.machine = boot(m.t, m.root, m.net, m.name, m.disks)
}

// powerOff cuts the power: the machine falls silent, and its disks lose what has not been synced.
func (m *store) powerOff() {
	m.t.Helper()
	images, err := os.ReadDir(m.disks)
	require.NoError(m.t, err)
	for _, image := range images {
		defer shutDown(m.t, m.openDisk(image.Name()))
	}
	ip(m.t, m.site.net, "link set "+m.name+" down")
	m.halt()
}
