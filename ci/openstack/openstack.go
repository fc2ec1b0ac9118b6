// Package openstack tests apus with real OpenStack services from Debian, which it starts on
// loopback. The tests run only under make openstack.
package openstack

import (
	"log/slog"
	"os"
	"testing"

	"apus/impl/host"
	"apus/impl/host/real"
)

// enableEnv is the environment variable that enables the tests.
const enableEnv = "APUS_OPENSTACK"

// Python is the interpreter that has Debian's packages.
const Python = "/usr/bin/python3"

// Require skips the test unless tests with real services are enabled.
func Require(t testing.TB) {
	t.Helper()
	if os.Getenv(enableEnv) == "" {
		t.Skip("needs Debian's OpenStack services; run by make openstack")
	}
}

// Host returns this machine, without a log.
func Host() *host.Host { return real.New("test", slog.New(slog.DiscardHandler)) }
