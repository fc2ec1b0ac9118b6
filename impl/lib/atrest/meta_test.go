package atrest_test

import (
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/lib/atrest"
)

// The expected text is that of Python's json.dumps.
func TestMetaJSON(t *testing.T) {
	const path = "\"\\/<&>,:\b\f\n\r\t\x00\x1f\x7fé\u2028😀\xff"
	const want = `"\"\\/<&>,:\b\f\n\r\t\u0000\u001f\u007f\u00e9\u2028\ud83d\ude00\ufffd"`
	text, err := url.QueryUnescape(atrest.Meta{KeyID: atrest.KeyID{Path: path, Version: atrest.Version3}}.String())
	require.NoError(t, err)
	require.Equal(t, `{"cipher": "AES_CTR_256", "key_id": {"path": `+want+`, "v": "3"}}`, text)
}
