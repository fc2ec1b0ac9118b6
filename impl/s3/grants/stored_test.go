package grants_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/s3/grants"
)

// Unlike Python's json.dumps, Encode escapes <, & and >, and does not escape DEL.
func TestStoredJSON(t *testing.T) {
	const owner = "\"\\/<&>,:\b\f\n\r\t\x00\x1f\x7fé\u2028😀\xff"
	const want = `"\"\\/\u003c\u0026\u003e,:\b\f\n\r\t\u0000\u001f` + "\x7f" + `\u00e9\u2028\ud83d\ude00\ufffd"`
	require.Equal(t, `{"Owner":`+want+`,"Grant":[]}`, (&grants.List{Owner: owner}).Encode())
}
