package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCoverageUsage(t *testing.T) {
	for _, c := range []struct{ args, want string }{
		{"--seeds 0", "must be positive"},
		{"--stop-after -1m", "must be positive"},
		{"", `no scenario "general"`},
		{"--scenario varies -o size=1", `has no option "size"`},
		{"--scenario varies", "not the root of the apus source tree"},
	} {
		_, err := simulate(t, append([]string{"coverage", "--out", t.TempDir()}, strings.Fields(c.args)...)...)
		require.ErrorContains(t, err, c.want, c.args)
	}
}
