package harness

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"time"
)

const pollInterval = 20 * time.Millisecond

// Await calls ready until it returns nil. It fails as soon as the process exits, ctx is done or timeout
// has passed. The error includes the last result of ready and the end of the output.
func (p *Process) Await(ctx context.Context, timeout time.Duration, ready func() error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("timed out after %v", timeout))
	defer cancel()
	for {
		err := ready()
		if err == nil {
			return nil
		}
		select {
		case <-p.exited:
			return fmt.Errorf("%s exited (%v) before it was ready: %w\n%s", p.Name, p.cmd.ProcessState, err, p.Tail())
		case <-ctx.Done():
			return fmt.Errorf("%s is not ready: %w: %w\n%s", p.Name, context.Cause(ctx), err, p.Tail())
		case <-time.After(pollInterval):
		}
	}
}

// AwaitListener waits, like [Process.Await], until the TCP address addr accepts connections.
func (p *Process) AwaitListener(ctx context.Context, timeout time.Duration, addr string) error {
	return p.Await(ctx, timeout, func() error {
		conn, err := net.DialTimeout("tcp", addr, time.Second)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// StartTimeout is how long [StartServer] waits. It allows for the thirteen Python processes of a Swift
// cluster starting at once on two cores.
const StartTimeout = 3 * time.Minute

// StartServer runs the command line args in the directory of the file log, which receives the output,
// and waits until addr accepts connections. If that fails, it kills the process.
func StartServer(ctx context.Context, log, addr string, args ...string) (*Process, error) {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir = filepath.Dir(log)
	p, err := StartLogged(cmd, log)
	if err != nil {
		return nil, err
	}
	if err := p.AwaitListener(ctx, StartTimeout, addr); err != nil {
		p.Kill()
		return nil, err
	}
	return p, nil
}
