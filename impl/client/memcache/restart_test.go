package memcache

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// restart closes the server's connections and forgets its values.
func (s *server) restart() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.conns {
		_ = c.Close()
	}
	s.values, s.log, s.down, s.mute = nil, nil, false, false
}

// withFullPool runs f with a client that has 16 idle connections to its only server.
func withFullPool(t *testing.T, f func(t *testing.T, c *Client, srv *server)) {
	srv := &server{}
	bubble(t, servers{"m:1": srv}, ClientConfig{Servers: []string{"m:1"}, MaxConns: 16, ErrorLimit: -1}, func(t *testing.T, c *Client) {
		for range 20 {
			require.NoError(t, c.Set(ctx, "k", []byte("1"), 0))
		}
		require.Len(t, srv.conns, 16)
		f(t, c, srv)
	})
}

func TestRestartFailsNoRepeatableOperation(t *testing.T) {
	withFullPool(t, func(t *testing.T, c *Client, srv *server) {
		srv.restart()
		for range 30 {
			require.NoError(t, c.Set(ctx, "k", []byte("2"), 0))
		}
		srv.restart()
		srv.values = map[string]string{hashKey("k"): "2 0 3"}
		value, _ := c.Get(ctx, "k")
		require.Equal(t, "3", string(value))
		require.Empty(t, c.nodes["m:1"].mu.errors)
	})
}

// This Net cannot probe, so the client cannot know whether the server has executed the first increment.
func TestRestartFailsOneIncrement(t *testing.T) {
	withFullPool(t, func(t *testing.T, c *Client, srv *server) {
		srv.restart()
		_, err := c.Incr(ctx, "n", 1, 0)
		require.Error(t, err)
		require.Empty(t, srv.log, "it was not repeated")
		require.Empty(t, c.nodes["m:1"].mu.errors)
		for i := range int64(30) {
			n, err := c.Incr(ctx, "n", 1, 0)
			require.NoError(t, err)
			require.Equal(t, i+1, n)
		}
	})
}

// probingServers is like servers, but implements host.Prober.
type probingServers struct{ servers }

func (probingServers) Probe(c net.Conn) func() bool {
	return func() bool { return c.SetDeadline(time.Time{}) == nil } // fails once either end of a pipe is closed
}

func TestClosedConnectionIsNotUsed(t *testing.T) {
	srv := &server{}
	s := servers{"m:1": srv}
	bubble(t, s, ClientConfig{Servers: []string{"m:1"}, MaxConns: 1}, func(t *testing.T, c *Client) {
		c.net = probingServers{s}
		for range 2 {
			n, err := c.Incr(ctx, "n", 1, 0)
			require.NoError(t, err)
			require.EqualValues(t, 1, n)
			srv.restart()
		}
	})
}

func TestServerIsUsedAsSoonAsItIsBack(t *testing.T) {
	for _, hangs := range []bool{false, true} {
		withFullPool(t, func(t *testing.T, c *Client, srv *server) {
			srv.restart()
			srv.down, srv.mute = !hangs, hangs
			require.Error(t, c.Set(ctx, "k", []byte("1"), 0))
			for range 50 {
				start := time.Now()
				require.Error(t, c.Set(ctx, "k", []byte("1"), 0))
				require.LessOrEqual(t, time.Since(start), probeWait)
				time.Sleep(100 * time.Millisecond)
			}
			srv.restart()
			time.Sleep(time.Millisecond)
			require.NoError(t, c.Set(ctx, "k", []byte("1"), 0))
		})
	}
}
