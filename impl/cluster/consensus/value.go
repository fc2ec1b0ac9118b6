package consensus

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"math"
	"slices"
)

// Value is a version of the replicated value. Version 0 has no data.
type Value struct {
	Version uint64 `json:"version"`
	// Fence counts the times that all outstanding proposals have been made void.
	Fence uint64 `json:"fence"`
	Data  []byte `json:"-"`
}

// Proposal asks for a value to follow the one that has the version before it and the same fence.
// With version 0, it only raises that fence.
type Proposal struct {
	Value
	// Drops lists the nodes that the value shuts out, and Live those that respond and stay.
	Drops []uint64 `json:"drops,omitempty"`
	Live  []uint64 `json:"live,omitempty"`
}

// LiveVoters returns how many of some voters are live, and whether they can go on without the nodes that p drops.
func (p Proposal) LiveVoters(voters []uint64) (live int, suffice bool) {
	dropsVoter := false
	for _, id := range voters {
		if slices.Contains(p.Drops, id) {
			dropsVoter = true
		} else if slices.Contains(p.Live, id) {
			live++
		}
	}
	return live, !dropsVoter || live > len(voters)/2
}

// after returns the value once a committed proposal has been applied. Every node decides the same.
// During a joint change, the old and the new voters must each keep a majority.
func (v Value) after(p Proposal, voters ...[]uint64) Value {
	suffice := true
	for _, half := range voters {
		_, ok := p.LiveVoters(half)
		suffice = suffice && ok
	}
	switch {
	case p.Fence != v.Fence:
	case p.Version == 0:
		v.Fence++
	case p.Version != v.Version+1:
	case !suffice:
		v.Fence++ // or a second copy of the refused proposal could succeed with other voters
	default:
		return p.Value
	}
	return v
}

// An entry or a snapshot is the version in 8 bytes, followed by the data. If it has more to say, the mark extended
// takes the place of the version, and a line of JSON precedes the data. Logs of format version 13 have only the first form.
const extended = math.MaxUint64

func (p Proposal) encode() []byte {
	if isPlain := p.Fence == 0 && len(p.Drops) == 0; isPlain && p.Version > 0 {
		return append(binary.BigEndian.AppendUint64(nil, p.Version), p.Data...)
	}
	header, _ := json.Marshal(p) // it cannot fail
	return slices.Concat(binary.BigEndian.AppendUint64(nil, extended), header, []byte("\n"), p.Data)
}

func (v Value) encode() []byte { return Proposal{Value: v}.encode() }

// decode reports false for data without a proposal, such as the first entry of a leader.
func decode(raw []byte) (p Proposal, ok bool) {
	if len(raw) < 8 {
		return p, false
	} else if version := binary.BigEndian.Uint64(raw); version != extended {
		return Proposal{Version: version, Data: raw[8:]}, true
	}
	header, data, _ := bytes.Cut(raw[8:], []byte("\n"))
	if json.Unmarshal(header, &p) != nil {
		return Proposal{}, false
	}
	p.Data = data
	return p, true
}
