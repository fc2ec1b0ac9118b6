package ballast

import (
	"errors"
	"net/http"

	"apus/impl/host"
	"apus/impl/storage/devices"
	"apus/impl/swift"
)

const (
	// DefaultLimit is the usual size of a ballast in bytes. It has room to rewrite the largest table of packed tombstones.
	DefaultLimit = 64 << 20
	// bytesPerInode relates the limit of a ballast to the number of its inodes.
	bytesPerInode = 64 << 10
	// A ballast takes at most 1/maxShare of a device.
	maxShare = 16
	// A larger write than maxFreeingSize has the priority Metadata at most, or one copy could block all deletions.
	maxFreeingSize = 1 << 20
)

// amount is a quantity of space.
type amount struct{ bytes, inodes int64 }

// clamp converts a figure of StatFS. Some file systems report an unlimited one as the largest integer.
func clamp(n uint64) int64 { return int64(min(n, 1<<62)) }

func available(st host.StatFS) amount { return amount{clamp(st.Avail), clamp(st.FilesFree)} }

func (a amount) covers(b amount) bool { return a.bytes >= b.bytes && a.inodes >= b.inodes }

// lacksInodes is false for a file system that does not count them.
func lacksInodes(st host.StatFS) bool { return st.Files > 0 && st.FilesFree == 0 }

// target returns what a complete ballast holds.
func target(st host.StatFS, limit int64) amount {
	return amount{min(limit, clamp(st.Total)/maxShare), min(limit/bytesPerInode, clamp(st.Files)/maxShare)}
}

// Priority says how much of a device's reserve a write may use. Each leaves some for the next. The last part is for
// the work that needs no admission because it adds nothing, such as deleting an object or packing tombstones.
type Priority int

// The priorities, from the lowest.
const (
	Upload    Priority = iota // leaves fallocate_reserve and the entire ballast
	Metadata                  // a small addition, such as a delete marker; leaves half of the ballast
	Freeing                   // a step of a deletion; leaves an eighth
	Committed                 // a step after a commit, whose refusal would block its key
)

// PriorityOf returns the priority of a backend request.
func PriorityOf(h http.Header) Priority {
	switch {
	case h.Get(swift.BackendUseReserve) == swift.HalfReserve:
		return Metadata
	case h.Get(swift.BackendUseReserve) == swift.CommittedReserve:
		return Committed
	case h[swift.BackendUseReserve] != nil:
		return Freeing
	}
	return Upload
}

// DatabasePriorityOf is PriorityOf for account and container servers, which also store the queues that deletions need.
func DatabasePriorityOf(h http.Header, account string) Priority {
	if swift.HoldsQueues(account) {
		return max(Freeing, PriorityOf(h))
	}
	return PriorityOf(h)
}

// state is the space of a device. want and held are zero if it has no ballast.
type state struct {
	host.StatFS
	reserve    devices.Reserve
	want, held amount
}

// admits reports whether a write of size bytes may begin.
func (s state) admits(p Priority, size int64) bool {
	free := available(s.StatFS)
	left, whole := amount{free.bytes + s.held.bytes - size, free.inodes + s.held.inodes}, s.want
	if p == Upload {
		if whole.inodes > 0 { // fallocate_reserve counts only bytes
			whole.inodes += clamp(s.Files)/100 + 1
		}
		return left.covers(whole) && s.reserve.Left(s.StatFS, size)
	}
	if whole.bytes == 0 { // the priorities share the end of fallocate_reserve instead
		whole.bytes = min(s.reserve.Bytes(s.StatFS), target(s.StatFS, DefaultLimit).bytes)
	}
	if size > maxFreeingSize {
		p = Metadata
	}
	if p == Committed {
		return true
	}
	// A small device that was full before it got a ballast has only the 1% of fallocate_reserve to share.
	whole.bytes = min(whole.bytes, clamp(s.Total)/64)
	share := [...]int64{Metadata: 2, Freeing: 8}[p]
	return left.covers(amount{whole.bytes / share, whole.inodes / share})
}

// demand is what one call to the file system needs, apart from the blocks of the file system's own structures.
type demand struct {
	bytes int64
	name  bool // it adds a name, for which tmpfs needs an inode even if the file has one
	packs bool // the name is in TombstonesDir
	xattr bool // it sets an attribute, for which a full device and a full inode report the same error
}

const (
	// A file system may refuse a call while it reports up to slackBytes as free, but rarely more than usualSlack.
	slackBytes = 16 << 20
	usualSlack = 1 << 20
	// The attempts are limited, because another program may take all that is released, and an attribute may never fit.
	maxAttempts      = 16
	maxXattrAttempts = 7
)

// inodesToLeave returns how many inodes of a ballast the call may not take. Only packing frees those of
// tombstones, so a device on which other calls had taken the last would stay full.
func (n demand) inodesToLeave(want amount) int {
	const forPacking = 8
	if n.packs {
		return 0
	}
	return int(min(forPacking, want.inodes/16))
}

// unmet reports whether the result of an attempt is a reason for another.
func (n demand) unmet(err error, attempt int) bool {
	if n.xattr && errors.Is(err, host.ErrXattrSize) {
		return attempt <= maxXattrAttempts
	}
	return errors.Is(err, host.ErrNoSpace) && attempt <= maxAttempts
}

// lacksInode reports whether the call needs an inode, and none is free. tmpfs charges attributes to its inodes.
func (n demand) lacksInode(st host.StatFS) bool {
	needed := n.name || n.xattr && st.Avail >= firstStep
	return needed && lacksInodes(st)
}

// lacksBytes reports whether too few free bytes can be why the call has failed.
func (n demand) lacksBytes(st host.StatFS) bool {
	if n.lacksInode(st) {
		return st.Avail < usualSlack
	}
	return clamp(st.Avail) < n.bytes+slackBytes
}
