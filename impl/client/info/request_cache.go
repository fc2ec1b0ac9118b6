package info

import (
	"context"
	"sync"
	"time"

	"apus/impl/swift"
	"apus/impl/web"
)

// requestCache holds the info looked up for one client request. It is shared with the
// sub-requests, which may run concurrently.
type requestCache struct {
	common     *Common // nil if Begin was not called
	accounts   memo[*AccountInfo]
	containers memo[*ContainerInfo]
	namespaces memo[Namespaces]
	// prefetched holds account entries fetched from the shared cache together with container
	// entries. A nil value records a miss.
	prefetched memo[[]byte]
	renewed    memo[renewal]
	// first holds the first info of each existing container whose entry has been replaced or dropped since.
	first memo[*ContainerInfo]
}

type renewal struct {
	info *ContainerInfo
	at   time.Time
}

// Renewed is like Container, but looks the container up as a new request would, at most once in maxAge. It does
// not change what Container returns for the request, because the new lookup may fail or reach a stale replica.
func Renewed(ctx context.Context, next web.Handler, req *web.Request, p swift.Path, now time.Time, maxAge time.Duration) *ContainerInfo {
	k, key := cacheOf(req), containerKey(p.Account, p.Container)
	if last, ok := k.renewed.get(key); ok && now.Sub(last.at) < maxAge {
		return last.info
	}
	have := Latest(ctx, next, req, p)
	k.renewed.set(key, renewal{have, now})
	return have
}

// Latest looks a container up as a new request would, without changing what Container returns for this one. In a strong
// policy the result includes every change that has been acknowledged.
func Latest(ctx context.Context, next web.Handler, req *web.Request, p swift.Path) *ContainerInfo {
	k := cacheOf(req)
	m, own, fresh := req.Meta, *req, &requestCache{common: k.common}
	if account, ok := k.accounts.get(accountKey(p.Account)); ok {
		fresh.accounts.set(accountKey(p.Account), account)
	}
	own.Meta = &web.Meta{TxnID: m.TxnID, Log: m.Log, Start: m.Start, Events: m.Events, Cache: m.Cache, Info: fresh, AwaitSlowNodes: m.AwaitSlowNodes}
	have := Container(ctx, next, &own, p.Account, p.Container)
	m.Failures.Add(own.Meta.Failures.Load())
	return have
}

// Superseded returns the first info that the request has had of an existing container, or nil unless it has been looked up
// again. Filters may have checked the request against that.
func Superseded(req *web.Request, p swift.Path) *ContainerInfo {
	c, _ := cacheOf(req).first.get(containerKey(p.Account, p.Container))
	return c
}

// supersede precedes a change to the entry of a container.
func (k *requestCache) supersede(key string) {
	if c, ok := k.containers.get(key); ok && c.OK() {
		if _, ok := k.first.get(key); !ok {
			k.first.set(key, c)
		}
	}
}

// Forget makes the request look up accounts and containers again. A request that consists of many writes calls it before
// each, so that it observes changes of ACLs and versioning as soon as a new request would.
func Forget(req *web.Request) {
	k := cacheOf(req)
	k.accounts.clear()
	k.containers.clear()
	k.first.clear()
	k.namespaces.clear()
	k.prefetched.clear()
}

// cacheOf returns the request's cache, creating it if necessary.
func cacheOf(req *web.Request) *requestCache {
	m := req.Meta
	m.Mu.Lock()
	defer m.Mu.Unlock()
	k, ok := m.Info.(*requestCache)
	if !ok {
		k = &requestCache{}
		m.Info = k
	}
	return k
}

// memo is a concurrency-safe map keyed like the shared cache.
type memo[T any] struct {
	mu     sync.Mutex
	values map[string]T
}

func (m *memo[T]) get(key string) (T, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	v, ok := m.values[key]
	return v, ok
}

func (m *memo[T]) set(key string, v T) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.values == nil {
		m.values = map[string]T{}
	}
	m.values[key] = v
}

func (m *memo[T]) drop(key string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.values, key)
}

func (m *memo[T]) clear() {
	m.mu.Lock()
	defer m.mu.Unlock()
	clear(m.values)
}
