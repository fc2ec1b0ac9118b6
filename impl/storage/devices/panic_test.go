package devices

import (
	"bytes"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/host/memory"
	"apus/impl/lib/panics"
)

type panickingFS struct{ host.FS }

func (panickingFS) StatFS(string) (host.StatFS, error) { panic(panics.Injected) }

type stoppedClock struct{}

func (stoppedClock) Now() time.Time { return time.Unix(1_800_000_000, 0) }

func TestPanicMakesOnlyTheDeviceUnusable(t *testing.T) {
	var out bytes.Buffer
	h := &host.Host{FS: panickingFS{memory.New(1<<20, stoppedClock{})}, Log: slog.New(slog.NewTextHandler(&out, nil))}
	require.NoError(t, h.FS.MkdirAll("/srv/node/sda", 0o755))
	l := Config{Root: "/srv/node"}.startProbe(h, "sda")
	require.True(t, l.await(t.Context()))
	require.False(t, l.status.Usable)
	require.Contains(t, out.String(), "panic in the probe of a device")
}
