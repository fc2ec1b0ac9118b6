package swift

import (
	"fmt"
	"time"
)

// This file defines what the offset of a timestamp means. Among the writes of one tick, a later line wins:
//
//	0                                   a client's write
//	1                                   the link to the version with that ID; see Link
//	a small number                      a copy by a daemon, such as the container-reconciler, or the undoing of a PUT
//	0a <time in ticks> <random byte>    a rewrite; see Rewritten
//	0c <random number>                  a link that has been moved to another version; see MovedLink
//	5c <40 random bits> <counter>       a write in a strong policy; see WithNonce
//	de <Unix seconds> <counter>         a backdated tombstone; see BackdatedAt
//
// The copy of a null version in an eventually consistent policy adds to the offset of its original; see Copied.
//
// Every Swift protocol and file format carries offsets unchanged, so they survive SSYNC,
// rsync, container updates and database replication, through Python Swift nodes too.
const (
	linkOffset  = 1
	rewriteTag  = 0x0a
	movedTag    = 0x0c
	nonceTag    = 0x5c
	deletionTag = 0xde

	tagShift      = 56
	counterBits   = 16
	deletionLimit = 1 << (tagShift - counterBits)
	movedOffsets  = 1 << 32

	// OffsetStep divides the offsets of moved links, rewrites and deletions. The container-reconciler
	// recognizes its own tombstones by another remainder.
	OffsetStep = 3
)

// Link returns the timestamp of the link that a client's write at t makes. It sorts after the version.
func (t Timestamp) Link() Timestamp { return Timestamp{t.ticks, linkOffset} }

// IsMovedLink reports whether a link with this timestamp was written by anything but a client's PUT.
func (t Timestamp) IsMovedLink() bool { return t.offset > linkOffset }

// MovedLink returns the timestamp for a link that replaces the write at t, or a rewrite of it, and loses to any later
// write. Proxies that may choose different links at once pass a random nonce, or the replicas could disagree for good.
func (t Timestamp) MovedLink(nonce uint64) Timestamp {
	return Timestamp{t.ticks + 1, movedTag<<tagShift + OffsetStep*(nonce%movedOffsets)}
}

// Rewritten returns the timestamp for storing the data with timestamp t again. It is one tick newer than the upload, so that
// a concurrent write, deletion or metadata update wins. All rewrites of an upload have that tick. The offset
// lets the latest one win, even over one that has failed and is only on a replica that was not read.
func (t Timestamp) Rewritten(now time.Time, nonce uint64) Timestamp {
	ticks, order := t.ticks+1, rewriteOffset(TimestampOf(now))>>8
	if t.IsRewrite() {
		ticks, order = t.ticks, max(order, t.offset>>8+1)
	}
	offset := order<<8 | (OffsetStep + nonce%(1<<8-OffsetStep))
	return Timestamp{ticks, offset - offset%OffsetStep}
}

// Copied returns the timestamp for a copy of the data with timestamp t, whose metadata has the timestamp modified. Of two copies, the
// one with the later metadata wins. Both lose to a rewrite that begins after the data was opened.
func (t Timestamp) Copied(modified, opened Timestamp) Timestamp {
	offset := t.offset + OffsetStep*uint64(max(0, modified.ticks-t.ticks))
	if limit := rewriteOffset(opened); t.IsRewrite() {
		offset = min(offset, max(limit-limit%OffsetStep, t.offset))
	}
	return Timestamp{t.ticks, offset}
}

// rewriteOffset returns a lower bound for the offsets of the rewrites from now on.
func rewriteOffset(now Timestamp) uint64 { return rewriteTag<<tagShift | uint64(now.ticks)<<8 }

// IsRewrite reports whether t comes from Rewritten.
func (t Timestamp) IsRewrite() bool { return t.offset>>tagShift == rewriteTag }

// VersionID returns the ID of the version that a write or a link with this timestamp belongs to. A rewrite keeps the ID of its upload.
func (t Timestamp) VersionID() Timestamp {
	if t.IsRewrite() {
		return Timestamp{ticks: t.ticks - 1}
	}
	return Timestamp{ticks: t.ticks}
}

// BackdatedAt returns the timestamp for a tombstone that is written at now but must be ordered
// at t. It sorts after every write with the ticks of t and before every later tick. Storage nodes
// keep such a tombstone until reclaim_age after now, which its offset records. If t is not in the past it is returned unchanged.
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
