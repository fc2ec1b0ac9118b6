package decision

import (
	"apus/impl/lib/quorum"
	"apus/impl/swift"
)

// A version is staged under its ID before it commits, without coordination. The IDs of staged versions therefore have an even
// number of ticks, and all other new IDs an odd one, so that no effect writes to the name of an upload in progress.

// CanStage reports whether a version may be staged under an ID.
func CanStage(id swift.Timestamp) bool { return id.Ticks()%2 == 0 }

// Unstaged returns the first ID from t on under which no version is staged.
func Unstaged(t swift.Timestamp) swift.Timestamp { return swift.NewTimestamp(t.Ticks()|1, 0) }

// after returns the timestamp for a write that follows floor: the current time, unless that is too early.
func (p *plan) after(floor swift.Timestamp) swift.Timestamp {
	t := Unstaged(swift.NewTimestamp(max(swift.TimestampOf(p.now).Ticks(), floor.Ticks()+quorum.Margin), 0))
	if t.Time().Sub(p.now) > quorum.MaxLead {
		p.refuse(ClockBehind)
	}
	return t
}

// justAfter returns the first ID that may follow two timestamps. Unlike the current time, it overtakes few uploads in progress.
func justAfter(a, b swift.Timestamp) swift.Timestamp {
	return Unstaged(swift.NewTimestamp(max(a.Ticks(), b.Ticks())+quorum.Margin, 0))
}
