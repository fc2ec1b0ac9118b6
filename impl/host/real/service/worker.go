//go:build linux

package service

import (
	"fmt"
	"net"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Worker is this process's connection to its manager. It preserves listening sockets for the
// next worker.
type Worker struct {
	manager *net.UnixConn
	finish  chan struct{}
	mu      struct {
		sync.Mutex
		inherited map[string]*os.File
	}
}

// Attach connects to the manager that started this process. It returns nil if there is none.
func Attach() (*Worker, error) {
	text := os.Getenv(workerVariable)
	if text == "" {
		return nil, nil
	}
	if err := os.Unsetenv(workerVariable); err != nil {
		return nil, err
	}
	number, list, _ := strings.Cut(text, ":")
	first, err := strconv.Atoi(number)
	manager := managerAt(first)
	if err != nil || manager == nil {
		return nil, fmt.Errorf("%s=%q is for processes that apus starts itself; unset it", workerVariable, text)
	}
	w := &Worker{manager: manager, finish: make(chan struct{})}
	w.mu.inherited = map[string]*os.File{}
	for i, addr := range strings.Split(list, ",") {
		if addr != "" {
			unix.CloseOnExec(first + 1 + i)
			w.mu.inherited[addr] = os.NewFile(uintptr(first+1+i), addr)
		}
	}
	hangup := make(chan os.Signal, 1)
	signal.Notify(hangup, unix.SIGHUP)
	signal.Ignore(unix.SIGUSR1) // meant for the manager
	go func() {
		<-hangup
		close(w.finish)
	}()
	go w.watch()
	return w, nil
}

// managerAt returns the manager connection with the given descriptor, or nil if the descriptor
// is not one.
func managerAt(fd int) *net.UnixConn {
	var st unix.Stat_t
	if fd < 3 || unix.Fstat(fd, &st) != nil || st.Mode&unix.S_IFMT != unix.S_IFSOCK { // an unrelated descriptor
		return nil
	}
	f := os.NewFile(uintptr(fd), "manager")
	defer f.Close()
	c, err := net.FileConn(f)
	if err != nil {
		return nil
	}
	manager, _ := c.(*net.UnixConn)
	return manager
}

// watch exits this process when its manager dies.
func (w *Worker) watch() {
	_, _ = w.manager.Read(make([]byte, 1)) // the manager sends nothing, so this returns at EOF
	select {
	case <-w.finish:
	case <-time.After(signalDelay):
		fmt.Fprintln(os.Stderr, "apus: the manager process was killed")
		os.Exit(1)
	}
}

// signalDelay is how long after the manager's exit its last signal may still arrive.
const signalDelay = 100 * time.Millisecond

// Finish returns a channel that is closed when the process should stop accepting requests and
// exit once those in progress are done.
func (w *Worker) Finish() <-chan struct{} { return w.finish }

// Ready reports to the manager that this process is serving. quiet means that nothing more
// will be written to standard output and error.
func (w *Worker) Ready(quiet bool) {
	w.mu.Lock()
	for addr, f := range w.mu.inherited { // no longer needed by this configuration
		_ = f.Close()
		delete(w.mu.inherited, addr)
	}
	w.mu.Unlock()
	if quiet {
		w.send("quiet", nil)
		CloseOutput()
	} else {
		w.send("ready", nil)
	}
}

// Reload asks the manager to replace this process, as SIGUSR1 does. The worker may lack the right to send that.
func (w *Worker) Reload() { w.send("reload", nil) }

// Inherited returns the inherited listening socket for addr, or nil.
func (w *Worker) Inherited(addr string) *os.File {
	w.mu.Lock()
	defer w.mu.Unlock()
	bound := addr
	if w.mu.inherited[addr] == nil {
		for other := range w.mu.inherited {
			if sameAddress(other, addr) { // bound is one at most
				bound = other
			}
		}
	}
	f := w.mu.inherited[bound]
	delete(w.mu.inherited, bound)
	return f
}

// Keep passes a copy of a listening socket to the manager.
func (w *Worker) Keep(addr string, socket syscall.Conn) {
	raw, err := socket.SyscallConn()
	if err != nil {
		return // closed already
	}
	_ = raw.Control(func(fd uintptr) { w.send("keep "+addr, unix.UnixRights(int(fd))) })
}

// Drop makes the manager close its copy of a socket.
func (w *Worker) Drop(addr string) { w.send("drop "+addr, nil) }

// send sends a packet to the manager. Errors are ignored, since they mean that the manager is
// gone.
func (w *Worker) send(text string, rights []byte) {
	_, _, _ = w.manager.WriteMsgUnix([]byte(text), rights, nil)
}
