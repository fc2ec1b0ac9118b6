package general

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"apus/impl/daemon"
	"apus/sim/cluster"
	"apus/sim/message"
)

// serviceInterval is the time between the passes of a service.
const serviceInterval = 40 * time.Second

// services are daemons that run pass after pass. Unlike single passes, they remember which databases
// were up to date, and so can skip one by mistake for ever.
type services struct {
	kinds []daemon.Kind
	stop  func()
	// lateNoise disturbs their passes after the last writes of clients. It may be nil.
	lateNoise *message.Noise
}

// startServices leaves the databases to services until the cluster has converged, in some phases. Their
// passes meet faults, either before or after the late turns.
func (r *run) startServices(ctx context.Context, p *phase) {
	rng := r.stream(fmt.Sprint("services ", p.number))
	if r.mode == calm || rng.IntN(4) > 0 || len(r.task.daemons()) > 0 || !r.part(p, "the database replicators and the container-updater run as services") {
		return
	}
	kinds := []daemon.Kind{daemon.ContainerReplicator, daemon.AccountReplicator, daemon.ContainerUpdater}
	// Each has its own context. A context cancels its children in an order that depends on their addresses.
	var cancels []context.CancelFunc
	resume := r.replicas.suspend(daemon.ContainerServer)
	var running sync.WaitGroup
	r.services = services{kinds: kinds, stop: func() {
		for _, cancel := range cancels {
			cancel()
		}
		running.Wait()
		resume()
	}}
	r.note("the services %v start", kinds)
	if noise := drawFailures(rng, ""); rng.IntN(2) == 0 {
		defer r.beginServiceNoise(noise)()
	} else {
		r.services.lateNoise = pick(rng, noise, &message.Noise{OneIn: 1, Effect: message.Fail, Server: daemon.AccountServer})
	}
	for node := range r.cluster.Nodes() {
		for _, kind := range kinds {
			ctx, cancel := context.WithCancel(ctx)
			cancels = append(cancels, cancel)
			running.Go(func() {
				err := r.cluster.RunDaemon(ctx, node, kind, map[string]string{"interval": fmt.Sprint(serviceInterval.Seconds())}, nil)
				if errors.Is(err, cluster.ErrOpen) {
					r.violate("no leak", "", "the %s on node%d: %v", kind, node+1, err)
				} else if ctx.Err() == nil {
					r.violate("error", "", "the %s on node%d has ended: %v", kind, node+1, err)
				}
			})
		}
	}
}

// beginServiceNoise starts a noise, which may be nil. end lets it last for two more passes of each service.
func (r *run) beginServiceNoise(noise *message.Noise) (end func()) {
	if noise == nil {
		return func() {}
	}
	r.note("%v", noise)
	stop := r.scheduler.SetNoise(*noise)
	r.noteNoise()
	return func() {
		time.Sleep(2 * serviceInterval)
		stop()
		r.noteNoise()
	}
}

func (r *run) stopServices() {
	if r.services.stop != nil {
		r.services.stop()
	}
	r.services = services{}
}

func (s services) include(kind daemon.Kind) bool { return slices.Contains(s.kinds, kind) }
