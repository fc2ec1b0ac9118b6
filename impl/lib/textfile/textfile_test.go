package textfile_test

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/assert"

	"apus/impl/lib/textfile"
	"apus/impl/lib/textfile/textfiletest"
)

func TestDecode(t *testing.T) {
	for _, text := range []string{"", "a", "name = Zoë 🦆\n\nnext\n"} {
		for name, raw := range textfiletest.Variants(text) {
			got, err := textfile.Decode(raw)
			assert.NoError(t, err, name)
			assert.Equal(t, text, got, name)
		}
	}
	got, err := textfile.Decode("a\r\n\ufeffb\xe9\r\n")
	assert.NoError(t, err)
	assert.Equal(t, "a\nb\xe9\n", got, "concatenated files, one of them Latin-1")
}

func TestDecodeErrors(t *testing.T) {
	for name, c := range map[string]struct {
		raw  string
		want error
	}{
		"zeros at the end":       {"text\n\x00\x00\x00", textfile.ErrNUL},
		"one zero":               {"some\x00text", textfile.ErrNUL},
		"UTF-16LE without a BOM": {"Z\x00o\x00\xeb\x00", textfile.ErrNUL},
		"UTF-16BE without a BOM": {"\x00Z\x00o\x00\xeb", textfile.ErrNUL},
		"UTF-32":                 {"\xff\xfe\x00\x00a\x00\x00\x00", textfile.ErrNUL},
		"half a code unit":       {"\xff\xfea\x00b", textfile.ErrTruncated},
	} {
		_, err := textfile.Decode(c.raw)
		assert.ErrorIs(t, err, c.want, name)
	}
}

func TestNewReader(t *testing.T) {
	_, err := io.ReadAll(textfile.NewReader(strings.NewReader(strings.Repeat("é", 10_000) + "\xeb")))
	assert.ErrorIs(t, err, textfile.ErrNotUTF8)

	for name, raw := range textfiletest.Variants("AUTH_test/zoë🦆") {
		got, err := io.ReadAll(textfile.NewReader(iotest.OneByteReader(strings.NewReader(raw))))
		assert.NoError(t, err, name)
		assert.Equal(t, "AUTH_test/zoë🦆", string(got), name)
	}
}
