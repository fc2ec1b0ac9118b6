package info

import (
	"context"
	"encoding/json"
	"sort"
	"time"

	"apus/impl/host"
	"apus/impl/swift"
	"apus/impl/web"
)

// Namespaces maps the object names of a sharded container to the containers that take their updates.
// It has the format of Swift's cache entry: pairs of an exclusive lower bound and "account/container",
// in ascending order. Each namespace ends at the lower bound of the next.
type Namespaces [][2]string

// Find returns the container whose namespace includes the object name.
func (n Namespaces) Find(object string) (container swift.Path, ok bool) {
	container, err := swift.ParsePath("/" + n.valueOf(object))
	return container, err == nil && container.IsContainer()
}

// valueOf returns the second element of the pair that includes the object name, or "".
func (n Namespaces) valueOf(object string) string {
	if i := sort.Search(len(n), func(i int) bool { return n[i][0] >= object }) - 1; i >= 0 {
		return n[i][1]
	}
	return ""
}

// UpdatingNamespaces returns the namespaces of a root container from the request, from the shared
// cache, or from fetch, whose result it caches for the time that fetch returns unless it is empty.
// Of all requests that miss the cache, one at a time calls fetch. The others wait for its result,
// and return none if that takes too long. The request must have a shared cache. The result may be
// only the part that includes the name object, and is shared: do not modify.
func UpdatingNamespaces(ctx context.Context, req *web.Request, root swift.Path, object string, fetch func() (Namespaces, time.Duration)) Namespaces {
	const metric = "object.shard_updating."
	k, key := cacheOf(req), "shard-updating-v2/"+root.Account+"/"+root.Container
	if n, ok := k.namespaces.get(key); ok {
		req.Meta.Events.Tick("", metric+"infocache.hit")
		return n
	}
	state := cacheSkipped
	if k.common == nil || !withProbability(k.common.SkipNamespaces) {
		n, mustFetch := awaitNamespaces(ctx, req, key, object)
		if n != nil {
			req.Meta.Events.Tick("", metric+"cache.hit")
			if n.isWhole() {
				k.namespaces.set(key, *n)
			}
			return *n
		}
		if state = cacheMiss; !mustFetch {
			req.Meta.Events.Tick("", metric+"cache."+state)
			return nil
		}
		defer req.Meta.Cache.Delete(context.WithoutCancel(ctx), tokenPrefix+key)
	}
	req.Meta.Events.Tick("", metric+"cache."+state)
	n, ttl := fetch()
	if len(n) > 0 {
		k.namespaces.set(key, n)
		storeNamespaces(ctx, req, key, n, ttl)
	}
	return n
}

// The request that increments a token to 1 fetches the entry. The key is Swift's.
const (
	tokenPrefix = "_cache_token/"
	tokenTTL    = 10 * time.Second // after which another request replaces a proxy that has crashed
	// A waiting request doubles its pause from the first to the last.
	firstTokenPause, lastTokenPause = 5 * time.Millisecond, 320 * time.Millisecond
)

// awaitNamespaces returns the cache entry, or mustFetch if the caller holds the token, or neither.
func awaitNamespaces(ctx context.Context, req *web.Request, key, object string) (n *Namespaces, mustFetch bool) {
	for pause := firstTokenPause; ; pause *= 2 {
		if n := loadNamespaces(ctx, req, key, object); n != nil {
			return n, false
		}
		if turn, err := req.Meta.Cache.Incr(ctx, tokenPrefix+key, 1, tokenTTL); err != nil || turn == 1 {
			return nil, true
		}
		if pause > lastTokenPause || host.Sleep(ctx, pause) != nil {
			return nil, false
		}
	}
}

func decodeNamespaces(entry []byte) *Namespaces {
	var n Namespaces
	if json.Unmarshal(entry, &n) != nil || len(n) == 0 {
		return nil
	}
	return &n
}
