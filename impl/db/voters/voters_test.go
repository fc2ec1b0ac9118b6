package voters

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/swift"
	"apus/sim/disk"
)

const mount = "/srv/node/d1"

type fixedClock struct{}

func (fixedClock) Now() time.Time { return time.Unix(1_800_000_000, 0) }

// world is a device on a simulated disk.
type world struct {
	Device
	machine *disk.Machine
	process *disk.Process
}

func newWorld(seed uint64) *world {
	m := disk.NewMachine(fixedClock{})
	m.Mount(mount, disk.New("d1", rand.New(rand.NewPCG(seed, 1)), disk.Config{}))
	return boot(m)
}

func boot(m *disk.Machine) *world {
	p := m.Process("container-server")
	return &world{Device{FS: p, Path: mount}, m, p}
}

func (w *world) disk() *disk.Disk { return w.machine.Disk(mount) }

func (w *world) powerCut(mode disk.CutMode) *world { return boot(w.machine.PowerCut(mode)) }

func (w *world) read(t *testing.T, partition string) caspaxos.Membership {
	t.Helper()
	m, err := w.Read(partition)
	require.NoError(t, err)
	return m
}

func (w *world) write(t *testing.T, name string, text []byte) {
	t.Helper()
	require.NoError(t, w.FS.MkdirAll(path.Dir(name), 0o755))
	f, err := w.FS.OpenFile(name, host.ReadWrite|host.Create, 0o644)
	require.NoError(t, err)
	_, err = f.WriteAt(text, 0)
	require.NoError(t, err)
	require.NoError(t, f.Close())
}

var config = caspaxos.Config{Epoch: 1, Ring: 3, Members: []caspaxos.Member{
	{ID: 0, Incarnation: "a"}, {ID: 1, Incarnation: "b"}, {ID: 2, Incarnation: "c"},
}}

// bootstrap holds the requests that make device 0 a voter.
var bootstrap = []caspaxos.Request{
	{Op: caspaxos.OpInit, By: "a"}, {Op: caspaxos.OpOffer, Config: &config}, {Op: caspaxos.OpJoin, Config: &config},
}

func (w *world) join(t *testing.T, partitions ...string) {
	t.Helper()
	for _, partition := range partitions {
		for _, req := range bootstrap {
			resp, err := w.Vote(partition, &req)
			require.NoError(t, err)
			require.True(t, resp.Done, req.Op)
		}
	}
}

func TestJoin(t *testing.T) {
	w := newWorld(1)
	w.join(t, "7")
	w = w.powerCut(disk.DropUnsynced)
	require.Equal(t, caspaxos.Membership{Incarnation: "a", Generation: 2, Config: &config, Joined: true, Offers: 1}, w.read(t, "7"))
	require.Zero(t, w.read(t, "8"), "partitions are independent")
	_, err := w.FS.Stat(mount + "/ballots/containers/7")
	require.NoError(t, err)

	w.disk().SetRule("no writes", disk.Rule{Ops: disk.OpPersistent &^ disk.OpSyncDir, Err: syscall.EROFS})
	for _, c := range []struct {
		req  caspaxos.Request
		done bool
	}{
		{caspaxos.Request{Op: caspaxos.OpQuery}, true},
		{caspaxos.Request{Op: caspaxos.OpInit, By: "other"}, true},
		{caspaxos.Request{Op: caspaxos.OpOffer, Config: &config}, false},
	} {
		resp, err := w.Vote("7", &c.req)
		require.NoError(t, err, "%s changes nothing, and so writes nothing", c.req.Op)
		require.Equal(t, caspaxos.Response{HandsOver: true, Done: c.done, Incarnation: "a", Config: &config, Joined: true, Generation: 2, Offers: 1}, resp, c.req.Op)
	}
}

// Another process changes the membership while a request is served.
func TestThroughout(t *testing.T) {
	next := caspaxos.Config{Epoch: 2, Members: config.Members}
	vote := func(t *testing.T, w *world, requests ...caspaxos.Request) {
		for _, req := range requests {
			resp, err := w.Vote("7", &req)
			require.NoError(t, err)
			require.True(t, resp.Done, req.Op)
		}
	}
	for name, c := range map[string]struct {
		change func(*testing.T, *world)
		want   *caspaxos.Config
	}{
		"no change":           {func(*testing.T, *world) {}, &config},
		"a new configuration": {func(t *testing.T, w *world) { vote(t, w, caspaxos.Request{Op: caspaxos.OpJoin, Config: &next}) }, &next},
		"discarded":           {func(t *testing.T, w *world) { require.NoError(t, w.Discard("7")) }, nil},
		"emptied":             {func(t *testing.T, w *world) { require.NoError(t, w.FS.RemoveAll(mount+"/ballots")) }, nil},
		"a new incarnation": {func(t *testing.T, w *world) {
			require.NoError(t, w.Discard("7"))
			again := caspaxos.Config{Epoch: 2, Members: []caspaxos.Member{{Incarnation: "z"}}}
			vote(t, w, caspaxos.Request{Op: caspaxos.OpInit, By: "z"}, caspaxos.Request{Op: caspaxos.OpJoin, Config: &again})
		}, nil},
		"a failing disk": {func(t *testing.T, w *world) {
			w.disk().SetRule("failing", disk.Rule{Ops: disk.OpStat | disk.OpOpen, Err: syscall.EIO})
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(1)
			var cache Cache
			require.Zero(t, w.Throughout(&cache, "7", func() { w.join(t, "7") }), "it has joined too late")
			require.Equal(t, &config, w.Throughout(&cache, "7", func() {}).Config)
			require.Equal(t, c.want, w.Throughout(&cache, "7", func() { c.change(t, boot(w.machine)) }).Config)
		})
	}
}

// Earlier releases have no ballots/containers, and have ballots only if they served a conditional write.
func TestDeviceOfEarlierRelease(t *testing.T) {
	for _, other := range []string{"containers/7/abc/0abc/0abc.db", "ballots/objects/7"} {
		w := newWorld(1)
		w.write(t, path.Join(mount, other), []byte("kept"))
		require.Zero(t, w.read(t, "7"))
		resp, err := w.Vote("7", &caspaxos.Request{Op: caspaxos.OpQuery})
		require.NoError(t, err)
		require.Equal(t, caspaxos.Response{Done: true, HandsOver: true}, resp)
		require.NoError(t, w.Discard("7"))
		require.NoError(t, w.Discard(""))
		_, err = w.FS.Stat(w.dir())
		require.ErrorIs(t, err, fs.ErrNotExist, "only a change creates the directory")

		w.join(t, "7")
		require.True(t, w.read(t, "7").Joined)
		require.NoError(t, w.Discard(""))
		_, err = w.FS.Stat(path.Join(mount, other))
		require.NoError(t, err)
	}
}

func TestCorruptFileEndsMembership(t *testing.T) {
	w := newWorld(1)
	w.join(t, "7")
	require.NoError(t, w.disk().Corrupt("/ballots/containers/7", 20))
	require.Zero(t, w.read(t, "7"))
	resp, err := w.Vote("7", &caspaxos.Request{Op: caspaxos.OpJoin, Config: &config})
	require.NoError(t, err)
	require.False(t, resp.Done, "the device must be caught up")
	_, err = w.Vote("7", &caspaxos.Request{Op: caspaxos.OpInit, By: "new"})
	require.NoError(t, err)
	require.Equal(t, "new", w.read(t, "7").Incarnation)
}

// A device that cannot read its membership must not start a new incarnation over it.
func TestReadErrorIsNotCorruption(t *testing.T) {
	for _, op := range []disk.OpSet{disk.OpOpen, disk.OpRead} {
		w := newWorld(1)
		w.join(t, "7")
		w.disk().SetRule("eio", disk.Rule{Ops: op, Path: "/ballots/containers/7", Err: syscall.EIO})
		_, err := w.Read("7")
		require.ErrorIs(t, err, syscall.EIO, op)
		_, err = w.Vote("7", &caspaxos.Request{Op: caspaxos.OpInit, By: "new"})
		require.ErrorIs(t, err, syscall.EIO, op)
		w.disk().ClearRule("eio")
		require.True(t, w.read(t, "7").Joined, op)
	}
}

func TestLongerTemporaryFileIsOverwritten(t *testing.T) {
	w := newWorld(1)
	w.write(t, path.Join(w.dir(), ".new"), fmt.Appendf(nil, "%1000s\n\n", "left by a crash"))
	w.join(t, "7")
	require.True(t, w.read(t, "7").Joined)
}

func TestDiscard(t *testing.T) {
	w := newWorld(1)
	w.join(t, "7", "8", "9")
	require.NoError(t, w.Discard("7"))
	w = w.powerCut(disk.DropUnsynced)
	require.Zero(t, w.read(t, "7"))
	require.True(t, w.read(t, "8").Joined)

	require.NoError(t, w.Discard(""))
	w = w.powerCut(disk.DropUnsynced)
	entries, err := w.FS.ReadDir(w.dir())
	require.NoError(t, err)
	require.Len(t, entries, 1)
	require.Equal(t, lockName, entries[0].Name(), "other processes may be waiting for this file")
}

func TestChangesWaitForLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(1)
		w.join(t, "7")
		unlock, err := Device{FS: w.machine.Process("container-replicator"), Path: mount}.lock()
		require.NoError(t, err)
		_, err = w.Vote("7", &caspaxos.Request{Op: caspaxos.OpQuery})
		require.NoError(t, err, "a query takes no lock")
		_, err = w.Vote("7", &caspaxos.Request{Op: caspaxos.OpFence})
		require.True(t, swift.Is(err, swift.Unavailable), "%v", err)
		require.Empty(t, w.process.OpenFiles())

		time.AfterFunc(time.Second, unlock)
		sw := host.StartStopwatch()
		require.NoError(t, w.Discard("7"))
		require.GreaterOrEqual(t, sw.Elapsed(), time.Second)
	})
}

// history returns the changes of partition 7 on a new device.
func history() (steps []func(Device) error) {
	for _, req := range bootstrap {
		steps = append(steps, func(d Device) error {
			_, err := d.Vote("7", &req)
			return err
		})
	}
	discard := func(partition string) func(Device) error { return func(d Device) error { return d.Discard(partition) } }
	return append(steps, discard("7"), steps[0], discard(""))
}

// states returns the membership before each step of the history, and twice that after the last.
func states(t *testing.T) []caspaxos.Membership {
	w, all := newWorld(1), []caspaxos.Membership{{}}
	for _, step := range history() {
		require.NoError(t, step(w.Device))
		all = append(all, w.read(t, "7"))
	}
	return append(all, w.read(t, "7"))
}

// run executes the history until a step fails, and returns the number of steps that have succeeded.
func run(d Device) (acked int) {
	for _, step := range history() {
		if step(d) != nil {
			break
		}
		acked++
	}
	return acked
}

// A power cut before each operation leaves the acknowledged membership or the next one.
func TestPowerCutAnywhere(t *testing.T) {
	want := states(t)
	for seed, mode := range []disk.CutMode{disk.DropUnsynced, disk.KeepAll, disk.RandomSubset, disk.RandomSubset, disk.RandomSubset} {
		for n, crashed := int64(1), true; crashed; n++ {
			w := newWorld(uint64(seed))
			w.disk().SetCrashAt(w.disk().Ops() + n)
			acked := run(w.Device)
			crashed = w.disk().Crashed()
			require.True(t, crashed || acked == len(history()) && n > 20, "%d steps in %d operations", acked, n)
			w = w.powerCut(mode)
			require.Contains(t, want[acked:acked+2], w.read(t, "7"), "%v, operation %d", mode, n)
			w.join(t, "8")
		}
	}
}

// An error in any one operation loses no acknowledged change, leaks no file, and does not outlast its step.
func TestErrorAnywhere(t *testing.T) {
	want, failed := states(t), map[int]bool{}
	clean := newWorld(1)
	run(clean.Device)
	for n := int64(1); n <= clean.disk().Ops(); n++ {
		w := newWorld(1)
		w.disk().FailAt(n, syscall.EIO)
		acked := run(w.Device)
		failed[acked] = true
		w.disk().FailAt(0, nil)
		require.Empty(t, w.process.OpenFiles(), "operation %d", n)
		require.Contains(t, want[acked:acked+2], w.read(t, "7"), "operation %d", n)

		cut := disk.NewMachine(fixedClock{})
		cut.Mount(mount, w.disk().Snapshot(disk.DropUnsynced))
		require.Contains(t, want[acked:acked+2], boot(cut).read(t, "7"), "operation %d, after a power cut", n)

		for i, step := range history()[acked:] {
			require.NoError(t, step(w.Device), "operation %d", n)
			require.Equal(t, want[acked+i+1], w.read(t, "7"), "operation %d", n)
		}
	}
	for i := range history() {
		require.True(t, failed[i], "step %d has never failed", i)
	}
}
