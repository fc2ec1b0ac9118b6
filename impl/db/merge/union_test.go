package merge

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A merged listing escapes names as a container server does.
func TestUnionJSON(t *testing.T) {
	const name = "\"\\/<&>,:\b\f\n\r\t\x00\x1f\x7fé\u2028😀\xff"
	const want = `"\"\\/<&>,:\b\f\n\r\t\u0000\u001f` + "\x7f" + `\u00e9\u2028\ud83d\ude00\ufffd"`
	var u union
	u.add(&Record{Name: []byte(name), Hash: []byte(name), ContentType: []byte(name)})
	require.Equal(t,
		`{"bytes": 0, "hash": `+want+`, "name": `+want+`, "content_type": `+want+
			`, "last_modified": "1970-01-01T00:00:00.000000"}`,
		string(u.JSON))
}
