package general

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"apus/impl/daemon"
	"apus/sim/message"
	"apus/sim/scenario/harness"
)

// runFailingSweeps runs a daemon once for each of its main kinds of request, while these requests fail on
// all replicas. Each sweep therefore leaves work for the next. A daemon that takes a failure for a success drops
// that work, and no other node makes up for it.
func (r *run) runFailingSweeps(ctx context.Context, kind daemon.Kind) {
	if r.mode == calm {
		return
	}
	rng := r.world.Stream(fmt.Sprint("failing sweeps ", kind, r.phasesEnded))
	for _, noise := range r.requestFailures(kind) {
		noise.Seed = rng.Uint64()
		s := sweep{kind: kind, noise: &noise}
		if !r.world.Part(fmt.Sprintf("phase %d, %v", r.phasesEnded+1, s)) {
			continue
		}
		r.note("%v", s)
		end := r.scheduler.SetNoise(noise)
		r.noteNoise()
		if r.sweep(ctx, s); end() > 0 {
			r.countFault("daemon-request-fail")
		}
		time.Sleep(time.Millisecond) // what follows does not overlap the fault
	}
}

// requestFailures returns the faults for runFailingSweeps, or none if the daemon has no work. Those that let
// a part of the work succeed come last.
func (r *run) requestFailures(kind daemon.Kind) []message.Noise {
	all := func(server daemon.Kind, method string) message.Noise {
		return message.Noise{Server: server, Method: method, OneIn: 1, Effect: message.Fail}
	}
	half := func(server daemon.Kind, method string) message.Noise {
		return message.Noise{Server: server, Method: method, OneIn: 2, Lasting: true, Effect: message.Fail}
	}
	_, conflict := r.task.(*policyConflict)
	switch {
	case kind == daemon.ObjectUpdater:
		if queued, _ := harness.AsyncPendings(r.cluster); queued == "" {
			return nil
		}
		missing := message.Noise{Server: daemon.ContainerServer, OneIn: 1, Effect: message.NotFound} // as if only handoffs had the databases
		some := missing
		some.OneIn = 2
		return []message.Noise{all(daemon.ContainerServer, ""), missing, some}
	case kind == daemon.ContainerReconciler && conflict:
		return []message.Noise{all(daemon.ObjectServer, http.MethodGet), all(daemon.ObjectServer, http.MethodPut), all(daemon.ObjectServer, http.MethodDelete)}
	case kind == daemon.ObjectExpirer && r.uses(expiry):
		minority := all(daemon.ObjectServer, http.MethodHead) // the response of one node must not decide
		minority.Effect, minority.Spared = message.Unmounted, r.cluster.Nodes()[0].Name
		return []message.Noise{all(daemon.ObjectServer, http.MethodHead), minority, all(daemon.ObjectServer, http.MethodDelete)}
	case kind == daemon.AccountReaper:
		return []message.Noise{all(daemon.ObjectServer, http.MethodDelete), half(daemon.ObjectServer, http.MethodDelete)}
	}
	return nil
}
