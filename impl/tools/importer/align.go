package importer

import (
	"slices"

	"apus/impl/client/s3"
	"apus/impl/s3/imports"
	"apus/impl/swift"
)

// This file decides how to make the versions of a key equal. It does no I/O.

// step is the distance in ticks between two versions of one second. It leaves room for the changes of metadata that follow a write.
const step = 32

// keptID returns the ID of a version if apus can give its copy the same: that of another apus, or of Swift.
func keptID(v s3.Version) (swift.Timestamp, bool) {
	id, ok := swift.ParseInternal([]byte(v.ID))
	return id, ok && id.Offset() == 0 && abs(id.Time().Unix()-v.Modified) <= 1
}

func abs(n int64) int64 { return max(n, -n) }

// isCopyOf reports whether a listing of the destination shows a copy of the source's version. A copy is dated later only if
// its key had a later write.
func isCopyOf(have, want s3.Version) bool {
	sameContent := have.Marker == want.Marker && have.Size == want.Size && (have.ETag == want.ETag || !imports.IsETag(want.ETag))
	if id, kept := keptID(want); kept && have.ID != nullID {
		at, _ := swift.ParseTimestamp(have.ID) // apus has listed it
		return sameContent && !at.Before(id)
	}
	return sameContent && have.Modified >= want.Modified
}

const nullID = "null"

// currentLast returns the versions of a key in an order whose last gives the response to a GET. Swift's API can make an
// older version current, or none. Only its stores are believed the latter, since another may never say which is current.
func currentLast(versions []s3.Version) []s3.Version {
	i := slices.IndexFunc(versions, func(v s3.Version) bool { return v.Latest })
	if len(versions) == 0 || versions[len(versions)-1].Latest {
		return versions
	} else if i >= 0 {
		return slices.Concat(versions[:i], versions[i+1:], versions[i:i+1])
	}
	newest := versions[len(versions)-1]
	if isSwift := slices.ContainsFunc(versions, func(v s3.Version) bool { _, kept := keptID(v); return kept }); !isSwift || newest.Marker {
		return versions
	}
	return append(slices.Clip(versions), s3.Version{Key: newest.Key, Marker: true, Modified: newest.Modified})
}

// plan makes the destination's versions of a key those of the source.
type plan struct {
	// pairs are the versions that both have.
	pairs  []pair
	remove []s3.Version
	// add is in the order of the source, oldest first.
	add []addition
}

type pair struct{ source, copy s3.Version }

// addition is a version to copy, and the timestamp that it gets.
type addition struct {
	s3.Version
	at swift.Timestamp
}

// dates chooses timestamps.
type dates struct {
	roundsUp bool
	// taken holds the IDs that the destination has refused, because a version that has been deleted had them.
	taken map[swift.Timestamp]bool
	// nullAt is the timestamp of the destination's null version, if it is the newest.
	nullAt swift.Timestamp
}

// after returns the timestamp for the copy of a version that follows the write at previous.
func (d dates) after(previous swift.Timestamp, v s3.Version) swift.Timestamp {
	at, kept := keptID(v)
	if second := min(max(v.Modified, 1), swift.MaxTicks/swift.TicksPerSecond-1); !kept && d.roundsUp {
		at = swift.NewTimestamp((second-1)*swift.TicksPerSecond+1, 0)
	} else if !kept {
		at = swift.NewTimestamp(second*swift.TicksPerSecond+1, 0)
	}
	if at.Ticks() <= previous.Ticks() {
		at = swift.NewTimestamp(previous.Ticks()+step, 0)
	}
	for d.taken[at] {
		at = swift.NewTimestamp(at.Ticks()+step, 0)
	}
	return at
}

// of returns the timestamp of a version at the destination, or an upper bound.
func (d dates) of(v s3.Version) swift.Timestamp {
	if at, err := swift.ParseTimestamp(v.ID); err == nil {
		return at
	} else if !d.nullAt.IsZero() {
		return d.nullAt
	}
	return swift.NewTimestamp((v.Modified+1)*swift.TicksPerSecond, 0)
}

// align returns the plan for a versioned key. It keeps the copies that are in the source's order. If there is no room for a missing
// version before the next copy, that one is made again.
func align(source, destination []s3.Version, d dates) (p plan) {
	type content struct {
		marker bool
		size   int64
		etag   string
	}
	contentOf := func(v s3.Version) content { return content{v.Marker, v.Size, v.ETag} }
	candidates := map[content][]int{} // so that the time is linear
	for i, v := range destination {
		candidates[contentOf(v)] = append(candidates[contentOf(v)], i)
		if anyETag := (content{v.Marker, v.Size, ""}); anyETag != contentOf(v) {
			candidates[anyETag] = append(candidates[anyETag], i)
		}
	}
	var previous swift.Timestamp
	next, adding := 0, false // next is the first copy that is neither kept nor removed
	for _, want := range source {
		c := contentOf(want)
		if !imports.IsETag(c.etag) {
			c.etag = ""
		}
		isUsable := func(i int) bool {
			hasRoom := !adding || d.of(destination[i]).After(previous)
			return i >= next && hasRoom && isCopyOf(destination[i], want)
		}
		for len(candidates[c]) > 0 && !isUsable(candidates[c][0]) {
			candidates[c] = candidates[c][1:]
		}
		if adding = len(candidates[c]) == 0; adding {
			previous = d.after(previous, want)
			p.add = append(p.add, addition{want, previous})
			continue
		}
		i := candidates[c][0]
		p.remove, p.pairs = append(p.remove, destination[next:i]...), append(p.pairs, pair{want, destination[i]})
		previous, next = d.of(destination[i]), i+1
	}
	p.remove = append(p.remove, destination[next:]...)
	return p
}
