package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"apus/impl/client/nodetls"
	"apus/impl/cluster"
	"apus/impl/cluster/reconcile"
	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/storage/health"
)

const (
	// reconcileInterval is the least time between two attempts at a step.
	reconcileInterval = 2 * time.Second
	// dutyCycle keeps the attempts in a large cluster to a share of the time, because each queries every disk.
	dutyCycle = 5
	// byAgents is the author of the changes that no operator has asked for.
	byAgents = "reconciler"
)

// reconcile takes the steps of the reconciler while this node is the leader. A former leader that goes on does no harm,
// because its step depends on a version of the document.
func (a *Agent) reconcile(ctx context.Context) error {
	var idle uint64 // a version that needs no step
	for doc, pause := a.document(), time.Duration(0); ctx.Err() == nil; doc = a.await(ctx, max(pause, reconcileInterval), newerThan(doc)).doc {
		var err error
		watch := host.StartStopwatch()
		if a.consensus.Status().Leader == a.self.ID && doc.Version != idle {
			var done bool
			if done, err = reconcile.Idle(doc); done && err == nil {
				idle = doc.Version
			} else if err == nil {
				err = panics.Catch(a.host.Log, "the reconciler", func() error { return a.step(ctx, doc) })
			}
		}
		if pause = min(dutyCycle*watch.Elapsed(), time.Minute); ctx.Err() == nil {
			a.setWaiting(err)
		}
	}
	return nil
}

func (a *Agent) setWaiting(why error) {
	text := ""
	if why != nil && !errors.Is(why, ErrConflict) {
		text = why.Error()
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if isRoutine := errors.As(why, new(reconcile.Wait)); text != "" && text != a.mu.waiting && !isRoutine {
		a.host.Log.Warn("the reconciler cannot take its next step", "error", why)
	}
	if a.mu.waiting == "" {
		a.mu.waitingFor = host.StartStopwatch()
	}
	a.mu.waiting = text
}

func (a *Agent) step(ctx context.Context, doc *cluster.Document) error {
	self := doc.Member(a.self.ID)
	if self == nil {
		return errRemoved
	}
	statuses, _ := a.peers.Statuses(ctx, doc) // the reconciler names a node that is missing
	o := reconcile.Observation{Now: a.host.Clock.Now(), Reports: Reports(statuses), Voters: a.consensus.Status().Voters}
	o.Health = func() (*health.Cluster, error) {
		return a.cfg.Dir.Health(ctx, a.host, doc, statuses[self.Name].RingsAge, a.cfg.Query)
	}
	next, what, err := reconcile.Next(doc, o)
	if err != nil {
		return err
	}
	record(a.host, next, byAgents, what)
	return a.swap(ctx, next, a.state().fence)
}

// Health queries the storage servers about the rings of a document, which have the given age.
func (d Dir) Health(ctx context.Context, h *host.Host, doc *cluster.Document, age time.Duration, query QueryFunc) (*health.Cluster, error) {
	own := *h
	sw, err := doc.Swift()
	if err = errors.Join(err, nodetls.AttachDir(&own, string(d))); err != nil {
		return nil, err
	}
	c := &health.Cluster{Policies: sw.Policies}
	for _, spec := range doc.Rings {
		r := health.Ring{Name: spec.Name, Age: age}
		if r.Ring, err = doc.Builders[spec.Name].Ring(); err != nil {
			return nil, fmt.Errorf("the %s ring: %w", spec.Name, err)
		}
		if r.Kind, r.Policy = spec.Server(); r.Kind == health.Objects {
			r.EC = sw.Policies.ByIndex(r.Policy).EC
		}
		c.Rings = append(c.Rings, r)
	}
	var wg panics.WaitGroup
	for i := range c.Rings {
		wg.Go(func() { query(ctx, &own, &c.Rings[i]) })
	}
	wg.Wait()
	return c, ctx.Err()
}
