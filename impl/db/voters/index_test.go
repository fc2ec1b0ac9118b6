package voters_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/db/voters"
	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/ring"
	"apus/impl/storage/devices"
	"apus/impl/storage/health"
	"apus/impl/storage/voterindex"
	"apus/sim/disk"
)

type clock struct{}

func (clock) Now() time.Time { return time.Now() }

const power = 7

// world has three primaries of all partitions, and device 3 without any. The tracker runs beside device 0.
type world struct {
	tracker  voterindex.Tracker
	ring     *ring.Ring
	machine  *disk.Machine
	fs       *disk.Process
	cache    voterindex.Cache
	respond  func(id int, text []byte) (caspaxos.Response, bool)
	requests atomic.Int64
	rows     atomic.Int64 // bytes of them in responses
}

func mount(id int) string { return fmt.Sprint("/srv/node/d", id) }

func newWorld() *world {
	w := &world{machine: disk.NewMachine(clock{})}
	w.machine.Mount("/", disk.New("root", rand.New(rand.NewPCG(1, 1)), disk.Config{}))
	if err := w.machine.Process("setup").MkdirAll("/srv/node/d1", 0o755); err != nil {
		panic(err)
	}
	var all []*ring.Device
	for id := range 4 {
		w.machine.Mount(mount(id), disk.New(fmt.Sprint("d", id), rand.New(rand.NewPCG(1, 1)), disk.Config{}))
		all = append(all, &ring.Device{ID: id, Device: fmt.Sprint("d", id)})
	}
	rows := make([][]uint16, 3)
	for id := range rows {
		for range 1 << power {
			rows[id] = append(rows[id], uint16(id))
		}
	}
	w.ring, w.fs, w.respond = ring.New(all, power, rows), w.machine.Process("container-server"), w.serve
	return w
}

func (w *world) device(id int) voters.Device {
	return voters.Device{FS: w.fs, Path: mount(id), Indexes: &w.cache}
}

func (w *world) serve(id int, text []byte) (caspaxos.Response, bool) {
	var req caspaxos.Request
	if json.Unmarshal(text, &req) != nil {
		return caspaxos.Response{}, false
	}
	a, err := w.device(id).Vote("0", &req)
	if a.Index != nil {
		w.rows.Add(int64(len(a.Index.Rows)))
	}
	return a, err == nil
}

func (w *world) send(id int, req *caspaxos.Request) (caspaxos.Response, bool) {
	w.requests.Add(1)
	req.Device, req.Power = id, power
	text, _ := json.Marshal(req)
	return w.respond(id, text)
}

func (w *world) local() []*ring.Device { return w.ring.Devices()[:1] }

func (w *world) pending() int {
	return len(w.tracker.Bootstrap(w.ring, w.local(), w.send).Pending(w.local()[0]))
}

// omitIndex makes a device take every request for a plain query, and so respond without an index.
func (w *world) omitIndex(device int) {
	w.respond = func(id int, text []byte) (caspaxos.Response, bool) {
		if id == device {
			var old struct {
				Op string `json:"errand"`
			}
			_ = json.Unmarshal(text, &old)
			text, _ = json.Marshal(old)
		}
		return w.serve(id, text)
	}
}

func (w *world) down(device int) {
	w.respond = func(id int, text []byte) (caspaxos.Response, bool) {
		if id == device {
			return caspaxos.Response{}, false
		}
		return w.serve(id, text)
	}
}

func TestIdlePassComparesOnlyDigests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		require.Zero(t, w.pending())
		require.Less(t, w.requests.Load(), int64(20), "the bootstrap takes a few requests for each device")
		w.requests.Store(0)
		w.rows.Store(0)
		time.Sleep(time.Second)
		ops := w.machine.Disk(mount(1)).Stats().Calls
		require.Zero(t, w.pending())
		require.EqualValues(t, 3, w.requests.Load())
		require.Zero(t, w.rows.Load())
		require.Less(t, w.machine.Disk(mount(1)).Stats().Calls-ops, int64(1<<power/2))
	})
}

func TestChangesAreNoticed(t *testing.T) {
	const all = 1 << power
	for name, c := range map[string]struct {
		change  func(*world) error
		pending int
		untidy  bool
	}{
		"a wiped disk":                            {func(w *world) error { return w.fs.RemoveAll(mount(1) + "/ballots") }, all, true},
		"a discarded membership":                  {func(w *world) error { return w.device(2).Discard("5") }, 1, true},
		"a primary is down":                       {func(w *world) error { w.down(1); return nil }, 0, false},
		"a primary is down, and another is wiped": {func(w *world) error { w.down(1); return w.fs.RemoveAll(mount(2) + "/ballots") }, all, true},
		"the own server is down":                  {func(w *world) error { w.down(0); return nil }, all, true},
		"another device is down":                  {func(w *world) error { w.down(3); return nil }, 0, false},
		"a device sends no index":                 {func(w *world) error { w.omitIndex(1); return nil }, all, true},
		"bit rot, after a while": {func(w *world) error {
			defer time.Sleep(all * time.Second)
			return w.machine.Disk(mount(1)).Corrupt("/ballots/containers/99", 20)
		}, 1, true},
		"a vote outside the ring": {func(w *world) error {
			_, err := w.device(0).Vote("999", &caspaxos.Request{Op: caspaxos.OpInit, By: "a"})
			return err
		}, 0, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld()
			require.Zero(t, w.pending())
			require.NoError(t, c.change(w), name)
			require.Equal(t, c.pending, w.pending(), name)
			require.Equal(t, c.untidy, !w.tracker.Update(w.ring, w.local(), w.send).IsTidy(w.local()[0]), name)
		})
	}
}

func TestAwaitStartup(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(*world)
		waits   time.Duration
	}{
		"all devices respond":     {func(*world) {}, 0},
		"a device sends no index": {func(w *world) { w.omitIndex(1) }, 0},
		"a new ring lacks one":    {func(w *world) { w.down(1) }, 15 * time.Second},
		"a used ring lacks one":   {func(w *world) { new(voterindex.Tracker).Bootstrap(w.ring, w.local(), w.send); w.down(1) }, 0},
		"it is not the first try": {func(w *world) { w.down(1); w.pending() }, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld()
			c.prepare(w)
			begun := time.Now()
			w.tracker.AwaitStartup(context.Background(), w.ring, w.local(), w.send)
			require.Equal(t, c.waits, time.Since(begun), name)
		})
	}
}

// The members wait only so long for an incumbent, so its absence must be noted although nothing is polled.
func TestAbsenceIsNotedWithoutPolls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		require.Zero(t, w.pending())
		w.down(1)
		require.Zero(t, w.pending())
		time.Sleep(time.Minute)
		require.Equal(t, time.Minute, w.tracker.Absences.Duration(1))
		w.omitIndex(1)
		require.Equal(t, 1<<power, w.pending())
		require.Zero(t, w.tracker.Absences.Duration(1))
	})
}

func TestNodeCreatesWhatOthersLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		local := w.ring.Devices()[1:2] // it is the creator of no partition
		require.Empty(t, w.tracker.Bootstrap(w.ring, local, w.send).Pending(local[0]))
	})
}

func TestOnlyChangedFilesAreRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		require.Zero(t, w.pending())
		time.Sleep(time.Second)
		require.NoError(t, w.device(1).Discard("5"))
		require.Equal(t, 1, w.pending())
		require.NoError(t, w.device(1).Discard("6"))
		w.machine.Disk(mount(1)).SetRule("unreadable", disk.Rule{Ops: disk.OpRead, Path: "**/99", Err: host.ErrIO})
		require.Equal(t, 2, w.pending())
	})
}

func TestPackedStatusHasAllMemberships(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		require.Zero(t, w.pending())
		_, err := w.device(1).Vote("7", &caspaxos.Request{Op: caspaxos.OpReset, By: "not a voter", Power: power})
		require.NoError(t, err)
		read := func(cache *voterindex.Cache) (status health.NodeStatus, size int) {
			sent, err := new(health.Scanner).ReadPackedStatus(&host.Host{FS: w.fs, Clock: clock{}}, devices.DefaultConfig(), health.Containers, 0, cache)
			require.NoError(t, err)
			text, err := json.Marshal(sent)
			require.NoError(t, errors.Join(err, json.Unmarshal(text, &status), status.Unpack()))
			for _, d := range status.Devices {
				for p, m := range d.Voters {
					m.Generation, m.Offers = 0, 0
					d.Voters[p] = m
				}
			}
			return status, len(text)
		}
		plain, plainSize := read(nil)
		packed, packedSize := read(&w.cache)
		require.Len(t, plain.Devices["d1"].Voters, 1<<power)
		require.Equal(t, plain, packed)
		require.Less(t, packedSize, plainSize/2)
	})
}

func TestMalformedGroup(t *testing.T) {
	const template = `{"config": {"members": [{"id": 1}, {"id": 2}]}, "self": 1}`
	for _, g := range [][2]string{
		{template, "1 a b"}, {template, "1 a,"}, {template, "1 a b c,"}, {template, "-1 a b,"}, {`{"self": 0}`, "1,"}, {`[]`, ""},
	} {
		require.Error(t, voterindex.Group{Template: []byte(g[0]), Rows: g[1]}.Unpack(map[uint32]caspaxos.Membership{}), g)
	}
}
