package swift

import "bytes"

// HasMarker reports whether text contains marker. It searches for marker[at] first, which
// should be a rare byte, because filters call it on multi-megabyte listings that seldom
// contain the marker.
func HasMarker(text []byte, marker string, at int) bool {
	for from := 0; ; {
		i := bytes.IndexByte(text[from:], marker[at])
		if i < 0 {
			return false
		}
		begin := from + i - at
		if begin >= 0 && bytes.HasPrefix(text[begin:], []byte(marker)) {
			return true
		}
		from += i + 1
	}
}
