package general

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"apus/sim/message"
	"apus/sim/scenario/harness"
)

// newAccounts is the number of accounts that createAccounts uses.
const newAccounts = 12

// createAccounts lets the first requests of some accounts overlap, so that the proxies create the accounts meanwhile.
// No sub-request fails, so every request must succeed.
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
		race := r.scheduler.NewRace(r.world.Stream("race in "+account), false)
		for i := range 3 {
			rng := r.world.Stream(fmt.Sprint("client ", i, " of ", account))
			race.Go(4, func(c *message.Client) {
				tag := fmt.Sprint(account, "_", i)
				c.Begin(r.scheduler.Add(tag))
				defer r.scheduler.Remove(tag)
				r.useNewAccount(ctx, rng, admins, account, i)
			})
		}
		race.Wait()
	}
	time.Sleep(2 * message.MaxHold)
	return nil
}

// useNewAccount sends the requests of the n-th client of an account. The last client creates a container.
// Each write sets a metadata item, which checkNewAccounts expects.
func (r *run) useNewAccount(ctx context.Context, rng *rand.Rand, admins [proxies]harness.Client, account string, n int) {
	type request struct {
		method, path string
		statuses     []int
	}
	noContent, createdOrFound := []int{http.StatusNoContent}, []int{http.StatusCreated, http.StatusAccepted}
	create := pick(rng, request{http.MethodPut, "/shared", createdOrFound}, request{http.MethodPut, fmt.Sprint("/c", n), []int{http.StatusCreated}})
	script := []request{create, {http.MethodGet, create.path, noContent}}
	if n < 2 {
		script = pick(rng, script, []request{{http.MethodPost, "", noContent}}, []request{{http.MethodPut, "", createdOrFound}}, []request{{http.MethodHead, "", noContent}})
	}
	tag := fmt.Sprint(account, "_", n)
	for _, req := range script {
		admin, item := pick(rng, admins[:]...), metadataItem{account, req.path, fmt.Sprint("X-Container-Meta-Client", n)}
		if admin.Account = "/v1/" + account; req.path == "" {
			item.header = fmt.Sprint("X-Account-Meta-Client", n)
		}
		if status, _, err := admin.Do(ctx, req.method, req.path, "", harness.Header{"X-Trans-Id-Extra": tag, item.header: "set"}); err != nil || !slices.Contains(req.statuses, status) {
			r.violate("model/refused", account, "%s %s%s gets status %d (%v) while the account is created", req.method, account, req.path, status, err)
			return
		}
		if req.method == http.MethodPut || req.method == http.MethodPost {
			r.mu.Lock()
			r.newMetadata = append(r.newMetadata, item)
			r.mu.Unlock()
		}
	}
}

// metadataItem is a header of an account, or of the container with a path in it.
type metadataItem struct{ account, path, header string }

// checkNewAccounts reads the metadata that the first requests of the accounts have set. The cluster must have converged.
func (r *run) checkNewAccounts(ctx context.Context) error {
	if len(r.newMetadata) == 0 {
		return nil
	}
	admins, err := r.dialAdmins(ctx)
	if err != nil {
		return err
	}
	for _, item := range r.newMetadata {
		admins[0].Account = "/v1/" + item.account
		if h, err := admins[0].ExpectHeader(ctx, http.StatusNoContent, http.MethodHead, item.path, "", nil); err != nil || h.Get(item.header) == "" {
			r.violate("model/missing", item.account, "%s%s lacks %s, which was set while the account was created (%v)", item.account, item.path, item.header, err)
			break
		}
	}
	r.newMetadata = nil
	return nil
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
