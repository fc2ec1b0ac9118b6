package harness

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"time"
)

// Process is a started program. Its methods are safe for concurrent use.
type Process struct {
	// Name identifies the process in messages. The default is the file name of the program.
	Name string
	// Log is the file that receives the output, if the process was started by [StartLogged].
	Log string

	cmd      *exec.Cmd
	exited   chan struct{}
	exitErr  error // set before exited is closed
	killOnce sync.Once
}

// Start starts cmd in its own process group, so that an interrupt from the terminal reaches only
// the caller. If cmd.Stderr is nil, it is set to a new [Buffer]. If cmd.Stdout is nil, it is set to
// cmd.Stderr. The caller must use [Process.Wait] instead of cmd.Wait.
func Start(cmd *exec.Cmd) (*Process, error) {
	if cmd.Stderr == nil {
		cmd.Stderr = &Buffer{}
	}
	if cmd.Stdout == nil {
		cmd.Stdout = cmd.Stderr
	}
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Setpgid = true
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL

	started := make(chan error)
	forkThread() <- func() { started <- cmd.Start() }
	if err := <-started; err != nil {
		return nil, err
	}
	p := &Process{Name: filepath.Base(cmd.Path), cmd: cmd, exited: make(chan struct{})}
	go func() {
		p.exitErr = cmd.Wait()
		close(p.exited)
	}()
	return p, nil
}

// forkThread runs functions on one thread that lives as long as this process. Linux sends a child
// its parent-death signal as soon as the thread that forked it exits.
var forkThread = sync.OnceValue(func() chan<- func() {
	work := make(chan func())
	go func() {
		runtime.LockOSThread()
		for f := range work {
			f()
		}
	}()
	return work
})

// StartLogged is like [Start], but appends the output to the file log. It creates the file and its
// directory if they are missing.
func StartLogged(cmd *exec.Cmd, log string) (*Process, error) {
	if err := os.MkdirAll(filepath.Dir(log), 0o755); err != nil {
		return nil, err
	}
	file, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	defer file.Close() // the child has its own descriptor
	cmd.Stderr = file
	p, err := Start(cmd)
	if err != nil {
		return nil, err
	}
	p.Log = log
	return p, nil
}

// PID returns the ID of the process.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Signal sends a signal to the process alone. It fails if the process has exited.
func (p *Process) Signal(sig syscall.Signal) error {
	if err := p.cmd.Process.Signal(sig); err != nil {
		return fmt.Errorf("signaling %s (%v): %w", p.Name, sig, err)
	}
	return nil
}

// SignalGroup sends a signal to the process group, which lacks the workers of apus servers.
func (p *Process) SignalGroup(sig syscall.Signal) error {
	if err := syscall.Kill(-p.PID(), sig); err != nil {
		return fmt.Errorf("signaling the group of %s (%v): %w", p.Name, sig, err)
	}
	return nil
}

// SignalTree sends a signal to the process and all its descendants. It does nothing if the process
// has exited.
func (p *Process) SignalTree(sig syscall.Signal) {
	if !p.ownsPID() {
		return
	}
	for _, pid := range p.PIDs() {
		_ = syscall.Kill(pid, sig) // a descendant may have exited
	}
}

// ownsPID reports whether the ID still belongs to the process, which it does until it is reaped.
func (p *Process) ownsPID() bool { return p.cmd.Process.Signal(syscall.Signal(0)) == nil }

// Wait waits until the process has exited, and returns the result of [exec.Cmd.Wait]. If the output
// goes to a [Buffer], it also waits until all descendants have closed it, or cmd.WaitDelay has passed.
// It may be called more than once.
func (p *Process) Wait() error {
	<-p.exited
	return p.exitErr
}

// WaitWithin is like [Process.Wait], but returns an error if the process is still running after timeout.
func (p *Process) WaitWithin(timeout time.Duration) error {
	select {
	case <-p.exited:
		return p.exitErr
	case <-time.After(timeout):
		return fmt.Errorf("%s has not exited within %v", p.Name, timeout)
	}
}

// StopTimeout is how long [Process.Stop] waits after SIGTERM.
const StopTimeout = 10 * time.Second

// Stop is [Process.StopWithin] with [StopTimeout], for callers that ignore the exit status.
func (p *Process) Stop() { _ = p.StopWithin(StopTimeout) }

// StopWithin sends SIGTERM, waits for the process to exit, and then kills whatever is left. It returns
// an error unless the process exited with status 0 within timeout.
func (p *Process) StopWithin(timeout time.Duration) error {
	_ = p.Signal(syscall.SIGTERM) // if it has already exited, WaitWithin reports how
	defer p.Kill()
	return p.WaitWithin(timeout)
}

// Kill kills the process, its descendants and its process group, and waits for the process.
// Further calls do nothing.
func (p *Process) Kill() {
	p.killOnce.Do(func() {
		p.killTree()
		p.killGroup()
		<-p.exited
	})
}

func (p *Process) killTree() {
	if !p.ownsPID() {
		return
	}
	p.SignalTree(syscall.SIGSTOP) // so that no supervisor replaces a worker
	// Children go first, so that none of them gets to react to the death of its parent.
	for _, pid := range slices.Backward(p.PIDs()) {
		_ = syscall.Kill(pid, syscall.SIGKILL) // a descendant may have exited
	}
}

// killGroup kills the members of the process group that have outlived their parents.
func (p *Process) killGroup() {
	pidReused := !p.ownsPID() && syscall.Kill(p.PID(), 0) != syscall.ESRCH
	if pidReused {
		return // Linux reuses an ID only after its group has become empty
	}
	_ = p.SignalGroup(syscall.SIGKILL) // the group may be empty
}
