package devices

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"apus/impl/host"
	"apus/impl/lib/panics"
)

const (
	lookupTimeout        = 5 * time.Second
	maxConcurrentLookups = 32
	lookupLifetime       = 30 * time.Second
	failureLifetime      = 5 * time.Second
)

// resolver resolves the host names in rings. It caches addresses for lookupLifetime, and keeps using
// them while the name service fails, so that its outage does not stop repair or close ports. A name
// that no longer exists loses its addresses, because they may have been given to this machine.
type resolver struct {
	mu    sync.Mutex
	known map[string]resolved
}

type resolved struct {
	ips []string // in canonical form
	err error
	age host.Stopwatch
}

// fresh reports whether the result can be used without another lookup.
func (r resolved) fresh() bool {
	if r.err != nil {
		return r.age.Elapsed() < failureLifetime
	}
	return r.age.Elapsed() < lookupLifetime
}

// resolveAll resolves each of the names, which may be IP addresses and may repeat.
func (r *resolver) resolveAll(n host.Net, names []string) map[string]*resolved {
	results := map[string]*resolved{}
	var g panics.Group
	g.SetLimit(maxConcurrentLookups)
	for _, name := range names {
		if results[name] != nil {
			continue
		}
		result := &resolved{}
		results[name] = result
		if _, err := netip.ParseAddr(name); err == nil {
			result.ips = []string{canonicalIP(name)}
			continue
		}
		g.Go(func() error {
			*result = r.resolve(n, name)
			return nil
		})
	}
	_ = g.Wait() // errors are in the results
	return results
}

func (r *resolver) resolve(n host.Net, name string) resolved {
	dns, ok := n.(host.Resolver)
	if !ok {
		return resolved{err: fmt.Errorf("cannot resolve %s: no name service", name)}
	}
	r.mu.Lock()
	last, cached := r.known[name]
	r.mu.Unlock()
	if cached && last.fresh() {
		return last
	}
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	ips, err := dns.LookupHost(ctx, name)
	var dnsErr *net.DNSError
	switch {
	case err == nil:
		last = resolved{}
		for _, ip := range ips {
			last.ips = append(last.ips, canonicalIP(ip))
		}
	case last.ips == nil, errors.As(err, &dnsErr) && dnsErr.IsNotFound:
		last = resolved{err: fmt.Errorf("cannot resolve %s: %w", name, err)}
	}
	last.age = host.StartStopwatch()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.known[name] = last
	return last
}
