package real_test

import (
	"log/slog"
	"testing"

	"apus/impl/host"
	"apus/impl/host/hosttest"
	"apus/impl/host/real"
)

func newHost() *host.Host { return real.New("test", slog.New(slog.DiscardHandler)) }

func TestFS(t *testing.T) {
	if real.Portable {
		t.Skip("the portable host has the file system of package memory")
	}
	hosttest.FS(t, func(t *testing.T) (host.FS, string) { return newHost().FS, t.TempDir() })
}

// Hosts of different Machines communicate through the kernel.
func TestNet(t *testing.T) {
	hosttest.Net(t, func(*testing.T) hosttest.NetEnv {
		return hosttest.NetEnv{Server: newHost().Net, Client: newHost().Net, Listen: "127.0.0.1:0"}
	})
}

func TestInprocNet(t *testing.T) {
	hosttest.Net(t, func(*testing.T) hosttest.NetEnv {
		var m real.Machine
		log := slog.New(slog.DiscardHandler)
		return hosttest.NetEnv{Server: m.Host("a", log).Net, Client: m.Host("b", log).Net, Listen: "127.0.0.1:0"}
	})
}

func TestClock(t *testing.T) {
	hosttest.Clock(t, func(*testing.T) host.Clock { return newHost().Clock })
}
