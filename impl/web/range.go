package web

import (
	"math"
	"strings"

	"apus/impl/assert"
)

// Range is a byte range: Start inclusive, End exclusive.
type Range struct{ Start, End int64 }

// Len returns the number of bytes.
func (r Range) Len() int64 { return r.End - r.Start }

// RangeVerdict is the outcome of evaluating a Range header.
type RangeVerdict int

// Verdicts of ParseRange.
const (
	RangeIgnored       RangeVerdict = iota // absent, malformed, or a suffix of an empty object: respond 200
	RangePartial                           // respond 206 with the ranges
	RangeUnsatisfiable                     // respond 416
)

// Limits beyond which a set of ranges is treated as an attack and rejected with 416 (RFC 7233
// section 6.1 leaves the numbers open; these are Swift's).
const (
	MaxRanges             = 50
	maxRangeOverlaps      = 2
	maxUnorderedRanges    = 7
	unboundedRange        = int64(-1)
	rangeUnit             = "bytes="
	largestRangeEndpoint  = math.MaxInt64 - 1
	maxRangeEndpointDigit = 18
)

// ParseRange applies a Range header to an entity of size bytes. If size is -1 (unknown), the
// header is ignored. The ranges are returned in request order.
func ParseRange(header string, size int64) ([]Range, RangeVerdict) {
	specs, ok := parseRangeSpecs(header)
	if !ok || size < 0 {
		return nil, RangeIgnored
	}
	ranges := make([]Range, 0, len(specs))
	for _, s := range specs {
		if r, ok := s.within(size); ok {
			ranges = append(ranges, r)
		}
	}
	if len(ranges) == 0 || abusive(ranges) {
		return nil, RangeUnsatisfiable
	}
	if size == 0 {
		return nil, RangeIgnored // a suffix of an empty object has no Content-Range
	}
	for _, r := range ranges {
		assert.That(0 <= r.Start && r.Start < r.End && r.End <= size, "a satisfiable range is a non-empty part of the entity")
	}
	return ranges, RangePartial
}

// rangeSpec is one element as written: either side may be unbounded.
type rangeSpec struct{ first, last int64 }

// parseRangeSpecs fails if any element is malformed; the entire header is then ignored (RFC
// 7233 section 2.1).
func parseRangeSpecs(header string) ([]rangeSpec, bool) {
	header = strings.ReplaceAll(header, " ", "")
	if len(header) < len(rangeUnit) || !strings.EqualFold(header[:len(rangeUnit)], rangeUnit) {
		return nil, false
	}
	var specs []rangeSpec
	for elem := range strings.SplitSeq(header[len(rangeUnit):], ",") {
		first, last, dash := strings.Cut(elem, "-")
		if !dash || first == "" && last == "" {
			return nil, false
		}
		s := rangeSpec{unboundedRange, unboundedRange}
		var ok1, ok2 = true, true
		if first != "" {
			s.first, ok1 = parseEndpoint(first)
		}
		if last != "" {
			s.last, ok2 = parseEndpoint(last)
		}
		if !ok1 || !ok2 || first != "" && last != "" && s.last < s.first {
			return nil, false
		}
		specs = append(specs, s)
	}
	return specs, true
}

// parseEndpoint parses digits, clamping values that are too large for any object.
func parseEndpoint(s string) (int64, bool) {
	var n int64
	significant := 0
	for i := range len(s) {
		if s[i] < '0' || s[i] > '9' {
			return 0, false
		}
		if n > 0 {
			significant++
		}
		if significant < maxRangeEndpointDigit {
			n = n*10 + int64(s[i]-'0')
		}
	}
	if significant >= maxRangeEndpointDigit {
		return largestRangeEndpoint, true
	}
	return n, true
}

// within clips the spec to size bytes, and returns false if it is unsatisfiable. A suffix of
// an empty object is the empty range.
func (s rangeSpec) within(size int64) (Range, bool) {
	switch {
	case s.first == unboundedRange:
		return Range{max(size-s.last, 0), size}, s.last > 0
	case s.first >= size:
		return Range{}, false
	case s.last == unboundedRange:
		return Range{s.first, size}, true
	}
	return Range{s.first, min(s.last+1, size)}, true
}

// abusive reports whether ranges cost far more to serve than to request.
func abusive(ranges []Range) bool {
	if len(ranges) > MaxRanges {
		return true
	}
	overlaps, ascending := 0, true
	for i, a := range ranges {
		for _, b := range ranges[i+1:] {
			if overlap(a, b) {
				overlaps++
			}
		}
		if i > 0 {
			prev := ranges[i-1]
			ascending = ascending && (prev.Start < a.Start || prev.Start == a.Start && prev.End <= a.End)
		}
	}
	return overlaps > maxRangeOverlaps || !ascending && len(ranges) > maxUnorderedRanges
}

// overlap reports whether an endpoint of one range lies strictly inside the other. Equal
// ranges do not overlap.
func overlap(a, b Range) bool {
	inside := func(x int64, r Range) bool { return r.Start < x && x < r.End }
	return inside(b.Start, a) || inside(b.End, a) || inside(a.Start, b) || inside(a.End, b)
}
