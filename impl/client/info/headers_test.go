package info

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

// Any user who may write metadata can store these names, since they are not owner headers.
func TestNonASCIINameIsNotATempURLKey(t *testing.T) {
	const kelvinSign = "\u212a"
	h := http.Header{
		"X-Account-Meta-Temp-Url-" + kelvinSign + "ey":   {"secret"},
		"X-Container-Meta-Temp-Url-" + kelvinSign + "ey": {"secret"},
	}
	want := map[string]string{"temp-url-" + kelvinSign + "ey": "secret"}
	require.Equal(t, want, accountOf(http.StatusNoContent, h).Meta)
	require.Equal(t, want, containerOf(http.StatusNoContent, h).Meta)
}

// The backend client returns a value that consists of control characters as an empty one.
func TestEmptyValueIsNotATempURLKey(t *testing.T) {
	h := http.Header{"X-Account-Meta-Temp-Url-Key": {""}, "X-Container-Meta-Temp-Url-Key": {""}}
	require.Empty(t, accountOf(http.StatusNoContent, h).Meta)
	require.Empty(t, containerOf(http.StatusNoContent, h).Meta)
}
