package caspaxos

import (
	"apus/impl/swift"
	"slices"
)

// State describes a device's version of an object.
type State struct {
	Time   swift.Timestamp `json:"time"` // of the last PUT or DELETE; zero if there was none
	Exists bool            `json:"exists,omitempty"`
	ETag   string          `json:"etag,omitempty"`
	Size   int64           `json:"size,omitempty"`
	// IV identifies the write of an encrypted body. Its ETag here is a MAC that depends on the
	// root secret, and so differs between replicas while they are being rewrapped.
	IV string `json:"iv,omitempty"`
}

// same reports whether two devices have the same version.
func (s State) same(other State) bool {
	if s.IV == "" || other.IV == "" { // not encrypted, or the metadata cannot be parsed
		s.IV = other.IV
	} else {
		s.ETag = other.ETag
	}
	return s == other
}

// Promise is a device's Paxos promise for one name.
type Promise struct {
	Name       string          `json:"name"`           // hash of the object's path
	Ballot     swift.Timestamp `json:"ballot"`         // highest promised ballot; lower ones are refused
	By         string          `json:"by,omitempty"`   // the proposer, since two may pick the same ballot
	Generation int64           `json:"turn,omitempty"` // of the Membership
	Reported   swift.Timestamp `json:"told"`           // timestamp of the state reported to the proposer
	// Doubt is the highest ballot promised to a proposer that was given an older state than
	// the current one. That proposer may have written to other devices without knowing the
	// current state.
	Doubt swift.Timestamp `json:"doubt"`
	// Withdrawn reports that the proposer of Ballot will write nothing. Earlier then takes the place of Ballot as a cause of
	// doubt: no lower ballot above it can have been used. A promise without Earlier cannot be withdrawn (format version 15).
	Withdrawn bool            `json:"withdrawn,omitempty"`
	Earlier   swift.Timestamp `json:"earlier,omitzero"`
	// Acceptors lists the devices that may accept any of the promised ballots above the state at the last
	// promise. If it is empty, every device may.
	Acceptors []int `json:"acceptors,omitempty"`
	// Settled is the timestamp of a write that is known to be chosen. The device is not in doubt about that state.
	Settled swift.Timestamp `json:"settled,omitzero"`
	// Lost is the timestamp of the newest version that the device, or one that caught it up, had to
	// discard. Until it has that version or a newer one, its vote does not count for this name.
	Lost swift.Timestamp `json:"lost"`
	// LostMetadata, if not zero, is the timestamp of metadata that was discarded with it. Only strongly
	// consistent reads depend on it.
	LostMetadata swift.Timestamp `json:"lost_metadata,omitzero"`
}

// withFloor returns the effective promise: v, or a promise of the floor if v is below it.
func (s Membership) withFloor(v Promise) Promise {
	if v.Ballot.Before(s.Floor) {
		return Promise{Name: v.Name, Ballot: s.Floor, Lost: v.Lost, LostMetadata: v.LostMetadata}
	}
	return v
}

// usable returns the highest promised ballot with which a proposer may have written.
func (v Promise) usable() swift.Timestamp {
	if v.Withdrawn {
		return v.Earlier
	}
	return v.Ballot
}

// Withdraw implements OpWithdraw. It reports false unless the ballot is the last that the device has promised.
func (v Promise) Withdraw(ballot swift.Timestamp, by string) (Promise, bool) {
	if v.Ballot != ballot || v.By != by || v.Earlier.IsZero() {
		return v, false
	}
	v.Withdrawn = true
	return v, true
}

// doubt returns the effective Doubt, given the timestamp of the current state.
func (v Promise) doubt(now swift.Timestamp) swift.Timestamp {
	d := v.Doubt
	if v.Reported.Before(now) && v.usable().After(d) {
		d = v.usable()
	}
	if !d.After(now) || !now.IsZero() && now == v.Settled {
		return swift.Timestamp{}
	}
	return d
}

// PromiseBallot promises a ballot if it is higher than all earlier promises and all known timestamps
// of the object. acceptors is that of the Request.
func (s Membership) PromiseBallot(v Promise, now State, seen, ballot swift.Timestamp, by string, acceptors []int) (Promise, bool) {
	switch pending := v.Ballot.After(now.Time); {
	case !s.Joined || len(acceptors) == 0 || pending && len(v.Acceptors) == 0: // a catch-up may bring lower ballots
		acceptors = nil
	case pending:
		acceptors = slices.Compact(slices.Sorted(slices.Values(slices.Concat(acceptors, v.Acceptors))))
	}
	v = s.withFloor(v)
	if !ballot.After(v.Ballot) || !ballot.After(seen) || !ballot.After(now.Time) {
		return v, false
	}
	p := Promise{Name: v.Name, Ballot: ballot, By: by, Generation: s.Generation, Reported: now.Time, Doubt: v.doubt(now.Time), Acceptors: acceptors}
	p.Settled, p.Lost, p.LostMetadata = v.Settled, v.Lost, v.LostMetadata
	if p.Earlier = v.usable(); p.Earlier.IsZero() {
		p.Earlier = swift.NewTimestamp(1, 0) // below every ballot
	}
	return p, true
}

// HasLoss reports whether v records a loss, which may have been repaired.
func (v Promise) HasLoss() bool { return !v.Lost.IsZero() || !v.LostMetadata.IsZero() }

// CanAccept reports whether a promised write may still be applied. now is the timestamp of the
// current state.
func (s Membership) CanAccept(v Promise, now, ballot swift.Timestamp, by string) bool {
	v = s.withFloor(v)
	return v.Ballot == ballot && v.By == by && v.Generation == s.Generation && v.Reported == now
}

// CanAcceptAgain is CanAccept for a write that has already arrived by replication. A later proposer would not
// know that the device has it.
func (s Membership) CanAcceptAgain(v Promise, ballot swift.Timestamp, by string) bool {
	return s.CanAccept(v, v.Reported, ballot, by)
}

// Response is a device's response to a Request.
type Response struct {
	Done        bool            `json:"done"` // the requested operation was carried out
	Incarnation string          `json:"mark,omitempty"`
	Config      *Config         `json:"roll,omitempty"`
	Joined      bool            `json:"taken,omitempty"`
	State       State           `json:"state"`
	Doubt       bool            `json:"doubt,omitempty"`     // a newer write may exist that is not based on State
	Acceptors   []int           `json:"acceptors,omitempty"` // the devices that may have such a write; empty for all
	Lost        bool            `json:"lost,omitempty"`      // the device discarded its newest version
	Seen        swift.Timestamp `json:"seen"`                // highest known timestamp; a ballot must exceed it
	// Generation and Offers are those of the Membership.
	Generation int64 `json:"turn,omitempty"`
	Offers     int   `json:"offers,omitempty"`
	// Floor and Promises are returned for OpFence, to be passed on with OpCatchUp.
	Floor    swift.Timestamp `json:"floor"`
	Promises []Promise       `json:"vows,omitempty"`
	// HandsOver is set for release 0.5, whose members otherwise replace the device without a handover.
	HandsOver bool `json:"hands_over,omitempty"`
	// NewestRing and HasData are a device's objections to a Survey.
	NewestRing int64 `json:"newest_ring,omitempty"`
	HasData    bool  `json:"has_data,omitempty"`
	// Index and Batch respond to the fields of the Request. A partition that has failed has nil in Batch.
	Index *Index      `json:"index,omitempty"`
	Batch []*Response `json:"batch,omitempty"`
}

// Response reports the device's state for a name. seen is the newest of the object's
// timestamps.
func (s Membership) Response(v Promise, now State, seen swift.Timestamp) Response {
	v = s.withFloor(v)
	a := Response{
		Incarnation: s.Incarnation, Config: s.Config, Joined: s.Joined, Generation: s.Generation, Offers: s.Offers, State: now,
		Doubt: !v.doubt(now.Time).IsZero(), Lost: now.Time.Before(v.Lost), Seen: v.Ballot, HandsOver: true,
	}
	if a.Doubt && !s.Floor.After(now.Time) {
		a.Acceptors = v.Acceptors
	}
	for _, t := range []swift.Timestamp{seen, now.Time} {
		if t.After(a.Seen) {
			a.Seen = t
		}
	}
	return a
}

// Merge returns the promise v after a catch-up by a device whose promise for the same name is
// o. The higher ballot binds both devices. The device's previous incarnation may have accepted o's ballot, or a lower one,
// so the device is in doubt about every state that either promise doubts. It needs no further doubt: any proposer with
// a quorum has the promise of one of the devices that catch it up. A promise without Reported means doubt.
//
// Losses bind both too. The sender may be the only member of the catch-up's quorum that had an acknowledged
// write. If it has lost that write, the new voter must not vote without it either.
func (v Promise) Merge(o Promise) Promise {
	if o.Lost.After(v.Lost) {
		v.Lost = o.Lost
	}
	if o.Settled.After(v.Settled) {
		v.Settled = o.Settled
	}
	v.LostMetadata = mergeLostMetadata(v.LostMetadata, o.LostMetadata)
	if o.Doubt.After(v.Doubt) {
		v.Doubt = o.Doubt
	}
	lower := o
	if v.Acceptors = nil; o.Ballot.After(v.Ballot) {
		lower = v
		v.Ballot, v.Reported, v.By, v.Generation = o.Ballot, o.Reported, "", 0
	}
	return v.withDoubt(lower.Ballot, lower.Reported)
}

// withDoubt returns v with the doubt of a ballot up to v.Ballot, whose proposer was given the state reported.
// v.Ballot stands for that ballot from now on, and so can no longer be withdrawn.
func (v Promise) withDoubt(ballot, reported swift.Timestamp) Promise {
	v.Withdrawn, v.Earlier = false, swift.Timestamp{}
	if reported.Before(v.Reported) && ballot.After(v.Doubt) { // otherwise v has that doubt already
		v.Doubt = ballot
	}
	return v
}

// InDoubt reports whether a ballot above the current state was promised to a proposer that did not
// know that state.
func (v Promise) InDoubt(now swift.Timestamp) bool { return !v.doubt(now).IsZero() }

// Offsets in Promise.LostMetadata that stand for the abort and the commit of an atomic update at the next tick.
const (
	LostAbort = 1 + iota
	LostCommit
)

// mergeLostMetadata returns a record that is as strict as both.
func mergeLostMetadata(a, b swift.Timestamp) swift.Timestamp {
	if a.After(b) {
		a, b = b, a
	}
	if a.Offset() == LostAbort && b == a.WithOffset(LostCommit) {
		return swift.NewTimestamp(a.Ticks()+1, 0)
	}
	return b
}
