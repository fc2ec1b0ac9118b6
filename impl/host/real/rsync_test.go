//go:build linux && !portable

package real

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A shell script stands in for rsync.
func TestRsync(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir+":/bin:/usr/bin")
	write := func(script string) {
		require.NoError(t, os.WriteFile(dir+"/rsync", []byte("#!/bin/sh\n"+script), 0o755))
	}
	write("echo \"$LC_ALL $*\"; echo no >&2; exit 23\n")
	code, out, err := rsync(t.Context(), "-a", "b c")
	require.NoError(t, err)
	require.Equal(t, 23, code)
	require.Equal(t, "C -a b c\nno\n", string(out))
	write("head -c 3000000 /dev/zero\n")
	_, out, err = rsync(t.Context())
	require.NoError(t, err)
	require.Len(t, out, maxRsyncOutput)
	write("exec sleep 100\n")
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	begun := time.Now()
	_, _, err = rsync(ctx)
	require.Error(t, err)
	require.Less(t, time.Since(begun), rsyncKillDelay)
	t.Setenv("PATH", dir+"/none")
	_, _, err = rsync(t.Context())
	require.True(t, err != nil && strings.Contains(err.Error(), "rsync"))
}
