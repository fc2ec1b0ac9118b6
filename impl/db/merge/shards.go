package merge

import (
	"cmp"
	"strings"
	"time"

	"apus/impl/swift"
)

// Headers for listing a sharded container.
const (
	// KnowsShardsHeader marks the responses of a replica that has shard ranges, in any state. Its own rows
	// are then not the whole listing.
	KnowsShardsHeader = "X-Backend-Knows-Shards"
	// AcceptPagesHeader lets such a replica omit the rows of a listing, because the proxy will request pages.
	AcceptPagesHeader = "X-Backend-Accept-Pages"
	// PageHeader requests a [Page], and marks a response that holds one.
	PageHeader = "X-Backend-Page"
	// PartialPageHeader marks the page of a replica that has no retiring file, although the span is not cleaved yet.
	PartialPageHeader = "X-Backend-Partial-Page"
)

// Headers on which the proxies of releases without pages depend.
const (
	// UnlistedHeader marks a listing of shard ranges that does not cover all rows: the container holds rows
	// itself, or a shard that takes updates is not among the ranges for listings.
	UnlistedHeader = "X-Backend-Unlisted-Rows"
	// ShardedElsewhereHeader marks the object listing of a replica that is not sharded although others are.
	ShardedElsewhereHeader = "X-Backend-Sharded-Elsewhere"
	// NewestFileHeader, together with StateHeader, requests the rows of the newest database file. They differ from
	// the listed ones while the container is being sharded.
	NewestFileHeader = "X-Backend-Newest-File"
)

// Range is the part of a shard range that listings need, in Swift's JSON format.
type Range struct {
	Name           string `json:"name"` // account/container
	Lower          string `json:"lower"`
	Upper          string `json:"upper"`
	Timestamp      string `json:"timestamp"`
	State          int    `json:"state"`
	StateTimestamp string `json:"state_timestamp"`
	Deleted        int    `json:"deleted"`
}

// Swift's numbers for states of a shard range.
const (
	stateCleaved   = 30
	stateShrinking = 50
	stateSharded   = 70
	stateShrunk    = 80
)

// Supersedes reports whether r is a later version of a range than old.
func (r Range) Supersedes(old Range) bool {
	return cmp.Or(strings.Compare(r.Timestamp, old.Timestamp), strings.Compare(r.StateTimestamp, old.StateTimestamp), r.State-old.State) > 0
}

// Cleaved reports whether the shard is in the state cleaved or a later one.
func (r Range) Cleaved() bool { return r.State >= stateCleaved }

// ReplacesParent reports whether the shard is known to hold the rows of its parent. A shrinking one is not,
// because a repair also makes donors of ranges that have never been cleaved.
func (r Range) ReplacesParent() bool {
	return r.Cleaved() && r.State != stateShrinking && r.Deleted == 0
}

// RetiredBefore reports whether the range was deleted before t, because other shards had replaced it.
func (r Range) RetiredBefore(t time.Time) bool {
	at, err := swift.ParseTimestamp(r.Timestamp)
	return r.Deleted != 0 && (err != nil || at.Time().Before(t))
}

// Stage orders the shards of one name so that rows move only from earlier to later stages.
func (r Range) Stage() int {
	switch {
	case r.Deleted != 0:
		return 0
	case r.State >= stateShrinking:
		return 1
	}
	return 2
}

// HasHandedOver reports whether the ranges of the container name, its own included, show that other shards
// have the rows that it had for their common names.
func HasHandedOver(name string, ranges []Range) bool {
	state, cleaved, replaced := 0, false, false
	for _, r := range ranges {
		if r.Name == name {
			state = r.State
		} else if r.Cleaved() && r.Deleted == 0 {
			cleaved, replaced = true, replaced || r.ReplacesParent()
		}
	}
	// In the state sharded all names have been cleaved, even if only a donor is known for them.
	return state == stateShrunk || state == stateSharded && cleaved || state > stateShrinking && replaced
}

// Span returns the names of the range.
func (r Range) Span() (s Span) {
	if r.Lower != "" {
		s.From = After(r.Lower)
	}
	if r.Upper != "" {
		s.To = After(r.Upper)
	}
	return s
}

// Span is the names from From, inclusive, to To, exclusive. An empty To is unbounded.
type Span struct{ From, To string }

// After returns the smallest string that sorts after name.
func After(name string) string { return name + "\x00" }

// successor returns the smallest string that sorts after all names with a prefix. It may be invalid UTF-8.
func successor(prefix string) string {
	return prefix[:len(prefix)-1] + string([]byte{prefix[len(prefix)-1] + 1})
}

// IsEmpty reports whether no name is in s.
func (s Span) IsEmpty() bool { return s.To != "" && s.From >= s.To }

// Has reports whether name is in s.
func (s Span) Has(name string) bool { return name >= s.From && (s.To == "" || name < s.To) }

// Intersect returns the names that are in both spans.
func (s Span) Intersect(other Span) Span {
	if s.From = max(s.From, other.From); s.To == "" || other.To != "" && other.To < s.To {
		s.To = other.To
	}
	return s
}

// includes reports whether every name of other is in s.
func (s Span) includes(other Span) bool { return other.Intersect(s) == other }
