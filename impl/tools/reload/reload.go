// Package reload implements swift-reload, which validates a server's configuration, makes the
// server reload its executable and configuration, and waits for it to finish.
//
// Unlike Swift's tool, it fails as soon as the server does, instead of waiting for --timeout.
package reload

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/tools"
	"apus/impl/tools/processes"
)

const help = `Usage: swift-reload [options] PID

Checks the configuration of the server whose manager is process PID, sends it SIGUSR1 and
waits until it has reloaded. No connection is refused or dropped. If the reload fails, the
server keeps running unchanged.

Options:
  -h, --help            show this help message and exit
  -t SECONDS, --timeout=SECONDS
                        maximum time to wait (default 300)
  -w, --no-wait         do not wait
  -v, --verbose         show progress

Exit codes: 1 if the reload failed, 2 if PID is not a server, 238 on timeout.
`

// Exit codes specific to this tool.
const (
	exitFailed  = 1
	exitBadPID  = 2
	exitTimeout = 238 // 128 + ETIMEDOUT
)

// usr1 is SIGUSR1, which makes a server reload.
const usr1 = 10

// request holds the state of one reload.
type request struct {
	host    *host.Host
	std     tools.Std
	pid     int
	name    string // the program's Swift name
	args    []string
	seconds float64
	verbose bool
}

// Run runs swift-reload.
func Run(ctx context.Context, h *host.Host, args []string, std tools.Std) int {
	q := request{host: h, std: std}
	f := pflag.NewFlagSet("swift-reload", pflag.ContinueOnError)
	f.Float64VarP(&q.seconds, "timeout", "t", 300, "")
	noWait := f.BoolP("no-wait", "w", false, "")
	f.BoolVarP(&q.verbose, "verbose", "v", false, "")
	if code, done := tools.Options(f, args, help, std); done {
		return code
	}
	pid, err := strconv.Atoi(f.Arg(0))
	switch {
	case f.NArg() != 1 || err != nil || pid <= 1:
		return q.fail(exitBadPID, "swift-reload requires one process ID, such as the one in /var/run/swift/proxy-server.pid")
	case *noWait && f.Changed("timeout"):
		return q.fail(exitBadPID, "--no-wait and --timeout are mutually exclusive")
	case h.Operator == nil:
		return q.fail(exitFailed, "signals cannot be sent on this machine")
	}
	q.pid = pid
	if why := q.checkProcess(); why != "" {
		return q.fail(exitBadPID, "%s", why)
	}
	q.verbosef("Checking config for %s", q.name)
	code, err := h.Operator.Again(ctx, pid, append(slices.Clone(q.args), "--test-config"), std.Err)
	if code != 0 || err != nil {
		if err != nil {
			fmt.Fprintln(std.Err, err)
		}
		return q.fail(exitFailed, "Failed to validate config")
	}
	if *noWait {
		if err := q.signal(); err != nil {
			return q.fail(exitFailed, "process %d: %v", pid, err)
		}
	} else if code := q.reload(ctx); code != 0 {
		return code
	}
	fmt.Fprintf(std.Out, "Reloaded %s\n", q.name)
	return tools.ExitOK
}

func (q *request) fail(code int, format string, args ...any) int {
	fmt.Fprintf(q.std.Err, format+"\n", args...)
	return code
}

func (q *request) verbosef(format string, args ...any) {
	if q.verbose {
		fmt.Fprintf(q.std.Out, format+"\n", args...)
	}
}

// checkProcess checks that the process is the manager of a server. If it is not, it returns
// the reason.
func (q *request) checkProcess() (reason string) {
	p, err := processes.Find(q.host.FS, q.pid)
	if err != nil {
		return fmt.Sprintf("Failed to get process information for %d", q.pid)
	}
	name, _, _ := strings.Cut(p.Command(), " ")
	q.name, q.args = "swift-"+name, p.Args
	switch {
	case name == "":
		return fmt.Sprintf("Non-swift process: %q", strings.Join(p.Args, " "))
	case name != processes.Node && !daemon.Kind(name).IsServer():
		return "Process does not support config checks: " + q.name
	case p.Session != p.PID:
		if parent, err := processes.Find(q.host.FS, p.Parent); err == nil && parent.Command() == p.Command() {
			return fmt.Sprintf("Process appears to be a %s worker, not a manager. Did you mean %d?", q.name, p.Parent)
		}
	}
	return ""
}

func (q *request) signal() error {
	q.verbosef("Sending USR1 signal")
	return q.host.Operator.Signal(q.pid, usr1)
}

// reload signals the server, waits until it has reloaded, and returns the exit code.
func (q *request) reload(ctx context.Context) int {
	notifications, err := q.host.Operator.Notifications(q.pid)
	if err != nil {
		return q.fail(exitFailed, "Could not bind notification socket: %v; is another swift-reload running?", err)
	}
	defer notifications.Close()
	if err := q.signal(); err != nil {
		return q.fail(exitFailed, "process %d: %v", q.pid, err)
	}
	for since := host.StartStopwatch(); ; {
		text, err := q.next(ctx, notifications)
		switch {
		case err == nil:
		case ctx.Err() != nil:
			return q.fail(exitFailed, "%s is still reloading", q.name)
		case !errors.Is(err, context.DeadlineExceeded):
			return q.fail(exitFailed, "%v", err)
		case errors.Is(q.host.Operator.Signal(q.pid, 0), fs.ErrNotExist):
			return q.fail(exitFailed, "%s exited while reloading; see its log for the cause", q.name)
		}
		for line := range strings.SplitSeq(text, "\n") {
			state, known := strings.CutSuffix(line, "=1")
			switch {
			case line == "":
			case known:
				q.verbosef("Process is %s", state)
			default:
				q.verbosef("Received notification %q", line)
			}
			if line == "READY=1" {
				return 0
			}
			if failed, ok := strings.CutPrefix(line, "STATUS=reload failed"); ok {
				return q.fail(exitFailed, "%s keeps running unchanged: reload failed%s", q.name, failed)
			}
		}
		if since.Elapsed().Seconds() > q.seconds {
			return q.fail(exitTimeout, "Timed out reloading %s", q.name)
		}
	}
}

// next waits only briefly for the next notification, because the server may have exited
// without sending one.
func (q *request) next(ctx context.Context, n host.Notifications) (string, error) {
	const pollInterval = 100 * time.Millisecond
	ctx, stop := context.WithTimeout(ctx, pollInterval)
	defer stop()
	return n.Next(ctx)
}
