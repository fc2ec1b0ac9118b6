package clustertime_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/storage/clustertime"
	"apus/impl/storage/label"
	"apus/impl/web"
	simnet "apus/sim/net"
)

const year = 365 * 24 * time.Hour

var quiet = slog.New(slog.DiscardHandler)

// machine is a storage machine whose clock can be wrong.
type machine struct {
	ip       string
	net      *simnet.Network
	skew     atomic.Int64
	requests atomic.Int64
}

func (m *machine) Now() time.Time { return time.Now().Add(time.Duration(m.skew.Load())) }

// serve starts the machine's server, and returns a function that stops it.
func (m *machine) serve(t *testing.T) (stop func()) {
	ln, err := m.net.Process("server", m.ip).Listen(m.ip + ":6200")
	require.NoError(t, err)
	handler := web.HandlerFunc(func(context.Context, *web.Request) *web.Response {
		m.requests.Add(1)
		return web.Empty(http.StatusOK)
	})
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { _ = web.NewServer(handler, web.ServerConfig{Clock: m, Log: quiet}).Serve(ctx, ln) })
	return func() { cancel(); wg.Wait() }
}

// newCluster returns machines whose servers are stopped, and a Clock on the first.
func newCluster(size int) ([]*machine, *clustertime.Clock) {
	net := simnet.New(rand.New(rand.NewPCG(1, 2)), simnet.Config{})
	var machines []*machine
	var servers []label.Peer
	for i := range size {
		m := &machine{ip: fmt.Sprint("10.0.0.", i+1), net: net}
		machines, servers = append(machines, m), append(servers, label.Peer{Addr: m.ip + ":6200", Local: i == 0})
	}
	h := &host.Host{Net: net.Process("daemon", machines[0].ip), Clock: machines[0], Log: quiet}
	return machines, clustertime.New(h, func() []label.Peer { return servers })
}

// requireLead checks by how much a clock is ahead of the true time.
func requireLead(t *testing.T, want time.Duration, c *clustertime.Clock, why string) {
	t.Helper()
	require.WithinDuration(t, time.Now().Add(want), c.Now(), 2*time.Second, why)
}

func TestMajorityLimitsTime(t *testing.T) {
	for _, tc := range []struct {
		skews []time.Duration // of the machines, of which the first asks
		want  time.Duration
	}{
		{[]time.Duration{0, 0, 0}, 0},
		{[]time.Duration{year, 0, 0}, 0},
		{[]time.Duration{year, year, 0}, year},
		{[]time.Duration{year, year, 0, 0}, 0},
		{[]time.Duration{-year, 0, 0}, -year},
		{[]time.Duration{0, -year, 0}, 0},
		{[]time.Duration{30 * time.Second, 0, 0}, 30 * time.Second},
		{[]time.Duration{year}, year},
	} {
		t.Run(fmt.Sprint(tc.skews), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				machines, clock := newCluster(len(tc.skews))
				for _, m := range machines {
					defer m.serve(t)()
				}
				requireLead(t, 0, clock, "before the clocks jump")
				for i, skew := range tc.skews {
					machines[i].skew.Store(int64(skew))
				}
				requireLead(t, tc.want, clock, "after the clocks have jumped")
			})
		})
	}
}

func TestWithoutMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		machines, clock := newCluster(3)
		require.Equal(t, 1970, clock.Now().UTC().Year(), "nothing is old before a majority has responded")

		stop := machines[1].serve(t)
		time.Sleep(10 * time.Second)
		requireLead(t, 0, clock, "two of three machines agree")
		time.Sleep(time.Hour)
		requireLead(t, 0, clock, "the clock has not jumped")
		require.EqualValues(t, 1, machines[1].requests.Load(), "a clock that is believed needs no survey")

		stop()
		machines[0].skew.Store(int64(year))
		requireLead(t, 0, clock, "a jump is not believed")
	})
}

func TestWithoutRing(t *testing.T) {
	clock := clustertime.New(&host.Host{Clock: &machine{}, Log: quiet}, func() []label.Peer { return nil })
	require.Equal(t, 1970, clock.Now().UTC().Year())
}

// Two readings of the real clock are subtracted by their monotonic parts, which hides a jump. A synctest bubble has none.
func TestNoMonotonicReading(t *testing.T) {
	_, clock := newCluster(1)
	require.NotContains(t, clock.Now().String(), "m=")
}
