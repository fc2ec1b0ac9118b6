package ssync

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"apus/impl/config"
	"apus/impl/swift"
)

// Protocol markers.
const (
	missingStart = ":MISSING_CHECK: START"
	missingEnd   = ":MISSING_CHECK: END"
	updatesStart = ":UPDATES: START"
	updatesEnd   = ":UPDATES: END"
	errorMark    = ":ERROR:"
	lineEnd      = "\r\n"
)

// maxLine is the maximum line length, the same as upstream's.
const maxLine = 64 << 10

// Offer is a sender's description of one of its objects in the missing check.
type Offer struct {
	Hash swift.Hash
	// Data is the timestamp of the body or the tombstone. Meta and ContentType are the
	// timestamps of the newest metadata and of the content type.
	Data, Meta, ContentType swift.Timestamp
	// Nondurable is set for a fragment whose write may still be aborted. Replicas are always
	// durable.
	Nondurable bool
}

// AppendOffer appends the line for an offer, without a terminator. Timestamps that differ from
// Data are encoded as deltas in units of 10 µs.
func AppendOffer(dst []byte, o Offer) []byte {
	dst = hex.AppendEncode(dst, o.Hash[:])
	dst = append(dst, ' ')
	dst = append(dst, o.Data.Internal()...)
	mark := byte(' ')
	if o.Meta != o.Data {
		dst = appendDelta(append(dst, " m:"...), o.Meta, o.Data)
		mark = ','
		if o.ContentType != o.Data {
			dst = appendDelta(append(dst, ",t:"...), o.ContentType, o.Data)
		}
	}
	if o.Nondurable {
		dst = append(append(dst, mark), "durable:False"...)
	}
	return dst
}

func appendDelta(dst []byte, ts, base swift.Timestamp) []byte {
	dst = strconv.AppendInt(dst, ts.Ticks()-base.Ticks(), 16)
	if ts.Offset() != 0 {
		dst = strconv.AppendUint(append(dst, "__"...), ts.Offset(), 16)
	}
	return dst
}

var errLine = errors.New("malformed line")

func badLine(line []byte) error { return fmt.Errorf("%w: %.200q", errLine, line) }

// ParseOffer parses a line written by AppendOffer. It ignores fields that later versions may
// add.
func ParseOffer(line []byte) (o Offer, err error) {
	parts := bytes.Fields(line)
	if len(parts) < 2 {
		return o, badLine(line)
	}
	if o.Hash, err = parseHash(parts[0]); err != nil {
		return o, err
	}
	if o.Data, err = swift.ParseTimestamp(swift.Unquote(string(parts[1]))); err != nil {
		return o, badLine(line)
	}
	o.Meta, o.ContentType = o.Data, o.Data
	if len(parts) == 2 {
		return o, nil
	}
	for item := range strings.SplitSeq(swift.Unquote(string(parts[2])), ",") {
		key, value, ok := strings.Cut(item, ":")
		if !ok {
			continue
		}
		if strings.Contains(value, ":") {
			return o, badLine(line)
		}
		switch key {
		case "m":
			o.Meta, ok = parseDelta(value, o.Data)
		case "t":
			o.ContentType, ok = parseDelta(value, o.Data)
		case "durable":
			o.Nondurable = !config.Truth(value)
		}
		if !ok {
			return o, badLine(line)
		}
	}
	return o, nil
}

// parseDelta parses a timestamp encoded as a delta from base. The offset of base is ignored.
func parseDelta(text string, base swift.Timestamp) (swift.Timestamp, bool) {
	text, offset, _ := strings.Cut(text, "__")
	delta, err := strconv.ParseInt(text, 16, 64)
	if err != nil || delta < -swift.MaxTicks || delta > swift.MaxTicks {
		return swift.Timestamp{}, false
	}
	var n uint64
	if offset != "" {
		if n, err = strconv.ParseUint(offset, 16, 64); err != nil {
			return swift.Timestamp{}, false
		}
	}
	ticks := base.Ticks() + delta
	return swift.NewTimestamp(ticks, n), ticks >= 0 && ticks <= swift.MaxTicks
}

func parseHash(text []byte) (h swift.Hash, err error) {
	if n, err := hex.Decode(h[:], text[:min(len(text), 2*len(h))]); err != nil || n != len(h) || len(text) != 2*len(h) {
		return h, fmt.Errorf("%w: %.60q is not an object hash", errLine, text)
	}
	return h, nil
}

// Want is the set of an object's parts that a receiver requests.
type Want byte

// Parts of an object.
const (
	WantData Want = 1 << iota // the body, or the tombstone
	WantMeta                  // metadata of a later POST
)

// AppendWanted appends the line that requests an object, without a terminator.
func AppendWanted(dst []byte, hash swift.Hash, w Want) []byte {
	dst = append(hex.AppendEncode(dst, hash[:]), ' ')
	if w&WantData != 0 {
		dst = append(dst, 'd')
	}
	if w&WantMeta != 0 {
		dst = append(dst, 'm')
	}
	return dst
}

// ParseWanted parses a line written by AppendWanted. A line with only a hash, as old receivers
// write, requests the body.
func ParseWanted(line []byte) (hash swift.Hash, w Want, err error) {
	parts := bytes.Fields(line)
	if len(parts) == 0 {
		return hash, 0, badLine(line)
	}
	if len(parts) > 1 {
		if bytes.IndexByte(parts[1], 'd') >= 0 {
			w |= WantData
		}
		if bytes.IndexByte(parts[1], 'm') >= 0 {
			w |= WantMeta
		}
	}
	if w == 0 {
		w = WantData
	}
	hash, err = parseHash(parts[0])
	return hash, w, err
}

// Local is the receiver's state of an offered object. It is zero if the receiver has nothing.
type Local struct {
	Data, Meta, ContentType swift.Timestamp
	// Deleted is set if Data is the timestamp of a tombstone.
	Deleted bool
	// Ambiguous is set if other metadata may have the same timestamp.
	Ambiguous bool
}

// covers reports whether the receiver has the data and the metadata of an offer, or something newer.
func (l Local) covers(o Offer) bool {
	return !o.Data.After(l.Data) && (l.Deleted || !o.Meta.After(l.Meta))
}

// Compare returns the parts of an offer that are newer than the local state.
//
// Upstream's receivers request only the body if they have a tombstone, and its senders then
// consider the object replicated without the metadata of a later POST. Compare therefore
// requests both.
func Compare(remote Offer, local Local) (w Want) {
	if local.Data.IsZero() {
		return WantData | WantMeta
	}
	if remote.Data.After(local.Data) {
		w |= WantData
	}
	switch {
	case local.Deleted:
		if w != 0 && remote.Meta.After(remote.Data) {
			w |= WantMeta
		}
	case remote.Meta.After(local.Meta), remote.Meta == local.Meta && local.Ambiguous,
		remote.ContentType.After(local.ContentType) && remote.ContentType.After(remote.Data):
		w |= WantMeta
	}
	return w
}
