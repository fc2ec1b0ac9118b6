package authtoken

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	api "apus/impl/client/keystone"
	"apus/impl/host"
	"apus/impl/middleware/filtertest"
	"apus/sim/keystone"
)

func TestConcurrentRequestsShareOneValidation(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		proxy, token := f.proxy(""), f.token()
		f.SetFault(keystone.Fault{Delay: time.Second})
		var requests sync.WaitGroup
		first, disconnect := context.WithCancel(t.Context())
		requests.Go(func() { proxy.Serve(first, filtertest.Request("GET", "/v1/a", "X-Auth-Token", token)).Discard() })
		synctest.Wait()
		var ok atomic.Int32
		for range 1000 {
			requests.Go(func() {
				if get(proxy, token).Status == http.StatusOK {
					ok.Add(1)
				}
			})
		}
		synctest.Wait()
		disconnect()
		requests.Wait()
		require.EqualValues(t, 1000, ok.Load())
		require.Equal(t, keystone.Counts{Total: 2, Logins: 1, Validations: 1, MaxConcurrent: 1}, f.Counts())
	})
}

func TestFloodOfInvalidTokens(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		proxy, token := f.proxy(""), f.token()
		get(proxy, token)
		f.SetFault(keystone.Fault{Delay: 100 * time.Millisecond})
		var requests sync.WaitGroup
		var refused, shed atomic.Int32
		for i := range maxPending + 100 {
			requests.Go(func() {
				switch get(proxy, fmt.Sprint("invalid", i)).Status {
				case http.StatusUnauthorized:
					refused.Add(1)
				case http.StatusServiceUnavailable:
					shed.Add(1)
				}
			})
		}
		synctest.Wait()
		require.EqualValues(t, 100, shed.Load(), "the excess is refused at once")
		require.Equal(t, http.StatusOK, get(proxy, token).Status)
		requests.Wait()
		require.EqualValues(t, maxPending, refused.Load())
		require.Equal(t, api.MaxConnections, f.Counts().MaxConcurrent)
		require.Equal(t, http.StatusOK, get(proxy, f.token()).Status)
	})
}

// lastSuccess requests once a second, and returns the time from start to the last 200.
func lastSuccess(start time.Time, request func() int) (last time.Duration) {
	for request() == http.StatusOK {
		last = time.Since(start)
		time.Sleep(time.Second)
	}
	return last
}

func TestExpiryAndRevocation(t *testing.T) {
	for _, c := range []struct {
		name, options   string
		lifetime, delay time.Duration
		revoke          bool
		limit           time.Duration
	}{
		{name: "expiry", lifetime: 20 * time.Second, limit: 20 * time.Second},
		{name: "revocation", lifetime: time.Hour, revoke: true, limit: 300 * time.Second},
		{name: "revocation during a slow response", options: "token_cache_time = 30", lifetime: time.Hour, delay: 4 * time.Second, revoke: true, limit: 30 * time.Second},
		{name: "caching disabled", options: "token_cache_time = -1", lifetime: time.Hour, revoke: true},
		{name: "zero cache time", options: "token_cache_time = 0", lifetime: time.Hour, revoke: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			run(t, func(t *testing.T, f *fixture) {
				proxy := f.proxy(c.options)
				get(proxy, f.token()) // logs in
				token, start := f.IssueToken(f.alice, c.lifetime), time.Now()
				f.SetFault(keystone.Fault{Delay: c.delay})
				require.Equal(t, http.StatusOK, get(proxy, token).Status)
				if c.revoke {
					f.Revoke(token)
				}
				last := lastSuccess(start, func() int { return get(proxy, token).Status })
				require.LessOrEqual(t, last, c.limit)
				require.Greater(t, last, c.limit-2*time.Second)
				require.LessOrEqual(t, f.Counts().Validations, 3)
				require.Equal(t, http.StatusUnauthorized, get(proxy, token).Status)
			})
		})
	}
}

func TestRefusalsAreCachedBriefly(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		proxy, token := f.proxy(""), f.token()
		get(proxy, f.token())
		f.SetFault(keystone.Fault{Status: http.StatusNotFound})
		require.Equal(t, http.StatusUnauthorized, get(proxy, token).Status)
		f.SetFault(keystone.Fault{})
		require.Equal(t, http.StatusUnauthorized, get(proxy, token).Status)
		time.Sleep(invalidTime)
		require.Equal(t, http.StatusOK, get(proxy, token).Status)
	})
}

func TestLocalCacheIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := &entry{size: 1000 - itemOverhead - 4}
		c := newLocalCache(10_000)
		put := func(i int) { c.put(fmt.Sprintf("%04d", i), e, host.StartStopwatch(), time.Minute) }
		has := func(i int) bool { _, ok := c.get(fmt.Sprintf("%04d", i)); return ok }
		for i := range 1000 {
			put(i)
		}
		require.Len(t, c.mu.items, 10)
		require.Equal(t, []bool{false, true, true}, []bool{has(989), has(990), has(999)})
		put(990)
		require.True(t, has(990), "evicting a replaced item keeps its replacement")
		time.Sleep(time.Minute)
		require.False(t, has(999))
		put(0)
		require.Equal(t, []int{1, 1, 1000}, []int{len(c.mu.items), len(c.mu.queue), c.mu.bytes})
	})
}
