// Package info looks up account and container info for the proxy and its filters: whether the
// account or container exists, who may access it, and where its objects are stored.
//
// Info comes from the request's own cache (web.Meta.Info), from the shared cache
// (web.Meta.Cache), or from a HEAD sent down the pipeline. The shared cache uses Swift's keys
// and values: "account/<a>" and "container/<a>/<c>", holding JSON objects. An entry lives for
// the time that the proxy specifies, or a tenth of that if the account or container does not
// exist. A failed lookup is not cached and evicts nothing. A configurable fraction of lookups
// bypasses the shared cache.
//
// The proxy merges a HEAD from a majority of the primaries. Info that no majority supports is
// flagged as unconfirmed, and never replaces a confirmed entry; see ConfirmedContainer.
package info

import (
	"context"
	"net/http"
	"strconv"
	"strings"
	"time"

	"apus/impl/host"
	"apus/impl/policy"
	"apus/impl/swift"
	"apus/impl/web"
)

// AccountInfo holds the cached properties of an account.
type AccountInfo struct {
	Status                             int // of the HEAD; 0 if invalid
	ContainerCount, ObjectCount, Bytes int64
	// Exists is also false for an account that is only shown as empty because a write would
	// auto-create it.
	Exists        bool
	Policies      map[int]Usage     // by the index of the storage policy
	Meta, Sysmeta map[string]string // lower case, without prefix
	Unconfirmed   bool              // not known to be from a majority of the primaries
}

// Usage is an account's usage of one storage policy.
type Usage struct {
	Containers int64 `json:"container_count"`
	Objects    int64 `json:"object_count"`
	Bytes      int64 `json:"bytes"`
}

// ContainerInfo holds the cached properties of a container.
type ContainerInfo struct {
	Status                             int // of the HEAD; 0 if the account does not exist
	ReadACL, WriteACL, SyncTo, SyncKey string
	Versions                           string // X-Versions-Location
	ObjectCount, Bytes                 int64
	PolicyIndex                        int
	ShardingState                      string
	PutTimestamp                       swift.Timestamp   // of the creation, or of a later PUT or POST
	DeleteTimestamp                    swift.Timestamp   // of the last container with this name; zero if there was none
	Meta, Sysmeta                      map[string]string // lower case, without prefix
	Unconfirmed                        bool              // not known to be from a majority of the primaries
	Degraded                           bool              // unconfirmed although this or another apus proxy tried
}

// OK reports whether the container exists.
func (c *ContainerInfo) OK() bool { return c.Status/100 == 2 }

// LastDeletion returns DeleteTimestamp, or zero if that deletion has been canceled.
func (c *ContainerInfo) LastDeletion() swift.Timestamp {
	if c.PutTimestamp.Ticks() == c.DeleteTimestamp.Ticks() {
		return swift.Timestamp{}
	}
	return c.DeleteTimestamp
}

// CORS holds a container's CORS settings.
type CORS struct{ AllowOrigin, ExposeHeaders, MaxAge string }

// CORS returns the CORS settings in the container's metadata.
func (c *ContainerInfo) CORS() CORS {
	return CORS{
		AllowOrigin:   c.Meta["access-control-allow-origin"],
		ExposeHeaders: c.Meta["access-control-expose-headers"],
		MaxAge:        c.Meta["access-control-max-age"],
	}
}

// VersionsContainer returns the container that holds the versions of this container's objects,
// or "" if there never was one.
func (c *ContainerInfo) VersionsContainer() string {
	name, _, _ := strings.Cut(swift.Unquote(c.Sysmeta["versions-container"]), "/")
	return name
}

// HasArchive reports whether the container has legacy versioning.
func (c *ContainerInfo) HasArchive() bool {
	return c.Sysmeta["versions-location"] != "" || c.Versions != ""
}

// OK reports whether the account exists or would be auto-created by a write.
func (a *AccountInfo) OK() bool { return a.Status/100 == 2 }

// Response headers in which the proxy specifies the cache TTL, in seconds.
const (
	RecheckAccount   = "X-Backend-Recheck-Account-Existence"
	RecheckContainer = "X-Backend-Recheck-Container-Existence"
	// FakeListing marks the response for an account that a write would auto-create.
	FakeListing = "X-Backend-Fake-Account-Listing"
)

// ContainerSource is the Source of the HEAD that Container sends.
const ContainerSource = "GET_CONTAINER_INFO"

const accountSource = "GET_ACCOUNT_INFO"

// IsLookup reports whether this package made req to get account or container information.
func IsLookup(req *web.Request) bool {
	return req.Source == accountSource || req.Source == ContainerSource
}

// DefaultRecheck is the cache TTL if the response specifies none.
const DefaultRecheck = 60 * time.Second

// AutoCreatePrefix is the name prefix of internal accounts, which need not exist.
const AutoCreatePrefix = "."

// IsInternal reports whether req is a filter's own, pre-authorized sub-request to an internal account.
func IsInternal(req *web.Request) bool {
	if req.Source == "" || !req.AuthorizeOverride || req.Authorize != nil {
		return false
	}
	_, path, _ := req.Swift()
	return strings.HasPrefix(path.Account, AutoCreatePrefix)
}

func accountKey(account string) string { return "account/" + account }

func containerKey(account, container string) string { return "container/" + account + "/" + container }

// Account returns the info of an account, sending a HEAD to next if it is not cached. The
// result is shared: do not modify.
func Account(ctx context.Context, next web.Handler, req *web.Request, account string) *AccountInfo {
	key := accountKey(account)
	if a, ok := cacheOf(req).accounts.get(key); ok {
		countLookup(req, "account", "infocache.hit")
		return a
	}
	v, state := cachedAccount(ctx, req, key)
	if v != nil {
		if a := decoded(req, key, v, decodeAccount); a != nil {
			countLookup(req, "account", "cache.hit")
			cacheOf(req).accounts.set(key, a)
			return a
		}
	}
	return headAccount(ctx, next, req, account, state, false)
}

// headAccount requests the info of an account. state is the outcome of the cache lookup, for metrics.
func headAccount(ctx context.Context, next web.Handler, req *web.Request, account, state string, majority bool) *AccountInfo {
	sub := subrequest(req, swift.Path{Account: account}, accountSource, majority)
	before, _ := cacheOf(req).accounts.get(accountKey(account))
	resp := next.Serve(ctx, sub)
	resp.Discard()
	countLookup(req, "account", "cache."+state+"."+strconv.Itoa(resp.Status))
	if a, _ := cacheOf(req).accounts.get(accountKey(account)); a != nil && a != before {
		return a // the proxy has already cached it
	}
	return SetAccount(ctx, req, account, resp.Status, resp.Header, nil)
}

// Container returns the info of a container, sending a HEAD to next if it is not cached. The
// result is shared: do not modify.
func Container(ctx context.Context, next web.Handler, req *web.Request, account, container string) *ContainerInfo {
	key := containerKey(account, container)
	if c, ok := cacheOf(req).containers.get(key); ok {
		countLookup(req, "container", "infocache.hit")
		return c
	}
	common := strongCommon(req)
	if common != nil {
		c, done := common.leases.get(ctx, key)
		if c != nil {
			countLookup(req, "container", "lease.hit")
			cacheOf(req).containers.set(key, c)
			return c
		}
		defer done()
	}
	v, state := cachedContainer(ctx, req, key, accountKey(account))
	if v != nil { // a container that was missing, or that only a minority has shown, may have been created in a strong policy
		if c := decoded(req, key, v, decodeContainer); c != nil && (common == nil || c.OK() && !c.Unconfirmed && !Strong(req, c)) {
			countLookup(req, "container", "cache.hit")
			cacheOf(req).containers.set(key, c)
			return c
		}
	}
	if !strings.HasPrefix(account, AutoCreatePrefix) {
		a := Account(ctx, next, req, account)
		if common != nil && a.Status < 500 && !a.OK() { // it may have been created since, with a strong container
			a = RefreshAccount(ctx, next, req, account)
		}
		switch {
		case a.Status >= 500:
			return &ContainerInfo{Status: a.Status}
		case common != nil && a.Status == http.StatusNotFound: // the account servers may be stale
			if c := headContainer(ctx, next, req, account, container, state, false); c.Status != http.StatusNotFound {
				return c
			}
			fallthrough
		case !a.OK():
			return &ContainerInfo{Unconfirmed: a.Unconfirmed}
		}
	}
	return headContainer(ctx, next, req, account, container, state, false)
}

// headContainer requests the info of a container. state is the outcome of the cache lookup, for metrics.
func headContainer(ctx context.Context, next web.Handler, req *web.Request, account, container, state string, majority bool) *ContainerInfo {
	key := containerKey(account, container)
	sub := subrequest(req, swift.Path{Account: account, Container: container}, ContainerSource, majority)
	before, _ := cacheOf(req).containers.get(key)
	age := host.StartStopwatch()
	resp := next.Serve(ctx, sub)
	resp.Discard()
	countLookup(req, "container", "cache."+state+"."+strconv.Itoa(resp.Status))
	if common := strongCommon(req); common != nil {
		if c := containerOf(resp.Status, resp.Header); Strong(req, c) {
			common.leases.set(key, &leased{info: c, age: age})
		}
	}
	if c, _ := cacheOf(req).containers.get(key); c != nil && c != before {
		return c // the proxy has already cached it
	}
	return SetContainer(ctx, req, account, container, resp.Status, resp.Header)
}

// countLookup increments the metric for the source of a lookup's result: the request's cache,
// the shared cache, or the servers (with the cache outcome and response status).
func countLookup(req *web.Request, server, source string) {
	if events := req.Meta.Events; events != nil && events.Count != nil { // the name costs an allocation
		events.Tick("", server+".info."+source)
	}
}

func subrequest(req *web.Request, p swift.Path, source string, majority bool) *web.Request {
	sub := req.PreAuthorized(http.MethodHead, "", source)
	sub.SetSwift("v1", p)
	// The result is cached under p. An auth filter that takes every occurrence of the access key for
	// a placeholder would redirect the lookup to the signer's account.
	if proof := sub.Proof; proof != nil && proof.AccessKey == p.Account && proof.Account != p.Account {
		sub.Proof = nil
	}
	sub.Header.Set(swift.BackendAllowReservedNames, "true")
	if majority {
		RequireMajority(sub)
	}
	return sub
}

// SetAccount returns the info in an account response and caches it, unless the response is a
// failure. Usage is filled in for the given policies; if policies is nil, it is unknown.
func SetAccount(
	ctx context.Context, req *web.Request, account string, status int, h http.Header, policies *policy.Set,
) *AccountInfo {
	a := accountOf(status, h)
	a.Policies = usage(h, policies)
	if ttl, ok := lifetime(status, h.Get(RecheckAccount)); ok {
		key := accountKey(account)
		cacheOf(req).accounts.set(key, a)
		if !a.Unconfirmed || !confirmedInCache(ctx, req, key) {
			storeShared(ctx, req, key, encodeAccount(a), ttl)
		}
	}
	return a
}

// ContainerOf returns the info in a container response, without caching it.
func ContainerOf(resp *web.Response) *ContainerInfo { return containerOf(resp.Status, resp.Header) }

// SetContainer returns the info in a container response and caches it, unless the response is
// a failure.
func SetContainer(ctx context.Context, req *web.Request, account, container string, status int, h http.Header) *ContainerInfo {
	c := containerOf(status, h)
	if ttl, ok := lifetime(status, h.Get(RecheckContainer)); ok {
		key := containerKey(account, container)
		cacheOf(req).supersede(key)
		cacheOf(req).containers.set(key, c)
		if !c.Unconfirmed || !confirmedInCache(ctx, req, key) {
			storeShared(ctx, req, key, encodeContainer(c, h), ttl)
		}
	}
	return c
}

// lifetime returns the cache TTL for a response with this status, and whether to cache it at
// all.
func lifetime(status int, recheck string) (time.Duration, bool) {
	ttl := DefaultRecheck
	if n, err := strconv.Atoi(recheck); err == nil && n >= 0 {
		ttl = time.Duration(n) * time.Second
	}
	switch {
	case status == http.StatusNotFound || status == http.StatusGone:
		return ttl / 10, true
	case status/100 == 2:
		return ttl, true
	}
	return 0, false
}

// Clear removes an account or container from the caches.
func Clear(ctx context.Context, req *web.Request, p swift.Path) {
	k, key := cacheOf(req), accountKey(p.Account)
	if p.Container != "" {
		key = containerKey(p.Account, p.Container)
		k.supersede(key)
		k.containers.drop(key)
	} else {
		k.accounts.drop(key)
		k.prefetched.drop(key)
	}
	if req.Meta.Cache != nil {
		req.Meta.Cache.Delete(ctx, key)
	}
}

const (
	// staleWriteWindow is how long a response that predates a change may take to reach the
	// cache.
	staleWriteWindow = time.Second
	cacheTimeout     = 5 * time.Second // of the delayed delete
)

// Changed is like Clear, for an account or container that was just modified. A concurrent
// request may have read the old state and cache it later, so the entry is deleted again after
// a delay.
func Changed(ctx context.Context, req *web.Request, p swift.Path) {
	Clear(ctx, req, p)
	cache, key := req.Meta.Cache, accountKey(p.Account)
	if cache == nil {
		return
	}
	if p.Container != "" {
		key = containerKey(p.Account, p.Container)
	}
	time.AfterFunc(staleWriteWindow, func() {
		ctx, cancel := context.WithTimeout(context.Background(), cacheTimeout)
		defer cancel()
		cache.Delete(ctx, key)
	})
}
