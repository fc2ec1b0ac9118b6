//go:build linux && !portable

package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"apus/impl/assert"
	"apus/impl/group"
	"apus/impl/host/real"
	"apus/impl/host/real/service"
	"apus/impl/telemetry/logs"
)

// serve runs daemons that the operator manages by signals; see package service.
func serve(ctx context.Context, verbose bool, build func(*group.Group) error) error {
	w, err := service.Attach()
	if err != nil {
		return usageError{err}
	}
	if w != nil {
		return run(ctx, w, verbose, build)
	}
	signal.Ignore(syscall.SIGPIPE)
	service.Detach()
	out := &logs.Outputs{Sockets: real.LogSockets{}, Console: os.Stderr, Verbose: verbose}
	code := service.Manage(ctx, out.Logger("apus"))
	out.Close()
	if code != 0 {
		return silentExit(code)
	}
	return nil
}

// run runs daemons in this process until ctx is canceled. If w is nil, the process is not a
// managed worker, and also stops on SIGHUP.
func run(ctx context.Context, w *service.Worker, verbose bool, build func(*group.Group) error) (err error) {
	signal.Ignore(syscall.SIGPIPE) // the reader of standard error may exit first
	out := &logs.Outputs{Sockets: real.LogSockets{}, Console: os.Stderr, Verbose: verbose}
	defer out.Close()
	log := out.Logger("apus")
	defer assert.Handle(assert.Log(log))()
	defer func() {
		if err != nil && out.Quiet() {
			log.Error("exiting", "error", err) // standard error may be closed
		}
	}()
	var keeper real.Keeper
	var finish <-chan struct{}
	if w != nil {
		keeper, finish = w, w.Finish()
	} else {
		service.Detach()
		var stop context.CancelFunc
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP)
		defer stop()
	}
	g := group.New(log, &real.Machine{Keeper: keeper})
	if err := build(g); err != nil {
		return err
	}
	if err := dropPrivileges(ctx, g); err != nil {
		return err
	}
	raiseGOMAXPROCS()
	g.Start(ctx)
	if g.AwaitReady() {
		if w != nil {
			w.Ready(out.Quiet())
			if g.WhileReady != nil {
				ready, stop := context.WithCancel(ctx)
				go g.WhileReady(ready, w.Reload)
				go func() { <-finish; stop() }()
				defer stop()
			}
		} else {
			service.Notify("READY=1")
			defer service.Notify("STOPPING=1")
			if out.Quiet() {
				service.CloseOutput()
			}
		}
	}
	select {
	case <-finish:
		g.Finish()
	case <-g.Stopping():
	}
	return g.Wait()
}

// runOnce runs a single pass of each daemon.
func runOnce(ctx context.Context, verbose bool, build func(*group.Group) error) error {
	out := &logs.Outputs{Sockets: real.LogSockets{}, Console: os.Stderr, Verbose: verbose}
	defer out.Close()
	g := group.New(out.Logger("apus"), new(real.Machine))
	defer assert.Handle(assert.Log(g.Log))()
	if err := build(g); err != nil {
		return err
	}
	if err := dropPrivileges(ctx, g); err != nil {
		return err
	}
	for _, d := range g.Daemons {
		if err := d.Once(ctx); err != nil {
			return err
		}
	}
	return nil
}

// testConfig creates the daemons and checks the user and the devices that they name, which is
// all that can be tested without running them. Warnings go to standard error.
func testConfig(_ context.Context, build func(*group.Group) error) error {
	g := group.New((&logs.Outputs{Console: os.Stderr}).Logger("apus"), new(real.Machine))
	if err := build(g); err != nil {
		return err
	}
	return checkUserAndDevices(g)
}

func checkUserAndDevices(g *group.Group) error {
	for _, d := range g.Daemons {
		if dir := d.Devices(); dir != "" {
			if _, err := os.ReadDir(dir); err != nil {
				g.Log.Warn("cannot read the devices directory", "devices", dir, "error", err)
			}
		}
	}
	user, err := configuredUser(g)
	if err != nil || user == "" {
		return err
	}
	if _, err = service.LookupUID(user); err != nil && os.Geteuid() != 0 { // a non-root process cannot switch users anyway
		g.Log.Warn("ignoring option user: lookup failed and the process is not root", "error", err)
		return nil
	}
	return err
}
