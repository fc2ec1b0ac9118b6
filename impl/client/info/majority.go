package info

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"apus/impl/config"
	"apus/impl/web"
)

const (
	// MajorityHeader is the header that RequireMajority sets in addition to X-Newest.
	MajorityHeader = "X-Backend-Heard-Most"
	// StableRowsHeader is the header that RequireStableRows adds to those of RequireMajority.
	StableRowsHeader = "X-Backend-Stable-Rows"
	// Unconfirmed marks the response to an account or container HEAD that no majority of the primaries
	// supports.
	Unconfirmed = "X-Backend-Unconfirmed"
	// HalfResponded marks an unconfirmed response from exactly half of the primaries, as with two replicas
	// of which one is down. It reflects every write that a majority has.
	HalfResponded = "X-Backend-Half-Responded"
	// HalfMayLack marks the response to an account or container read, with an even number of replicas, unless a
	// majority of the primaries have the database. A later read from half of them could miss it.
	HalfMayLack = "X-Backend-Half-May-Lack"
	// Incomplete marks the response to a majority read of an object that some primary has not contributed
	// to. That node may have a write that was never acknowledged, or the last copy of an object.
	Incomplete = "X-Backend-Incomplete-Read"
)

// RequireMajority makes a GET or HEAD a majority read: the response reflects every write that a majority
// of the primary nodes has acknowledged, or it is 503. A decision to delete, overwrite, restore or grant
// must rest on such a read, since any one replica may be stale. Object and byte counts are still those
// of one replica, and an account listing is 503 whenever its replicas differ.
func RequireMajority(r *web.Request) {
	r.Header.Set("X-Newest", "true")
	r.Header.Set(MajorityHeader, "true")
}

// RequiresMajority reports whether RequireMajority was called on r.
func RequiresMajority(r *web.Request) bool { return config.Truth(r.Header.Get(MajorityHeader)) }

// RequireStableRows makes a container listing a majority read whose rows every later majority read also
// finds: the proxy writes back those that only a minority of the replicas has, or responds with 503.
// Rows on Python Swift's container servers are listed but not written back.
func RequireStableRows(r *web.Request) {
	RequireMajority(r)
	r.Header.Set(StableRowsHeader, "true")
}

// RequiresStableRows reports whether RequireStableRows was called on r.
func RequiresStableRows(r *web.Request) bool { return config.Truth(r.Header.Get(StableRowsHeader)) }

// InheritMajority makes sub a majority read if r is one.
func InheritMajority(sub, r *web.Request) {
	if RequiresMajority(r) {
		RequireMajority(sub)
	}
}

// ConfirmedContainer is like Container, but never returns unconfirmed info. If no majority responds, the
// status is 503.
func ConfirmedContainer(ctx context.Context, next web.Handler, req *web.Request, account, container string) *ContainerInfo {
	c := Container(ctx, next, req, account, container)
	if c.Unconfirmed {
		c = headContainer(ctx, next, req, account, container, cacheSkipped, true)
	}
	if c.Unconfirmed {
		return &ContainerInfo{Status: http.StatusServiceUnavailable}
	}
	return c
}

// RefreshContainer is like Container, but bypasses the caches.
func RefreshContainer(ctx context.Context, next web.Handler, req *web.Request, account, container string) *ContainerInfo {
	return headContainer(ctx, next, req, account, container, cacheSkipped, false)
}

// CurrentContainer is like ConfirmedContainer, but bypasses the caches.
func CurrentContainer(ctx context.Context, next web.Handler, req *web.Request, account, container string) *ContainerInfo {
	return headContainer(ctx, next, req, account, container, cacheSkipped, true)
}

// SameSettings reports whether the header of a successful response agrees with c in all but the counts.
func (c *ContainerInfo) SameSettings(h http.Header) bool {
	o := containerOf(http.StatusOK, h)
	return c.OK() && c.ReadACL == o.ReadACL && c.WriteACL == o.WriteACL && c.SyncTo == o.SyncTo && c.SyncKey == o.SyncKey &&
		c.PolicyIndex == o.PolicyIndex && c.ShardingState == o.ShardingState && maps.Equal(c.Meta, o.Meta) && maps.Equal(c.Sysmeta, o.Sysmeta)
}

// Digest returns a digest of the storage policy, the ACLs, and the sysmeta whose keys begin with one of the prefixes.
func (c *ContainerInfo) Digest(prefixes []string) string {
	h := sha256.New()
	fmt.Fprintf(h, "%t %d %q %q", c.OK(), c.PolicyIndex, c.ReadACL, c.WriteACL)
	for _, key := range slices.Sorted(maps.Keys(c.Sysmeta)) {
		if slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) }) {
			fmt.Fprintf(h, " %q %q", key, c.Sysmeta[key])
		}
	}
	return hex.EncodeToString(h.Sum(nil))
}

// ConfirmedAccount is like Account, but never returns unconfirmed info. If no majority responds, the
// status is 503.
func ConfirmedAccount(ctx context.Context, next web.Handler, req *web.Request, account string) *AccountInfo {
	a := Account(ctx, next, req, account)
	if a.Unconfirmed {
		a = headAccount(ctx, next, req, account, cacheSkipped, true)
	}
	if a.Unconfirmed {
		return &AccountInfo{Status: http.StatusServiceUnavailable}
	}
	return a
}

// confirmedInCache reports whether the shared cache has an entry that came from a majority.
func confirmedInCache(ctx context.Context, req *web.Request, key string) bool {
	if req.Meta.Cache == nil {
		return false
	}
	var f struct {
		Majority bool `json:"majority"`
	}
	entry, _ := req.Meta.Cache.Get(ctx, key)
	return json.Unmarshal(entry, &f) == nil && f.Majority
}
