//go:build linux && !portable

package aio

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Each case is what a crash can leave of a move from a to b. The directory marked with * has the whole data.
func TestSettleMove(t *testing.T) {
	for left, want := range map[string]string{
		"*a": "a", "*a b.arriving": "a", "a.departed *b.arriving": "b", "a.departed *b": "b", "a.arriving *b": "b", "*a.departed": "a", "*b": "b",
	} {
		dir := t.TempDir()
		for name := range strings.FieldsSeq(left) {
			name, isWhole := strings.CutPrefix(name, "*")
			require.NoError(t, os.Mkdir(filepath.Join(dir, name), 0o700))
			if isWhole {
				require.NoError(t, os.WriteFile(filepath.Join(dir, name, "whole"), nil, 0o600))
			}
		}
		require.NoError(t, settleMove(filepath.Join(dir, "a"), filepath.Join(dir, "b")), left)
		names, _ := filepath.Glob(dir + "/*")
		require.Equal(t, []string{filepath.Join(dir, want)}, names, left)
		require.FileExists(t, filepath.Join(dir, want, "whole"), left)
	}
}
