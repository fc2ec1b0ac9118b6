package devices

import (
	"context"
	"log/slog"
	"path"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"apus/impl/host"
	"apus/impl/lib/panics"
)

// This file keeps a disk on which system calls do not return from affecting the other disks of its node.

// Probe writes to a device and waits for the disk, in place of which no cache can respond.
func (c Config) Probe(fsys host.FS, name string) error {
	if err := c.Present(fsys, name); err != nil {
		return err
	}
	return touch(fsys, path.Join(c.Root, name), true)
}

const (
	// A device is hung if it has hungRequests in progress and a probe has taken probeTimeout.
	hungRequests = 64
	probeTimeout = 30 * time.Second
)

// Admission refuses requests for hung devices. Each would hold a thread for good, and the runtime
// ends a process that has 10,000.
type Admission struct {
	Config Config
	FS     host.FS
	Log    *slog.Logger // receives the panics of probes

	mu    sync.Mutex
	loads map[string]load // of the devices that have requests or a probe in progress
}

type load struct {
	requests        int
	probed, probing bool
	lastProbe       host.Stopwatch
}

// Enter reports whether a request may access a device. If so, the caller must call Leave.
func (a *Admission) Enter(name string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	l := a.loads[name]
	if l.requests >= hungRequests && (!l.probed || l.lastProbe.Elapsed() >= probeTimeout) {
		if l.probing {
			return false
		}
		l.probed, l.probing, l.lastProbe = true, true, host.StartStopwatch()
		go func() { // may block forever
			_ = panics.Catch(a.Log, "the probe of a device", func() error { return a.Config.Probe(a.FS, name) }, "device", name) // an error is a response too
			a.update(name, func(l load) load { l.probing = false; return l })
		}()
	}
	if l.requests++; a.loads == nil {
		a.loads = map[string]load{}
	}
	a.loads[name] = l
	return true
}

// Leave ends a request that Enter has admitted.
func (a *Admission) Leave(name string) {
	a.update(name, func(l load) load { l.requests--; return l })
}

func (a *Admission) update(name string, change func(load) load) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if l := change(a.loads[name]); l.requests == 0 && !l.probing {
		delete(a.loads, name)
	} else {
		a.loads[name] = l
	}
}

const (
	// recoverConcurrency is the number of devices that are recovered in parallel.
	recoverConcurrency = 64
	recoverTimeout     = 5 * time.Minute
)

// Recover calls replay for the usable devices in parallel. It returns when all calls have, or after five
// minutes, so that a server starts although a device hangs.
func (c Config) Recover(ctx context.Context, h *host.Host, replay func(name string)) error {
	entries, err := h.FS.ReadDir(c.Root)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, recoverTimeout)
	defer cancel()
	done := make(chan struct{})
	go func() {
		defer close(done)
		var g errgroup.Group
		g.SetLimit(recoverConcurrency)
		for _, e := range entries {
			g.Go(func() error {
				if c.Check(h, e.Name()) == nil {
					replay(e.Name())
				}
				return nil
			})
		}
		_ = g.Wait() // the functions return no errors
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
	return nil
}
