package server

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The expected text is that of Python's json.dumps, except that DEL is not escaped.
func TestListingJSON(t *testing.T) {
	const name = "\"\\/<&>,:\b\f\n\r\t\x00\x1f\x7fé\u2028😀\xff"
	const want = `"\"\\/<&>,:\b\f\n\r\t\u0000\u001f` + "\x7f" + `\u00e9\u2028\ud83d\ude00\ufffd"`
	l := NewListing("application/json", "container", "c", "object")
	l.Entry([]byte(name), []Field{{Name: "name", Text: []byte(name)}})
	l.Subdir([]byte(name))
	require.Equal(t, `[{"name": `+want+`}, {"subdir": `+want+`}`, string(l.b))
}
