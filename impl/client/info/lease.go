package info

import (
	"context"
	"sync"
	"time"

	"apus/impl/host"
	"apus/impl/perturb"
	"apus/impl/web"
)

// A proxy uses the settings of a strongly consistent container for a lease, counted from before it read
// them. A change is acknowledged only after all leases on the old settings have expired. That depends on
// the rates of the proxies' clocks, but not on their readings.
const (
	lease = 100 * time.Millisecond
	// LeaseExpiry is how long a change waits.
	LeaseExpiry = lease + lease/10
)

// leases holds the settings of recently used strong containers, by cache key.
type leases struct {
	mu      sync.Mutex
	entries map[string]*leased
	swept   host.Stopwatch
}

type leased struct {
	info *ContainerInfo
	age  host.Stopwatch
	// renewal is closed when the lookup that is to renew the lease, and that has begun at renewing, has ended.
	renewal  chan struct{}
	renewing host.Stopwatch
}

// get returns leased settings. Otherwise the caller must look them up and then call done. After half of a
// lease one caller renews it, and once it has expired the others wait for that caller.
func (l *leases) get(ctx context.Context, key string) (c *ContainerInfo, done func()) {
	for arrival := host.StartStopwatch(); ; {
		l.mu.Lock()
		e := l.entries[key]
		if e == nil || perturb.InfoLeaseLost.Taken() {
			l.mu.Unlock()
			return nil, func() {}
		}
		age, renewal := e.age.Elapsed()-arrival.Elapsed(), e.renewal
		if age > lease/2 && (renewal == nil || e.renewing.Elapsed() > lease) {
			mine := make(chan struct{})
			e.renewal, e.renewing = mine, host.StartStopwatch()
			l.mu.Unlock()
			return nil, func() { l.end(key, e, mine) }
		}
		if l.mu.Unlock(); age <= lease {
			return e.info, nil
		}
		select {
		case <-renewal:
		case <-ctx.Done():
			return nil, func() {}
		}
	}
}

// end wakes the callers that wait for a renewal. If that has failed, they make their own lookups.
func (l *leases) end(key string, old *leased, renewal chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.entries[key] == old {
		delete(l.entries, key)
	}
	close(renewal)
}

func (l *leases) set(key string, e *leased) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.entries == nil || l.swept.Elapsed() > time.Second {
		old := l.entries
		l.entries, l.swept = map[string]*leased{}, host.StartStopwatch()
		for key, e := range old {
			if e.age.Elapsed() <= lease {
				l.entries[key] = e
			}
		}
	}
	if have := l.entries[key]; have == nil || have.age.Elapsed() >= e.age.Elapsed() {
		l.entries[key] = e
	}
}

// strongCommon returns the proxy's state if the cluster has a strong policy, and otherwise nil.
func strongCommon(req *web.Request) *Common {
	if c := cacheOf(req).common; c != nil && c.Policies.HasStrong() {
		return c
	}
	return nil
}

// Strong reports whether a container is in a strongly consistent policy.
func Strong(req *web.Request, c *ContainerInfo) bool {
	common := strongCommon(req)
	return common != nil && c.OK() && common.Policies.IsStrong(c.PolicyIndex)
}

// RefreshAccount is like Account, but bypasses the caches.
func RefreshAccount(ctx context.Context, next web.Handler, req *web.Request, account string) *AccountInfo {
	return headAccount(ctx, next, req, account, cacheSkipped, false)
}
