package repair

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/lib/panics"
)

// lockups tracks the devices on which system calls do not return. Such a call cannot be interrupted, so the
// pass leaves its goroutine behind and goes on with the other devices.
type lockups struct {
	goroutines sync.WaitGroup // including those that were left behind

	mu      sync.Mutex
	devices map[string]*lockup
}

// lockup is the current or next lockup of a device.
type lockup struct {
	detected chan struct{}
	blocked  int // the number of jobs that were left behind and have not returned
}

func (l *lockups) of(device string) (next *lockup, current bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.devices == nil {
		l.devices = map[string]*lockup{}
	}
	k := l.devices[device]
	if k == nil || k.blocked == 0 && isClosed(k.detected) {
		k = &lockup{detected: make(chan struct{})}
		l.devices[device] = k
	}
	return k, k.blocked > 0
}

// leaveBehind makes a lockup last at least until wait returns. It reports whether the lockup is new.
func (l *lockups) leaveBehind(k *lockup, wait func()) (first bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if first = !isClosed(k.detected); first {
		close(k.detected)
	}
	k.blocked++
	l.goroutines.Go(func() {
		wait()
		l.mu.Lock()
		defer l.mu.Unlock()
		k.blocked--
	})
	return first
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// unlessLockedUp runs do, which accesses a device, and reports whether it has returned. If the device has locked up,
// do is not started, or its context is canceled and it may still be running. queued is set while do waits for other jobs.
//
// A job may take hours on a good device, so it is left to run for as long as probes succeed. One that
// fails proves nothing, because a read-only file system refuses it without accessing the disk.
func (d *Daemon) unlessLockedUp(ctx context.Context, device string, queued *atomic.Bool, do func(context.Context)) bool {
	k, current := d.lockups.of(device)
	if current {
		return false
	}
	jobCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan struct{})
	d.lockups.goroutines.Go(func() {
		defer close(done)
		panics.Run(d.Host.Log, "a replication job", func() { do(jobCtx) }, "device", device)
	})
	var probes sync.WaitGroup
	for d.await(done, k.detected, nil); !isClosed(done); d.await(done, k.detected, nil) {
		if !isClosed(k.detected) {
			if queued.Load() {
				continue
			}
			responded := make(chan struct{})
			probes.Add(1)
			d.lockups.goroutines.Go(func() {
				defer probes.Done()
				if d.devices.Probe(d.Host.FS, device) == nil {
					close(responded)
				}
			})
			if d.await(done, k.detected, responded); isClosed(done) || isClosed(responded) && !isClosed(k.detected) {
				continue
			}
		}
		if d.lockups.leaveBehind(k, func() { <-done; probes.Wait() }) {
			d.Log(ctx, slog.LevelError, "Lockup detected: skipping the device until it responds", slog.String("device", device))
		}
		return false
	}
	return true
}

// await waits until one of the channels is closed, but at most half of lockup_timeout, if that is set.
func (d *Daemon) await(a, b, c <-chan struct{}) {
	var timeout <-chan time.Time
	if d.LockupTimeout > 0 {
		timer := time.NewTimer(d.LockupTimeout / 2)
		defer timer.Stop()
		timeout = timer.C
	}
	select {
	case <-a:
	case <-b:
	case <-c:
	case <-timeout:
	}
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
