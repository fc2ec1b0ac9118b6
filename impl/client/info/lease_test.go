package info

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/policy"
	"apus/impl/swift"
	"apus/impl/web"
)

// grant leases new settings that have just been read.
func grant(l *leases, key string) *ContainerInfo {
	c := &ContainerInfo{}
	l.set(key, &leased{info: c, age: host.StartStopwatch()})
	return c
}

// waitingGet calls get in the background, and checks that it waits.
func waitingGet(ctx context.Context, t *testing.T, l *leases) <-chan *ContainerInfo {
	got := make(chan *ContainerInfo, 1)
	go func() {
		c, _ := l.get(ctx, "c")
		got <- c
	}()
	synctest.Wait()
	require.Empty(t, got, "the caller does not wait")
	return got
}

// startRenewal checks that the caller has to look up the settings.
func startRenewal(t *testing.T, l *leases) (done func()) {
	t.Helper()
	c, done := l.get(t.Context(), "c")
	require.Nil(t, c)
	return done
}

func TestOneCallerRenewsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l leases
		startRenewal(t, &l)()
		old := grant(&l, "c")
		time.Sleep(lease / 2)
		c, _ := l.get(t.Context(), "c")
		require.Same(t, old, c)

		time.Sleep(time.Nanosecond)
		done, began := startRenewal(t, &l), host.StartStopwatch()
		time.Sleep(lease/2 - 1)
		c, _ = l.get(t.Context(), "c")
		require.Same(t, old, c, "the others use the lease to its end")

		time.Sleep(time.Nanosecond)
		got := waitingGet(t.Context(), t, &l)
		// The lookup began less than a lease before the waiting caller arrived, however long it takes.
		time.Sleep(time.Minute)
		renewed := &ContainerInfo{}
		l.set("c", &leased{info: renewed, age: began})
		defer startRenewal(t, &l)() // a later caller must not use the result
		done()
		require.Same(t, renewed, <-got)
	})
}

func TestFailedRenewalEndsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l leases
		grant(&l, "c")
		time.Sleep(lease + 1)
		done := startRenewal(t, &l)
		ctx, cancel := context.WithCancel(t.Context())
		canceled, first, second := waitingGet(ctx, t, &l), waitingGet(t.Context(), t, &l), waitingGet(t.Context(), t, &l)
		cancel()
		require.Nil(t, <-canceled)
		done()
		require.Nil(t, <-first)
		require.Nil(t, <-second)
	})
}

func TestStalledRenewalIsTakenOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l leases
		grant(&l, "c")
		time.Sleep(lease)
		stalled := startRenewal(t, &l)
		time.Sleep(lease + 1)
		done := startRenewal(t, &l)
		got := waitingGet(t.Context(), t, &l)
		renewed := grant(&l, "c")
		done()
		require.Same(t, renewed, <-got)
		stalled()
		c, _ := l.get(t.Context(), "c")
		require.Same(t, renewed, c, "the failure of the stalled lookup does not end the new lease")
	})
}

func TestLookupThatBeganLastWins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l leases
		slow := &leased{info: &ContainerInfo{}, age: host.StartStopwatch()}
		time.Sleep(time.Millisecond)
		want := grant(&l, "c")
		l.set("c", slow)
		c, _ := l.get(t.Context(), "c")
		require.Same(t, want, c)
	})
}

func TestExpiredLeasesAreSwept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l leases
		grant(&l, "expired")
		time.Sleep(time.Second)
		grant(&l, "valid")
		time.Sleep(time.Millisecond)
		grant(&l, "new")
		require.Len(t, l.entries, 2)
		require.NotContains(t, l.entries, "expired")
	})
}

// After LeaseExpiry a proxy sees a change of a strong container, whatever the shared cache holds.
func TestContainerSettingsAreLeased(t *testing.T) {
	policies, err := policy.NewSet([]policy.Policy{{Name: "gold", Default: true}, {Index: 1, Name: "strong", Strong: true}})
	require.NoError(t, err)
	for name, c := range map[string]struct {
		index   string
		latency time.Duration // of the first lookup, after it has read the settings
		want    string
	}{
		"eventual":              {"0", 0, "old"},
		"strong":                {"1", 0, "new"},
		"strong, slow response": {"1", LeaseExpiry, "new"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := http.Header{swift.BackendStoragePolicyIndex: {c.index}, "X-Container-Read": {"old"}}
				b := &backend{status: map[string]int{"/v1/a": 204, "/v1/a/c": 204}, header: map[string]http.Header{"/v1/a/c": h}}
				common, cache := &Common{Policies: policies}, newCache()
				readACL := func(latency time.Duration) string {
					req := client(cache)
					cacheOf(req).common = common
					return Container(t.Context(), web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
						defer time.Sleep(latency)
						return b.Serve(ctx, req)
					}), req, "a", "c").ReadACL
				}
				require.Equal(t, "old", readACL(c.latency))
				h.Set("X-Container-Read", "new")
				if c.latency == 0 {
					require.Equal(t, "old", readACL(0), "the servers are not asked again")
					time.Sleep(LeaseExpiry)
				}
				require.Equal(t, c.want, readACL(0))
			})
		})
	}
}

func TestCachedMissingAccountHidesNoStrongContainer(t *testing.T) {
	policies, err := policy.NewSet([]policy.Policy{{Name: "strong", Default: true, Strong: true}})
	require.NoError(t, err)
	b, cache := &backend{status: map[string]int{"/v1/a": 404, "/v1/a/c": 404}}, newCache()
	exists := func() bool {
		req := client(cache)
		cacheOf(req).common = &Common{Policies: policies}
		return Container(t.Context(), b, req, "a", "c").OK()
	}
	require.False(t, exists())
	b.status["/v1/a"], b.status["/v1/a/c"] = 204, 204
	require.True(t, exists())
}

func TestStaleInfoHidesNoStrongContainer(t *testing.T) {
	policies, err := policy.NewSet([]policy.Policy{{Name: "gold", Default: true}, {Index: 1, Name: "strong", Strong: true}})
	require.NoError(t, err)
	b := &backend{status: map[string]int{"/v1/a": 404, "/v1/a/c": 503}, header: map[string]http.Header{}}
	cache := newCache()
	lookUp := func() *ContainerInfo {
		req := client(cache)
		cacheOf(req).common = &Common{Policies: policies}
		return Container(t.Context(), b, req, "a", "c")
	}
	require.Equal(t, 503, lookUp().Status, "the account is missing, but the container may exist")

	b.status["/v1/a"], b.status["/v1/a/c"] = 204, 204
	b.header["/v1/a/c"] = http.Header{Unconfirmed: {"true"}}
	require.Equal(t, 0, lookUp().PolicyIndex)
	b.header["/v1/a/c"] = http.Header{swift.BackendStoragePolicyIndex: {"1"}}
	require.Equal(t, 1, lookUp().PolicyIndex, "only a minority has shown the cached policy")
}
