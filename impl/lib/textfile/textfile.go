// Package textfile decodes the files that people save, whichever editor or shell they use: UTF-8,
// or UTF-16 with a byte-order mark, and with the line endings of Unix, Windows or the classic
// Mac OS. It does not guess the encoding of a file without a byte-order mark.
package textfile

import (
	"bytes"
	"errors"
	"io"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// The errors for a file that is not text. Their messages follow the file's name.
var (
	ErrNotUTF8 = errors.New("is not UTF-8, and has no byte-order mark of UTF-16; save it as UTF-8")
	ErrNUL     = errors.New("is damaged or in an unsupported encoding: it contains NUL bytes. " +
		"After a power failure, restore a backup. If it is UTF-16 without a byte-order mark or UTF-32, save it as UTF-8")
	ErrTruncated = errors.New("is damaged: it ends in the middle of a character; rewrite it or restore a backup")
)

// Decode returns a file's text as [Normalize] does. It converts UTF-16, and keeps other bytes, such as a comment in Latin-1.
func Decode(raw string) (string, error) {
	text, err := io.ReadAll(&reader{text: transform.NewReader(strings.NewReader(raw), unicode.BOMOverride(transform.Nop))})
	if err != nil {
		return "", err
	}
	if bytes.HasSuffix(text, []byte("\ufffd")) { // the decoder's replacement for an incomplete character
		return "", ErrTruncated
	}
	return Normalize(string(text)), nil
}

const byteOrderMark = "\ufeff"

var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

// Normalize converts line endings to "\n", and removes UTF-8 byte-order marks, including those
// that concatenating files leaves at the start of a line. Other bytes are unchanged. Use it
// instead of Decode for a format that allows any bytes, such as the hash secrets in swift.conf.
func Normalize(raw string) string {
	text := lineEnds.Replace(strings.TrimPrefix(raw, byteOrderMark))
	return strings.ReplaceAll(text, "\n"+byteOrderMark, "\n")
}

// NewReader returns a reader of r's text in UTF-8, without the byte-order mark. Line endings are
// unchanged. Its Read returns ErrNotUTF8 or ErrNUL at the first byte that is not text.
func NewReader(r io.Reader) io.Reader {
	return &reader{text: transform.NewReader(r, unicode.BOMOverride(encoding.UTF8Validator))}
}

type reader struct {
	text io.Reader
	err  error // returned by all later reads
}

func (r *reader) Read(p []byte) (n int, err error) {
	if r.err != nil {
		return 0, r.err
	}
	n, r.err = r.text.Read(p)
	if errors.Is(r.err, encoding.ErrInvalidUTF8) {
		r.err = ErrNotUTF8
	}
	if i := bytes.IndexByte(p[:n], 0); i >= 0 {
		n, r.err = i, ErrNUL
	}
	return n, r.err
}
