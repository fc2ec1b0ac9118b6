package terminal

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWriter(t *testing.T) {
	for text, want := range map[string]string{
		"a\tb\nž 漢 \u00a0\n":       "a\tb\nž 漢 \u00a0\n",
		"\x1b]0;title\a\x1b[31m\r": "?]0;title??[31m?",
		"\x7f\x00\u009b2J\x9b2J":   "???2J\ufffd2J",
		clearLine + "1 of 2\x1b":   clearLine + "1 of 2?",
	} {
		var out strings.Builder
		n, err := writer{&out}.Write([]byte(text))
		require.NoError(t, err)
		require.Equal(t, len(text), n)
		require.Equal(t, want, out.String())
	}
}

// Output to a file is not sanitized.
func TestSafeOutputToFile(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "out"))
	require.NoError(t, err)
	defer f.Close()
	require.Same(t, f, Safe(f))
}
