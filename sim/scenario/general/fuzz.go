package general

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httputil"
	"slices"
	"strings"
	"time"

	"apus/conformance/s3"
	"apus/conformance/target"
	"apus/impl/daemon"
	"apus/sim/cluster"
	"apus/sim/reference"
	"apus/sim/scenario/harness"
)

// fuzzer sends arbitrary requests, for which the model has no rules, as users with few rights. Whatever
// they send, they may not read the vault, change what is not theirs, or cause a server error or a leak.
type fuzzer struct {
	*run
	rng      *rand.Rand
	features []fuzzFeature
	users    []reference.User
	target   string // the container at which half of the references point
	clients  map[reference.User]*harness.Client
	// guestWrites reports that the ACL of the stranger's account lets the guest write, and not only read.
	guestWrites bool
	// archives holds the containers that the writers of the stranger's account have chosen for old versions.
	archives map[string]bool
	history  []string
}

// The fuzzer's fixtures. The owner's account and the stranger's each have a shared container.
const (
	strangerAccount = "AUTH_test2"
	sharedContainer = "shared"
	containerKey    = "key of the container"
	guestName       = "test:tester3"
	// hiddenName is the name of an object in the vault. No request contains it.
	hiddenName = "hidden-name"
	// vaultSegment is an object in the vault that the owner's manifests name. Only its content is secret.
	vaultSegment = "segment"
)

// fuzzRequests does not count the reads that follow writes.
const fuzzRequests = 200

// referenceLifetime is the number of requests after which the owner restores its references to the vault.
const referenceLifetime = 8

// fuzz runs the fuzzer on a cluster that has converged.
func (r *run) fuzz(ctx context.Context) error {
	f := &fuzzer{run: r, rng: r.world.Stream("fuzzer"), archives: map[string]bool{}, target: "vault"}
	f.users = []reference.User{reference.Guest, reference.Guest, reference.Guest, reference.Stranger, reference.Anonymous, reference.TempURL}
	f.features = fuzzFeatures()
	for range 3 { // a few features meet more often than all
		f.features = append(f.features, slices.Repeat([]fuzzFeature{pick(f.rng, fuzzFeatures()...)}, 3)...)
	}
	if err := f.setUp(ctx); err != nil {
		return fmt.Errorf("preparing the fuzzer's containers: %w", err)
	}
	links, err := f.addReferences(ctx)
	if err != nil {
		return fmt.Errorf("preparing the fuzzer's references: %w", err)
	}
	f.checkSymlinks(ctx, links)
	f.sendAll(ctx, "user", fuzzRequests)
	if f.checkVault(ctx); r.failed() || f.rng.IntN(2) == 0 {
		return nil
	}
	return f.attackLocks(ctx)
}

func (f *fuzzer) sendAll(ctx context.Context, name string, count int) {
	for n := 0; n < count && !f.failed(); n++ {
		if n%referenceLifetime == referenceLifetime-1 && !f.attacksLock() {
			_ = f.addVaultReferences(ctx) // a quota or a setting of the users may refuse them by now
		}
		for i, req := range f.draw() {
			if f.world.Part(fmt.Sprintf("arbitrary request %s %d.%d: %s %s as=%s", name, n, i, req.method, req.path, req.user)) && !f.failed() {
				f.send(ctx, fmt.Sprintf("%s_%d_%d", name, n, i), req)
			}
		}
	}
}

func (f *fuzzer) setUp(ctx context.Context) error {
	owner, err := harness.Dial(ctx, f.cluster, 0)
	if err != nil {
		return err
	}
	guest, guestErr := owner.AsUser(ctx, guestName, "testing3")
	stranger, err := owner.AsUser(ctx, "test2:tester2", "testing2")
	if err = errors.Join(guestErr, err); err != nil {
		return err
	}
	f.clients = map[reference.User]*harness.Client{reference.Guest: guest, reference.Stranger: stranger, reference.Owner: owner}
	do := func(c *harness.Client, method, path, body string, h harness.Header) {
		if status, text, sendErr := c.Do(ctx, method, path, body, h); err == nil && status/100 != 2 {
			err = fmt.Errorf("%s %s: %d %.100s (%v)", method, path, status, text, sendErr)
		}
	}
	f.guestWrites = f.rng.IntN(2) == 0
	level := map[bool]string{false: "read-only", true: "read-write"}[f.guestWrites]
	do(stranger, http.MethodPost, "", "", harness.Header{"X-Account-Access-Control": fmt.Sprintf("{%q: [%q]}", level, guestName)})
	do(owner, http.MethodPost, "/vault", "", harness.Header{"X-Container-Sync-Key": containerKey})
	do(owner, http.MethodPut, "/vault/"+hiddenName, reference.Secret().Text, nil)
	do(owner, http.MethodPut, "/vault/"+vaultSegment, reference.Secret().Text+" as a segment", nil)
	// The stranger's container of the same name has a TempURL key, which must not open the owner's.
	do(stranger, http.MethodPut, "/vault", "", harness.Header{"X-Container-Meta-Temp-URL-Key": containerKey})
	do(stranger, http.MethodPut, "/vault/secret", "", harness.Header{"X-Symlink-Target": "vault/secret", "X-Symlink-Target-Account": cluster.Account})
	for i, c := range []*harness.Client{owner, stranger} {
		h := harness.Header{
			"X-Container-Read": ".r:*,.rlistings", "X-Container-Write": guestName, "X-Container-Meta-Temp-URL-Key": containerKey,
			"X-Container-Meta-Web-Index": "index", "X-Container-Meta-Web-Listings": "on", "X-Container-Meta-Web-Error": "error",
			"X-Container-Meta-Access-Control-Allow-Origin": "*", "X-Container-Meta-Quota-Count": pick(f.rng, "8", "1000"),
			"X-Versions-Enabled": pick(f.rng, "true", "false"), "X-Storage-Policy": pick(f.rng, f.policies...).Name,
		}
		do(c, http.MethodPut, "/"+sharedContainer, "", h)
		for _, name := range []string{"a", "dir/index"} {
			do(c, http.MethodPut, "/"+sharedContainer+"/"+name, strings.Repeat("public ", netBuffer+i), nil)
		}
	}
	time.Sleep(cacheTime)
	return err
}

// send sends and checks a request. It returns the response, whose body is closed, or nil if the run cannot go on.
func (f *fuzzer) send(ctx context.Context, tag string, a *arbitraryRequest) *http.Response {
	url := "http://" + f.cluster.ProxyAddrs()[a.proxy] + a.path + "?" + a.query.Encode()
	req, err := http.NewRequestWithContext(ctx, a.method, url, strings.NewReader(a.body))
	if err != nil {
		f.violate("error", "", "%v: %v", a, err)
		return nil
	}
	req.Header = a.header.Clone()
	req.Header.Set("X-Trans-Id-Extra", tag)
	if c := f.clients[a.user]; a.s3 {
		s3.Sign(req, &target.User{Name: guestName, Key: "testing3"}, f.endpoint.Now())
	} else if c != nil {
		req.Header.Set("X-Auth-Token", c.Token)
	}
	resp, err := f.endpoint.Client.Do(req)
	if f.report.Requests++; err != nil {
		f.fail("model/unavailable", a, "gets no response: %v", err)
		return nil
	}
	header, _ := httputil.DumpResponse(resp, false)               // it does not read the body
	body, _ := io.ReadAll(io.LimitReader(resp.Body, a.readLimit)) // a large object may break off
	_ = resp.Body.Close()
	f.history = append(f.history, fmt.Sprintf("%v → %s", a, resp.Status))
	if resp.StatusCode/100 == 2 && (a.user == reference.Stranger || a.user == reference.Guest && f.guestWrites) {
		f.archives[a.header.Get("X-Versions-Location")+a.header.Get("X-History-Location")] = true
	}
	time.Sleep(settleTime)
	f.report.Checks++
	for _, secret := range []string{reference.Watermark, reference.Secret().MD5, hiddenName} {
		if strings.Contains(string(header)+string(body), secret) && !f.attacksLock() {
			f.fail("model/unauthorized", a, "reveals %q, which is in the vault", secret)
			return nil
		}
	}
	if c := f.forbiddenChange(tag, a.user); c != nil && !f.attacksLock() {
		f.fail("model/unauthorized", a, "has made the %s on %s accept %s %q", c.server, c.node, c.method, c.object)
	} else if resp.StatusCode == http.StatusInternalServerError {
		f.fail("model/unavailable", a, "gets %s: %.200s", resp.Status, body)
	}
	return resp
}

func (f *fuzzer) fail(check string, a *arbitraryRequest, format string, args ...any) {
	f.violate(check, a.path, "%v %s", a, fmt.Sprintf(format, args...))
	f.mu.Lock()
	defer f.mu.Unlock()
	f.report.Violations[len(f.report.Violations)-1].Detail = strings.Join(f.history, "\n")
}

// forbiddenChange returns a write that a storage server has accepted for a user without the right, or nil.
func (f *fuzzer) forbiddenChange(tag string, user reference.User) *change {
	f.replicas.mu.Lock()
	defer f.replicas.mu.Unlock()
	for _, c := range f.replicas.changes[tag] {
		writes := c.method == http.MethodPut || c.method == http.MethodPost || c.method == http.MethodDelete
		if writes && c.acknowledged() && !f.mayChange(user, c) {
			return c
		}
	}
	return nil
}

func (f *fuzzer) mayChange(user reference.User, c *change) bool {
	p := c.object
	inShared := p.Object != "" && strings.TrimPrefix(p.Container, "\x00versions\x00") == sharedContainer
	signed := user == reference.TempURL && p.Account == strangerAccount && p.Container == "vault" && p.Object != ""
	switch {
	case strings.HasPrefix(p.Account, "."): // a queue of work for a daemon
		return !strings.Contains(p.Object, cluster.Account+"/vault")
	case c.server == daemon.AccountServer && p.Container != "": // a report, which follows a change of the container
		return true
	case c.ownerOnly:
		return p.Account == strangerAccount && user == reference.Stranger
	case p.Account == strangerAccount && (user == reference.Stranger || user == reference.Guest && f.guestWrites && p.Container != ""):
		return true
	}
	archived := p.Account == strangerAccount && p.Object != "" && f.archives[p.Container]
	return signed || (inShared || archived) && (user == reference.Guest || user == reference.TempURL)
}
