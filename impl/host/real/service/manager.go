//go:build linux

package service

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// manager is the state of the manager process. One goroutine owns it; the others send it
// events.
type manager struct {
	log           *slog.Logger
	events        chan workerEvent
	workers       []*worker      // all running workers
	current       *worker        // the worker that owns the sockets
	opened        map[string]int // sockets from the service manager, until the first worker is ready
	next          *worker        // the worker that is about to take over, or nil
	reloadPending bool           // a SIGUSR1 is deferred until the newest worker has started
	finishing     bool           // after SIGHUP
	stopping      bool           // after SIGTERM
	code          int            // exit code of the current worker
}

// worker is a process that a manager started.
type worker struct {
	process *os.Process
	sockets map[string]int // copies of its listening sockets, by address
	ready   bool
}

// workerEvent is a message from a worker, or its exit.
type workerEvent struct {
	from   *worker
	verb   string // empty for the exit
	addr   string
	socket int // -1: none
	code   int
}

// Manage runs this program as a worker and manages it until the operator stops it or the
// worker exits. It returns the exit code. Cancellation of ctx is treated as SIGTERM, which may
// have arrived before the signal handlers were installed.
func Manage(ctx context.Context, log *slog.Logger) int {
	m := &manager{log: log, events: make(chan workerEvent)}
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, unix.SIGTERM, unix.SIGINT, unix.SIGHUP, unix.SIGUSR1)
	defer signal.Stop(signals)
	var err error
	if m.opened, err = activated(); err == nil {
		m.current, err = m.start(m.opened)
	}
	if err != nil {
		log.Error("cannot start the server", "error", err)
		return 1
	}
	early := ctx.Done()
	for !m.done() {
		select {
		case <-early:
			early = nil
			m.handleSignal(unix.SIGTERM)
		case s := <-signals:
			m.handleSignal(s.(syscall.Signal))
		case h := <-m.events:
			m.handleEvent(h)
		}
	}
	return m.code
}

// done reports whether nothing is left to manage.
func (m *manager) done() bool {
	return len(m.workers) == 0 || m.finishing && !m.stopping && len(m.current.sockets) == 0 && m.next == nil
}

func (m *manager) handleSignal(s syscall.Signal) {
	switch s {
	case unix.SIGUSR1:
		m.reload()
		return
	case unix.SIGHUP:
		m.finishing = true
	default:
		if m.stopping {
			return // the workers have been signaled already
		}
		m.stopping, s = true, unix.SIGTERM
	}
	Notify("STOPPING=1")
	for _, w := range m.workers {
		_ = w.process.Signal(s) // a worker that has exited is reported separately
	}
	if s == unix.SIGHUP && m.next != nil {
		_ = m.next.process.Signal(unix.SIGTERM) // it is no longer needed
	}
}

// reload starts the worker that will take over. A worker that is still starting may have read
// the old configuration, so another reload follows it.
func (m *manager) reload() {
	if m.finishing || m.stopping {
		m.log.Warn("ignoring SIGUSR1: the server is shutting down")
		return
	}
	if m.reloadPending = m.next != nil || !m.current.ready; m.reloadPending {
		return
	}
	Notify(reloadingMessage())
	next, err := m.start(m.current.sockets)
	if err != nil {
		m.reloadFailed(err)
		return
	}
	m.next = next
}

func (m *manager) reloadFailed(why error) {
	m.log.Error("reload failed; the old process keeps running", "error", why)
	notifyReloader(fmt.Sprintf("STATUS=reload failed: %v", why)) // swift-reload would take READY=1 for success
	notifyServiceManager("STATUS=reload failed\nREADY=1")
}

func (m *manager) handleEvent(h workerEvent) {
	w := h.from
	switch h.verb {
	case "keep":
		w.drop(h.addr)
		w.sockets[h.addr] = h.socket
	case "drop":
		if m.dropsLastSocket(w, h.addr) {
			m.reload()
		}
		w.drop(h.addr)
	case "reload":
		if w == m.current && m.next == nil {
			m.reload()
		}
	case "ready", "quiet":
		m.handleReady(w)
		if h.verb == "quiet" {
			CloseOutput()
		}
	case "":
		m.handleExit(w, h.code)
	}
}

// dropsLastSocket reports whether a worker is about to close its last socket without having
// been asked to exit. That happens when a tool sends SIGTERM to the largest process. A new
// worker then takes over the socket while the old one drains.
func (m *manager) dropsLastSocket(w *worker, addr string) bool {
	_, there := w.sockets[addr]
	return there && len(w.sockets) == 1 && w == m.current && w.ready && m.next == nil && !m.finishing && !m.stopping
}

// handleReady marks a worker as ready and, after a reload, makes it replace the old one.
func (m *manager) handleReady(w *worker) {
	w.ready = true
	m.closeActivated(w)
	if w == m.next {
		old := m.current
		m.current, m.next = w, nil
		old.dropAll()
		_ = old.process.Signal(unix.SIGHUP) // it may have ended by itself
		m.log.Info("a new process has taken over", "pid", w.process.Pid, "old", old.process.Pid)
	}
	if !m.finishing && !m.stopping {
		Notify("READY=1")
	}
	m.reloadIfPending()
}

// closeActivated closes the sockets from the service manager, now that the first worker has
// sent copies of them.
func (m *manager) closeActivated(w *worker) {
	for _, addr := range unused(m.opened, w.sockets) {
		m.log.Warn("the service manager passed a socket that the configuration does not listen on; use the same address in both", "addr", addr)
	}
	for _, fd := range m.opened {
		_ = unix.Close(fd)
	}
	m.opened = nil
}

func (m *manager) reloadIfPending() {
	if m.reloadPending && !m.finishing && !m.stopping {
		m.reload()
	}
}

func (m *manager) handleExit(w *worker, code int) {
	defer w.dropAll()
	m.workers = slices.DeleteFunc(m.workers, func(o *worker) bool { return o == w })
	switch {
	case w == m.next:
		m.next = nil
		if !m.stopping && !m.finishing {
			m.reloadFailed(fmt.Errorf("the new process exited with code %d before it was ready", code))
		}
		m.reloadIfPending()
	case w == m.current:
		m.code = code
		if !m.stopping && !m.finishing && !m.replace(w) {
			m.handleSignal(unix.SIGTERM) // also stops the workers that are finishing requests
		}
	}
}

// replace starts a successor for a worker that exited after becoming ready. Clients that
// connect meanwhile wait, because the sockets stay open.
func (m *manager) replace(w *worker) bool {
	if !w.ready {
		return false
	}
	m.log.Error("the server process died; starting a new one", "pid", w.process.Pid, "exit_code", m.code)
	next := m.next // already starting, if not nil
	if next == nil {
		var err error
		if next, err = m.start(w.sockets); err != nil {
			m.log.Error("cannot start a new server process", "error", err)
			return false
		}
	}
	m.current, m.next = next, nil
	return true
}

func (w *worker) drop(addr string) {
	if fd, ok := w.sockets[addr]; ok {
		_ = unix.Close(fd) // only a copy
		delete(w.sockets, addr)
	}
}

func (w *worker) dropAll() {
	for addr := range w.sockets {
		w.drop(addr)
	}
}

// start runs the currently installed executable as a worker with the given sockets.
func (m *manager) start(sockets map[string]int) (*worker, error) {
	program, err := exec.LookPath(os.Args[0]) // may resolve to a different file by now
	if err != nil {
		program, err = os.Executable()
	}
	if err != nil {
		return nil, err
	}
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer unix.Close(pair[1])
	managerEnd := os.NewFile(uintptr(pair[0]), "worker")
	defer managerEnd.Close()
	conn, err := net.FileConn(managerEnd)
	if err != nil {
		return nil, err
	}
	// Pass raw descriptors. An os.File would switch the sockets to blocking mode, also for the
	// worker that still uses them.
	addrs := slices.Sorted(maps.Keys(sockets))
	files := []uintptr{0, 1, 2, uintptr(pair[1])}
	for _, a := range addrs {
		files = append(files, uintptr(sockets[a]))
	}
	env := append(environment(workerVariable, "NOTIFY_SOCKET"), workerVariable+"=3:"+strings.Join(addrs, ","))
	pid, err := syscall.ForkExec(program, os.Args, &syscall.ProcAttr{Env: env, Files: files})
	if err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("%s: %w", program, err)
	}
	process, err := os.FindProcess(pid)
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	w := &worker{process: process, sockets: map[string]int{}}
	m.workers = append(m.workers, w)
	go m.listen(w, conn.(*net.UnixConn))
	return w, nil
}

// listen forwards a worker's messages and its exit as events.
func (m *manager) listen(w *worker, c *net.UnixConn) {
	defer c.Close()
	text, rights := make([]byte, 1<<10), make([]byte, unix.CmsgSpace(4))
	for {
		n, r, _, _, err := c.ReadMsgUnix(text, rights)
		if n == 0 || err != nil {
			break
		}
		word, addr, _ := strings.Cut(string(text[:n]), " ")
		m.events <- workerEvent{from: w, verb: word, addr: addr, socket: receivedFD(rights[:r])}
	}
	code := 1
	if state, err := w.process.Wait(); err == nil {
		if code = state.ExitCode(); code < 0 {
			code = 128 + int(state.Sys().(syscall.WaitStatus).Signal()) // the shell's convention
		}
	}
	m.events <- workerEvent{from: w, code: code}
}

// receivedFD returns the descriptor attached to a packet, or -1.
func receivedFD(rights []byte) int {
	messages, err := unix.ParseSocketControlMessage(rights)
	if err != nil || len(messages) == 0 {
		return -1
	}
	fds, err := unix.ParseUnixRights(&messages[0])
	if err != nil || len(fds) == 0 {
		return -1
	}
	return fds[0]
}
