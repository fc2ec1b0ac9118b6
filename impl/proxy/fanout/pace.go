package fanout

import (
	"slices"
	"time"

	"apus/impl/host"
)

// This file decides from response times whether a device is slow. It performs no I/O; slow.go acts on the verdict.

// requestKind groups the requests whose response times can be compared. A disk can be slow for some only: a HEAD often
// needs nothing but the page cache, and the PUT of a new object reads nothing.
type requestKind int

const (
	getRequest requestKind = iota
	headRequest
	voteRequest
	continueRequest // an upload, until the node requests the body
	writeRequest    // after the body has been sent
	requestKinds
)

const (
	// A device is slow if it takes longer than slowFloor, and slowFactor times as long as its peers.
	slowFloor  = 30 * time.Millisecond
	slowFactor = 5
	// It must have done so in slowSlots of its last paceSlots slots.
	slowSlots = 3
	paceSlots = 5
	// slotLength is for how long after its first response the requests that start belong to a slot. Those that have
	// started before belong to it too, so a single stall fills one slot, however many requests it has held up.
	slotLength = 200 * time.Millisecond
	// maxSlotLength ends a slot anyway. The responses that a stall has held up arrive together, unlike those of a slow device.
	maxSlotLength = 900 * time.Millisecond
	// paceExpiry is the time without a response after which earlier ones are forgotten.
	paceExpiry = time.Minute
)

// pace holds the recent response times of one device for one kind of request.
type pace struct {
	slots  [paceSlots]slot // the latest first
	opened host.Stopwatch  // since the first response of the latest slot
}

type slot struct {
	total     time.Duration
	responses int
}

func (s slot) mean() time.Duration { return s.total / time.Duration(max(s.responses, 1)) }

func (p *pace) isKnown() bool { return p.slots[0].responses > 0 && p.opened.Elapsed() < paceExpiry }

// add records a response that has just arrived.
func (p *pace) add(took time.Duration) {
	switch {
	case !p.isKnown():
		*p = pace{opened: host.StartStopwatch()}
	case p.opened.Elapsed()-took >= slotLength, p.opened.Elapsed() >= maxSlotLength:
		copy(p.slots[1:], p.slots[:])
		p.slots[0], p.opened = slot{}, host.StartStopwatch()
	}
	p.slots[0].total += took
	p.slots[0].responses++
}

// reachedIn returns the longest mean response time that n slots have reached, or 0 if there are fewer.
func (p *pace) reachedIn(n int) time.Duration {
	if !p.isKnown() {
		return 0
	}
	var means [paceSlots]time.Duration
	for i, s := range p.slots {
		means[i] = s.mean()
	}
	slices.Sort(means[:])
	return means[paceSlots-n]
}

// asSuspect returns the response time that counts against the device.
func (p *pace) asSuspect() time.Duration { return p.reachedIn(slowSlots) }

// asPeer returns the response time with which another device is compared. It follows a rise sooner than asSuspect
// does, so that no device seems slow when all become busy. Without responses it is 0, which sends a read to the peer.
func (p *pace) asPeer() time.Duration {
	if !p.isKnown() {
		return 0
	}
	return max(p.reachedIn(slowSlots-1), p.slots[0].mean())
}

// isSlower reports whether a response time is far longer than those of most peers. It sorts peers.
func isSlower(own time.Duration, peers []time.Duration) bool {
	if own <= slowFloor || len(peers) == 0 {
		return false
	}
	slices.Sort(peers)
	return own > slowFactor*peers[len(peers)/2]
}
