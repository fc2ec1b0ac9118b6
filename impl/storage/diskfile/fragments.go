package diskfile

import (
	"cmp"
	"slices"

	"apus/impl/swift"
)

// FragmentSet holds a device's fragments of one write of an erasure-coded object.
type FragmentSet struct {
	Timestamp swift.Timestamp
	// Durable means that the write has been confirmed.
	Durable bool
	// Names holds the fragments, ordered by index.
	Names []Name
}

// Has reports whether the set contains the fragment with the given index.
func (s *FragmentSet) Has(fragment int) bool {
	return slices.ContainsFunc(s.Names, func(n Name) bool { return n.Fragment == fragment })
}

// Indexes returns the indexes of the fragments in the set.
func (s *FragmentSet) Indexes() []int {
	out := make([]int, len(s.Names))
	for i := range s.Names {
		out[i] = s.Names[i].Fragment
	}
	return out
}

// FragmentPrefs selects a fragment of an erasure-coded object. The zero value selects any
// fragment of the newest confirmed write.
type FragmentPrefs struct {
	// Only restricts the selection to the index in Fragment.
	Only     bool
	Fragment int
	// Unconfirmed selects the newest write even if it is unconfirmed; with Only, the newest
	// that has the index. The writes in Prefer take precedence.
	Unconfirmed bool
	Prefer      []Preference
}

// Preference identifies a write from which a reader still needs fragments.
type Preference struct {
	Timestamp swift.Timestamp
	Exclude   []int // indexes that the reader already has
}

// pick returns the preferred fragment and the position of its write in sets.
func (c *FragmentPrefs) pick(sets []FragmentSet) (n *Name, at int) {
	left := slices.Clone(sets)
	for _, p := range c.Prefer {
		at := slices.IndexFunc(left, func(s FragmentSet) bool { return len(s.Names) > 0 && s.Timestamp == p.Timestamp })
		if at < 0 {
			continue
		}
		for _, n := range slices.Backward(left[at].Names) {
			if !slices.Contains(p.Exclude, n.Fragment) {
				return &n, at
			}
		}
		left[at].Names = nil // all its fragments are excluded
	}
	for at, s := range left {
		if len(s.Names) == 0 || !s.Durable && !c.Unconfirmed {
			continue
		}
		for _, n := range slices.Backward(s.Names) {
			if !c.Only || n.Fragment == c.Fragment {
				return &n, at
			}
		}
	}
	return nil, -1
}

// selectFragment chooses a fragment and classifies the other files relative to the newest
// confirmed write.
func (o *OnDisk) selectFragment(byExt map[string][]Name, exts []string, c FragmentPrefs) {
	o.Fragments = o.groupFragments(byExt[ExtData], byExt[extDurable])
	newest := confirmedSet(o.Fragments)
	for _, e := range exts {
		if e != ExtData && newest != nil {
			byExt[e] = o.keepWhile(byExt[e], func(n Name) bool { return !n.Timestamp.Before(newest.Timestamp) })
		}
	}
	if newest == nil {
		o.Obsolete = append(o.Obsolete, byExt[extDurable]...)
		o.Reclaimable = append(o.Reclaimable, byExt[ExtMeta]...)
	}
	data, at := c.pick(o.Fragments)
	for i, s := range o.Fragments {
		if i != at && !s.Durable {
			o.Reclaimable = append(o.Reclaimable, s.Names...)
		}
	}
	if data == nil {
		if ts := byExt[ExtTombstone]; len(ts) > 0 {
			o.Tombstone = &ts[0]
		}
		return
	}
	o.Data = data
	metas := byExt[ExtMeta]
	if !o.Fragments[at].Durable { // older .meta files belong to the confirmed write
		metas = metas[:prefixLen(metas, func(n Name) bool { return n.Timestamp.After(data.Timestamp) })]
	}
	o.applyMetas(metas)
}

// prefixLen returns the number of leading names that satisfy holds.
func prefixLen(names []Name, holds func(Name) bool) int {
	if at := slices.IndexFunc(names, func(n Name) bool { return !holds(n) }); at >= 0 {
		return at
	}
	return len(names)
}

// confirmedSet returns the newest confirmed write, or nil.
func confirmedSet(sets []FragmentSet) *FragmentSet {
	if n := len(sets); n > 0 && sets[n-1].Durable {
		return &sets[n-1]
	}
	return nil
}

// isLive reports whether a .data file is the current body or one of the current fragments.
func (o *OnDisk) isLive(file string) bool {
	if o.Data != nil && o.Data.File == file {
		return true
	}
	return slices.ContainsFunc(o.Fragments, func(s FragmentSet) bool {
		return slices.ContainsFunc(s.Names, func(n Name) bool { return n.File == file })
	})
}

// dropFragment removes a fragment from o.Fragments.
func (o *OnDisk) dropFragment(gone Name) {
	for i := range o.Fragments {
		s := &o.Fragments[i]
		s.Names = slices.DeleteFunc(s.Names, func(n Name) bool { return n.File == gone.File })
	}
}

// groupFragments groups fragments by write, newest first, up to the newest confirmed write.
// marks are the .durable files of early Swift versions, which confirm the fragments with the
// same timestamp.
func (o *OnDisk) groupFragments(data, marks []Name) (sets []FragmentSet) {
	for len(data) > 0 {
		ts := data[0].Timestamp
		if n := len(sets); n > 0 && sets[n-1].Durable {
			o.Obsolete = append(o.Obsolete, data...)
			break
		}
		n := prefixLen(data, func(n Name) bool { return n.Timestamp == ts })
		s := FragmentSet{Timestamp: ts, Names: o.unique(data[:n])}
		s.Durable = slices.ContainsFunc(s.Names, func(n Name) bool { return n.Durable }) ||
			slices.ContainsFunc(marks, func(n Name) bool { return n.Timestamp == ts })
		sets, data = append(sets, s), data[n:]
	}
	return sets
}

// unique returns the fragments of a write, one per index, in order. A fragment has two names
// while it is being confirmed.
func (o *OnDisk) unique(names []Name) []Name {
	names = slices.Clone(names)
	slices.SortFunc(names, func(a, b Name) int {
		if a.Durable != b.Durable && a.Fragment == b.Fragment {
			if a.Durable {
				return -1
			}
			return 1
		}
		return cmp.Or(cmp.Compare(a.Fragment, b.Fragment), cmp.Compare(a.File, b.File))
	})
	out := names[:0]
	for _, n := range names {
		if len(out) > 0 && out[len(out)-1].Fragment == n.Fragment {
			o.Obsolete = append(o.Obsolete, n)
			continue
		}
		out = append(out, n)
	}
	return out
}
