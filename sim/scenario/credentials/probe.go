package credentials

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"apus/faults/plan"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/rabbitmq"
	"apus/sim/scenario/harness"
)

const (
	// probeLength is how long the clients send requests.
	probeLength = 40 * time.Second
	// recoveryTime exceeds the time for which a proxy avoids Keystone after an outage.
	recoveryTime = 10 * time.Second
	container    = "/probed"
)

// run is the state that the clients share.
type run struct {
	world    *engine.World
	cluster  *cluster.Cluster
	keystone *identityService
	faults   plan.Plan
	start    time.Time // of the faults and the clients, on the clients' clock

	mu         sync.Mutex
	violations []engine.Violation
}

// Probe runs the clients and the faults. The cluster must come from [AddKeystone], and have no other fault.
func Probe(ctx context.Context, w *engine.World, c *cluster.Cluster) ([]engine.Violation, error) {
	r := &run{world: w, cluster: c, keystone: c.Service(KeystoneName).(*identityService)}
	if _, err := r.asOwner(0).Expect(ctx, http.StatusCreated, http.MethodPut, container, "", nil); err != nil {
		return nil, err
	}
	r.faults, r.start = r.drawFaults(w.Stream("faults of outside services")), r.now()
	var running sync.WaitGroup
	behaviours := []func(*client, context.Context){(*client).useCredential, (*client).useCredential, (*client).logInAndOut}
	for i, behaviour := range behaviours {
		one := &client{run: r, number: i, proxy: i, rng: w.Stream(fmt.Sprint("credentials of client ", i))}
		running.Go(func() {
			for r.now().Sub(r.start) < probeLength {
				behaviour(one, ctx)
			}
		})
	}
	err := plan.Run(ctx, r.faults, c, func(s plan.Step) { w.Trace("fault", s.String()) })
	running.Wait()
	time.Sleep(recoveryTime)
	err = errors.Join(err, r.checkNotifications(ctx))
	return r.violations, err
}

func (r *run) now() time.Time { return r.cluster.Host(0).Clock.Now() }

// drawFaults draws one outage of Keystone, and one of the message broker if the cluster has one.
func (r *run) drawFaults(rng *rand.Rand) (faults plan.Plan) {
	for _, name := range []string{KeystoneName, brokerName} {
		e := plan.Event{At: time.Duration(5+rng.IntN(10)) * time.Second, For: time.Duration(3+rng.IntN(15)) * time.Second, Target: name}
		e.Kind = pick(rng, "service-down", "service-error", "service-slow")
		if e.Kind == "service-slow" {
			e.Args = map[string]string{"delay": "10s"}
		}
		if name == brokerName && rng.IntN(2) == 0 {
			e.Kind, e.For, e.Args = "service-down", 2*time.Minute, nil
		}
		if r.cluster.Service(name) != nil {
			faults = append(faults, e)
		}
	}
	return faults
}

// metOutage reports whether Keystone had a fault during a request, or shortly before it.
func (r *run) metOutage(p *probe) bool {
	for _, e := range r.faults {
		from, to := r.start.Add(e.At), r.start.Add(e.At+e.For+recoveryTime)
		if e.Target == KeystoneName && !from.After(p.end) && !to.Before(p.start) {
			return true
		}
	}
	return false
}

// connect returns a client of a proxy, counted from 0, that has no token.
func (r *run) connect(proxy int) *harness.Client {
	addrs := r.cluster.ProxyAddrs()
	k := harness.NewClient(r.cluster.Client(0), "http://"+addrs[proxy%len(addrs)])
	k.Account = "/v1/" + r.keystone.account()
	return k
}

// asOwner is like connect, with a valid token of the account's owner.
func (r *run) asOwner(proxy int) *harness.Client {
	k := r.connect(proxy)
	k.Token = r.keystone.issueToken(owner, longLifetime)
	return k
}

func (r *run) violate(check, message string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.violations = append(r.violations, engine.Violation{Check: check, At: r.world.Now(), Message: message})
}

// checkNotifications checks that notifications reach the message broker again, if the cluster has one.
func (r *run) checkNotifications(ctx context.Context) error {
	const queue = "notifications.info"
	const notifyTimeout = time.Minute // exceeds the longest pause between a notifier's attempts to connect
	broker, ok := r.cluster.Service(brokerName).(*rabbitmq.Server)
	if !ok {
		return nil
	}
	time.Sleep(notifyTimeout)
	broker.Take(queue)
	proxies := len(r.cluster.ProxyAddrs())
	for i := range proxies {
		if _, err := r.asOwner(i).Expect(ctx, http.StatusNoContent, http.MethodHead, "", "", nil); err != nil {
			return err
		}
	}
	time.Sleep(notifyTimeout)
	if got := len(broker.Take(queue)); got != proxies {
		r.violate("notifications", fmt.Sprintf("after the faults, %d requests caused %d notifications", proxies, got))
	}
	return nil
}

// StopBroker takes the message broker down, if the cluster has one. The proxies must then release their connections to it,
// and later shut down without it.
func StopBroker(c *cluster.Cluster) {
	if broker, ok := c.Service(brokerName).(*rabbitmq.Server); ok {
		broker.SetDown(true)
	}
}

func pick[T any](rng *rand.Rand, from ...T) T { return from[rng.IntN(len(from))] }
