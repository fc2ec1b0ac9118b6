// Package real implements the interfaces of package host with the operating system. It is the only
// production package that may access files, sockets and the wall clock. Only commands and tests select it.
//
// On other systems than Linux, and with the build tag "portable", it has only a network and a clock.
// Together with package memory, that suffices for a cluster in memory.
//
// Daemons in one process communicate in memory instead of over TCP, and bodies move from file
// to file without a copy. That saves 7 to 20 % of CPU time: 11 % for a GET of 4 KiB and 7 %
// for a PUT; 7 and 20 % for 1 MiB (8 clients, 2 CPUs, medians of 6 alternating rounds).
package real

import (
	"errors"
	"log/slog"
	"net/netip"
	"os"
	"time"

	"apus/impl/host"
)

// New returns the host that this process runs on.
func New(name string, log *slog.Logger) *host.Host { return new(Machine).Host(name, log) }

// Machine is the machine that this process runs on. Its hosts share syncs when they write to
// the same file system. The zero value is ready to use. A Machine must not be copied.
type Machine struct {
	// Keeper, if set before the first Host, keeps the listening sockets.
	Keeper Keeper
	// Private, if set before the first Host, is an address that exists only among the hosts of this
	// Machine. Its listeners have no sockets, so other Machines can use the same ports. Port 0 is
	// not special there.
	Private  netip.Addr
	registry listenerRegistry
	system   system
}

// Host returns a host with the given name.
func (m *Machine) Host(name string, log *slog.Logger) *host.Host {
	n := newNet(&m.registry, m.Keeper)
	n.private = m.Private
	h := &host.Host{Name: name, PID: os.Getpid(), Net: n, Clock: Clock{}, Log: log}
	m.system.complete(h, n)
	return h
}

// Close releases the descriptors that m keeps for reuse. Call it when its hosts have stopped.
func (m *Machine) Close() { m.system.close() }

// ErrNeedsLinux is the error for what the portable host lacks.
var ErrNeedsLinux = errors.New("needs Linux")

// Clock is the wall clock of the operating system.
type Clock struct{}

var _ host.Clock = Clock{}

// Now implements host.Clock.
func (Clock) Now() time.Time { return now() }
