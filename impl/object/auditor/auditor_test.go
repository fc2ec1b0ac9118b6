package auditor

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/hex"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"apus/impl/config"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/policy"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
	"apus/impl/storage/health"
	"apus/impl/storage/label"
	"apus/impl/swift"
	"apus/impl/telemetry/recon"
	"apus/sim/disk"
	"apus/sim/net"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// clock is the virtual clock of the synctest bubble.
type clock struct{}

func (clock) Now() time.Time { return time.Now() }

// node is a machine with two devices in a synctest bubble.
type node struct {
	t           *testing.T
	machine     *disk.Machine
	net         *simnet.Network
	host        *host.Host
	swift       *config.Swift
	disks       *diskfile.Manager
	rings       rings
	log         *lockedBuffer
	recon       map[string]any
	reads       []health.AuditResult
	quarantined []string
	mu          sync.Mutex // guards the fields that the auditor's goroutines write
}

type lockedBuffer struct {
	sync.Mutex
	bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.Lock()
	defer b.Unlock()
	return b.Buffer.Write(p)
}

type rings struct{ container *ring.Ring }

func (r rings) Ring(string) (*ring.Ring, error) {
	if r.container == nil {
		return nil, io.EOF
	}
	return r.container, nil
}

func newNode(t *testing.T) *node {
	rng := rand.New(rand.NewPCG(1, 2))
	n := &node{t: t, machine: disk.NewMachine(clock{}), net: simnet.New(rng, simnet.Config{}), log: &lockedBuffer{}}
	n.machine.Mount("/", disk.New("root", rng, disk.Config{}))
	for _, name := range []string{"d1", "d2"} {
		n.machine.Mount("/srv/node/"+name, disk.New(name, rng, disk.Config{}))
	}
	hasher, err := swift.NewHasher("", "changeme")
	require.NoError(t, err)
	n.swift = &config.Swift{Hasher: hasher, Policies: policy.Default()}
	n.boot()
	return n
}

// boot starts or restarts the processes.
func (n *node) boot() {
	n.host = &host.Host{
		Name: "node", FS: n.machine.Process("object-auditor"), Net: n.net.Process("object-auditor", "10.0.0.1"), Clock: clock{},
		Log: slog.New(slog.NewTextHandler(n.log, nil)),
	}
	cfg := diskfile.DefaultConfig()
	cfg.LogSize = 0
	n.disks = diskfile.New(n.host, n.swift.Hasher, cfg, nil)
}

func (n *node) auditor(options string) *Auditor {
	n.t.Helper()
	conf, err := config.Parse("[object-auditor]\n"+options, "x.conf")
	require.NoError(n.t, err)
	opts := conf.Section("object-auditor")
	a, err := New(n.host, n.swift, opts, n.rings, &event.Sink{Quarantine: func(q event.Quarantine) {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.quarantined = append(n.quarantined, q.Path)
	}})
	require.NoError(n.t, err)
	require.NoError(n.t, conf.Err())
	n.recon = map[string]any{}
	a.Report = func(values map[string]any) {
		n.mu.Lock()
		defer n.mu.Unlock()
		recon.Merge(n.recon, values)
	}
	a.Observer = n
	return a
}

func (n *node) Audited(r health.AuditResult) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.reads = append(n.reads, r)
}
func (n *node) Compared(health.Comparison) {}

func (n *node) put(device string, part uint32, name, body string) *diskfile.Object {
	n.t.Helper()
	return n.putPath(device, part, swift.Path{Account: "AUTH_a", Container: "c", Object: name}, body)
}

func (n *node) putPath(device string, part uint32, p swift.Path, body string) *diskfile.Object {
	n.t.Helper()
	d, err := n.disks.Device(device)
	require.NoError(n.t, err)
	o := d.Object(n.swift.Policies.Default(), part, p)
	w, err := o.Create(int64(len(body)))
	require.NoError(n.t, err)
	defer w.Close()
	_, err = io.WriteString(w, body)
	require.NoError(n.t, err)
	at, sum := swift.TimestampOf(time.Now()), md5.Sum([]byte(body))
	require.NoError(n.t, w.Commit(at, diskfile.Metadata{
		"X-Timestamp": at.Internal(), "Content-Type": "text/plain", "Content-Length": fmt.Sprint(len(body)), "ETag": hex.EncodeToString(sum[:]),
	}))
	return o
}

// corrupt flips a bit of an object's body.
func (n *node) corrupt(device string, o *diskfile.Object) {
	n.t.Helper()
	entries, err := n.host.FS.ReadDir(o.Dir)
	require.NoError(n.t, err)
	at := "/srv/node/" + device
	require.NoError(n.t, n.machine.Disk(at).Corrupt(strings.TrimPrefix(path.Join(o.Dir, entries[0].Name()), at), 0))
}

func bubble(t *testing.T, test func(t *testing.T, n *node)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		test(t, n)
		require.NoError(t, n.disks.Close())
		synctest.Wait()
	})
}

func TestOnce(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		for i := range 10 {
			n.put("d1", uint32(i%2), fmt.Sprint("o", i), strings.Repeat("x", 100))
		}
		bad := n.put("d2", 7, "bad", "body")
		n.corrupt("d2", bad)
		started := time.Now()
		require.NoError(t, n.auditor("object_size_stats = 10, 100\nfiles_per_second = 10\n").Once(t.Context()))
		require.InDelta(t, 1.1, time.Since(started).Seconds(), 0.2)
		require.Equal(t, []string{bad.Dir}, n.quarantined)
		// The two audits run at once. The full one may quarantine the object before the one for empty files sees it.
		for kind, passes := range map[string][]int64{"ALL": {11}, "ZBF": {10, 11}} {
			entry := n.recon["object_auditor_stats_"+kind].(map[string]any)
			require.Contains(t, passes, entry["passes"], kind)
			require.Len(t, entry, 6)
		}
		require.EqualValues(t, 1, n.recon["object_auditor_stats_ALL"].(map[string]any)["quarantined"])
		held, damaged := int64(0), int64(0)
		for _, r := range n.reads {
			require.False(t, r.At.Before(started))
			held, damaged = held+r.Items, damaged+r.Damaged
		}
		require.Len(t, n.reads, 3)
		require.EqualValues(t, 10, held)
		require.Zero(t, damaged, "a quarantined object does not count as damaged")
		log := n.log.String()
		require.Contains(t, log, "ERROR Object "+bad.Dir+" failed audit and was quarantined")
		require.Contains(t, log, `Object audit stats: {\"10\": 0, \"100\": 10, \"OVER\": 0}`)
		require.Contains(t, log, `Total quarantined: 1, Total errors: 0`)
	})
}

// A power cut can restore a superseded file after its suffix was hashed.
func TestObsoleteFile(t *testing.T) {
	for _, deleted := range []bool{false, true} {
		bubble(t, func(t *testing.T, n *node) {
			o := n.put("d1", 1, "o", "body")
			if time.Sleep(time.Second); deleted {
				require.NoError(t, o.Delete(swift.TimestampOf(time.Now())))
			}
			files := func() int {
				d, err := n.disks.Device("d1")
				require.NoError(t, err)
				_, err = d.Hashes(t.Context(), n.swift.Policies.Default(), 1, nil)
				require.NoError(t, err)
				entries, err := n.host.FS.ReadDir(o.Dir)
				require.NoError(t, err)
				return len(entries)
			}
			require.Equal(t, 1, files())
			f, err := n.host.FS.OpenFile(path.Join(o.Dir, "0000000001.00000.data"), host.ReadWrite|host.Create, 0o644)
			require.NoError(t, err)
			require.NoError(t, f.Close())
			require.Equal(t, 2, files())
			require.NoError(t, n.auditor("").Once(t.Context()))
			require.Equal(t, 1, files())
		})
	}
}

// Objects that vanish from the disk cause their suffixes to be rehashed, whether or not their
// directories remain.
func TestVanished(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		var gone []*diskfile.Object
		for i := range 6 {
			gone = append(gone, n.put("d1", uint32(i/2), fmt.Sprint("o", i), "body"))
		}
		shared := n.put("d1", 3, "o", "body")
		for i := 0; ; i++ {
			name := fmt.Sprint("o", i)
			if n.swift.Hasher.Hash(swift.Path{Account: "AUTH_a", Container: "c", Object: name}).Suffix() == path.Base(path.Dir(shared.Dir)) {
				n.put("d1", 3, name, "body")
				break
			}
		}
		d, err := n.disks.Device("d1")
		require.NoError(t, err)
		hashes := func(part uint32) map[string]string {
			found, err := d.Hashes(t.Context(), n.swift.Policies.Default(), part, nil)
			require.NoError(t, err)
			return found
		}
		for part := range uint32(3) {
			require.Len(t, hashes(part), 2)
		}
		require.Len(t, hashes(3), 1)
		time.Sleep(time.Hour)
		entries, err := n.host.FS.ReadDir(gone[0].Dir)
		require.NoError(t, err)
		require.NoError(t, n.host.FS.Remove(path.Join(gone[0].Dir, entries[0].Name())))
		require.NoError(t, n.host.FS.RemoveAll(path.Dir(gone[2].Dir)))
		require.NoError(t, n.host.FS.RemoveAll(shared.Dir))
		time.Sleep(time.Hour)
		require.Len(t, hashes(0), 2, "the cached hashes do not show the loss")
		require.NoError(t, n.auditor("").Once(t.Context()))
		for part, lost := range []bool{true, true, false, true} {
			require.EqualValues(t, part, n.reads[part].Partition)
			require.Equal(t, lost, n.reads[part].Gone, "partitions with vanished objects must be reported")
		}
		require.Len(t, hashes(0), 1)
		require.Len(t, hashes(1), 1)
		require.Len(t, hashes(2), 2)
		require.Equal(t, 3, strings.Count(n.log.String(), "invalidated them for replication"))
		n.reads = nil
		require.NoError(t, n.auditor("").Once(t.Context()))
		require.Len(t, n.reads, 4)
	})
}

// A write changes its suffix before the invalidation is merged into the hashes, which is no sign of damage.
func TestWritesDuringAnAuditAreNotReported(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		const objects = 3
		for i := range objects {
			n.put("d1", 1, fmt.Sprint("o", i), "body")
		}
		d, err := n.disks.Device("d1")
		require.NoError(t, err)
		_, err = d.Hashes(t.Context(), n.swift.Policies.Default(), 1, nil)
		require.NoError(t, err)
		time.Sleep(time.Hour)

		// The auditor saves hashes.pkl, to merge this invalidation, just before it begins to hash.
		n.put("d1", 1, "new", "body")
		hashing := make(chan struct{}, 1)
		device := n.machine.Disk("/srv/node/d1")
		device.SetRule("hashing", disk.Rule{Ops: disk.OpTruncate, Path: "**/hashes.invalid", Notify: hashing})
		device.SetRule("slow", disk.Rule{Ops: disk.OpReadDir, Path: "/objects/1", Delay: time.Second})
		var writer sync.WaitGroup
		writer.Go(func() {
			<-hashing
			time.Sleep(time.Second / 2)
			n.put("d1", 1, "o1", "changed")
		})
		require.NoError(t, n.auditor("zero_byte_files_per_second = 0").Once(t.Context()))
		writer.Wait()
		require.NotContains(t, n.log.String(), "out of date")
		require.False(t, n.reads[0].Gone)
	})
}

// An interrupted scan resumes where it stopped, even in a new process.
func TestResume(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		const parts = 200
		for i := range parts {
			n.put("d1", uint32(i), fmt.Sprint("o", i), "body")
		}
		status := "/srv/node/d1/objects/auditor_status_ALL.json"
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Second)
		defer cancel()
		a := n.auditor("files_per_second = 1\nzero_byte_files_per_second = 0\n")
		require.Error(t, a.Once(ctx))
		first := len(n.reads)
		require.InDelta(t, 100, first, 2)
		f, err := n.host.FS.OpenFile(status, host.ReadOnly, 0)
		require.NoError(t, err)
		text, err := io.ReadAll(f)
		require.NoError(t, err)
		require.NoError(t, f.Close())
		require.Regexp(t, `^\{"partitions": \["\d+", "\d+"(, "\d+")*\]\}$`, string(text))
		n.reads = nil
		n.boot()
		require.NoError(t, n.auditor("files_per_second = 0\nzero_byte_files_per_second = 0\n").Once(t.Context()))
		require.Less(t, len(n.reads), parts-first+62, "the saved progress is at most a minute old")
		require.GreaterOrEqual(t, len(n.reads), parts-first)
		_, err = n.host.FS.Stat(status)
		require.Error(t, err, "the status file is removed after a complete pass")
	})
}

// Bytes are rate-limited too, and a large object does not delay shutdown.
func TestEndsPromptly(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		n.put("d1", 1, "large", strings.Repeat("x", 10<<20))
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		started := time.Now()
		require.NoError(t, n.auditor("bytes_per_second = 1000000\n").Run(ctx))
		require.Less(t, time.Since(started), 5500*time.Millisecond)
		require.Empty(t, n.quarantined)
		require.Empty(t, n.reads, "it was not read to the end")
	})
}

// If a device is unmounted during a scan, nothing is quarantined and it is not reported as
// healthy.
func TestDeviceUnmounted(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		for i := range 50 {
			n.put("d1", 1, fmt.Sprint("o", i), "body")
		}
		go func() {
			time.Sleep(time.Second)
			n.machine.Unmount("/srv/node/d1")
		}()
		require.NoError(t, n.auditor("files_per_second = 10\n").Once(t.Context()))
		require.Empty(t, n.quarantined)
		require.Empty(t, n.reads)
	})
}

// An unreadable object is reported as damaged, and the partition's result still counts as
// conclusive.
func TestUnreadable(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		n.put("d1", 1, "well", "body")
		sick := n.put("d1", 1, "sick", "body")
		n.machine.Disk("/srv/node/d1").SetRule("sick", disk.Rule{Ops: disk.OpOpen, Path: strings.TrimPrefix(sick.Dir, "/srv/node/d1/") + "/*.data", Err: host.ErrIO})
		require.NoError(t, n.auditor("zero_byte_files_per_second = 0").Once(t.Context()))
		require.Empty(t, n.quarantined)
		require.Len(t, n.reads, 1)
		require.EqualValues(t, 1, n.reads[0].Items)
		require.EqualValues(t, 1, n.reads[0].Damaged)
	})
}

// A device on which nothing is readable is eventually skipped.
func TestFailingDevice(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		for i := range 50 {
			n.put("d1", 1, fmt.Sprint("o", i), "body")
		}
		n.put("d2", 1, "well", "body")
		n.machine.Disk("/srv/node/d1").SetRule("sick", disk.Rule{Ops: disk.OpOpen, Path: "**.data", Err: host.ErrIO})
		require.NoError(t, n.auditor("zero_byte_files_per_second = 0").Once(t.Context()))
		require.Empty(t, n.quarantined)
		require.Len(t, n.reads, 2)
		// The auditor visits the devices in a random order.
		slices.SortFunc(n.reads, func(a, b health.AuditResult) int { return strings.Compare(a.Device, b.Device) })
		require.True(t, n.reads[0].Partial)
		require.EqualValues(t, maxErrors, n.reads[0].Damaged)
		require.False(t, n.reads[1].Partial)
		require.Equal(t, 1, strings.Count(n.log.String(), "skipping device until"))
	})
}

// A corrupt object that cannot be quarantined is reported as damaged.
func TestQuarantineFails(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		n.corrupt("d1", n.put("d1", 1, "bad", "body"))
		n.machine.Disk("/srv/node/d1").SetRule("stuck", disk.Rule{Ops: disk.OpMkdir, Path: "/quarantined**", Err: host.ErrIO})
		require.NoError(t, n.auditor("zero_byte_files_per_second = 0").Once(t.Context()))
		require.Empty(t, n.quarantined)
		require.Len(t, n.reads, 1)
		require.EqualValues(t, 1, n.reads[0].Damaged)
	})
}

// The controller still accepts writes but its disk is gone. An object that just passed is
// unreadable too, so the objects are not at fault.
func TestDeviceReadsNothing(t *testing.T) {
	for name, rule := range map[string]disk.Rule{
		"bodies": {Ops: disk.OpRead, Path: "**.data"}, "metadata": {Ops: disk.OpRead | disk.OpGetXattr, Path: "**.data"},
	} {
		bubble(t, func(t *testing.T, n *node) {
			for i := range 50 {
				n.put("d1", uint32(i%5), fmt.Sprint("o", i), "body")
			}
			time.AfterFunc(2*time.Second, func() {
				rule.Err = host.ErrIO
				n.machine.Disk("/srv/node/d1").SetRule("gone", rule)
			})
			require.NoError(t, n.auditor("files_per_second = 10\nzero_byte_files_per_second = 0\n").Once(t.Context()))
			require.LessOrEqual(t, len(n.quarantined), 1, name)
			require.Contains(t, n.log.String(), "skipping device until")
		})
	}
}

// With a different hash suffix in swift.conf, every object appears misplaced. The auditor must
// not quarantine them all.
func TestWrongHash(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		for i := range 50 {
			n.put("d1", uint32(i%3), fmt.Sprint("o", i), "body")
		}
		other, err := swift.NewHasher("", "another")
		require.NoError(t, err)
		n.swift.Hasher = other
		a := n.auditor("")
		require.NoError(t, a.Once(t.Context()))
		require.NoError(t, a.Once(t.Context()))
		require.Empty(t, n.quarantined)
		require.Contains(t, n.log.String(), "32 of 32 sampled objects are corrupt. Compare swift.conf")
	})
}

func TestMisplacedObject(t *testing.T) {
	for option, quarantined := range map[string]int{"": 1, "quarantine_when_hash_location_mismatch = false": 0} {
		bubble(t, func(t *testing.T, n *node) {
			for i := range 5 {
				n.put("d1", 0, fmt.Sprint("o", i), "body")
			}
			o := n.put("d1", 0, "misplaced", "body")
			require.NoError(t, n.host.FS.Rename(o.Dir, path.Join(path.Dir(o.Dir), strings.Repeat("0", 29)+path.Base(path.Dir(o.Dir)))))
			require.NoError(t, n.auditor(option).Once(t.Context()))
			require.Len(t, n.quarantined, quarantined, option)
			require.Contains(t, n.log.String(), "does not belong in this directory")
		})
	}
}

// Intact objects among the corrupt ones do not let the auditor go on, but the operator can.
func TestMostlyCorrupt(t *testing.T) {
	for corrupt, want := range map[int]int{15: 15, 24: 0, 29: 0} {
		bubble(t, func(t *testing.T, n *node) {
			for i := range 30 {
				if o := n.put("d1", uint32(i%3), fmt.Sprint("o", i), "body"); i < corrupt {
					n.corrupt("d1", o)
				}
			}
			require.NoError(t, n.auditor("").Once(t.Context()))
			require.Len(t, n.quarantined, want)
			require.Equal(t, want == 0, slices.ContainsFunc(n.reads, func(r health.AuditResult) bool { return r.Damaged > 0 }))
			d := label.Device{FS: n.host.FS, Dir: "/srv/node/d1", Data: label.Data{Server: "object"}, Hasher: n.swift.Hasher}
			require.NoError(t, d.Accept(time.Now()))
			for range 2 { // the first pass resumes after the partition in which the last one stopped
				require.NoError(t, n.auditor("").Once(t.Context()))
			}
			require.Len(t, n.quarantined, corrupt)
		})
	}
}

// ZBF repeats while ALL is running, and runs alone with -z.
func TestZeroByteFiles(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		n.put("d1", 1, "large", strings.Repeat("x", 10<<20))
		ctx, cancel := context.WithTimeout(t.Context(), 95*time.Second)
		defer cancel()
		require.NoError(t, n.auditor("bytes_per_second = 100000\n").Run(ctx))
		require.Equal(t, 4, strings.Count(n.log.String(), `Begin object audit \"forever\" mode (ZBF)`))
		n.log.Reset()
		require.NoError(t, n.auditor("zero_byte_fps = 5\nconcurrency = 2\n").Once(t.Context()))
		require.NotContains(t, n.log.String(), "ALL")
		require.Contains(t, n.log.String(), "ZBF")
		require.Empty(t, n.reads)
	})
}

func TestConcurrency(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		for i := range 20 {
			n.put("d1", 1, fmt.Sprint("o", i), "body")
			n.put("d2", 1, fmt.Sprint("o", i), "body")
		}
		started := time.Now()
		require.NoError(t, n.auditor("concurrency = 2\nfiles_per_second = 10\n").Once(t.Context()))
		require.InDelta(t, 2, time.Since(started).Seconds(), 0.2, "each device has its own rate limit")
		require.Contains(t, n.log.String(), "(ALL - parallel, d1)")
		require.Contains(t, n.recon["object_auditor_stats_ALL"], "d2")
	})
}

func TestOptions(t *testing.T) {
	read := func(text string) (*Auditor, error) {
		conf, err := config.Parse(text, "x.conf")
		require.NoError(t, err)
		h := &host.Host{Clock: clock{}, Log: slog.New(slog.DiscardHandler)}
		a, err := New(h, &config.Swift{Policies: policy.Default()}, conf.Section("object-auditor"), rings{}, nil)
		require.NoError(t, err)
		return a, conf.Err()
	}
	for text, want := range map[string]time.Duration{
		"[object-auditor]\n":                                                                      24 * time.Hour,
		"[object-auditor]\n[object-replicator]\n":                                                 24 * time.Hour,
		"[object-auditor]\n[object-replicator]\nrsync_timeout = 100\n":                            1000 * time.Second,
		"[object-auditor]\nrsync_tempfile_timeout = 5\n":                                          5 * time.Second,
		"[object-auditor]\nrsync_tempfile_timeout = auto\n[object-replicator]\nrsync_timeout=1\n": 901 * time.Second,
	} {
		a, err := read(text)
		require.NoError(t, err)
		require.Equal(t, want, a.tempfileTimeout, text)
	}
	for _, text := range []string{"watchers = mine#own", "object_size_stats = ten", "concurrency = 0", "watchers = swift#dark_data\naction = burn"} {
		_, err := read("[object-auditor]\n" + text + "\n")
		require.Error(t, err, text)
	}
}
