//go:build linux && !portable

package real

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"apus/impl/host"
)

// notifyVariable names the socket to which a daemon reports readiness.
const notifyVariable = "NOTIFY_SOCKET"

// Start implements host.Operator.
func (operator) Start(to host.Output, daemon string, args ...string) (host.Child, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	c := &child{cmd: &exec.Cmd{Path: program, Args: append(invocation(program, os.Args[0], daemon), args...)}, ended: make(chan struct{})}
	c.cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, notifyVariable+"=") })
	c.cmd.Dir = "/" // another directory could block an unmount
	switch to {
	case host.Inherited:
		c.cmd.Stdout, c.cmd.Stderr = os.Stdout, os.Stderr
	case host.Captured:
		// With an empty name, the kernel picks an unused one.
		if c.notify, err = listenTo(""); err != nil {
			return nil, err
		}
		c.cmd.Env = append(c.cmd.Env, notifyVariable+"="+c.notify.LocalAddr().String())
		var w *os.File
		if c.out, w, err = os.Pipe(); err != nil {
			return nil, errors.Join(err, c.notify.Close())
		}
		defer w.Close()
		c.cmd.Stdout, c.cmd.Stderr = w, w
	}
	if err := c.cmd.Start(); err != nil {
		c.close()
		return nil, err
	}
	go func() {
		_ = c.cmd.Wait() // the result is in ProcessState
		close(c.ended)
	}()
	c.awaitCommandLine()
	return c, nil
}

// awaitCommandLine waits until execve has set the child's arguments, or the child has ended. Before that,
// another command would not recognize the daemon, and would remove its PID file.
func (c *child) awaitCommandLine() {
	for {
		if text, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", c.PID())); err != nil || len(text) > 0 {
			return
		}
		select {
		case <-c.ended:
			return
		case <-time.After(time.Millisecond):
		}
	}
}

// invocation returns the leading arguments for starting a daemon of this program, which was
// itself invoked as self. The daemon gets its Swift name, by which Swift's tools recognize it.
// If another program is installed under that name, the daemon's name is passed as an argument
// to apus instead.
func invocation(program, self, daemon string) []string {
	if found, err := exec.LookPath(self); err == nil {
		self = found
	}
	dir, err := filepath.Abs(filepath.Dir(self))
	if err != nil {
		return []string{program, daemon}
	}
	name := filepath.Join(dir, "swift-"+daemon)
	installed, err := os.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return []string{name}
	}
	own, ownErr := os.Stat(program)
	if err != nil || ownErr != nil || !os.SameFile(installed, own) {
		return []string{program, daemon}
	}
	return []string{name}
}

// child implements host.Child.
type child struct {
	cmd    *exec.Cmd
	out    *os.File // nil unless its output is captured
	notify *notifications
	ended  chan struct{}
}

func (c *child) PID() int { return c.cmd.Process.Pid }

func (c *child) close() {
	if c.out != nil {
		_ = c.out.Close() // only read
		_ = c.notify.Close()
	}
}

// outputGrace is how long to keep reading a daemon's earlier output after it has reported
// readiness.
const outputGrace = 50 * time.Millisecond

// Begun implements host.Child.
func (c *child) Begun(ctx context.Context) (output string, works bool) {
	if c.out == nil {
		return "", false
	}
	defer c.close()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	result := make(chan bool, 1)
	go func() {
		ready := c.notify.await(ctx, "READY=1")
		_ = c.out.SetReadDeadline(time.Now().Add(outputGrace))
		result <- ready
	}()
	text, err := io.ReadAll(c.out)
	if err == nil { // the output is closed; a ready daemon has already reported that
		stop()
	} else {
		text = append(text, c.unreadOutput()...)
	}
	return string(text), <-result
}

// unreadOutput returns what is in the pipe, which Read ignores once its deadline has passed.
func (c *child) unreadOutput() []byte {
	text, n := make([]byte, 64<<10), 0 // the default capacity of a pipe
	if raw, err := c.out.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { n, _ = unix.Read(int(fd), text) }) // does not block
	}
	return text[:max(n, 0)]
}

// Wait implements host.Child.
func (c *child) Wait(ctx context.Context) (code int, err error) {
	select {
	case <-c.ended:
		return exitCode(c.cmd.ProcessState), nil
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// exitCode returns the exit code of a process, using the shell's convention for signals.
func exitCode(state *os.ProcessState) int {
	if status, ok := state.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return 128 + int(status.Signal())
	}
	return state.ExitCode()
}

// Again implements host.Operator.
func (operator) Again(ctx context.Context, pid int, args []string, out io.Writer) (int, error) {
	if len(args) == 0 {
		return 0, fmt.Errorf("process %d has no command line", pid)
	}
	proc := fmt.Sprintf("/proc/%d/", pid)
	dir, err := os.Readlink(proc + "cwd")
	if err != nil {
		return 0, err
	}
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, out, out
	if errors.Is(cmd.Err, exec.ErrNotFound) || strings.ContainsRune(args[0], '/') && !exists(dir, args[0]) {
		program, err := os.Readlink(proc + "exe")
		if err != nil {
			return 0, err
		}
		cmd.Path, cmd.Err = strings.TrimSuffix(program, " (deleted)"), nil // an upgrade has replaced the executable
	}
	err = cmd.Run()
	if cmd.ProcessState == nil || ctx.Err() != nil {
		return 0, errors.Join(err, ctx.Err())
	}
	return exitCode(cmd.ProcessState), nil
}

func exists(dir, name string) bool {
	if !filepath.IsAbs(name) {
		name = filepath.Join(dir, name)
	}
	_, err := os.Stat(name)
	return err == nil
}

// notifications implements host.Notifications.
type notifications struct{ *net.UnixConn }

func listenTo(name string) (*notifications, error) {
	l, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: name, Net: "unixgram"})
	if err != nil {
		return nil, err
	}
	return &notifications{l}, nil
}

// Notifications implements host.Operator. It uses the same socket as swift-reload.
func (operator) Notifications(pid int) (host.Notifications, error) {
	return listenTo(fmt.Sprintf("@swift-notifications\x00%d", pid))
}

// notificationSize exceeds the size of any notification.
const notificationSize = 4 << 10

// Next implements host.Notifications. A message that arrived before ctx was done is not lost.
func (n *notifications) Next(ctx context.Context) (string, error) {
	if err := n.SetReadDeadline(time.Time{}); err != nil {
		return "", err
	}
	interrupted := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		_ = n.SetReadDeadline(time.Unix(1, 0)) // a closed socket has no reader to wake
		close(interrupted)
	})
	text := make([]byte, notificationSize)
	size, err := n.Read(text)
	if !stop() {
		<-interrupted
		if err != nil && !n.tryRead(text, &size) {
			return "", ctx.Err()
		}
		err = nil
	}
	return string(text[:size]), err
}

// tryRead reads a message without blocking and reports whether there was one.
func (n *notifications) tryRead(text []byte, size *int) bool {
	raw, err := n.SyscallConn()
	if err != nil {
		return false
	}
	cerr := raw.Control(func(fd uintptr) { *size, _, err = unix.Recvfrom(int(fd), text, unix.MSG_DONTWAIT) })
	return cerr == nil && err == nil
}

// await reports whether the given line arrives before ctx is done.
func (n *notifications) await(ctx context.Context, line string) bool {
	for {
		text, err := n.Next(ctx)
		if err != nil {
			return false
		}
		if slices.Contains(strings.Split(text, "\n"), line) {
			return true
		}
	}
}
