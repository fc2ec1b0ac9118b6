//go:build linux && !portable

package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// upstreamCommands is how many console scripts OpenStack Swift's master has.
const upstreamCommands = 41

// docs/reference/commands.md lists exactly the commands that the binary has, and all of Swift's are among them.
func TestCommandsPage(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/commands.md")
	require.NoError(t, err)
	names := func(text string) (found []string) {
		for _, row := range regexp.MustCompile("(?m)^\\| `(swift-|apus )([a-z0-9-]+)` \\|").FindAllStringSubmatch(text, -1) {
			found = append(found, row[2])
		}
		return found
	}
	_, section, _ := strings.Cut(string(page), "## Swift's commands")
	here, upstream := names(string(page)), names(section)
	require.Len(t, upstream, upstreamCommands)
	require.True(t, slices.IsSorted(upstream), "the commands must be sorted by name")

	var commands []string
	for _, c := range rootCommand().Commands() {
		if !c.Hidden {
			commands = append(commands, c.Name())
		}
	}
	require.ElementsMatch(t, commands, here)
}
