package repair

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// lockups tracks the devices on which system calls do not return. Such a call cannot be interrupted, so the
// pass leaves its goroutine behind and goes on with the other devices.
type lockups struct {
	goroutines sync.WaitGroup // including those that were left behind

	mu      sync.Mutex
	blocked map[string]int // the number of jobs that were left behind, by device
}

func (l *lockups) add(device string, n int) (total int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.blocked == nil {
		l.blocked = map[string]int{}
	}
	l.blocked[device] += n
	return l.blocked[device]
}

// start runs do in a goroutine, and returns a channel that is closed when it has returned.
func (l *lockups) start(do func()) <-chan struct{} {
	done := make(chan struct{})
	l.goroutines.Go(func() {
		defer close(done)
		do()
	})
	return done
}

// unlessLockedUp runs do, which accesses a device, and reports whether it has returned. If the device has locked up,
// do is not started, or its context is canceled and it may still be running.
//
// A job may take hours on a good device, so it is left to run for as long as probes succeed. One that
// fails proves nothing, because a read-only file system refuses it without accessing the disk.
func (d *Daemon) unlessLockedUp(ctx context.Context, device string, do func(context.Context)) bool {
	if d.lockups.add(device, 0) > 0 {
		return false
	}
	jobCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	done := d.lockups.start(func() { do(jobCtx) })
	for !d.awaitEither(done, nil) {
		responded := make(chan struct{})
		probed := d.lockups.start(func() {
			if d.devices.Probe(d.Host.FS, device) == nil {
				close(responded)
			}
		})
		if d.awaitEither(done, responded) {
			continue
		}
		if d.lockups.add(device, 1) == 1 {
			d.Log(ctx, slog.LevelError, "Lockup detected: skipping the device until it responds", slog.String("device", device))
		}
		d.lockups.start(func() {
			<-done
			<-probed
			d.lockups.add(device, -1)
		})
		return false
	}
	return true
}

// awaitEither reports whether one of two channels is closed within half of lockup_timeout. Without that
// timeout it waits indefinitely.
func (d *Daemon) awaitEither(a, b <-chan struct{}) bool {
	var timeout <-chan time.Time
	if d.LockupTimeout > 0 {
		timer := time.NewTimer(d.LockupTimeout / 2)
		defer timer.Stop()
		timeout = timer.C
	}
	select {
	case <-a:
	case <-b:
	case <-timeout:
		return false
	}
	return true
}

// releaseOnce returns a function that frees a slot of a semaphore. The end of ctx frees it too, because
// its holder may be blocked on a device that has locked up.
func releaseOnce(ctx context.Context, semaphore chan struct{}) (release func()) {
	free := func() { <-semaphore }
	stop := context.AfterFunc(ctx, free)
	return func() {
		if stop() {
			free()
		}
	}
}
