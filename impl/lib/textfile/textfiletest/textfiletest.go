// Package textfiletest saves text as editors and shells do, for tests of code that reads files.
package textfiletest

import (
	"encoding/binary"
	"strings"
	"unicode/utf16"
)

// Variants returns the forms in which text may be saved, by name. All must give the same result.
func Variants(text string) map[string]string {
	windows := strings.ReplaceAll(text, "\n", "\r\n")
	return map[string]string{
		"plain":           text,
		"byte-order mark": "\ufeff" + text,
		"Windows":         windows,
		"classic Mac OS":  strings.ReplaceAll(text, "\n", "\r"),
		"UTF-16LE":        toUTF16("\ufeff"+windows, binary.LittleEndian),
		"UTF-16BE":        toUTF16("\ufeff"+text, binary.BigEndian),
	}
}

func toUTF16(text string, order binary.AppendByteOrder) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}
