package general

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"apus/impl/daemon"
	"apus/sim/message"
	"apus/sim/scenario/harness"
)

// newAccounts is the number of accounts that createAccounts uses.
const newAccounts = 12

// createAccounts lets the first requests of some accounts overlap, so that the proxies create the accounts meanwhile.
// Sub-requests are held up, but none fails, so every request must succeed.
func (r *run) createAccounts(ctx context.Context) error {
	admins, err := r.dialAdmins(ctx)
	if err != nil {
		return err
	}
	for n := range newAccounts {
		account := fmt.Sprint("AUTH_new", n)
		if !r.world.Part("the first requests of the account " + account) {
			continue
		}
		var running sync.WaitGroup
		for i := range 3 {
			rng := r.world.Stream(fmt.Sprint("client ", i, " of ", account))
			running.Go(func() { r.useNewAccount(ctx, rng, admins, account, i) })
		}
		running.Wait()
	}
	time.Sleep(2 * message.MaxHold)
	return nil
}

// useNewAccount sends the requests of the n-th client of an account. The last client creates a container.
func (r *run) useNewAccount(ctx context.Context, rng *rand.Rand, admins [proxies]harness.Client, account string, n int) {
	type request struct {
		method, path string
		status       int
	}
	container := fmt.Sprint("/c", n)
	script := []request{{http.MethodPut, container, http.StatusCreated}, {http.MethodGet, container, http.StatusNoContent}}
	if n < 2 {
		script = pick(rng, script, []request{{http.MethodPost, "", http.StatusNoContent}}, []request{{http.MethodHead, "", http.StatusNoContent}})
	}
	tag := fmt.Sprint(account, "_", n)
	fault := message.Fault{Effect: message.Hold, Server: daemon.AccountServer, Replicas: pick(rng, 1, 2, message.All), Writes: rng.IntN(2) == 0}
	if !fault.Writes {
		fault.Index = rng.IntN(3)
	}
	defer time.AfterFunc(time.Duration(rng.IntN(100))*time.Millisecond, r.injector.Set(tag, &fault).Release).Stop()
	defer r.injector.Clear(tag)
	time.Sleep(time.Duration(n*rng.IntN(20_000)) * time.Microsecond)
	for _, req := range script {
		admin := pick(rng, admins[:]...)
		admin.Account = "/v1/" + account
		if _, err := admin.Expect(ctx, req.status, req.method, req.path, "", harness.Header{"X-Trans-Id-Extra": tag}); err != nil {
			r.violate("model/refused", account, "while the account %s is auto-created and %v: %v", account, fault, err)
			return
		}
	}
}

// dialAdmins returns a reseller admin's client for each proxy.
func (r *run) dialAdmins(ctx context.Context) (admins [proxies]harness.Client, err error) {
	for i, addr := range r.cluster.ProxyAddrs() {
		client, err := harness.DialNet(ctx, r.cluster.Client(0), "http://"+addr)
		if err == nil {
			client, err = client.AsUser(ctx, "admin:admin", "admin")
		}
		if err != nil {
			return admins, err
		}
		admins[i] = *client
	}
	return admins, nil
}
