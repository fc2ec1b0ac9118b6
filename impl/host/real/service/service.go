//go:build linux

// Package service runs a server under a manager process, so that operators can control it with
// signals, as with OpenStack Swift, without clients noticing.
//
// The process that was started is the manager and does no work itself. It starts the program
// again as a worker, keeps a copy of each of the worker's listening sockets, and keeps its
// process ID across reloads, so that service managers, swift-init and containers can track it.
// It handles these signals:
//
//	SIGTERM, SIGINT  the workers drain, and the manager exits with them
//	SIGHUP           the sockets close and the manager exits at once; the worker exits when its requests are done
//	SIGUSR1          a new worker, with the current executable and configuration, takes over the sockets; the
//	                 old one exits when its requests are done. If the new one fails, the old one keeps running.
//
// A worker that exits unexpectedly after becoming ready is replaced, with the same sockets. If
// it exits before that, the manager exits with the same code. The manager keeps its
// privileges; a worker drops its own with [DropPrivileges].
//
// systemd's Type=notify and notify-reload are supported, as is socket activation.
//
// # Protocol between manager and worker
//
// The environment variable APUS_WORKER holds the descriptor number of the worker's socket to
// its manager, a colon, and the comma-separated addresses of the inherited listening sockets,
// whose descriptors follow that one. The worker sends one packet per message:
//
//	keep ADDRESS   it listens there; the socket is attached (SCM_RIGHTS)
//	drop ADDRESS   it no longer listens there
//	reload         it wants to be replaced, as on SIGUSR1
//	ready          it is serving; the old worker can exit
//	quiet          it is serving, and standard output and error are no longer needed
//
// SIGTERM makes a worker drain, and SIGHUP makes it finish its requests. If the manager dies
// without sending either, the worker exits too. Manager and worker may be of different
// versions.
package service

import (
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const workerVariable = "APUS_WORKER"

// Notify reports a state such as "READY=1", "RELOADING=1" or "STOPPING=1" to the service
// manager that started this process (NOTIFY_SOCKET) and to swift-reload. Missing listeners are
// ignored.
func Notify(state string) {
	notifyReloader(state)
	notifyServiceManager(state)
}

// notifyReloader notifies swift-reload, which listens on this socket while it waits.
func notifyReloader(state string) {
	sendDatagram("@swift-notifications\x00"+fmt.Sprint(os.Getpid()), state)
}

func notifyServiceManager(state string) {
	if name := os.Getenv("NOTIFY_SOCKET"); name != "" {
		sendDatagram(name, state)
	}
}

// sendDatagram sends text to a Unix socket. A name that starts with @ is abstract.
func sendDatagram(name, text string) {
	c, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: name, Net: "unixgram"})
	if err != nil {
		return
	}
	defer c.Close()
	_ = c.SetWriteDeadline(time.Now().Add(time.Second))
	_, _ = c.Write([]byte(text)) // best effort
}

// reloadingMessage returns the notification for a reload, with the start time that systemd
// requires.
func reloadingMessage() string {
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &now); err != nil {
		return "RELOADING=1"
	}
	return fmt.Sprintf("RELOADING=1\nMONOTONIC_USEC=%d", now.Nano()/1000)
}

// Detach makes this process a daemon. It sets the umask to 022 and starts a new session, which
// swift-init and swift-reload rely on. A process that writes to a terminal keeps its session,
// so that Ctrl-C still reaches it.
func Detach() {
	unix.Umask(0o022)
	for _, fd := range []int{1, 2} {
		if _, err := unix.IoctlGetTermios(fd, unix.TCGETS); err == nil {
			return
		}
	}
	_, _ = unix.Setsid() // fails for a process group leader, which must stay in its session
}

// CloseOutput closes standard output and error if both are the same pipe. swift-init waits for
// EOF on that pipe to learn that the daemon has started.
func CloseOutput() {
	var out, err unix.Stat_t
	if unix.Fstat(1, &out) != nil || unix.Fstat(2, &err) != nil || out.Mode&unix.S_IFMT != unix.S_IFIFO || out.Ino != err.Ino {
		return
	}
	null, oerr := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if oerr != nil {
		return
	}
	defer null.Close()
	for _, fd := range []int{1, 2} {
		_ = unix.Dup3(int(null.Fd()), fd, 0) // else it stays open
	}
}

// environment returns this process's environment without the given variables.
func environment(without ...string) []string {
	var out []string
	for _, v := range os.Environ() {
		name, _, _ := strings.Cut(v, "=")
		keep := true
		for _, w := range without {
			keep = keep && name != w
		}
		if keep {
			out = append(out, v)
		}
	}
	return out
}
