package label

import (
	"slices"
	"time"

	"apus/impl/assert"
)

// History records when a device was in use.
type History struct {
	// Served is when its server was running and admitted it.
	Served Periods `json:"served"`
	// Joined is when that server also reached a majority of the devices, and had missed nothing.
	Joined Periods `json:"joined"`
	// Deleted is when that server accepted deletions.
	Deleted Periods `json:"deleted,omitempty"`
}

// Missed is the finding that a device is stale.
type Missed struct {
	Since   time.Time `json:"since"`
	Witness string    `json:"witness"`
}

// Period is a closed interval of time.
type Period struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

// Periods is a sorted list of disjoint periods. Some may lie in the future, if the clock was wrong.
type Periods []Period

// maxPeriods bounds a list. The oldest gaps are closed first.
const maxPeriods = 32

// with returns a copy that includes at, and has no gap of at most tolerance.
func (p Periods) with(at time.Time, tolerance time.Duration) Periods {
	all := append(slices.Clone(p), Period{at.UTC(), at.UTC()})
	slices.SortFunc(all, func(a, b Period) int { return a.From.Compare(b.From) })
	out := all[:1]
	for _, next := range all[1:] {
		if last := &out[len(out)-1]; next.From.Sub(last.To) > tolerance {
			out = append(out, next)
		} else if next.To.After(last.To) {
			last.To = next.To
		}
	}
	assert.That(out.overlaps(at, at), "a history includes the time that was added to it", out, at)
	if extra := len(out) - maxPeriods; extra > 0 {
		out[extra].From = out[0].From
		out = out[extra:]
	}
	return out
}

// Last returns the latest time up to now that the list includes, or zero.
func (p Periods) Last(now time.Time) (last time.Time) {
	for _, one := range p {
		if !one.From.After(now) {
			last = earlier(one.To, now)
		}
	}
	return last
}

func (p Periods) overlaps(from, to time.Time) bool {
	return slices.ContainsFunc(p, func(one Period) bool { return !one.To.Before(from) && !one.From.After(to) })
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// timing is a reclaim_age, from which all other durations follow.
type timing time.Duration

// limit is the longest harmless absence. Below a few seconds a restart could not be told from one.
func (t timing) limit() time.Duration { return max(time.Duration(t), 4*time.Second) }

// heartbeat is the interval at which History.Served is extended, and renewal that for History.Joined.
func (t timing) heartbeat() time.Duration {
	return min(max(t.limit()/64, 250*time.Millisecond), 10*time.Minute)
}
func (t timing) renewal() time.Duration { return max(t.limit()/64, t.heartbeat()) }

// tolerance is by how much the nodes of a cluster that is shut down as a whole may outlast each other.
func (t timing) tolerance() time.Duration { return max(t.limit()/8, time.Second) }

// absent reports whether the list ends more than reclaim_age before now. One that only begins
// after now shows that the clock was set back, and nothing else.
func (t timing) absent(p Periods, now time.Time) bool {
	last := p.Last(now)
	return len(p) == 0 || !last.IsZero() && now.Sub(last) > t.limit()
}

// withWrite returns h with the evidence of a file's modification time, which is zero if no file was found.
//
// A write shows that the device was served. If the label knows of no service near that time, the server was one that
// keeps no label, such as Python Swift's. It is then assumed to have reached its peers too.
func (t timing) withWrite(h History, written, now time.Time) History {
	if written.IsZero() {
		return h
	}
	if byOtherServer := written.Sub(h.Served.Last(now)) > t.tolerance(); byOtherServer {
		h.Joined = h.Joined.with(written, 0)
	}
	h.Served = h.Served.with(written, t.tolerance())
	return h
}

// testimony is a node's response to the question what it has done.
type testimony struct {
	Now        time.Time `json:"now"`
	ReclaimAge float64   `json:"reclaim_age"` // seconds
	Devices    []History `json:"devices"`
	node       string
}

// missed returns what the testimony proves a device with history h to have missed, or nil.
func (w testimony) missed(h History, now time.Time) *Missed {
	t := timing(w.ReclaimAge * float64(time.Second))
	now = earlier(now, w.Now) // one clock that is ahead proves nothing
	reclaimed := now.Add(-t.limit())
	wentOn := func(own, theirs, deleted Periods) bool {
		since := own.Last(now)
		without := since.Add(t.tolerance())
		until := without
		if reclaimed.After(until) {
			until = reclaimed
		}
		return len(own) > 0 && t.absent(own, now) && theirs.overlaps(without, until) && deleted.overlaps(since.Add(1), until.Add(t.heartbeat()))
	}
	for _, theirs := range w.Devices {
		if wentOn(h.Served, theirs.Served, theirs.Deleted) {
			return &Missed{h.Served.Last(now), w.node}
		}
		if wentOn(h.Joined, theirs.Joined, theirs.Deleted) {
			return &Missed{h.Joined.Last(now), w.node}
		}
	}
	return nil
}
