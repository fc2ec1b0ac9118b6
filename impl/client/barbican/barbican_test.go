package barbican

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParseID(t *testing.T) {
	const id = "0b5a1c9e-77d2-4f0a-9c3e-5d6f7a8b9c0d"
	for _, ref := range []string{
		id, "0B5A1C9E77D24F0A9C3E5D6F7A8B9C0D", "https://barbican.example.com/v1/secrets/" + id, "secrets/" + id + "/",
	} {
		got, ok := ParseID(ref)
		require.True(t, ok, ref)
		require.Equal(t, id, got)
	}
	for _, ref := range []string{"", "changeme", id + "/payload", id + "?x", id[1:]} {
		_, ok := ParseID(ref)
		require.False(t, ok, ref)
	}
}
