package swift

import (
	"slices"
	"strings"
	"unicode"
)

// WithoutReservedParameters removes the parameters swift_* from a content type. Filters use them to give listings
// the size of a large object and to mark versions. Quotes protect none, because not every reader honors them.
func WithoutReservedParameters(contentType string) string {
	if !strings.Contains(contentType, "swift_") {
		return contentType
	}
	fields := strings.Split(contentType, ";")
	kept := slices.DeleteFunc(fields[1:], func(param string) bool {
		return strings.HasPrefix(strings.TrimLeftFunc(param, func(r rune) bool { return r <= ' ' || unicode.IsSpace(r) }), "swift_")
	})
	return strings.Join(fields[:1+len(kept)], ";")
}

// SplitSwiftBytes removes the swift_bytes parameter, which carries a large object's size to
// the listing, from a content type and returns its value. If there are several, because the
// client sent one too, the last wins. Whitespace around the other parameters is removed, as in
// Python Swift's listings.
func SplitSwiftBytes(contentType string) (rest, bytes string) {
	semi := strings.IndexByte(contentType, ';')
	if semi < 0 {
		return contentType, ""
	}
	var b strings.Builder
	b.WriteString(contentType[:semi])
	for tail := contentType[semi:]; tail != ""; {
		var param string
		param, tail = cutParameter(tail[1:])
		key, value, _ := strings.Cut(param, "=")
		key, value = strings.TrimSpace(key), strings.TrimSpace(value)
		switch key {
		case "":
		case "swift_bytes":
			bytes = value
		default:
			b.WriteString(";" + key + "=" + value)
		}
	}
	return b.String(), bytes
}

// cutParameter splits before the next semicolon that is not quoted. A quote that is never closed has no effect,
// or a client could hide the parameters that filters append.
func cutParameter(s string) (param, tail string) {
	quoted := false
	for i := 0; i < len(s); i++ {
		switch {
		case s[i] == '"':
			quoted = !quoted
		case s[i] == '\\' && quoted:
			i++
		case s[i] == ';' && !quoted:
			return s[:i], s[i:]
		}
	}
	if i := strings.IndexByte(s, ';'); quoted && i >= 0 {
		return s[:i], s[i:]
	}
	return s, ""
}
