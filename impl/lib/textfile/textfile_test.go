package textfile_test

import (
	"io"
	"strings"
	"testing"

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
	assert.Equal(t, "a\nb\xe9\n", textfile.Normalize("\ufeffa\r\n\ufeffb\xe9\r\n"), "concatenated files, one of them Latin-1")
	for _, raw := range []string{"text\n\x00\x00\x00", "some\x00text", "\xff\xfea\x00b", "\xff\xfe\x00\x00a\x00\x00\x00"} {
		_, err := textfile.Decode(raw)
		assert.ErrorIs(t, err, textfile.ErrDamaged, "%q", raw)
	}
}

func TestStream(t *testing.T) {
	for name, raw := range textfiletest.Variants("AUTH_test/zoë") {
		r, err := textfile.Stream(strings.NewReader(raw))
		assert.NoError(t, err, name)
		got, _ := io.ReadAll(r)
		assert.Equal(t, "AUTH_test/zoë", string(got), name)
	}
}
