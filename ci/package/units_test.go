package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// runUnit runs the ExecCondition and ExecStart of a daemon's unit, with the given files in place of
// /etc/swift. It returns the file that the daemon is started with, or "" if it is skipped.
func runUnit(t *testing.T, daemon string, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	files["swift-"+daemon] = "#!/bin/sh\nbasename \"$1\"\n"
	for name, text := range files {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755))
	}
	unit := strings.ReplaceAll(units(dir)["swift-"+daemon+".service"], "/etc/swift", dir)
	command := func(key string) *exec.Cmd {
		line := "true"
		if m := regexp.MustCompile("(?m)^" + key + "=(.*)").FindStringSubmatch(unit); m != nil {
			line = m[1]
		}
		return exec.Command("/bin/sh", "-c", line)
	}
	if command("ExecCondition").Run() != nil {
		return ""
	}
	out, err := command("ExecStart").Output()
	require.NoError(t, err)
	return strings.TrimSpace(string(out))
}

func TestUnitNeedsSection(t *testing.T) {
	for _, c := range []struct {
		daemon, file, text string
		runs               bool
	}{
		{"account-reaper", "account-server.conf", "[DEFAULT]\n[account-reaper]\n", true},
		{"account-reaper", "account-server.conf", "[DEFAULT]\n# [account-reaper]\n", false},
		{"container-sharder", "container-server.conf", "[container-sync]\n", false},
		{"container-updater", "container-server.conf", "[DEFAULT]\n", true},
		{"container-reconciler", "container-reconciler.conf", "[DEFAULT]\n", true},
		{"object-expirer", "object-server.conf", "[DEFAULT]\n", true},
		{"object-replicator", "object-server.conf", "[DEFAULT]\n", true},
		{"object-expirer", "object-expirer.conf", "[DEFAULT]\n", true},
	} {
		require.Equal(t, c.runs, runUnit(t, c.daemon, map[string]string{c.file: c.text}) == c.file, "%v", c)
	}
}

// The servers must start and keep running without the agent, and may wait for their first files indefinitely.
func TestNodeUnitStandsAlone(t *testing.T) {
	all := units("/usr/bin")
	require.NotContains(t, all["apus-node.service"], "apus-agent")
	require.NotContains(t, all["apus-agent.service"], "apus-node")
	require.Contains(t, all["apus-node.service"], "\nType=exec\n")
}
