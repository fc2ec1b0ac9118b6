package decision

import (
	"apus/impl/lib/quorum"
	"apus/impl/swift"
)

// A version is staged under its ID before it commits, without coordination. The IDs of staged versions therefore have an even
// number of ticks, and all other new IDs an odd one, so that no effect writes to the name of an upload in progress.

// CanStage reports whether a version may be staged under an ID.
func CanStage(id swift.Timestamp) bool { return id.Ticks()%2 == 0 }

// Unstaged returns the first ID from t on that has an odd number of ticks, and so cannot be that of a staged version.
func Unstaged(t swift.Timestamp) swift.Timestamp { return swift.NewTimestamp(t.Ticks()|1, 0) }

// after returns the timestamp for a write that must follow floor: the current time, or shortly after floor if that is
// later. It refuses the operation with ClockBehind if the result is too far ahead of the clock.
func (p *plan) after(floor swift.Timestamp) swift.Timestamp {
	t := Unstaged(swift.NewTimestamp(max(swift.TimestampOf(p.now).Ticks(), floor.Ticks()+quorum.Margin), 0))
	if t.Time().Sub(p.now) > quorum.MaxLead {
		p.refuse(ClockBehind)
	}
	return t
}

// justAfter returns the earliest ID for a write that must follow both a and b. The current time would do too, but would
// overtake more of the uploads in progress, which then have to be copied.
func justAfter(a, b swift.Timestamp) swift.Timestamp {
	return Unstaged(swift.NewTimestamp(max(a.Ticks(), b.Ticks())+quorum.Margin, 0))
}
