package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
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
	// watchInterval is how often the leader of a cluster that needs no step looks for dead machines and disks.
	watchInterval = 15 * time.Second
	// maxWitnesses limits the members that are asked about a machine before it is marked as out.
	maxWitnesses = 8
	// dutyCycle keeps the attempts in a large cluster to a share of the time, because each queries every disk.
	dutyCycle = 5
	// byAgents is the author of the changes that no operator has asked for.
	byAgents = "reconciler"
)

// reconcile takes the steps of the reconciler while this node is the leader. A former leader that goes on does no harm,
// because its step depends on a version of the document.
func (a *Agent) reconcile(ctx context.Context) error {
	r := &reconciler{Agent: a, uptime: host.StartStopwatch()}
	for doc, pause := a.document(), time.Duration(0); ctx.Err() == nil; doc = a.await(ctx, pause, newerThan(doc)).doc {
		var err, repair error
		watch, least := host.StartStopwatch(), reconcileInterval
		if a.consensus.Status().Leader != a.self.ID || doc.Released {
			r.watch = reconcile.Watch{}
		} else {
			err = panics.Catch(a.host.Log, "the reconciler", func() (err error) {
				repair, err = r.step(ctx, doc)
				return err
			})
			if doc.Version == r.idle {
				least = watchInterval
			}
		}
		if pause = max(min(dutyCycle*watch.Elapsed(), time.Minute), least); ctx.Err() == nil {
			a.setWaiting(err, repair)
		}
	}
	return nil
}

func (a *Agent) setWaiting(why, repair error) {
	textOf := func(err error) string {
		if err == nil || errors.Is(err, ErrConflict) {
			return ""
		}
		return err.Error()
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if text, isRoutine := textOf(why), errors.As(why, new(reconcile.Wait)); text != "" && text != a.mu.waiting && !isRoutine {
		a.host.Log.Warn("the reconciler cannot take its next step", "error", why)
	}
	if text := textOf(repair); text != "" && text != a.mu.repair {
		a.host.Log.Warn("self-repair waits", "reason", text)
	}
	if a.mu.waiting == "" {
		a.mu.waitingFor = host.StartStopwatch()
	}
	a.mu.waiting, a.mu.repair = textOf(why), textOf(repair)
}

// reconciler is the state of the leader's steps.
type reconciler struct {
	*Agent
	idle   uint64 // a version that needs no step
	watch  reconcile.Watch
	uptime host.Stopwatch
}

// step takes a step of self-repair if one is due, and otherwise one towards the spec. It returns what keeps each of them waiting.
func (r *reconciler) step(ctx context.Context, doc *cluster.Document) (repair, err error) {
	o, err := r.observe(ctx, doc)
	if err != nil {
		return nil, err
	}
	r.watch.Observe(&doc.Spec, o.Reports, r.uptime.Elapsed())
	next, what, repair := reconcile.Repair(doc, o, &r.watch)
	if next == nil && doc.Version != r.idle {
		next, what, err = r.towardsSpec(doc, o)
	}
	if next == nil || err != nil {
		return repair, err
	}
	record(r.host, next, byAgents, what)
	return repair, r.swap(ctx, next, r.state().fence)
}

// towardsSpec returns the next document that is not one of self-repair, or nil.
func (r *reconciler) towardsSpec(doc *cluster.Document, o reconcile.Observation) (next *cluster.Document, what string, err error) {
	switch idle, err := reconcile.Idle(doc); {
	case err != nil:
		return nil, "", err
	case !idle:
		return reconcile.Next(doc, o)
	case doc.LacksDefaults():
		next, what = reconcile.AddDefaults(doc, o)
	default:
		r.idle = doc.Version
	}
	return next, what, nil
}

func (a *Agent) observe(ctx context.Context, doc *cluster.Document) (reconcile.Observation, error) {
	self := doc.Member(a.self.ID)
	if self == nil {
		return reconcile.Observation{}, errRemoved
	}
	statuses, _ := a.peers.Statuses(ctx, doc) // the reconciler names a node that is missing
	return reconcile.Observation{
		Now: a.host.Clock.Now(), Reports: Reports(statuses), Voters: a.consensus.Status().Voters,
		Health: sync.OnceValues(func() (*health.Cluster, error) {
			return a.cfg.Dir.Health(ctx, a.host, doc, statuses[self.Name].RingsAge, a.cfg.Query)
		}),
		Witness: func(n *cluster.Node) string { return a.findWitness(ctx, doc, statuses, n) },
	}, ctx.Err()
}

// findWitness asks some of the members that respond whether they reach a node. It returns the name of one that does, or "".
func (a *Agent) findWitness(ctx context.Context, doc *cluster.Document, statuses map[string]Status, of *cluster.Node) string {
	asked := slices.DeleteFunc(slices.Clone(doc.Nodes), func(n cluster.Node) bool { return statuses[n.Name].ID == 0 || n.ID == a.self.ID })
	rand.Shuffle(len(asked), func(i, j int) { asked[i], asked[j] = asked[j], asked[i] })
	witnesses := make([]string, min(len(asked), maxWitnesses))
	var wg panics.WaitGroup
	for i := range witnesses {
		wg.Go(func() {
			if _, err := a.peers.request(ctx, &asked[i], http.MethodGet, "/peer?name="+of.Name, nil); err == nil {
				witnesses[i] = asked[i].Name
			}
		})
	}
	wg.Wait()
	return cmp.Or(witnesses...)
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
