package caspaxos

import (
	"cmp"
	"slices"
)

// Member is a device that the partition is assigned to.
type Member struct {
	ID int `json:"id"` // in the ring
	// Incarnation (see Membership) distinguishes a wiped device from its predecessor. A member
	// without one must be caught up.
	Incarnation string `json:"mark,omitempty"`
}

// Config is the voter configuration of a partition. A configuration supersedes those of lower
// epochs.
type Config struct {
	Epoch   int64    `json:"epoch"`
	Ring    int64    `json:"ring"`    // version of the ring that it was derived from
	Members []Member `json:"members"` // sorted by ID
	// Handover and Arrival are nil unless an incumbent has handed over its vote.
	Handover *Handover `json:"handover,omitempty"`
	Arrival  *Arrival  `json:"arrival,omitempty"`
	// Recruits lists the incarnations that a sole voter has added, until they vote.
	Recruits []Member `json:"recruits,omitempty"`
}

// Equal reports whether r and o have the same epoch and members.
func (r *Config) Equal(o *Config) bool {
	return r != nil && o != nil && r.Epoch == o.Epoch && slices.Equal(r.Members, o.Members)
}

// sameDevices reports whether r and o have the same members, ignoring their incarnations.
func (r *Config) sameDevices(o *Config) bool {
	return slices.EqualFunc(r.Members, o.Members, func(a, b Member) bool { return a.ID == b.ID })
}

// incarnation returns the incarnation of a member, or "" if it has none or id is not a member.
func (r *Config) incarnation(id int) string {
	if at := r.find(id); at >= 0 {
		return r.Members[at].Incarnation
	}
	return ""
}

// IDs returns the IDs of the members, in order.
func (r *Config) IDs() (ids []int) {
	for _, m := range r.Members {
		ids = append(ids, m.ID)
	}
	return ids
}

// Has reports whether a device is a member.
func (r *Config) Has(id int) bool { return r.find(id) >= 0 }

func (r *Config) find(id int) int {
	at, ok := slices.BinarySearchFunc(r.Members, id, func(m Member, id int) int { return cmp.Compare(m.ID, id) })
	if !ok {
		return -1
	}
	return at
}

// nonMembers counts the ids that are not members.
func (r *Config) nonMembers(ids []int) (n int) {
	for _, id := range ids {
		if !r.Has(id) {
			n++
		}
	}
	return n
}
