// Package clustertime tells the time that a majority of the storage machines has reached.
//
// Daemons discard things by their age, such as tombstones after reclaim_age. A machine whose clock is far ahead
// would discard new ones too, and deleted data could then return. They therefore measure ages with a [Clock].
package clustertime

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"apus/impl/client/backend"
	"apus/impl/host"
	"apus/impl/storage/label"
	"apus/impl/swift"
	"apus/impl/web"
)

const (
	// maxLead is how far the local clock may be ahead of the cluster's time and still be believed.
	maxLead = time.Minute
	// retryInterval is the least time between two surveys while the local clock is not believed.
	retryInterval = 10 * time.Second
	// surveyTimeout is how long a survey waits for the servers.
	surveyTimeout = time.Second
)

// Clock is the local clock, held back if it is ahead of the clocks of most storage machines. Until a majority of
// them has responded, it returns the beginning of 1970, so that nothing seems old.
//
// It asks the machines at its first reading, and again only while it does not believe the local clock.
// A reading can therefore take a second.
type Clock struct {
	host    *host.Host
	servers func() []label.Peer

	surveying singleflight.Group
	latest    atomic.Pointer[survey]
}

// New returns a Clock that asks the given servers, of which there are none while no ring can be loaded. It does no I/O.
func New(h *host.Host, servers func() []label.Peer) *Clock { return &Clock{host: h, servers: servers} }

// survey is the outcome of asking the servers for their time. It is immutable.
type survey struct {
	ended   time.Time // by the local clock
	problem string    // why the local clock was not believed, or ""
	// reading comes from an earlier survey if no majority has responded to this one. It is nil if none ever has.
	reading *reading
}

// reading is the cluster's time at one moment, and the time that has passed since.
type reading struct {
	at    time.Time
	since host.Stopwatch
}

// clusterTime returns the time that a majority of the machines has reached by now.
func (s *survey) clusterTime() time.Time {
	if s.reading == nil {
		return time.Unix(0, 0)
	}
	return s.reading.at.Add(s.reading.since.Elapsed())
}

// confirms reports whether a time of the local clock can be believed.
func (s *survey) confirms(local time.Time) bool { return local.Sub(s.clusterTime()) <= maxLead }

// Now implements host.Clock.
func (c *Clock) Now() time.Time {
	local, s := c.local(), c.latest.Load()
	if s != nil && s.confirms(local) {
		return local
	}
	if s == nil || local.Sub(s.ended).Abs() >= retryInterval {
		result, _, _ := c.surveying.Do("", func() (any, error) { return c.survey(), nil })
		s = result.(*survey)
	}
	if s.confirms(local) {
		return local
	}
	return s.clusterTime()
}

// local reads the local clock. It drops the monotonic reading, with which differences would not show a jump of the clock.
func (c *Clock) local() time.Time { return c.host.Clock.Now().Round(0) }

// survey asks the servers, stores the outcome, and logs a new problem.
func (c *Clock) survey() *survey {
	last := c.latest.Load()
	if last == nil {
		last = &survey{}
	}
	s := &survey{reading: last.reading}
	begun := host.StartStopwatch() // servers respond at once, but the survey may wait for silent ones
	at, responded := majorityTime(c.askMachines())
	if responded {
		s.reading = &reading{at: at, since: begun}
	}
	level := slog.LevelWarn
	switch s.ended = c.local(); {
	case s.confirms(s.ended):
	case responded:
		s.problem = "this machine's clock is ahead of the clocks of most storage machines; correct the clocks that are wrong"
	default: // as is usual while a cluster starts
		s.problem, level = "reclaiming waits until a majority of the storage machines confirms this machine's clock", slog.LevelInfo
	}
	if s.problem != "" && s.problem != last.problem {
		c.host.Log.Log(context.Background(), level, s.problem)
	}
	c.latest.Store(s)
	return s
}

// askMachines returns the time of each machine, which is zero if none of its servers has responded.
func (c *Clock) askMachines() []time.Time {
	client := backend.New(c.host.NodeNet(), backend.Config{ConnTimeout: surveyTimeout})
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), surveyTimeout)
	defer cancel()

	servers := label.SamplePeers(c.servers())
	times := make([]time.Time, len(servers))
	var wg sync.WaitGroup
	for i, server := range servers {
		if server.Local {
			times[i] = c.local()
		} else {
			wg.Go(func() { times[i] = askServer(ctx, client, server.Addr) })
		}
	}
	wg.Wait()

	byMachine := map[string]time.Time{}
	for i, server := range servers {
		machine, _, _ := net.SplitHostPort(server.Addr) // the ring joins a valid host and port
		if server.Local {
			machine = "this machine" // it can have several addresses
		}
		if byMachine[machine].IsZero() {
			byMachine[machine] = times[i]
		}
	}
	return slices.Collect(maps.Values(byMachine))
}

// askServer returns the time in a server's Date header, which Python Swift sends too, or zero.
func askServer(ctx context.Context, client *backend.Client, addr string) time.Time {
	resp, err := client.Do(ctx, &backend.Request{Method: http.MethodOptions, Addr: addr, Path: "/", Header: http.Header{"User-Agent": {"apus-clock"}}})
	if err != nil {
		return time.Time{}
	}
	defer resp.Discard()
	at, _ := web.ParseDate(resp.Header.Get("Date"))
	return at
}

// majorityTime returns the latest time that a majority of the machines has reached. It reports false if fewer have responded.
func majorityTime(times []time.Time) (time.Time, bool) {
	if len(times) == 0 {
		return time.Time{}, false
	}
	slices.SortFunc(times, func(a, b time.Time) int { return b.Compare(a) })
	at := times[swift.Majority(len(times))-1]
	return at, !at.IsZero()
}
