//go:build linux && !portable

package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/daemon"
	"apus/impl/group"
	"apus/impl/host/real"
	"apus/impl/telemetry/logs"
)

// oneDaemon builds a daemon from an object server's file that ends with extra. It returns the
// group and its log.
func oneDaemon(t *testing.T, kind daemon.Kind, extra string) (*group.Group, *bytes.Buffer) {
	t.Helper()
	dir, log := t.TempDir(), &bytes.Buffer{}
	for name, text := range map[string]string{
		"swift.conf":         "[swift-hash]\nswift_hash_path_suffix = x\n",
		"object-server.conf": "[DEFAULT]\nswift_dir = %(here)s\ndevices = %(here)s/srv\nlog_address = %(here)s/log\n" + serverConf + extra,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	g := group.New((&logs.Outputs{Console: log}).Logger("apus"), new(real.Machine))
	require.NoError(t, addDaemon(g, kind, filepath.Join(dir, "object-server.conf")))
	return g, log
}

func TestDaemonWithoutSectionWarns(t *testing.T) {
	for _, c := range []struct {
		kind  daemon.Kind
		extra string
		warns bool
	}{
		{daemon.AccountReaper, "", true},
		{daemon.AccountReaper, "[account-reaper]\n", false},
		{daemon.ObjectAuditor, "", false},
		{daemon.ObjectServer, "", false},
	} {
		_, log := oneDaemon(t, c.kind, c.extra)
		require.Equal(t, c.warns, strings.Contains(log.String(), "has no section"), "%v: %s", c, log)
	}
}

func TestRootWithoutUserWarns(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only a process that runs as root switches users or warns that it does not")
	}
	g, log := oneDaemon(t, daemon.ObjectAuditor, "[object-auditor]\n")
	require.NoError(t, dropPrivileges(t.Context(), g))
	require.Zero(t, os.Geteuid())
	require.Contains(t, log.String(), "running as root")
}
