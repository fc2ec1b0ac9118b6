//go:build linux && !portable

package main

import (
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// A write error fails the command, although most tools do not check their writes.
func TestFullOutput(t *testing.T) {
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	require.NoError(t, err)
	defer full.Close()
	before := os.Stdout
	defer func() { os.Stdout = before }()
	os.Stdout = full
	root := rootCommand()
	root.SetArgs([]string{"recon", "--help"})
	require.ErrorIs(t, root.ExecuteContext(t.Context()), syscall.ENOSPC)
}
