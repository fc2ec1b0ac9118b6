package healthcheck

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/client/backend/backendtest"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/middleware"
	"apus/impl/middleware/filtertest"
	"apus/impl/policy"
	"apus/impl/ring"
	"apus/impl/web"
)

// ringOf returns a ring with four partitions, whose primaries are on the servers a to z.
func ringOf(partitions string) *ring.Ring {
	var devs []*ring.Device
	groups := strings.Fields(partitions)
	rows := make([][]uint16, len(groups[0]))
	for part := range 4 {
		for replica, server := range groups[part%len(groups)] {
			rows[replica] = append(rows[replica], uint16(len(devs)))
			devs = append(devs, &ring.Device{ID: len(devs), IP: string(server), Port: 6201})
		}
	}
	return ring.New(devs, 2, rows)
}

func TestJudge(t *testing.T) {
	for _, tt := range []struct {
		name, partitions           string
		responding, down, refusing string
		ifStrong, ifEventual       problem
	}{
		{"all respond", "abc", "abc", "", "", "", ""},
		{"one is down", "abc", "ab", "c", "", "", ""},
		{"one has a wrong clock", "abc", "ab", "", "c", "", ""},
		{"one is slow", "abc", "ab", "", "", "", ""},
		{"locked out", "abc", "a", "", "bc", refused, refused},
		{"locked out, with one replica", "a b c", "a", "", "bc", refused, refused},
		{"cut off from the others", "abc", "a", "bc", "", noQuorum, ""},
		{"cut off, without disks", "abc", "", "abc", "", noQuorum, noQuorum},
		{"two of four are down", "abc abd acd bcd", "ab", "cd", "", "", ""},
		{"one of two is down", "aab abb", "a", "b", "", "", ""},
		{"one of two refuses", "aab abb", "a", "", "b", "", ""},
		{"one is down, with one replica", "a b", "a", "b", "", "", ""},
		{"a single machine", "aaa", "a", "", "", "", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			outcomes := map[string]outcome{}
			for o, servers := range map[outcome]string{responds: tt.responding, unreachable: tt.down, refuses: tt.refusing} {
				for _, server := range servers {
					outcomes[string(server)+":6201"] = o
				}
			}
			p := newPlacement(ringOf(tt.partitions))
			assert.Equal(t, tt.ifStrong, p.judge(outcomes, true), "strong")
			assert.Equal(t, tt.ifEventual, p.judge(outcomes, false), "eventual")
		})
	}
}

func TestLargeClusterIsSampled(t *testing.T) {
	var devs []*ring.Device
	row := make([]uint16, 256)
	for id := range row {
		devs, row[id] = append(devs, &ring.Device{ID: id, IP: fmt.Sprint("s", id)}), uint16(id)
	}
	assert.Len(t, newPlacement(ring.New(devs, 8, [][]uint16{row})).servers, maxServers)
}

type oneRing struct{ ring *ring.Ring }

func (r oneRing) Ring(string) (*ring.Ring, error) { return r.ring, nil }

// faultyNet fails the connections to the servers in failures, or makes them hang if the error is nil.
type faultyNet struct {
	*backendtest.Net
	failures map[string]error
}

func (n *faultyNet) Dial(ctx context.Context, addr string) (net.Conn, error) {
	err, fails := n.failures[addr[:1]]
	if !fails {
		return n.Net.Dial(ctx, addr)
	} else if err == nil {
		<-ctx.Done()
		err = ctx.Err()
	}
	return nil, err
}

// startProxy returns the filter of a proxy with a strong policy, whose three servers respond.
func startProxy(t *testing.T, options string) (web.Handler, *faultyNet) {
	n := &faultyNet{Net: backendtest.New()}
	for _, server := range "abc" {
		t.Cleanup(n.Serve(string(server)+":6201", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Connection", "close")
			w.WriteHeader(http.StatusBadRequest) // as without the filter
		})))
	}
	policies, err := policy.NewSet([]policy.Policy{{Name: "p", Default: true, Strong: true, Type: policy.Replication}})
	require.NoError(t, err)
	f, _ := filtertest.Filter(t, func(env *middleware.Env, opts *config.Section) (web.Filter, error) {
		env.Rings, env.Swift.Policies = oneRing{ringOf("abc")}, policies
		return New(env, opts)
	}, &host.Host{Net: n, Log: slog.New(slog.DiscardHandler)}, options, nil)
	return f(nil), n
}

func TestCheckStorage(t *testing.T) {
	alert := &net.OpError{Op: "remote error", Err: errors.New("tls: bad certificate")}
	synctest.Test(t, func(t *testing.T) {
		filtertest.TrackBodies(t)
		proxy, n := startProxy(t, "check_storage = true")
		for _, step := range []struct {
			name     string
			failures map[string]error
			want     string
			takes    time.Duration
		}{
			{"all respond", nil, "200 OK", 0},
			{"one hangs", map[string]error{"c": nil}, "200 OK", 0},
			{"locked out", map[string]error{"b": alert, "c": alert}, "503 REFUSED BY STORAGE SERVERS", 0},
			{"admitted again", nil, "200 OK", 0},
			{"two hang, which takes time to notice", map[string]error{"b": nil, "c": nil}, "200 OK", maxWait},
			{"two still hang", map[string]error{"b": nil, "c": nil}, "503 TOO FEW STORAGE SERVERS", maxWait},
			{"one is back", map[string]error{"c": nil}, "200 OK", 0},
		} {
			time.Sleep(10 * time.Second)
			n.failures = step.failures
			begun := time.Now()
			got := filtertest.Do(proxy, filtertest.Request("GET", "/healthcheck"))
			assert.Equal(t, step.want, fmt.Sprint(got.Status, " ", got.Body), step.name)
			assert.Equal(t, step.takes, time.Since(begun), step.name)
			synctest.Wait()
		}
	})
}

// Probes are sent only with the option, only on request, and at a limited rate.
func TestNumberOfProbes(t *testing.T) {
	for options, want := range map[string]int{"": 0, "check_storage = true": 1} {
		synctest.Test(t, func(t *testing.T) {
			filtertest.TrackBodies(t)
			proxy, n := startProxy(t, options)
			time.Sleep(time.Hour)
			for range 100 {
				require.Equal(t, http.StatusOK, filtertest.Do(proxy, filtertest.Request("GET", "/healthcheck")).Status)
			}
			time.Sleep(time.Hour)
			assert.Equal(t, want, n.Dials("a:6201"), options)
		})
	}
}
