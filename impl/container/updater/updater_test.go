package updater

import (
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"apus/impl/config"
	"apus/impl/db/broker"
	"apus/impl/db/store"
	"apus/impl/host"
	"apus/impl/host/real"
	"apus/impl/policy"
	"apus/impl/ring"
	"apus/impl/swift"
	"apus/impl/web"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var bg = context.Background()

// accounts fakes the three replicas of an account.
type accounts struct {
	mu     sync.Mutex
	status map[string]int // by device
	seen   []string
	before func() // if set, is called for each request
}

func (a *accounts) Serve(_ context.Context, req *web.Request) *web.Response {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.seen = append(a.seen, fmt.Sprint(req.Method, " ", req.Path, " ", req.Header.Get("X-Object-Count"), " ",
		req.Header.Get("X-Bytes-Used"), " ", req.Header.Get("X-Account-Override-Deleted")))
	if a.before != nil {
		a.before()
	}
	for device, status := range a.status {
		if len(req.Path) > len(device)+1 && req.Path[1:len(device)+1] == device {
			return web.NewResponse(status)
		}
	}
	return web.NewResponse(http.StatusCreated)
}

func (a *accounts) take() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	seen := a.seen
	a.seen = nil
	return seen
}

type oneRing struct{ r *ring.Ring }

func (o oneRing) Ring(string) (*ring.Ring, error) { return o.r, nil }

// openCounter counts the databases that are opened for SQLite.
type openCounter struct {
	host.FS
	databases atomic.Int64
}

func (o *openCounter) OpenFile(name string, flag int, perm fs.FileMode) (host.File, error) {
	if strings.HasSuffix(name, ".db") && flag&host.ReadWrite != 0 {
		o.databases.Add(1)
	}
	return o.FS.OpenFile(name, flag, perm)
}

type world struct {
	*accounts
	opened *openCounter
	h      *host.Host
	sw     *config.Swift
	u      *Updater
	pool   *store.Pool
}

func newWorld(t *testing.T, options string) *world {
	h := real.New("test", slog.New(slog.DiscardHandler))
	opened := &openCounter{FS: h.FS}
	h.FS = opened
	hasher, err := swift.NewHasher("", "changeme")
	require.NoError(t, err)
	w := &world{accounts: &accounts{status: map[string]int{}}, opened: opened, h: h, sw: &config.Swift{Hasher: hasher, Policies: policy.Default(), Limits: swift.DefaultLimits()}}
	ln, err := h.Net.Listen("127.0.0.1:0")
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(bg)
	var wg sync.WaitGroup
	server := web.NewServer(w.accounts, web.ServerConfig{Clock: h.Clock, Log: h.Log})
	wg.Go(func() { _ = server.Serve(ctx, ln) })
	t.Cleanup(func() { cancel(); wg.Wait() })

	var devs []*ring.Device
	var rows [][]uint16
	for i := range 3 {
		d := &ring.Device{ID: i, IP: "192.0.2.1", Port: 1, ReplicationIP: "127.0.0.1", Device: fmt.Sprintf("sd%d", i), Weight: 1}
		_, err := fmt.Sscanf(ln.Addr().String(), "127.0.0.1:%d", &d.ReplicationPort)
		require.NoError(t, err)
		devs = append(devs, d)
		rows = append(rows, []uint16{uint16(i)})
	}
	root := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(root, "sda"), 0o755))
	conf, err := config.Parse("[container-updater]\ndevices = "+root+"\nmount_check = no\ncontainers_per_second = 1000\n"+options, "x.conf")
	require.NoError(t, err)
	w.u, err = New(h, w.sw, conf.Section("container-updater"), oneRing{ring.New(devs, 0, rows)}, nil)
	require.NoError(t, err)
	require.NoError(t, conf.Err())
	cfg := store.DefaultConfig()
	cfg.Devices, cfg.LogSize = root, 0 // without a write-ahead log, the updater sees rows immediately
	w.pool = store.NewPool(h, hasher, cfg, nil)
	t.Cleanup(func() { require.NoError(t, w.pool.Close()) })
	return w
}

func (w *world) container(t *testing.T, name string, put int64) *store.Container {
	c := w.pool.Container("sda", "7", "AUTH_t", name)
	require.NoError(t, c.Create(bg, broker.ContainerInit{PutTimestamp: swift.NewTimestamp(put, 0), Limits: w.sw.Limits}))
	return c
}

func (w *world) object(t *testing.T, c *store.Container, name string, size int64) {
	require.NoError(t, c.PutObject(bg, broker.Object{Name: name, CreatedAt: "1700000000.00000", Size: size, ContentType: "x", ETag: "y"}))
}

func TestOnce(t *testing.T) {
	w := newWorld(t, "")
	c := w.container(t, "c", 5)
	w.object(t, c, "o", 10)
	w.container(t, "made by a row", 0)
	require.NoError(t, w.u.Once(bg))
	require.ElementsMatch(t, []string{"PUT /sd0/0/AUTH_t/c 1 10 yes", "PUT /sd1/0/AUTH_t/c 1 10 yes", "PUT /sd2/0/AUTH_t/c 1 10 yes"}, w.take())
	require.NoError(t, w.u.Once(bg))
	require.Empty(t, w.take(), "nothing is new")
	w.object(t, c, "o2", 7)
	require.NoError(t, w.u.Once(bg))
	require.Len(t, w.take(), 3)
}

func TestMinorityIsNotEnough(t *testing.T) {
	w := newWorld(t, "account_suppression_time = 3600")
	w.container(t, "c", 5)
	w.status["sd0"], w.status["sd1"] = 503, 507
	require.NoError(t, w.u.Once(bg))
	require.Len(t, w.take(), 3)
	require.NoError(t, w.u.Once(bg))
	require.Empty(t, w.take(), "the account is suppressed")
	w.u.suppression = time.Nanosecond
	w.status["sd1"] = 201
	require.NoError(t, w.u.Once(bg))
	require.Len(t, w.take(), 3)
	require.NoError(t, w.u.Once(bg))
	require.Empty(t, w.take())
}

func TestCountsOfMinorityAreCorrected(t *testing.T) {
	w := newWorld(t, "account_suppression_time = 0")
	c := w.container(t, "c", 5)
	require.NoError(t, w.u.Once(bg))
	w.object(t, c, "o", 1)
	w.status["sd0"], w.status["sd1"] = 503, 503
	require.NoError(t, w.u.Once(bg))
	require.Len(t, w.take(), 6)
	require.NoError(t, c.PutObject(bg, broker.Object{Name: "o", CreatedAt: "1700000001.00000", Deleted: true}))
	clear(w.status)
	require.NoError(t, w.u.Once(bg))
	require.Len(t, w.take(), 3, "the counts are those last reported to a majority")
}

// The count decides whether the account lists a deleted container.
func TestInterruptedReportOfDeletedContainerIsCorrected(t *testing.T) {
	for _, recorded := range []int{0, 1} {
		t.Run(fmt.Sprint("recorded count ", recorded), func(t *testing.T) {
			w := newWorld(t, "account_suppression_time = 0")
			c := w.container(t, "c", 5)
			w.change(t, c, func(x *broker.ContainerTx) error { return x.MarkDeleted(swift.NewTimestamp(9, 0)) })
			setCount := func(n int, at int64) {
				require.NoError(t, c.PutObject(bg, broker.Object{Name: "o", CreatedAt: swift.NewTimestamp(at, 0).Internal(), Deleted: n == 0}))
			}
			setCount(recorded, 6)
			require.NoError(t, w.u.Once(bg))
			w.take()
			setCount(1-recorded, 7)
			w.sweepUntilReport(t, c)
			setCount(recorded, 8)
			require.NoError(t, w.u.Once(bg))
			require.Contains(t, w.take(), fmt.Sprintf("PUT /sd0/0/AUTH_t/c %d 0 yes", recorded))
		})
	}
}

// fullDisk cannot create the journal that a write to a database needs.
type fullDisk struct{ host.FS }

func (f fullDisk) OpenFile(name string, flag int, perm fs.FileMode) (host.File, error) {
	if strings.HasSuffix(name, "-journal") && flag&host.Create != 0 {
		return nil, host.ErrNoSpace
	}
	return f.FS.OpenFile(name, flag, perm)
}

func TestDeletedContainerIsReportedFromFullDisk(t *testing.T) {
	w := newWorld(t, "")
	c := w.container(t, "c", 5)
	w.change(t, c, func(x *broker.ContainerTx) error { return x.MarkDeleted(swift.NewTimestamp(9, 0)) })
	require.NoError(t, w.u.Once(bg))
	w.take()
	w.object(t, c, "o", 10)
	w.change(t, c, func(*broker.ContainerTx) error { return nil }) // merges the row
	w.opened.FS = fullDisk{w.opened.FS}
	require.NoError(t, w.u.Once(bg))
	require.Contains(t, w.take(), "PUT /sd0/0/AUTH_t/c 1 10 yes")
}

// sweepUntilReport leaves c as an updater does that is killed while it reports c.
func (w *world) sweepUntilReport(t *testing.T, c *store.Container) {
	var info *broker.ContainerInfo
	var err error
	w.mu.Lock()
	w.before = sync.OnceFunc(func() {
		err = c.View(bg, func(x *broker.ContainerTx) (err error) { info, err = x.Info(); return err })
	})
	w.mu.Unlock()
	require.NoError(t, w.u.Once(bg))
	require.Len(t, w.take(), 3)
	require.NoError(t, err)
	w.change(t, c, func(x *broker.ContainerTx) error {
		return x.SetReported(&broker.ContainerInfo{
			PutTimestamp: info.ReportedPutTimestamp, DeleteTimestamp: info.ReportedDelTimestamp,
			ObjectCount: info.ReportedObjectCount, BytesUsed: info.ReportedBytesUsed,
		})
	})
}

func TestUnknownAccount(t *testing.T) {
	w := newWorld(t, "")
	c := w.container(t, "c", 5)
	w.status["sd0"], w.status["sd1"], w.status["sd2"] = 404, 404, 404
	var log strings.Builder
	w.h.Log = slog.New(slog.NewTextHandler(&log, nil))
	require.NoError(t, w.u.Once(bg))
	require.Equal(t, 1, strings.Count(log.String(), "level=ERROR"), "the error is logged once:\n%s", &log)
	err := c.View(bg, func(*broker.ContainerTx) error { return nil })
	require.True(t, swift.Is(err, swift.NotFound), "%v", err)
	dir := filepath.Dir(c.File())
	_, err = os.Stat(filepath.Join(w.u.broker.Devices, "sda", "quarantined", "containers", filepath.Base(dir)))
	require.NoError(t, err)
}

// The account may be moving between nodes, so the daemon does not treat it as gone.
func TestMovingAccount(t *testing.T) {
	w := newWorld(t, "")
	c := w.container(t, "c", 5)
	w.status["sd0"], w.status["sd1"], w.status["sd2"] = 404, 404, 404
	require.NoError(t, w.u.sweep(bg, w.pool, 1, false))
	require.Len(t, w.take(), 3)
	there, err := c.Exists(bg)
	require.NoError(t, err)
	require.True(t, there, "not quarantined")
}

// A shard's objects are reported by its root.
func TestShardsAreReportedWithoutObjects(t *testing.T) {
	w := newWorld(t, "slowdown = 0")
	require.Equal(t, time.Millisecond, w.u.pause, "containers_per_second wins")
	var sweeps []time.Duration
	w.u.Swept = func(d time.Duration) { sweeps = append(sweeps, d) }
	c := w.container(t, "shard", 5)
	w.object(t, c, "o", 10)
	meta := broker.Metadata{}
	meta.Set("X-Container-Sysmeta-Shard-Quoted-Root", "AUTH_t/root", swift.NewTimestamp(6, 0))
	require.NoError(t, c.UpdateMetadata(bg, meta, nil))
	require.NoError(t, w.u.Once(bg))
	require.ElementsMatch(t, []string{"PUT /sd0/0/AUTH_t/shard 0 0 yes", "PUT /sd1/0/AUTH_t/shard 0 0 yes", "PUT /sd2/0/AUTH_t/shard 0 0 yes"}, w.take())
	require.NoError(t, w.u.Once(bg))
	require.Empty(t, w.take())
	require.Len(t, sweeps, 2)
}

// A mix of 404s and failures is neither a success nor a reason to quarantine (Swift bug
// 1328735).
func TestSomeUnknown(t *testing.T) {
	w := newWorld(t, "account_suppression_time = 0")
	c := w.container(t, "c", 5)
	w.status["sd0"], w.status["sd1"], w.status["sd2"] = 404, 404, 503
	require.NoError(t, w.u.Once(bg))
	require.Len(t, w.take(), 3)
	there, err := c.Exists(bg)
	require.NoError(t, err)
	require.True(t, there, "not quarantined")
	w.status["sd2"] = 201
	require.NoError(t, w.u.Once(bg))
	require.Len(t, w.take(), 3)
	require.NoError(t, w.u.Once(bg))
	require.Len(t, w.take(), 3, "one of three is not a majority, so the update is still pending")
}

// A deleted container is reported as deleted.
func TestDeletionIsReported(t *testing.T) {
	w := newWorld(t, "")
	c := w.container(t, "c", 5)
	require.NoError(t, w.u.Once(bg))
	require.Len(t, w.take(), 3)
	require.NoError(t, c.Update(bg, func(x *broker.ContainerTx) error { return x.MarkDeleted(swift.NewTimestamp(9, 0)) }))
	require.NoError(t, w.u.Once(bg))
	require.Len(t, w.take(), 3)
	require.NoError(t, w.u.Once(bg))
	require.Empty(t, w.take())
}

func TestRevivedQueueContainerGetsPutTimestamp(t *testing.T) {
	w := newWorld(t, "")
	for account, want := range map[string]int64{".expiring_objects": 10, "AUTH_t": 5} {
		c := w.pool.Container("sda", "7", account, "c")
		require.NoError(t, c.Create(bg, broker.ContainerInit{PutTimestamp: swift.NewTimestamp(5, 0), Limits: w.sw.Limits}))
		require.NoError(t, c.Update(bg, func(x *broker.ContainerTx) error { return x.MarkDeleted(swift.NewTimestamp(9, 0)) }))
		w.object(t, c, "task", 0)
		require.NoError(t, w.u.Once(bg))
		require.NoError(t, c.View(bg, func(x *broker.ContainerTx) error {
			info, err := x.Info()
			require.Equal(t, []int64{want, want}, []int64{info.PutTimestamp.Ticks(), info.ReportedPutTimestamp.Ticks()}, account)
			return err
		}))
	}
}

func TestRunEnds(t *testing.T) {
	w := newWorld(t, "interval = 0.05")
	for i := range 5 {
		w.container(t, fmt.Sprint("c", i), 5)
	}
	ctx, cancel := context.WithCancel(bg)
	defer cancel()
	sweeps := 0
	w.u.Swept = func(time.Duration) {
		if sweeps++; sweeps == 2 {
			cancel()
		}
	}
	require.NoError(t, w.u.Run(ctx))
	require.Len(t, w.take(), 15)
}

// Databases with nothing to report are not opened until they change.
func TestUnchangedDatabasesStayClosed(t *testing.T) {
	w := newWorld(t, "account_suppression_time = 0")
	const many = 20
	for i := range many {
		w.container(t, fmt.Sprint("c", i), 5)
	}
	sweep := func() (reported int, opened int64) {
		t.Helper()
		w.opened.databases.Store(0)
		require.NoError(t, w.u.Once(bg))
		return len(w.take()) / 3, w.opened.databases.Load()
	}
	reported, _ := sweep()
	require.Equal(t, many, reported)
	reported, opened := sweep()
	require.Equal(t, []int64{0, many}, []int64{int64(reported), opened}, "databases that the updater wrote are opened once more")
	for range 2 {
		reported, opened = sweep()
		require.Equal(t, []int64{0, 0}, []int64{int64(reported), opened})
	}

	c := w.pool.Container("sda", "7", "AUTH_t", "c3")
	changes := map[string]func(t *testing.T){
		"a pending row": func(t *testing.T) { w.object(t, c, "pending", 1) },
		"a removal": func(t *testing.T) {
			w.change(t, c, func(x *broker.ContainerTx) error { return x.MarkDeleted(swift.NewTimestamp(9, 0)) })
		},
		"a put": func(t *testing.T) {
			w.change(t, c, func(x *broker.ContainerTx) error { return x.SetPutTimestamp(swift.NewTimestamp(12, 0)) })
		},
		"a clock gone back": func(t *testing.T) {
			before, err := os.Stat(c.File())
			require.NoError(t, err)
			w.change(t, c, func(x *broker.ContainerTx) error {
				return x.MergeObjects([]broker.Object{{Name: "merged", CreatedAt: "1700000000.00000", Size: 1, ContentType: "x", ETag: "y"}})
			})
			require.NoError(t, os.Chtimes(c.File(), before.ModTime(), before.ModTime()))
			after, err := os.Stat(c.File())
			require.NoError(t, err)
			require.Equal(t, before.Size(), after.Size(), "only SQLite's change counter shows the change")
		},
	}
	for name, change := range changes {
		t.Run(name, func(t *testing.T) {
			change(t)
			w.status["sd0"], w.status["sd1"] = 503, 503
			for range 2 {
				reported, opened = sweep()
				require.Equal(t, []int64{1, 1}, []int64{int64(reported), opened}, "the update is still pending")
			}
			clear(w.status)
			reported, _ = sweep()
			require.Equal(t, 1, reported)
			sweep()
			reported, opened = sweep()
			require.Equal(t, []int64{0, 0}, []int64{int64(reported), opened})
		})
	}
}

func (w *world) change(t *testing.T, c *store.Container, fn func(*broker.ContainerTx) error) {
	t.Helper()
	require.NoError(t, c.Update(bg, fn))
}

// An account is suppressed for account_suppression_time, not for the rest of the pass.
func TestSuppressionEndsWithinAPass(t *testing.T) {
	for seconds, reports := range map[string]int{"0": 3, "3600": 1} {
		w := newWorld(t, "concurrency = 1\naccount_suppression_time = "+seconds)
		for _, name := range []string{"c", "d", "e"} {
			w.container(t, name, 5)
		}
		w.status["sd0"], w.status["sd1"] = 503, 507
		require.NoError(t, w.u.Once(bg))
		require.Len(t, w.take(), 3*reports, "suppressed for %s s", seconds)
	}
}
