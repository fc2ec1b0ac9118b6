package quorum

import (
	"math/rand/v2"
	"time"

	"apus/impl/assert"
	"apus/impl/lib/caspaxos"
	"apus/impl/swift"
)

// Of returns the configuration of which a majority has cast a vote that matches, or "".
func Of(votes []Vote, matches func(Vote) bool) Config {
	for i, first := range votes {
		n := 0
		for _, v := range votes[i:] {
			if v.Config == first.Config && matches(v) {
				n++
			}
		}
		if size := first.Config.size(); size > 0 && n >= swift.Majority(size) {
			return first.Config
		}
	}
	return ""
}

// Has reports whether a quorum has cast a vote that matches.
func Has(votes []Vote, matches func(Vote) bool) bool { return Of(votes, matches) != "" }

// Any matches every vote.
func Any(Vote) bool { return true }

// Exists reports whether the votes include a quorum.
func Exists(votes []Vote) bool { return Has(votes, Any) }

// IsSole reports whether the votes include that of a configuration with one member.
func IsSole(votes []Vote) bool { return Of(votes, Any).size() == 1 }

// Fresh reports whether s includes every state that was stable before the votes were requested.
func Fresh(votes []Vote, s State) bool {
	return Has(votes, func(v Vote) bool { return s.Covers(v.State) })
}

// Stable reports whether every later read returns s or a state that follows from it. That is so if a
// quorum has s, or has passed it by unconditional writes, and no conditional write can bypass it. A quorum
// that has passed the commit of an atomic update may have aborted it.
func Stable(votes []Vote, s State) bool {
	if s.Tentative || s.Commit && !Has(votes, func(v Vote) bool { return v.Commit && v.Meta == s.Meta }) {
		return false
	}
	stable := undoubted(votes, s) || unanimous(votes, s) != "" || onAllAcceptors(votes, s)
	assert.That(!stable || Has(votes, func(v Vote) bool { return !v.Data.Before(s.Data) }), "a quorum has a stable write or a later one")
	return stable
}

// onAllAcceptors is like unanimous, but needs only a quorum that includes all devices that were sent a doubtful ballot.
func onAllAcceptors(votes []Vote, s State) bool {
	same := func(v Vote) bool { return v.Data == s.Data && v.Covers(s) }
	config := Of(votes, same)
	var holders []int
	var acceptors [][]int
	for _, v := range votes {
		if v.Config != config || !same(v) {
			continue
		}
		if holders = append(holders, v.Device); v.Doubt {
			acceptors = append(acceptors, splitIDs(v.Acceptors))
		}
	}
	return config != "" && caspaxos.IncludesAcceptors(holders, acceptors)
}

// Stored is like Stable for acknowledging a PUT or DELETE at t, whose first phase has got the votes before.
// It also excludes a conditional write that only a former voter has accepted.
func Stored(before, votes []Vote, t swift.Timestamp) bool {
	// A higher ballot that the first phase has not seen was promised later, and so in the same configuration.
	config := Of(before, func(v Vote) bool { return v.Promised.Before(t) })
	s := State{Data: t, Deleted: true}
	return config != "" && (undoubted(votes, s) || config == unanimous(votes, s))
}

func undoubted(votes []Vote, s State) bool {
	return Has(votes, func(v Vote) bool { return v.Covers(s) && !v.Doubt && (v.Data == s.Data || v.Promised.Before(s.Data)) })
}

// unanimous returns the configuration of which all voters have s, or "". That ends their doubt, because a
// device refuses a conditional write once its state has changed.
func unanimous(votes []Vote, s State) Config {
	same := func(v Vote) bool { return v.Data == s.Data && v.Covers(s) }
	config, n := Of(votes, same), 0
	for _, v := range votes {
		if v.Config == config && same(v) {
			n++
		}
	}
	if n < config.size() {
		return ""
	}
	return config
}

// Newest returns the highest timestamp or ballot in the votes.
func Newest(votes []Vote) (newest swift.Timestamp) {
	for _, v := range votes {
		for _, t := range [...]swift.Timestamp{v.Data, v.Meta, v.Type, v.Promised} {
			if t.After(newest) {
				newest = t
			}
		}
	}
	return newest
}

const (
	// MaxLead is how far a stored timestamp may be ahead of a proxy's clock. Beyond it a write is
	// refused, so that one wrong clock does not date all later writes.
	MaxLead = 5 * time.Minute
	// Margin leaves ticks for the atomic metadata updates of the previous state that are in progress.
	// They take two each, and must lose to the write.
	Margin = 16
	// jitter is the number of ticks over which After spreads concurrent writes.
	jitter = 256
)

// After returns now if that may follow newest, and otherwise a random timestamp shortly after newest. It
// reports false if that is more than MaxLead after now. The result has no offset, which version IDs, and the
// timestamps of a POST in file names and rows, cannot hold.
func After(newest, now swift.Timestamp) (swift.Timestamp, bool) {
	if earliest := newest.Ticks() + Margin; now.Ticks() < earliest {
		t := swift.NewTimestamp(earliest+rand.Int64N(jitter), 0)
		return t, t.Time().Sub(now.Time()) <= MaxLead
	}
	return now, true
}

// Stamp is like After, but has a random offset instead. Two proxies could otherwise store different
// writes with one timestamp, which replication never resolves.
func Stamp(newest, now swift.Timestamp) (swift.Timestamp, bool) {
	t := swift.NewTimestamp(max(now.Ticks(), newest.Ticks()+Margin), 0).WithNonce(rand.Uint64())
	return t, t.Time().Sub(now.Time()) <= MaxLead
}
