package relinker

import (
	"crypto/md5"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"path"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/policy"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
	"apus/sim/disk"
)

const (
	power  = 2 // before the increase
	device = "/srv/node/d1"
)

const swiftConf = `
[swift-hash]
swift_hash_path_suffix = changeme
[storage-policy:0]
name = gold
default = yes
[storage-policy:1]
name = ec
policy_type = erasure_coding
ec_type = liberasurecode_rs_vand
ec_num_data_fragments = 2
ec_num_parity_fragments = 1
`

type clock struct{}

func (clock) Now() time.Time { return time.Now() }

// node is a machine with one device, in a synctest bubble.
type node struct {
	t       *testing.T
	machine *disk.Machine
	fs      host.FS
	swift   *config.Swift
	policy  *policy.Policy
	server  *diskfile.Manager
	version int64
	want    map[string]string // the state of each object; see state
}

func newNode(t *testing.T, policyIndex int, seed uint64) *node {
	rng := rand.New(rand.NewPCG(seed, 2))
	n := &node{t: t, machine: disk.NewMachine(clock{}), want: map[string]string{}}
	n.machine.Mount("/", disk.New("root", rng, disk.Config{}))
	n.machine.Mount(device, disk.New("d1", rng, disk.Config{}))
	file, err := config.Parse(swiftConf, "swift.conf")
	require.NoError(t, err)
	n.swift, err = config.ReadSwift(file)
	require.NoError(t, err)
	n.boot()
	require.NoError(t, n.fs.MkdirAll("/etc/swift", 0o755))
	require.NoError(t, n.fs.MkdirAll("/var/cache/swift", 0o755))
	for _, n.policy = range n.swift.Policies.All() {
		n.setRing(power, 0)
	}
	n.policy = n.swift.Policies.ByIndex(policyIndex)
	return n
}

func (n *node) host(name string) *host.Host {
	return &host.Host{Name: "node", PID: 7, FS: n.machine.Process(name), Clock: clock{}, Log: slog.New(slog.DiscardHandler)}
}

func (n *node) boot() {
	h := n.host("object-server")
	server := diskfile.New(h, n.swift.Hasher, diskfile.DefaultConfig(), nil)
	n.fs, n.server = h.FS, server
	n.t.Cleanup(func() { _ = server.Close() }) // fails after a power cut
}

func (n *node) powerCut(mode disk.CutMode) {
	n.machine = n.machine.PowerCut(mode)
	n.boot()
}

func (n *node) setRing(partPower, next int) {
	n.version++
	r := ring.New([]*ring.Device{{IP: "10.0.0.1", Port: 6200, Device: "d1"}}, uint(partPower), [][]uint16{make([]uint16, 1<<partPower)})
	r = r.WithInfo(ring.Info{Version: n.version, NextPartPower: next})
	require.NoError(n.t, r.Save(n.fs, "/etc/swift/"+n.policy.RingName()+".ring.gz"))
	require.NoError(n.t, n.fs.SyncAll("/"))
}

func (n *node) run(job Job, options ...string) (diskfile.RelinkStats, error) {
	file, err := config.Parse("[object-relinker]\n"+strings.Join(options, "\n"), "object-server.conf")
	require.NoError(n.t, err)
	r, err := New(n.host("object-relinker"), n.swift, file.Section(Section), nil)
	require.NoError(n.t, err)
	return r.Run(n.t.Context(), job)
}

func (n *node) mustRun(step Step, options ...string) diskfile.RelinkStats {
	n.t.Helper()
	stats, err := n.run(Job{Step: step}, options...)
	require.NoError(n.t, err)
	return stats
}

func (n *node) device() *diskfile.Device {
	d, err := n.server.Device("d1")
	require.NoError(n.t, err)
	return d
}

func (n *node) partition(name string, partPower int) uint32 {
	return uint32(n.swift.Hasher.Hash(swift.Path{Account: "a", Container: "c", Object: name})[0] >> (8 - partPower))
}

func (n *node) object(name string, partPower int) *diskfile.Object {
	return n.device().Object(n.policy, n.partition(name, partPower), swift.Path{Account: "a", Container: "c", Object: name})
}

// moving returns the name of an object whose partition changes.
func (n *node) moving() string {
	for i := 0; ; i++ {
		if name := "m" + strconv.Itoa(i); n.partition(name, power) != 0 {
			return name
		}
	}
}

func (n *node) stamp() swift.Timestamp {
	time.Sleep(time.Millisecond)
	return swift.TimestampOf(time.Now())
}

func (n *node) put(o *diskfile.Object, at swift.Timestamp, body string) {
	n.t.Helper()
	w, err := o.Create(int64(len(body)))
	require.NoError(n.t, err)
	defer w.Close()
	_, err = io.WriteString(w, body)
	require.NoError(n.t, err)
	md := diskfile.Metadata{"Content-Length": strconv.Itoa(len(body)), "ETag": fmt.Sprintf("%x", md5.Sum([]byte(body)))}
	if n.policy.EC == nil {
		require.NoError(n.t, w.Commit(at, md))
		return
	}
	require.NoError(n.t, w.CommitFragment(at, md, 1))
	require.NoError(n.t, w.Confirm())
}

// populate writes objects, metadata and tombstones. It does not wait for a checkpoint.
func (n *node) populate(count int) {
	for i := range count {
		name := "o" + strconv.Itoa(i)
		o := n.object(name, power)
		n.put(o, n.stamp(), name)
		switch i % 3 {
		case 1:
			require.NoError(n.t, o.WriteMetadata(n.stamp(), diskfile.Metadata{"X-Object-Meta-A": "b"}))
		case 2:
			require.NoError(n.t, o.Delete(n.stamp()))
		}
		n.want[name] = n.state(o)
	}
}

// state returns the names and contents of an object's current files, as read from the disk.
func (n *node) state(o *diskfile.Object) (s string) {
	have, err := o.State()
	require.NoError(n.t, err)
	for _, name := range []*diskfile.Name{have.Data, have.Meta, have.Tombstone} {
		if name != nil {
			body, err := host.ReadFile(n.fs, path.Join(o.Dir, name.File), 1<<20)
			require.NoError(n.t, err)
			s += fmt.Sprintf("%s=%s ", name.File, body)
		}
	}
	return s
}

// requireAt checks that every object is in its partition at the given power.
func (n *node) requireAt(partPower int) {
	n.t.Helper()
	for name, want := range n.want {
		require.Equal(n.t, want, n.state(n.object(name, partPower)), "%s at power %d", name, partPower)
	}
}

// requireOnlyAt also checks that there are no other files.
func (n *node) requireOnlyAt(partPower int) {
	n.t.Helper()
	n.requireAt(partPower)
	found := 0
	for o, err := range n.device().Walk(n.policy) {
		require.NoError(n.t, err)
		if n.state(o) != "" {
			found++
		}
	}
	require.Equal(n.t, len(n.want), found, "hash directories with files")
}

// requireHashes checks the cached suffix hashes of all partitions, and leaves them cached.
func (n *node) requireHashes() {
	n.t.Helper()
	for part := range uint32(2 << power) {
		cached, err := n.device().Hashes(n.t.Context(), n.policy, part, nil)
		require.NoError(n.t, err)
		_, _, err = n.device().VerifyHashes(n.t.Context(), n.policy, part)
		require.NoError(n.t, err)
		actual, err := n.device().Hashes(n.t.Context(), n.policy, part, nil)
		require.NoError(n.t, err)
		require.Equal(n.t, actual, cached, "partition %d", part)
	}
}
