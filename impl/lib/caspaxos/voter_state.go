package caspaxos

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"apus/impl/assert"
	"apus/impl/perturb"
	"apus/impl/swift"
)

// VoterState is a device's persistent voting state for one partition. It is stored as a file
// of lines, each consisting of the CRC-32 of its body in hexadecimal, a space, and a
// Membership or a Promise in JSON. The last line of each kind and name is in effect. Lines are
// appended, and are durable before any response depends on them.
type VoterState struct {
	Membership Membership
	// NewestRing is the newest ring version that the device has seen, which is stored elsewhere. Offers of older
	// rings are refused. For OpOffer the caller sets it while it holds the state's lock.
	NewestRing  int64
	promises    map[string]Promise
	hasPromises bool // in the file, even if none was loaded
	torn        bool
	pending     []byte // lines to be written
}

// MaxFileSize is the size in bytes beyond which the file is rewritten. One that records of losses keep larger
// is rewritten each time that it passes a multiple.
const MaxFileSize = 64 << 10

// ErrCorrupt means that the voter state cannot be trusted. The device must start over, as if
// it had been wiped.
var ErrCorrupt = errors.New("the device's voting state for conditional writes is corrupt")

// NewVoterState returns an empty state that replaces any existing file.
func NewVoterState() *VoterState { return &VoterState{promises: map[string]Promise{}, torn: true} }

// NonVoter returns the initial state of a partition in a ring with the given power.
func NonVoter(power int) *VoterState {
	return &VoterState{Membership: Membership{Power: power, Generation: 1}, promises: map[string]Promise{}}
}

// Exists reports whether the state has a Membership, and so a partition power.
func (m *VoterState) Exists() bool { return m.Membership.Generation != 0 }

// IsOnlyMembership reports whether the parsed file has a membership, and neither a torn line nor a promise for any name.
func (m *VoterState) IsOnlyMembership() bool { return m.Exists() && !m.torn && !m.hasPromises }

// Half returns the state of one of the two partitions that m's becomes in a partition power
// increase: the same membership, and the promises for its names. Parse must have loaded m
// without a name.
func (m *VoterState) Half(partition uint32) *VoterState {
	half := &VoterState{Membership: m.Membership, promises: maps.Clone(m.promises)}
	half.Membership.Power++
	maps.DeleteFunc(half.promises, func(name string, _ Promise) bool {
		top, err := strconv.ParseUint(name[:min(len(name), 8)], 16, 32)
		return err == nil && top>>max(32-half.Membership.Power, 0) != uint64(partition)
	})
	return half
}

// line is the JSON body of one line of the file.
type line struct {
	Membership *Membership `json:"seat,omitempty"`
	Promise    *Promise    `json:"vow,omitempty"`
}

// Parse parses a voter state file. If name is not empty, it loads only that name's promise. A
// last line torn by a power failure is ignored, since no response depended on it.
func Parse(text []byte, name string) (*VoterState, error) { return (*Parser)(nil).Parse(text, name) }

// Parser remembers the memberships that it has decoded, which every strongly consistent request reads. It
// is safe for concurrent use. A nil Parser remembers nothing.
type Parser struct {
	mu      sync.Mutex
	decoded map[string]line // by body
}

// maxDecoded exceeds the number of partitions on a node.
const maxDecoded = 1 << 15

func (p *Parser) decode(body []byte) (l line, err error) {
	if p == nil || lineName(body) != nil {
		err = json.Unmarshal(body, &l)
		return l, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if known, ok := p.decoded[string(body)]; ok {
		return known, nil
	}
	if p.decoded == nil || len(p.decoded) == maxDecoded {
		p.decoded = map[string]line{}
	}
	if err = json.Unmarshal(body, &l); err == nil {
		p.decoded[string(body)] = l
	}
	return l, err
}

// Parse is like the function Parse.
func (p *Parser) Parse(text []byte, name string) (*VoterState, error) {
	m := &VoterState{promises: map[string]Promise{}}
	last := map[string][]byte{} // by name; the membership is under ""
	for n := 1; len(text) > 0; n++ {
		raw, rest, ended := bytes.Cut(text, []byte("\n"))
		sum, body, _ := bytes.Cut(raw, []byte(" "))
		if want := checksum(body); !ended || !bytes.Equal(sum, want[:]) {
			if ended && (len(rest) > 0 || looksComplete(body)) {
				return nil, fmt.Errorf("%w: line %d", ErrCorrupt, n)
			}
			m.torn = true
			break
		}
		text = rest
		of := lineName(body)
		m.hasPromises = m.hasPromises || len(of) > 0
		if name == "" || len(of) == 0 || string(of) == name {
			last[string(of)] = body
		}
	}
	for _, body := range last {
		l, err := p.decode(body)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		if l.Membership != nil {
			m.Membership = *l.Membership
		}
		if l.Promise != nil {
			m.promises[l.Promise.Name] = *l.Promise
		}
	}
	return m, nil
}

// lineName returns the object name in a promise line, or nil for a membership line.
func lineName(body []byte) []byte {
	rest, isPromise := bytes.CutPrefix(body, []byte(`{"vow":{"name":"`))
	if !isPromise {
		return nil
	}
	name, _, _ := bytes.Cut(rest, []byte(`"`))
	return name
}

func checksum(body []byte) (sum [8]byte) {
	hex.Encode(sum[:], binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(body)))
	return sum
}

// looksComplete distinguishes a corrupted line from one that was never fully written.
func looksComplete(body []byte) bool {
	return bytes.HasSuffix(body, []byte("}")) && !bytes.Contains(body, []byte{0})
}

func (l line) append(b []byte) []byte {
	body, err := json.Marshal(l)
	if err != nil {
		panic("caspaxos: " + err.Error()) // every field can be marshaled
	}
	return fmt.Appendf(b, "%s %s\n", checksum(body), body)
}

// Promise returns the promise recorded for name.
func (m *VoterState) Promise(name string) Promise {
	v := m.promises[name]
	v.Name = name
	return v
}

func (m *VoterState) setMembership(s Membership) {
	m.Membership.checkTransition(s)
	m.Membership = s
	m.pending = line{Membership: &s}.append(m.pending)
}

func (m *VoterState) setPromise(v Promise) {
	assert.That(!v.Ballot.Before(m.promises[v.Name].Ballot), "a promised ballot never decreases", m.promises[v.Name], v)
	m.promises[v.Name] = v
	m.pending = line{Promise: &v}.append(m.pending)
}

// Changes returns the lines to append to a file of the given size. If rewrite is true, the
// file must instead be replaced with the result of Marshal.
func (m *VoterState) Changes(size int) (lines []byte, rewrite bool) {
	if len(m.pending) == 0 {
		return nil, false
	}
	full := (size+len(m.pending)-1)/MaxFileSize > (size-1)/MaxFileSize || perturb.VoterFileRewritten.Taken()
	return m.pending, full || m.torn && size > 0
}

// Marshal encodes the entire state, which Parse must have loaded without a name. If the result
// would be too long, it drops the lowest promises and raises the floor, which applies to all
// names, to the highest of them.
func (m *VoterState) Marshal() []byte {
	promises := slices.SortedFunc(maps.Values(m.promises), func(a, b Promise) int {
		if c := b.Ballot.Compare(a.Ballot); c != 0 {
			return c
		}
		return strings.Compare(a.Name, b.Name)
	})
	var lines []byte
	for _, v := range promises {
		next := line{Promise: &v}.append(lines)
		if len(next) > MaxFileSize/2 && !v.HasLoss() {
			if v.Ballot.After(m.Membership.Floor) {
				m.Membership.Floor = v.Ballot
			}
			continue
		}
		lines = next
	}
	text := append(line{Membership: &m.Membership}.append(nil), lines...)
	if assert.Thorough() {
		m.checkRewrite(text)
	}
	return text
}

// MarkLost records that the version of name with timestamp at was discarded. A new record also
// fences the device, which voids a catch-up that has read the records without it.
func (m *VoterState) MarkLost(name string, at swift.Timestamp) {
	v := m.Promise(name)
	if v.Lost.Before(at) {
		v.Lost = at
		m.setPromise(v)
		m.setMembership(m.Membership.Fence())
	}
}

// MarkLostMetadata is like MarkLost for the metadata of a POST.
func (m *VoterState) MarkLostMetadata(name string, at swift.Timestamp) {
	v := m.Promise(name)
	if at = mergeLostMetadata(v.LostMetadata, at); at != v.LostMetadata {
		v.LostMetadata = at
		m.setPromise(v)
		m.setMembership(m.Membership.Fence())
	}
}

// MarkReclaimed drops the record of a loss of name if a tombstone that is about to be reclaimed supersedes
// the lost version. The record would otherwise take effect again.
//
// No earlier moment is safe. A vote reads the object and then the record, so it may have missed a repair, or
// have ignored one that was not durable yet. Missing this tombstone is harmless: all devices have had
// reclaim_age to receive it, and will vote without it from now on.
func (m *VoterState) MarkReclaimed(name string, tombstone swift.Timestamp) {
	if v := m.Promise(name); v.HasLoss() && !tombstone.Before(v.Lost) {
		if v.Lost = (swift.Timestamp{}); !tombstone.Before(v.LostMetadata) {
			v.LostMetadata = swift.Timestamp{}
		}
		m.setPromise(v)
		m.setMembership(m.Membership.Fence()) // a catch-up in progress would pass on the record without the tombstone
	}
}
