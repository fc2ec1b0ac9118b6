package config

import (
	"errors"
	"strings"
	"unicode"
	"unicode/utf8"

	"apus/impl/lib/textfile"
)

var errUTF16 = errors.New("is UTF-16; save it as UTF-8, for example with iconv -f UTF-16 -t UTF-8")

// decode splits a file into lines. It refuses UTF-16, because Python Swift may read the same file.
// It accepts bytes that are not UTF-8, because Swift allows them in the hash secrets.
func decode(raw string) ([]string, error) {
	if strings.HasPrefix(raw, "\xff\xfe") || strings.HasPrefix(raw, "\xfe\xff") {
		return nil, errUTF16
	}
	if strings.Contains(raw, "\x00") {
		return nil, textfile.ErrNUL
	}
	return strings.Split(textfile.Normalize(raw), "\n"), nil
}

// latin1 decodes text as Latin-1; encodeLatin1 reverses that.
func latin1(text string) string {
	var b strings.Builder
	for i := range len(text) {
		b.WriteRune(rune(text[i]))
	}
	return b.String()
}

func encodeLatin1(text string) string {
	b := make([]byte, 0, len(text))
	for _, r := range text {
		b = append(b, byte(r))
	}
	return string(b)
}

// isSpace reports whether Python considers r white space.
func isSpace(r rune) bool { return unicode.IsSpace(r) || 0x1c <= r && r <= 0x1f }

func strip(s string) string      { return strings.TrimFunc(s, isSpace) }
func stripRight(s string) string { return strings.TrimRightFunc(s, isSpace) }

// indentOf counts the leading white space characters.
func indentOf(line string) int {
	return utf8.RuneCountInString(line) - utf8.RuneCountInString(strings.TrimLeftFunc(line, isSpace))
}
