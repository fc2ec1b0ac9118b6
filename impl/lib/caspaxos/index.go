package caspaxos

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"
	"sort"
)

// Index summarizes the memberships of one device in all partitions of a ring. It only tells a replicator which
// partitions it need not poll. No vote depends on it, so an outdated one delays maintenance and does nothing else.
type Index struct {
	Digest string `json:"digest"` // of Rows
	// Rows holds a partition and its Standing for each membership, in ascending order. A response omits it if
	// the request has named the digest.
	Rows []byte `json:"rows,omitempty"`
}

// Standing summarizes a membership. It is zero unless the device votes in a configuration that lists its incarnation.
type Standing struct {
	config uint64 // a hash of the epoch, and of the members with their incarnations
	place  uint64 // see placeOf
}

const rowSize = 4 + 8 + 8

// Standing returns the summary of the membership.
func (s Membership) Standing() Standing {
	if !s.Joined || s.Config == nil || s.Incarnation == "" {
		return Standing{}
	}
	at := slices.IndexFunc(s.Config.Members, func(m Member) bool { return m.Incarnation == s.Incarnation })
	if at < 0 {
		return Standing{}
	}
	text := binary.BigEndian.AppendUint64(nil, uint64(s.Config.Epoch))
	for _, m := range s.Config.Members {
		text = fmt.Appendf(text, "%d %s\n", m.ID, m.Incarnation)
	}
	return Standing{hash64(text), placeOf(s.Power, s.Config.Members[at].ID, s.Config.IDs())}
}

// placeOf hashes the partition power, the ID of a member, and the IDs of all members.
func placeOf(power, id int, ids []int) uint64 {
	text := binary.BigEndian.AppendUint32(append(make([]byte, 0, 64), byte(power)), uint32(id))
	for _, id := range ids {
		text = binary.BigEndian.AppendUint32(text, uint32(id))
	}
	return hash64(text)
}

func hash64(text []byte) uint64 {
	sum := sha256.Sum256(text)
	return binary.BigEndian.Uint64(sum[:])
}

// NewIndex returns the index of some partitions, which must be in ascending order, and their standings.
func NewIndex(partitions []uint32, standings []Standing) *Index {
	rows := make([]byte, 0, rowSize*len(partitions))
	for i, s := range standings {
		rows = binary.BigEndian.AppendUint32(rows, partitions[i])
		rows = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(rows, s.config), s.place)
	}
	sum := sha256.Sum256(rows)
	return &Index{Digest: hex.EncodeToString(sum[:16]), Rows: rows}
}

// Response responds to a request that has WantIndex set.
func (x *Index) Response(req *Request) Response {
	if req.Digest == x.Digest {
		x = &Index{Digest: x.Digest}
	}
	return Response{Done: true, Index: x}
}

// Len returns the number of partitions in which the device has voting state.
func (x *Index) Len() int { return len(x.Rows) / rowSize }

func (x *Index) partition(i int) uint32 { return binary.BigEndian.Uint32(x.Rows[i*rowSize:]) }

// Standing returns the device's standing in a partition. A nil Index has none.
func (x *Index) Standing(partition uint32) Standing {
	if x == nil {
		return Standing{}
	}
	i := sort.Search(x.Len(), func(i int) bool { return x.partition(i) >= partition })
	if i == x.Len() || x.partition(i) != partition {
		return Standing{}
	}
	row := x.Rows[i*rowSize+4:]
	return Standing{binary.BigEndian.Uint64(row), binary.BigEndian.Uint64(row[8:])}
}

// Changed returns the partitions in which the device votes, and has another standing than in an earlier index, which may be nil.
func (x *Index) Changed(earlier *Index) (partitions []uint32) {
	if earlier != nil && earlier.Digest == x.Digest {
		return nil
	}
	for i := range x.Len() {
		p := x.partition(i)
		if now := x.Standing(p); now != (Standing{}) && now != earlier.Standing(p) {
			partitions = append(partitions, p)
		}
	}
	return partitions
}

// IsSteady reports whether all primaries of a partition vote in one configuration, which lists exactly their
// incarnations. Maintainer.Advance then has nothing to do. Neither can it do anything for the devices that are down,
// so these need only be members. ids must be in order.
func IsSteady(partition uint32, power int, ids []int, indexes map[int]*Index, down ...int) bool {
	first := slices.IndexFunc(ids, func(id int) bool { return !slices.Contains(down, id) })
	if first < 0 {
		return false
	}
	config := indexes[ids[first]].Standing(partition).config
	return !slices.ContainsFunc(ids, func(id int) bool {
		return !slices.Contains(down, id) && indexes[id].Standing(partition) != Standing{config, placeOf(power, id, ids)}
	})
}
