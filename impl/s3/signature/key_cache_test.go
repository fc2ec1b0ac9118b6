package signature

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKeyCache(t *testing.T) {
	sign := func(in keyInputs) link { return link{"text", signV4(deriveKey(in.secret, in.scope), "text")} }
	right := keyInputs{"secret", "20260101/us-east-1/s3/aws4_request"}
	var c KeyCache
	for range 2 {
		require.Equal(t, deriveKey(right.secret, right.scope), c.verify(right, sign(right)))
		require.Nil(t, c.verify(right, link{"other text", sign(right).signature}))
		require.Nil(t, c.verify(keyInputs{"new secret", right.scope}, sign(right)))
		require.Nil(t, c.verify(keyInputs{right.secret, "20260102/us-east-1/s3/aws4_request"}, sign(right)))
		require.Len(t, c.keys, 1, "only the valid signature's key")
	}
	for i := range maxCachedKeys + 1 {
		in := keyInputs{"secret", strconv.Itoa(i)}
		require.NotNil(t, c.verify(in, sign(in)))
		require.LessOrEqual(t, len(c.keys), maxCachedKeys)
	}
}
