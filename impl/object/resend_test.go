package object_test

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/db/merge"
	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/lib/quorum"
	"apus/impl/middleware/filtertest"
	"apus/impl/policy"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
	"apus/sim/disk"
)

const containerAddr = "10.0.0.1:6201"

func (n *node) disk() *disk.Disk { return n.machine.Disk(devices + "/d1") }

// powerCut boots a new server, which has not recovered yet. disk.KeepAll leaves what a kill would.
func (n *node) powerCut(mode disk.CutMode, options string) {
	n.machine = n.machine.PowerCut(mode)
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	_ = n.server.Close(ended) // it has lost its disk
	n.boot(n.host.Clock, options)
}

// write sends a request that has a container update.
func (n *node) write(method string, second int64, body string, header ...string) filtertest.Result {
	return n.do(method, target, body, slices.Concat([]string{"X-Timestamp", stamp(second), "Content-Type", "text/plain"}, updateHeaders, header)...)
}

// listed returns the timestamp of the newest row that the container server has received.
func (n *node) listed() (newest string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, r := range n.rows {
		newest = max(newest, cmp.Or(r.Header.Get("X-Meta-Timestamp"), r.Header.Get("X-Timestamp")))
	}
	return newest
}

// interrupt makes a write whose update reaches no container server before the power fails.
func (n *node) interrupt(mode disk.CutMode, options string, write func()) {
	n.net.Silence(containerAddr, true)
	var wg sync.WaitGroup
	wg.Go(write)
	time.Sleep(100 * time.Millisecond)
	n.powerCut(mode, options)
	wg.Wait()
	n.net.Silence(containerAddr, false)
}

// listedWrite is a write at second 5.
type listedWrite struct {
	policy string
	before func(*node)
	do     func(*node)
}

func listedWrites(t *testing.T) map[string]listedWrite {
	large := strings.Repeat("x", 200<<10)
	existing := func(n *node) { checkStatus(t, n.write("PUT", 1, large), 201) }
	promised := func(n *node) { existing(n); n.promise(5, "a") }
	full := func(n *node) { existing(n); time.Sleep(time.Minute); n.disk().SetSize(1) }
	fragment := func(body string) listedWrite {
		return listedWrite{"2", func(*node) {}, func(n *node) {
			n.write("PUT", 5, archive(t, body, 1), swift.BackendStoragePolicyIndex, "2", diskfile.KeyFragIndex, "1")
		}}
	}
	ballot := footerDoc(fmt.Sprintf(`{"X-Backend-Ballot": %q, "X-Backend-Ballot-By": "a"}`, stamp(5)))
	return map[string]listedWrite{
		"first PUT":             {"0", func(*node) {}, func(n *node) { n.write("PUT", 5, "small") }},
		"small PUT":             {"0", existing, func(n *node) { n.write("PUT", 5, "small") }},
		"large PUT":             {"0", existing, func(n *node) { n.write("PUT", 5, large) }},
		"POST":                  {"0", existing, func(n *node) { n.write("POST", 5, "") }},
		"DELETE":                {"0", existing, func(n *node) { n.write("DELETE", 5, "") }},
		"DELETE on a full disk": {"0", full, func(n *node) { n.write("DELETE", 5, "") }},
		"small fragment":        fragment("small"),
		"large fragment":        fragment(large),
		"strong PUT":            {"4", func(*node) {}, func(n *node) { n.write("PUT", 5, "small", swift.BackendStoragePolicyIndex, "4", quorum.Header, "4") }},
		"conditional PUT": {"0", promised, func(n *node) {
			req := filtertest.Request(caspaxos.MethodAccept, target, slices.Concat([]string{"X-Timestamp", stamp(0), caspaxos.HeaderAccept, "PUT"}, footerHeaders, updateHeaders)...)
			req.Body, req.ContentLength = strings.NewReader(mime(objectDoc("small"), ballot)), -1
			filtertest.Do(n.server, req)
		}},
		"conditional DELETE": {"0", promised, func(n *node) {
			n.write(caspaxos.MethodAccept, 5, "", caspaxos.HeaderAccept, "DELETE", caspaxos.HeaderBy, "a")
		}},
	}
}

// stored reports whether a read shows the write.
func (w listedWrite) stored(n *node) bool {
	return n.do("HEAD", target, "", swift.BackendStoragePolicyIndex, w.policy).Header.Get(swift.BackendTimestamp) == stamp(5)
}

// atEachOperation runs test for each kind of write and for i = 1, 2 and so on, until it returns false.
func atEachOperation(t *testing.T, test func(t *testing.T, n *node, options string, w listedWrite, i int64) (more bool)) {
	for name, w := range listedWrites(t) {
		for _, options := range []string{"", "redo_log_mb = 0"} {
			t.Run(name+"/"+options, func(t *testing.T) {
				for i, more := int64(1), true; more && !t.Failed(); i++ {
					bubble(t, options, func(t *testing.T, n *node) {
						w.before(n)
						more = test(t, n, options, w, i)
						require.True(t, more || w.stored(n), "the write succeeds without a fault")
					})
				}
			})
		}
	}
}

func TestListingAgreesAfterCrash(t *testing.T) {
	for _, mode := range []disk.CutMode{disk.KeepAll, disk.DropUnsynced, disk.RandomSubset} {
		atEachOperation(t, func(t *testing.T, n *node, options string, w listedWrite, i int64) bool {
			n.reboot(options + "\nconn_timeout = 60\nnode_timeout = 60")
			n.net.Silence(containerAddr, true)
			n.disk().SetCrashAt(n.disk().Ops() + i)
			w.do(n)
			time.Sleep(10 * time.Second) // the log is checkpointed while the update is outstanding
			crashed := n.disk().Crashed()
			n.powerCut(mode, options)
			n.net.Silence(containerAddr, false)
			n.server.Recover(t.Context())
			require.Equal(t, w.stored(n), n.listed() == stamp(5), "mode %v, crash at operation %d", mode, i)
			return crashed
		})
	}
}

func TestListingAgreesAfterDiskError(t *testing.T) {
	atEachOperation(t, func(t *testing.T, n *node, _ string, w listedWrite, i int64) bool {
		at := n.disk().Ops() + i
		n.disk().FailAt(at, host.ErrIO)
		w.do(n)
		failed := n.disk().Ops() >= at
		n.disk().FailAt(0, nil)
		time.Sleep(time.Minute)
		require.Equal(t, w.stored(n), n.listed() == stamp(5), "error at operation %d", i)
		return failed
	})
}

func TestCrashDuringRecovery(t *testing.T) {
	for i, more := int64(1), true; more && !t.Failed(); i++ {
		bubble(t, "", func(t *testing.T, n *node) {
			n.interrupt(disk.DropUnsynced, "", func() { n.write("PUT", 5, "small") })
			n.net.Silence(containerAddr, true)
			n.disk().SetCrashAt(n.disk().Ops() + i)
			n.server.Recover(t.Context())
			more = n.disk().Crashed()
			n.powerCut(disk.RandomSubset, "")
			n.net.Silence(containerAddr, false)
			n.server.Recover(t.Context())
			require.True(t, n.listed() == stamp(5) || len(n.pending("async_pending")) == 1, "crash at operation %d", i)
		})
	}
}

func TestResendWaitsForContainerServer(t *testing.T) {
	for _, delay := range []time.Duration{time.Second, 2 * time.Minute} {
		bubble(t, "", func(t *testing.T, n *node) {
			n.interrupt(disk.DropUnsynced, "", func() { n.write("PUT", 5, "hello", quorum.Header, "4", merge.RequireContainer, "true") })
			n.net.Silence(containerAddr, true)
			time.AfterFunc(delay, func() { n.net.Silence(containerAddr, false) })
			n.server.Recover(t.Context())
			if delay > time.Second {
				files := n.pending("async_pending")
				require.Len(t, files, 1)
				require.Equal(t, merge.Queued, n.load(files[0]).Headers[merge.RequireContainer])
				return
			}
			require.Equal(t, stamp(5), n.listed())
			require.Equal(t, "/d9/12/AUTH_a/c/o", n.rows[0].URL.Path)
			require.Equal(t, helloMD5, n.rows[0].Header.Get("X-Etag"))
			require.Equal(t, merge.Queued, n.rows[0].Header.Get(merge.RequireContainer), "it must not revive a deleted container")
		})
	}
}

func TestFinishedUpdatesAreNotResent(t *testing.T) {
	for mode, repeated := range map[disk.CutMode]int{disk.KeepAll: 0, disk.DropUnsynced: 1} {
		bubble(t, "", func(t *testing.T, n *node) {
			for i := range 20 {
				n.do("DELETE", fmt.Sprint(target, i), "", append([]string{"X-Timestamp", stamp(1)}, updateHeaders...)...)
			}
			n.powerCut(mode, "")
			n.server.Recover(t.Context())
			require.Len(t, n.rows, 20+repeated)
			time.Sleep(time.Minute)
			before := n.disk().Ops()
			time.Sleep(time.Hour)
			require.Equal(t, before, n.disk().Ops(), "an idle server does not scan its slots")
		})
	}
}

// A daemon may replay the log, and pack the tombstone, before the server starts.
func TestResendAfterReplayByDaemon(t *testing.T) {
	bubble(t, "", func(t *testing.T, n *node) {
		n.interrupt(disk.DropUnsynced, "", func() { n.write("DELETE", 5, "") })
		hasher, err := swift.NewHasher("", "changeme")
		require.NoError(t, err)
		cfg := diskfile.DefaultConfig()
		cfg.PackTombstones = true
		dev, err := diskfile.New(n.host, hasher, cfg, nil).Device("d1")
		require.NoError(t, err)
		name, gold := swift.Path{Account: "AUTH_a", Container: "c", Object: "o"}, &policy.Policy{}
		require.NoError(t, dev.PackTombstones(t.Context(), gold, 7, []diskfile.Tombstone{{Hash: hasher.Hash(name), Timestamp: second(5)}}))
		_, err = n.host.FS.Stat(dev.Object(gold, 7, name).Dir)
		require.Error(t, err)
		n.server.Recover(t.Context())
		require.Equal(t, stamp(5), n.listed())
	})
}

func TestFragmentIsListedOnceConfirmed(t *testing.T) {
	bubble(t, "", func(t *testing.T, n *node) {
		n.sendFragment(t, 5, "one", 3, false)
		time.Sleep(time.Minute)
		require.Empty(t, n.listed())
		checkStatus(t, n.put(5, archive(t, "one", 3), swift.BackendStoragePolicyIndex, "2", diskfile.KeyFragIndex, "3"), 201)
		time.Sleep(10 * time.Second)
		require.Equal(t, stamp(5), n.listed())
	})
}

func TestUpdateStaysInSlotOnFullDisk(t *testing.T) {
	bubble(t, "", func(t *testing.T, n *node) {
		checkStatus(t, n.write("PUT", 1, "hello"), http.StatusCreated)
		n.disk().SetSize(1)
		n.stop()
		n.write("DELETE", 5, "")
		time.Sleep(time.Minute)
		require.Empty(t, n.pending("async_pending"))
		n.stop = n.net.Serve(containerAddr, http.HandlerFunc(n.container))
		time.Sleep(15 * time.Second)
		require.Equal(t, stamp(5), n.listed())
	})
}
