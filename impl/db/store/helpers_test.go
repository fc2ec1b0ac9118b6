package store

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"log/slog"

	"apus/impl/db/broker"
	"apus/impl/host"
	"apus/impl/host/real"
	"apus/impl/swift"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var bg = context.Background()

// manyRows is enough rows to fill a lookup statement and to bypass the triggers.
const manyRows = 64

func at(seconds int64) swift.Timestamp {
	return swift.NewTimestamp((1_700_000_000+seconds)*swift.TicksPerSecond, 0)
}

func testHasher(t testing.TB) swift.Hasher {
	h, err := swift.NewHasher("", "changeme")
	require.NoError(t, err)
	return h
}

// newPool returns a pool on a fresh device "sda" in the real file system, wrapped by wrap if
// that is not nil.
func newPool(t testing.TB, wrap func(host.FS) host.FS) *Pool {
	t.Helper()
	root := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(root, "sda"), 0o755))
	return poolAt(t, root, wrap)
}

func poolAt(t testing.TB, root string, wrap func(host.FS) host.FS) *Pool {
	t.Helper()
	return poolWithLogSize(t, root, wrap, DefaultConfig().LogSize)
}

func poolWithLogSize(t testing.TB, root string, wrap func(host.FS) host.FS, logSize int64) *Pool {
	t.Helper()
	h := real.New("test", slog.New(slog.DiscardHandler))
	if wrap != nil {
		h.FS = wrap(h.FS)
	}
	cfg := DefaultConfig()
	cfg.Devices, cfg.LogSize = root, logSize
	p := NewPool(h, testHasher(t), cfg, nil)
	t.Cleanup(func() { require.NoError(t, p.Close()) })
	return p
}

func newContainer(t testing.TB, p *Pool, name string) *Container {
	t.Helper()
	c := p.Container("sda", "7", "AUTH_test", name)
	require.NoError(t, c.Create(bg, broker.ContainerInit{PutTimestamp: at(0), Limits: swift.DefaultLimits()}))
	return c
}

func object(name string, seconds int64) broker.Object {
	return broker.Object{Name: name, CreatedAt: at(seconds).Internal(), Size: 10, ContentType: "text/plain", ETag: "e" + fmt.Sprint(seconds)}
}

func names(t testing.TB, c *Container, o broker.ListOptions) []string {
	t.Helper()
	if o.Limit == 0 {
		o.Limit = 10000
	}
	var out []string
	require.NoError(t, c.View(bg, func(x *broker.ContainerTx) error {
		entries, err := x.List(0, o)
		for _, e := range entries {
			out = append(out, e.Name)
		}
		return err
	}))
	return out
}

func info(t testing.TB, c *Container) *broker.ContainerInfo {
	t.Helper()
	var i *broker.ContainerInfo
	require.NoError(t, c.View(bg, func(x *broker.ContainerTx) (err error) { i, err = x.Info(); return err }))
	return i
}

// PutObjectOrCreate proves that the database accepts writes.
func (c *Container) PutObjectOrCreate(ctx context.Context) error {
	err := c.PutObject(ctx, object("last", 99))
	if swift.Is(err, swift.NotFound) {
		err = c.Create(ctx, broker.ContainerInit{PutTimestamp: at(0), Limits: swift.DefaultLimits()})
	}
	return err
}

func errOf(_ string, err error) error { return err }
