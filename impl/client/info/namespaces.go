package info

import (
	"context"
	"encoding/json"
	"slices"
	"sort"
	"time"

	"apus/impl/swift"
	"apus/impl/web"
)

// Namespaces maps the object names of a sharded container to the containers that take their updates.
// It has the format of Swift's cache entry: pairs of an exclusive lower bound and "account/container",
// in ascending order. Each namespace ends at the lower bound of the next.
type Namespaces [][2]string

// Find returns the container whose namespace includes the object name.
func (n Namespaces) Find(object string) (container swift.Path, ok bool) {
	i := sort.Search(len(n), func(i int) bool { return n[i][0] >= object }) - 1
	if i < 0 {
		return swift.Path{}, false
	}
	container, err := swift.ParsePath("/" + n[i][1])
	return container, err == nil && container.IsContainer()
}

// incompleteTTL limits the caching of namespaces while the root itself has one, as it does until the
// sharder has created all shards. The sharder must move every row that the root takes after that.
const incompleteTTL = 10 * time.Second

// UpdatingNamespaces returns the namespaces of a root container from the request, from the shared
// cache, or from fetch, whose result it caches for ttl unless it is empty. The request must have a
// shared cache. The result is shared: do not modify.
func UpdatingNamespaces(ctx context.Context, req *web.Request, root swift.Path, ttl time.Duration, fetch func() Namespaces) Namespaces {
	const metric = "object.shard_updating."
	k, key := cacheOf(req), "shard-updating-v2/"+root.Account+"/"+root.Container
	if n, ok := k.namespaces.get(key); ok {
		req.Meta.Events.Tick("", metric+"infocache.hit")
		return n
	}
	state := cacheSkipped
	if k.common == nil || !withProbability(k.common.SkipNamespaces) {
		state = cacheMiss
		if entry, ok := req.Meta.Cache.Get(ctx, key); ok {
			if n := decoded(req, key, entry, decodeNamespaces); n != nil {
				req.Meta.Events.Tick("", metric+"cache.hit")
				k.namespaces.set(key, *n)
				return *n
			}
		}
	}
	req.Meta.Events.Tick("", metric+"cache."+state)
	n := fetch()
	if len(n) > 0 {
		if slices.ContainsFunc(n, func(ns [2]string) bool { return ns[1] == root.Account+"/"+root.Container }) {
			ttl = min(ttl, incompleteTTL)
		}
		k.namespaces.set(key, n)
		storeShared(ctx, req, key, n, ttl)
	}
	return n
}

func decodeNamespaces(entry []byte) *Namespaces {
	var n Namespaces
	if json.Unmarshal(entry, &n) != nil || len(n) == 0 {
		return nil
	}
	return &n
}
