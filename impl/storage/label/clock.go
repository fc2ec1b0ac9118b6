package label

import (
	"log/slog"
	"maps"
	"net"
	"slices"
	"time"

	"apus/impl/host"
	"apus/impl/swift"
)

// dateResolution is the resolution of the Date header, from which the clocks of the peers are read.
const dateResolution = time.Second

// clockCheck is the outcome of comparing this machine's clock with those of the peers. It is immutable.
type clockCheck struct {
	asked  time.Time // the latest attempt, by this machine's clock
	warned bool      // the process has logged that this clock is ahead

	// The latest attempt that a majority responded to. confirmed is zero if there was none.
	confirmed time.Time
	age       host.Stopwatch
}

// clusterTime returns the time that a majority of the machines has reached by now.
func (c *clockCheck) clusterTime() time.Time {
	if c.confirmed.IsZero() {
		return time.Unix(0, 0)
	}
	return c.confirmed.Add(c.age.Elapsed())
}

// LimitTime implements host.Host.LimitTime. It asks the peers at its first call, and again only while
// this machine's clock seems to be ahead of theirs.
func (g *Guard) LimitTime(now time.Time) time.Time {
	c := g.clockChecked.Load()
	if c == nil || g.isAhead(now, c) && now.Sub(c.asked).Abs() >= searchLifetime {
		checked, _, _ := g.checkingClock.Do("", func() (any, error) { return g.checkClock(), nil })
		c = checked.(*clockCheck)
	}
	if g.isAhead(now, c) {
		return c.clusterTime()
	}
	return now
}

// isAhead reports whether a reading of this machine's clock is later than the peers have confirmed.
func (g *Guard) isAhead(now time.Time, c *clockCheck) bool {
	return now.Sub(c.clusterTime()) > g.timing.heartbeat()+dateResolution
}

// checkClock asks the peers for the time, and stores the outcome.
func (g *Guard) checkClock() *clockCheck {
	var c clockCheck
	if last := g.clockChecked.Load(); last != nil {
		c = *last
	}
	begun, age := g.host.Clock.Now(), host.StartStopwatch() // peers respond at once, but the survey waits for silent ones
	confirmed, ok := majorityTime(g.askPeers().clocks, begun)
	c.asked = g.host.Clock.Now()
	if ok {
		c.confirmed, c.age = confirmed, age
		lead := begun.Sub(confirmed)
		if !c.warned && lead > g.timing.tolerance()+dateResolution {
			c.warned = true
			g.host.Log.Warn("this machine's clock is ahead of the clocks of most storage nodes; correct the clocks that are wrong",
				slog.Duration("ahead", lead.Round(time.Second)))
		}
	}
	g.clockChecked.Store(&c)
	return &c
}

// machineClocks has the time of each machine by its address. It is zero for a machine that did not respond.
type machineClocks map[string]time.Time

// add notes the time of a server, or zero. The servers of one machine count once.
func (m machineClocks) add(server string, at time.Time) {
	machine, _, _ := net.SplitHostPort(server) // the ring joins a valid host and port
	if m[machine].IsZero() {
		m[machine] = at
	}
}

// majorityTime returns the latest time that a majority of the machines has reached. It reports false if fewer have
// responded. A machine without peers has only its own clock to go by.
func majorityTime(clocks machineClocks, own time.Time) (time.Time, bool) {
	if len(clocks) == 0 {
		return own, true
	}
	latestFirst := slices.SortedFunc(maps.Values(clocks), func(a, b time.Time) int { return b.Compare(a) })
	at := latestFirst[swift.Majority(len(latestFirst))-1]
	return at, !at.IsZero()
}
