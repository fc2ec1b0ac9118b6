//go:build !linux || portable

package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"apus/cmd/aio"
	"apus/impl/host/real"
)

func TestPortableSaysWhatNeedsLinux(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, line := range []string{"aio", "aio data --port 0", "aio data --healthy", "object-server x.conf --verbose", "cluster init"} {
		root := rootCommand()
		root.SetArgs(strings.Fields(line))
		if err := root.ExecuteContext(t.Context()); assert.ErrorIs(t, err, real.ErrNeedsLinux, line) {
			assert.NotContains(t, err.Error(), "\n", line)
		}
	}
	_, err := aio.Start(t.Context(), aio.Config{Dir: "data"})
	assert.ErrorIs(t, err, real.ErrNeedsLinux)
	assert.NoDirExists(t, "data")
}
