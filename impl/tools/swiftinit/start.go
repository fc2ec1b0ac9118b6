package swiftinit

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strconv"
	"time"

	"apus/impl/host"
	"apus/impl/tools/configurations"
)

// started is a daemon that this process has started.
type started struct {
	host.Child
	name string
	once bool // runs one pass and exits
}

// start starts daemons. In strict mode, each must have a configuration and must not be running
// already. A failure to start one is an error in either mode.
func (q request) start(ctx context.Context, daemons []configurations.Daemon) bool {
	ok := true
	var all []started
	for _, d := range daemons {
		some, launched := q.launch(d)
		ok = ok && launched && (len(some) > 0 || !q.strict)
		all = append(all, some...)
	}
	if q.noDaemon {
		return q.runInForeground(ctx, all, daemons) && ok
	}
	for _, s := range all {
		ok = (q.noWait || q.awaitReady(ctx, s)) && ok
	}
	return ok
}

// configurations returns the selected configurations of a daemon, and prints a message if
// there are none.
func (q request) configurations(d configurations.Daemon) (chosen []string, ok bool) {
	found, err := d.Find(q.host.FS, q.confDir)
	if err != nil {
		q.errorf("%v", err)
		return nil, false
	}
	return d.Choose(found, q.number, q.verbose, q.std.Out), true
}

// launch starts a daemon once for each of its configurations, unless it is already running.
// ok is false after an error.
func (q request) launch(d configurations.Daemon) (all []started, ok bool) {
	confs, ok := q.configurations(d)
	if !ok || len(confs) == 0 || q.isRunning(d, confs) {
		return nil, ok
	}
	format := "Starting %s...(%s)"
	if q.once = q.once && !isServer(d); q.once {
		format = "Running %s once...(%s)"
	}
	for _, conf := range confs {
		if q.disabled(d, conf) {
			q.reportDisabled(d, conf)
			continue
		}
		q.linef(format, d.Name, conf)
		child, err := q.spawn(d, conf)
		if err != nil {
			q.errorf("%s: %v", d.Name, err)
			ok = false
		}
		if child != nil {
			all = append(all, started{child, d.Name, q.once})
		}
	}
	return all, ok
}

// isRunning reports whether the daemon is running, with one of these configurations or with
// another.
func (q request) isRunning(d configurations.Daemon, confs []string) bool {
	already := false
	for _, p := range q.signal(d, sigNone) {
		conf := confOf(d, q.confDir, q.runDir, p.file)
		if !slices.Contains(confs, conf) {
			if q.number != 0 {
				continue
			}
			conf = p.file
		}
		already = true
		q.linef("%s running (%d - %s)", d.Name, p.pid, conf)
	}
	if already {
		q.linef("%s already started...", d.Name)
	}
	return already
}

// spawn starts one process and writes its PID file. If the file cannot be created, it starts
// nothing, because the process could not be found again. If it cannot be written, spawn
// returns both the process and an error.
func (q request) spawn(d configurations.Daemon, conf string) (host.Child, error) {
	name := pidFile(d, q.confDir, q.runDir, conf)
	if err := q.host.FS.MkdirAll(path.Dir(name), 0o755); err != nil {
		return nil, err
	}
	temporary := name + ".new" // a concurrent reader would remove an empty .pid file
	f, err := q.host.FS.OpenFile(temporary, host.ReadWrite|host.Create|host.Truncate, 0o644)
	if err != nil {
		return nil, err
	}
	args, to := []string{conf}, host.Captured
	if q.once {
		args = append(args, "once")
	}
	switch {
	case q.noDaemon:
		args, to = append(args, "verbose"), host.Inherited
	case q.noWait:
		to = host.Discarded
	}
	child, err := q.host.Operator.Start(to, d.Name, args...)
	if err != nil {
		return nil, errors.Join(err, f.Close(), q.host.FS.Remove(temporary))
	}
	_, err = io.WriteString(f, strconv.Itoa(child.PID()))
	if err = errors.Join(err, f.Close()); err == nil {
		err = q.host.FS.Rename(temporary, name)
	}
	if err != nil {
		return child, fmt.Errorf("it is running, but its PID, %d, cannot be written to %s: %w", child.PID(), name, err)
	}
	return child, nil
}

// exitWait is how long a daemon may take to exit after closing its output.
const exitWait = 3 * time.Second

// awaitReady waits until a daemon is ready or has finished its single pass, and prints its
// output.
func (q request) awaitReady(ctx context.Context, s started) bool {
	output, ready := s.Begun(ctx)
	if output != "" {
		q.linef("%s", output)
	}
	if ready {
		return true
	}
	if !s.once {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, exitWait)
		defer stop()
	}
	code, err := s.Wait(ctx)
	if code != 0 && output == "" {
		q.errorf("%s exited with code %d; see its log for the cause", s.name, code)
	}
	return err == nil && code == 0 || err != nil && !s.once
}

// runInForeground waits for the daemons to exit, and stops them if the user interrupts.
func (q request) runInForeground(ctx context.Context, all []started, daemons []configurations.Daemon) bool {
	ok := true
	for _, s := range all {
		code, err := s.Wait(ctx)
		if err != nil {
			q.linef("\nuser quit")
			q.stop(context.WithoutCancel(ctx), daemons)
			break
		}
		ok = ok && code == 0
	}
	return ok
}

// reload stops and starts one daemon at a time. Servers finish their active requests.
func (q request) reload(ctx context.Context, daemons []configurations.Daemon) bool {
	q.graceful = true
	named := q.strict
	q.strict = q.strict || !q.strictGiven
	daemons, ok := q.restartable(ctx, daemons)
	for _, d := range daemons {
		one := []configurations.Daemon{d}
		stopped := q.stop(ctx, one)
		if !named {
			one = q.withoutDisabled(one)
		}
		ok = q.start(ctx, one) && stopped && ok
	}
	return ok
}

// reloadSeamless makes servers replace themselves with a new process. Running background
// daemons are simply restarted, since no client depends on them.
func (q request) reloadSeamless(ctx context.Context, daemons []configurations.Daemon) bool {
	daemons, ok := q.restartable(ctx, daemons)
	for _, d := range daemons {
		signal := sigUSR1
		if !isServer(d) {
			signal = sigTERM
		}
		running := q.signal(d, signal)
		if len(running) == 0 {
			q.linef("No %s running", d.Name)
			ok = false
		} else if !isServer(d) {
			ok = q.awaitExit(ctx, running) && q.start(ctx, []configurations.Daemon{d}) && ok
		}
	}
	return ok
}
