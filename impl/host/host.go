// Package host defines the three interfaces between apus and its environment: files ([FS]),
// connections ([Net]) and the wall clock ([Clock]). A [Host] bundles them for one run of one
// process.
//
// The package defines contracts, not implementations. impl/host/real implements them with the
// operating system, and sim with simulated disks, networks and clocks. Code that holds a Host
// cannot tell the difference.
//
// Timers, randomness and goroutines need no interface: the simulation engine makes the
// packages time, math/rand/v2 and crypto/rand and the scheduler deterministic. Only wall clock
// readings that end up in a timestamp, a header, a file name or an expiry decision go through
// Clock, because a node's wall clock may be wrong while its timers are right.
package host

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"time"
)

// Host is the environment of one run of a process. A restarted process gets a new Host.
type Host struct {
	// Name identifies the machine in logs and events, e.g. "node3".
	Name string
	// PID is the process ID for logs, or 0 if there is none.
	PID   int
	FS    FS
	Net   Net
	Clock Clock
	Rsync Rsync // may be nil
	Log   *slog.Logger

	// Nodes, if not nil, takes the place of Net for connections to storage servers; see NodeNet.
	Nodes    Net
	Operator Operator // may be nil
	// Spares may be nil. The many short-lived processes of a simulation share one.
	Spares *Spares
	// Admit, if not nil, returns why the process must not use the mounted device in a directory.
	Admit func(dir string) error
	// ClusterClock may be nil; see ConfirmedNow.
	ClusterClock Clock
}

// ConfirmedNow returns the time by which to discard old data, such as tombstones. That is the time of Clock, unless the
// other machines have not reached it. It may wait for them, and lies in 1970 if they have never responded.
func (h *Host) ConfirmedNow() time.Time {
	if h.ClusterClock == nil {
		return h.Clock.Now()
	}
	return h.ClusterClock.Now()
}

// ConfirmsAge reports whether t lies more than age before ConfirmedNow. It never waits if t is recent.
func (h *Host) ConfirmsAge(t time.Time, age time.Duration) bool {
	return h.Clock.Now().Sub(t) > age && h.ConfirmedNow().Sub(t) > age
}

// NodeNet returns the network on which to connect to storage servers, which may require TLS.
func (h *Host) NodeNet() Net {
	if h.Nodes != nil {
		return h.Nodes
	}
	return h.Net
}

// Clock is the wall clock of the machine. It may be wrong and may jump in
// either direction; use package time for durations and timeouts.
type Clock interface {
	Now() time.Time
}

// Net opens TCP connections. Addresses are "ip:port" or "host:port".
type Net interface {
	// Dial connects to addr. It returns when the connection is established,
	// is refused, or ctx ends. The caller closes the connection.
	Dial(ctx context.Context, addr string) (net.Conn, error)
	// Listen accepts connections on addr. Port 0 picks a free port, which the listener's Addr
	// reports. The caller closes the listener. It returns ErrAddrInUse if the address is
	// taken.
	Listen(addr string) (net.Listener, error)
}

// Resolver is an optional interface for a Net that can resolve host names, as its Dial does.
type Resolver interface {
	// LookupHost returns the IP addresses of a host name.
	LookupHost(ctx context.Context, name string) ([]string, error)
}

// AddressLister is an optional interface for a Net that knows the addresses of its machine.
type AddressLister interface {
	// Addresses returns the machine's IP addresses.
	Addresses() ([]string, error)
}

// LocalDialer is an optional interface for a Net that can tell the listeners of its own process from all others.
type LocalDialer interface {
	// DialLocal is like Dial, but returns ErrNotLocal unless the listener belongs to this process.
	DialLocal(ctx context.Context, addr string) (net.Conn, error)
	// DialedLocally reports whether c, a connection that this Net accepted, comes from DialLocal. One from
	// Dial does not, because the process may have opened it to an address that a client has named.
	DialedLocally(c net.Conn) bool
}

// ErrNotLocal is returned by DialLocal if the process does not listen on the address.
var ErrNotLocal = errors.New("the address does not belong to this process")

// ErrAddrInUse is returned by Listen if the address is taken. Test for it with errors.Is.
var ErrAddrInUse = errors.New("address already in use")

// ListenOptions configures a listener. Zero fields use the system's defaults.
type ListenOptions struct {
	// Backlog is the number of connections that may wait to be accepted. The system caps it
	// (net.core.somaxconn).
	Backlog int
	// KeepIdle is the idle time before TCP keepalive probes are sent.
	KeepIdle time.Duration
}

// OptionListener is an optional interface for a Net whose listeners accept options.
type OptionListener interface {
	// ListenOptions is Listen with options.
	ListenOptions(addr string, o ListenOptions) (net.Listener, error)
}

// Datagrams is an optional interface for a Net that can send UDP datagrams.
type Datagrams interface {
	// Datagrams opens a socket for addr, "ip:port" or "host:port". Each Write sends one
	// datagram and never blocks. A datagram may be lost silently, and an error from one Write
	// does not affect the next. A Write after Close returns net.ErrClosed. If replies can be
	// received, the result is a net.Conn whose Read returns one reply at a time.
	Datagrams(addr string) (io.WriteCloser, error)
}

// Prober is an optional interface for a Net that can check a connection without blocking.
// Connection pools use it to detect dead connections.
type Prober interface {
	// Probe returns a function that checks c, a connection that this Net dialed or accepted.
	// The function reports whether c is quiet: open, and without data, EOF or an error waiting
	// to be read. It must not be called concurrently.
	Probe(c net.Conn) (quiet func() bool)
}

// Splicer is an optional interface for a Net that can move bytes between two of its
// connections without copying them through the process.
type Splicer interface {
	// Splice joins src to dst, or returns nil if they cannot be joined. The caller still owns
	// both, and must not read from src or write to dst until it closes the Splice.
	Splice(dst, src net.Conn) Splice
}

// Splice moves bytes from one connection to another in two steps, so that each step has its
// own deadline and error. It is not safe for concurrent use.
type Splice interface {
	// Take reads between 1 and n bytes from the source, waiting until the source's read
	// deadline. Give must have written all previously taken bytes. It returns io.EOF at the
	// end of the source.
	Take(n int64) (int64, error)
	// Give writes at least one of the taken bytes to the destination, waiting until the
	// destination's write deadline.
	Give() (int64, error)
	// Close releases the Splice. Bytes that were taken but not written are lost.
	Close()
}
