package caspaxos

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

// This file finds the voters of a partition while they differ from the primaries of a ring.

// Substitutes returns, by the ID of each primary that is not a member, the member that votes in its place. It leaves
// out the members that are not usable, and the primaries that then remain.
func (r *Config) Substitutes(primaries []int, usable func(id int) bool) map[int]int {
	if len(primaries) != len(r.Members) || r.nonMembers(primaries) == 0 {
		return nil
	}
	waiting := slices.DeleteFunc(slices.Sorted(slices.Values(primaries)), r.Has)
	substitutes := map[int]int{}
	for _, m := range r.Members {
		if !slices.Contains(primaries, m.ID) && usable(m.ID) {
			substitutes[waiting[len(substitutes)]] = m.ID
		}
	}
	return substitutes
}

// withSubstitutes returns the votes of the primaries, with some replaced by their substitutes. v has the responses of both.
func (v *Votes) withSubstitutes(primaries []int, substitutes map[int]int) *Votes {
	out := &Votes{Ring: v.Ring, Responses: map[int]Response{}, Substituted: len(substitutes) > 0, substitutes: substitutes, known: v.Latest()}
	for _, id := range primaries {
		if member, ok := substitutes[id]; ok {
			id = member
		}
		if a, ok := v.Responses[id]; ok {
			out.Responses[id] = a
		}
		out.IDs = append(out.IDs, id)
	}
	slices.Sort(out.IDs)
	return out
}

// withPrimary returns the votes in which a primary has taken the place of its substitute.
func (v *Votes) withPrimary(id int) *Votes {
	out := *v
	out.IDs, out.Substituted = slices.Clone(v.IDs), len(v.substitutes) > 1
	out.IDs[slices.Index(v.IDs, v.substitutes[id])] = id
	slices.Sort(out.IDs)
	return &out
}

// Poll returns the responses of the primaries, or of the incumbents that still vote in their places.
func (m *Maintainer) Poll() *Votes {
	all, asked := &Votes{Ring: m.Ring, Responses: map[int]Response{}}, map[int]bool{}
	query := func(ids ...int) {
		for _, id := range ids {
			if asked[id] {
				continue
			}
			if a, ok := m.ask(id); ok {
				all.Responses[id] = a
			}
			asked[id] = true
		}
		all.IDs = slices.Sorted(maps.Keys(asked))
	}
	if query(m.IDs...); m.Address == nil {
		return all.withSubstitutes(m.IDs, nil)
	}
	query(m.Self)
	for before := 0; before < len(asked); { // a member may know a later configuration
		latest := all.Latest()
		if before = len(asked); latest == nil || latest.Ring >= m.Ring {
			return all.withSubstitutes(m.IDs, nil)
		}
		query(slices.DeleteFunc(latest.IDs(), func(id int) bool { return m.Address(id) == "" })...)
	}
	latest := all.Latest()
	return all.withSubstitutes(m.IDs, latest.Substitutes(m.IDs, func(id int) bool { return m.isIncumbent(all, latest, id) }))
}

// isIncumbent reports whether a member of r that is no longer a primary keeps its vote until it hands it over.
func (m *Maintainer) isIncumbent(v *Votes, r *Config, id int) bool {
	_, responded := v.Responses[id]
	switch {
	case m.Address(id) == "":
		return false
	case !responded: // until the members take over
		return true
	}
	return slices.Contains(append(v.joined(r), v.lagging(r)...), id)
}

func (m *Maintainer) ask(id int) (Response, bool) {
	a, ok := m.Send(id, &Request{Op: OpQuery})
	if m.Absences != nil {
		m.Absences.Note(id, ok)
	}
	return a, ok
}

// Arrival locates the member that has joined last, for proxies whose ring does not have it yet.
type Arrival struct {
	ID int `json:"id"`
	// Address is a value of Maintainer.Address.
	Address string `json:"address"`
}

// Summary returns the value of HeaderVoters: the epoch, the ring version, the members' IDs, and perhaps the Arrival.
func (r *Config) Summary() string {
	b := append(strconv.AppendInt(make([]byte, 0, 64), r.Epoch, 10), ' ')
	b = append(strconv.AppendInt(b, r.Ring, 10), ' ')
	for _, m := range r.Members {
		b = strconv.AppendInt(append(b, '.'), int64(m.ID), 10)
	}
	if r.Arrival != nil {
		b = append(strconv.AppendInt(append(b, ' '), int64(r.Arrival.ID), 10), ' ')
		b = append(b, r.Arrival.Address...)
	}
	return string(b)
}

// ParseSummary returns the configuration that Summary describes, without incarnations, or nil if the text is invalid.
func ParseSummary(text string) *Config {
	fields, valid := strings.SplitN(text, " ", 5), true
	if len(fields) != 3 && len(fields) != 5 {
		return nil
	}
	number := func(text string) int64 {
		n, err := strconv.ParseInt(text, 10, 64)
		valid = valid && err == nil && n >= 0
		return n
	}
	r := &Config{Epoch: number(fields[0]), Ring: number(fields[1])}
	for id := range strings.SplitSeq(strings.TrimPrefix(fields[2], "."), ".") {
		r.Members = append(r.Members, Member{ID: int(number(id))})
		if n := len(r.Members); n > 1 && r.Members[n-2].ID >= r.Members[n-1].ID {
			return nil
		}
	}
	if len(fields) == 5 {
		r.Arrival = &Arrival{ID: int(number(fields[3])), Address: fields[4]}
	}
	if !valid {
		return nil
	}
	return r
}
