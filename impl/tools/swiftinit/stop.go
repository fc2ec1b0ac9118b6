package swiftinit

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"time"

	"apus/impl/host"
	"apus/impl/tools/configurations"
	"apus/impl/tools/processes"
)

// Signal numbers.
const (
	sigNone = 0 // only tests whether the process exists
	sigHUP  = 1
	sigKILL = 9
	sigUSR1 = 10
	sigTERM = 15
)

// process is a process named in a .pid file.
type process struct {
	daemon configurations.Daemon
	pid    int
	file   string
}

// pidFiles returns the .pid files of a daemon.
func (q request) pidFiles(d configurations.Daemon) (own []processes.File, ok bool) {
	all, err := processes.Files(q.host.FS, q.runDir)
	if err != nil {
		q.errorf("%v", err)
		return nil, false
	}
	var chosen []string
	if q.number != 0 {
		if chosen, ok = q.configurations(d); !ok {
			return nil, false
		}
	}
	for _, f := range all {
		top, _, nested := strings.Cut(strings.TrimPrefix(f.Name, q.runDir+"/"), "/")
		switch {
		case !strings.HasPrefix(top, d.Name):
		case d.Conf != "" && !(nested && top == d.Name && (configurations.HasNameSuffix(f.Name, d.Conf+".pid") || configurations.HasNameSuffix(f.Name, d.Conf+".pid.d"))):
		case q.number != 0 && !slices.Contains(chosen, confOf(d, q.confDir, q.runDir, f.Name)):
		default:
			own = append(own, f)
		}
	}
	return own, true
}

// signal sends a signal to a daemon's processes, and returns those that are running.
func (q request) signal(d configurations.Daemon, signal int) (running []process) {
	files, _ := q.pidFiles(d) // any error has been printed
	for _, f := range files {
		p := process{d, f.PID, f.Name}
		if f.PID == 0 {
			q.linef("Removing pid file %s with invalid pid", f.Name)
			q.removePIDFile(p)
		} else if q.send(p, signal) {
			running = append(running, p)
		}
	}
	return running
}

// send sends a signal to one process, unless its PID now belongs to another program. It
// reports whether the process is running.
func (q request) send(p process, signal int) bool {
	if found, err := processes.Find(q.host.FS, p.pid); err == nil && !found.Is(p.daemon.Name) {
		if q.verbose {
			q.linef("Removing pid file %s with wrong pid %d", p.file, p.pid)
		}
		q.removePIDFile(p)
		return false
	}
	if signal != sigNone {
		q.linef("Signal %s  pid: %d  signal: %d", p.daemon.Name, p.pid, signal)
	}
	err := q.host.Operator.Signal(p.pid, signal)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if q.verbose {
			q.linef("Removing stale pid file %s", p.file)
		}
		q.removePIDFile(p)
	case errors.Is(err, fs.ErrPermission):
		q.linef("No permission to signal PID %d", p.pid)
	case err != nil:
		q.errorf("process %d of %s: %v", p.pid, p.file, err)
	}
	return err == nil
}

// removePIDFile removes a process's file. A failure is harmless, because the file will be
// detected as stale again.
func (q request) removePIDFile(p process) { _ = q.host.FS.Remove(p.file) }

// status prints the status of each daemon, and reports whether all are running.
func (q request) status(_ context.Context, daemons []configurations.Daemon) bool {
	all := true
	for _, d := range daemons {
		all = q.printStatus(d) && all
	}
	return all
}

// printStatus prints and returns whether a daemon is running.
func (q request) printStatus(d configurations.Daemon) (runs bool) {
	running := q.signal(d, sigNone)
	for _, p := range running {
		q.linef("%s running (%d - %s)", d.Name, p.pid, confOf(d, q.confDir, q.runDir, p.file))
	}
	if len(running) > 0 {
		return true
	}
	if q.number == 0 {
		q.linef("No %s running", d.Name)
	} else if conf, _ := d.Find(q.host.FS, q.confDir); q.number > 0 && q.number <= len(conf) { // an invalid number has already been reported
		q.linef("%s #%d not running (%s)", d.Name, q.number, conf[q.number-1])
	}
	return false
}

// stop stops daemons. It reports whether at least one was running and all have exited.
func (q request) stop(ctx context.Context, daemons []configurations.Daemon) bool {
	var running []process
	for _, d := range daemons {
		signal := sigTERM
		if q.graceful && isServer(d) {
			signal = sigHUP
		}
		signalled := q.signal(d, signal)
		if len(signalled) == 0 {
			q.linef("No %s running", d.Name)
		}
		running = append(running, signalled...)
	}
	return len(running) > 0 && q.awaitExit(ctx, running)
}

// pollInterval is the time between checks for running processes.
const pollInterval = 100 * time.Millisecond

// awaitExit waits for processes to exit, and reports whether they did.
func (q request) awaitExit(ctx context.Context, running []process) bool {
	limit := time.Duration(q.killWait) * time.Second
	for since := host.StartStopwatch(); ; {
		running = slices.DeleteFunc(running, func(p process) bool {
			gone := !q.send(p, sigNone)
			if gone {
				q.linef("%s (%d) appears to have stopped", p.daemon.Name, p.pid)
			}
			return gone
		})
		if len(running) == 0 {
			return true
		}
		if since.Elapsed() > limit {
			break
		}
		if host.Sleep(ctx, pollInterval) != nil {
			return false
		}
	}
	for i, p := range running {
		first := i == 0 || running[i-1].daemon != p.daemon
		if !q.killAfter {
			if first {
				q.linef("Waited %d seconds for %s to die; giving up", q.killWait, p.daemon.Name)
				q.errorf("%s is still finishing requests and accepts no new ones; it cannot be started until it exits, which restart waits for", p.daemon.Name)
			}
			continue
		}
		if first {
			q.linef("Waited %d seconds for %s to die; killing", q.killWait, p.daemon.Name)
		}
		q.linef("Signal %s  pid: %d  signal: %d", p.daemon.Name, p.pid, sigKILL)
		err := q.host.Operator.SignalGroup(p.pid, sigKILL)
		if errors.Is(err, fs.ErrNotExist) { // a foreground daemon is not a group leader
			err = q.host.Operator.Signal(p.pid, sigKILL)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			q.errorf("process %d of %s: %v", p.pid, p.file, err)
		}
	}
	if q.killAfter {
		q.awaitKilled(ctx, running)
	}
	return false
}

// killedWait is how long killed processes may take to disappear.
const killedWait = 5 * time.Second

// awaitKilled waits until killed processes have disappeared, so that they can be started
// again.
func (q request) awaitKilled(ctx context.Context, killed []process) {
	for since := host.StartStopwatch(); since.Elapsed() < killedWait; {
		if !slices.ContainsFunc(killed, func(p process) bool { return q.host.Operator.Signal(p.pid, sigNone) == nil }) {
			return
		}
		if host.Sleep(ctx, pollInterval) != nil {
			return
		}
	}
}

// ensureStopped is like stop, but succeeds whenever nothing is running afterwards.
func (q request) ensureStopped(ctx context.Context, daemons []configurations.Daemon) bool {
	if q.stop(ctx, daemons) {
		return true
	}
	gone := true
	for _, d := range daemons {
		gone = !q.printStatus(d) && gone
	}
	return gone
}
