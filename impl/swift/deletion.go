package swift

import (
	"fmt"
	"time"
)

// A backdated tombstone has a timestamp just after the object that it deletes, so that a
// concurrent write wins. Its offset records when the deletion happened:
//
//	de <Unix seconds, 10 hexadecimal digits> <counter, 4 hexadecimal digits>
//
// Every Swift protocol and file format carries offsets unchanged, so the time survives SSYNC,
// rsync, container updates and database replication, through Python Swift nodes too.
const (
	deletionTag   = 0xde
	nonceTag      = 0x5c // see WithNonce
	tagShift      = 56
	counterBits   = 16
	deletionLimit = 1 << (tagShift - counterBits)
)

// BackdatedAt returns the timestamp for a tombstone that is written at now but must be ordered
// at t. It sorts after every write with the ticks of t and before every later tick. Storage nodes
// keep such a tombstone until reclaim_age after now. If t is not in the past it is returned unchanged.
func (t Timestamp) BackdatedAt(now time.Time) Timestamp {
	seconds := TimestampOf(now).CeilSeconds()
	if t.ticks >= TimestampOf(now).ticks || seconds >= deletionLimit {
		return t
	}
	return Timestamp{t.ticks, max(t.offset, deletionTag<<tagShift|uint64(seconds)<<counterBits)}
}

// TombstoneAfter returns the timestamp for a deletion at now that removes the write with timestamp
// seen and no later one. A write that is to replace the tombstone needs at least one more tick.
func TombstoneAfter(seen Timestamp, now time.Time) Timestamp {
	return Timestamp{ticks: seen.ticks + 1}.BackdatedAt(now)
}

// DeletedAt returns when the tombstone with this timestamp was written, which is when its
// reclaim_age begins: the time recorded by BackdatedAt, or else t itself.
func (t Timestamp) DeletedAt() Timestamp {
	if t.offset>>tagShift != deletionTag {
		return t
	}
	seconds := int64(t.offset >> counterBits % deletionLimit)
	return Timestamp{ticks: max(t.ticks, seconds*TicksPerSecond)}
}

// Counter returns the offset without any recorded deletion time or nonce, that is, the increments added
// by daemons.
func (t Timestamp) Counter() uint64 {
	if tag := t.offset >> tagShift; tag != deletionTag && tag != nonceTag {
		return t.offset
	}
	return t.offset % (1 << counterBits)
}

// DeletionOffsets returns bounds for comparing recorded deletion times in SQL. An offset of
// sixteen hexadecimal digits records a deletion time if it starts with prefix, and that time
// is not before t if the offset is not less than first.
func DeletionOffsets(t Timestamp) (prefix, first string) {
	return fmt.Sprintf("%x", deletionTag), fmt.Sprintf("%x%010x0000", deletionTag, max(t.CeilSeconds(), 0))
}

// WithNonce returns t with an offset that tells apart writes of the same tick. It has the form of a
// backdated tombstone's, with the tag 5c and 40 bits of the nonce, and so sorts before those.
func (t Timestamp) WithNonce(nonce uint64) Timestamp {
	return Timestamp{t.ticks, nonceTag<<tagShift | nonce%deletionLimit<<counterBits}
}
