package ssync

import (
	"strings"

	"apus/impl/swift"
)

// Before 2.32, Swift's receiver mishandles timestamp offsets in a missing-check line. It gives the
// metadata the offset of the data, wants metadata that it already has, and counts the resulting 409 as a
// failure of the exchange. It cannot parse a line in which the metadata has an offset of its own.

// AcceptOffsetsHeader in the response to SSYNC means that the receiver reads offsets correctly. It then gets one line per
// object. Separate lines can need a second exchange for the metadata, if the receiver has a slightly older tombstone.
const AcceptOffsetsHeader = "X-Backend-Ssync-Accept-Offsets"

// portableOffers returns the lines that offer an object so that the receiver requests exactly
// the parts that it lacks. If one line would be misread, the data, the metadata and the
// content type are offered separately. The additional lines have a data timestamp just before
// the real one, with the offset that an old receiver copies. They make the data wanted only
// if the receiver has no durable copy of it. oldReceiver is set if the receiver is known to copy the offset.
func portableOffers(o Offer, oldReceiver bool) []Offer {
	const before = 2 // ticks: one for the metadata in the content type's line
	orphaned := o.Data.IsZero()
	if o.Meta == o.Data || !orphaned && o.Data.Ticks() < before {
		return []Offer{o}
	}
	if ownOffsets(o) && !oldReceiver || !ownOffsets(o) && o.Data.Offset() == 0 {
		return []Offer{o}
	}
	var lines []Offer
	add := func(data, meta, contentType swift.Timestamp) {
		lines = append(lines, Offer{Hash: o.Hash, Data: data, Meta: meta, ContentType: contentType, Nondurable: o.Nondurable})
	}
	if !orphaned {
		add(o.Data, o.Data, o.Data)
	}
	ticks := max(o.Data.Ticks()-before, 0)
	base := swift.NewTimestamp(ticks, o.Meta.Offset())
	add(base, o.Meta.WithOffset(0), base)
	if o.ContentType != o.Data {
		add(swift.NewTimestamp(ticks, o.ContentType.Offset()), swift.NewTimestamp(ticks+1, 0), o.ContentType.WithOffset(0))
	}
	return lines
}

// ownOffsets reports whether the line for o has an offset after a delta.
func ownOffsets(o Offer) bool {
	return o.Meta != o.Data && (o.Meta.Offset() != 0 || o.ContentType != o.Data && o.ContentType.Offset() != 0)
}

// rejectsOffsets reports whether a receiver's error is that of Python's int() for such a line.
func rejectsOffsets(remoteErr error) bool {
	return remoteErr != nil && strings.Contains(remoteErr.Error(), "invalid literal for int() with base 16") && strings.Contains(remoteErr.Error(), "__")
}
