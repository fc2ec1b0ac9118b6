package relinker

import (
	"encoding/json"
	"path"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
	"apus/impl/telemetry/recon"
	"apus/sim/disk"
)

// A busy server keeps its log for long. A replay after the cleanup must not restore the old location.
func TestWaitsForLog(t *testing.T) {
	forPolicies(t, func(t *testing.T, n *node) {
		n.populate(6)
		n.setRing(power+1, power+1)
		n.mustRun(Cleanup)
		n.powerCut(disk.KeepAll)
		n.requireOnlyAt(power + 1)
	})
}

func TestCollisions(t *testing.T) {
	for _, tt := range []struct {
		name, other string // the body in the new location; the old one has "old"
		corrupt     int    // the power at which the file is damaged
		step        Step
		clobber     bool
		want        string // the body in the new location afterwards; "" for an error
	}{
		{"copy", "old", 0, Relink, false, "old"},
		{"copy in the cleanup", "old", 0, Cleanup, false, "old"},
		{"different", "new", 0, Relink, false, ""},
		{"different in the cleanup", "new", 0, Cleanup, false, ""},
		{"clobbered", "new", 0, Relink, true, "old"},
		{"clobbered in the cleanup", "new", 0, Cleanup, true, "new"},
		{"corrupt link", "old", power + 1, Cleanup, false, "old"},
		{"corrupt original", "old", power, Relink, true, "old"},
	} {
		inBubble(t, tt.name, func(t *testing.T) {
			n := newNode(t, 0, 1)
			name, at := n.moving(), n.stamp()
			old, cur, file := n.object(name, power), n.object(name, power+1), at.Internal()+".data"
			n.put(old, at, "old")
			n.put(cur, at, tt.other)
			require.NoError(t, n.server.Close())
			if tt.corrupt != 0 {
				require.NoError(t, n.machine.Disk(device).Corrupt(path.Join(n.object(name, tt.corrupt).Dir, file)[len(device):], 0))
			}
			n.setRing(map[Step]int{Relink: power, Cleanup: power + 1}[tt.step], power+1)
			_, err := n.run(Job{Step: tt.step}, "clobber_hardlink_collisions = "+strconv.FormatBool(tt.clobber))
			require.Equal(t, tt.step == Cleanup && tt.want != "", n.state(old) == "", "the old location is removed")
			if tt.want == "" {
				require.ErrorIs(t, err, ErrIncomplete)
				require.Equal(t, file+"=new ", n.state(cur))
				_, err = n.run(Job{Step: tt.step})
				require.ErrorIs(t, err, ErrIncomplete, "the partition is not recorded as done")
				return
			}
			require.NoError(t, err)
			require.Equal(t, file+"="+tt.want+" ", n.state(cur))
			_, err = n.fs.Stat(path.Join(device, "quarantined/objects", path.Base(cur.Dir), file))
			require.Equal(t, tt.name == "clobbered" || tt.name == "corrupt link", err == nil, "quarantined")
		})
	}
}

// An object that is deleted before the cleanup stays deleted, however late the cleanup runs.
func TestLateCleanup(t *testing.T) {
	for name, tt := range map[string]struct {
		final, next int
		reclaim     bool
	}{
		"increased": {power + 1, power + 1, true}, "cancelled": {power, power, true}, "deleted by Swift": {power + 1, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			forPolicies(t, func(t *testing.T, n *node) {
				name := n.moving()
				n.put(n.object(name, power), n.stamp(), "body")
				n.setRing(power, power+1)
				n.mustRun(Relink)
				n.setRing(tt.final, tt.final)
				o := n.object(name, tt.final)
				o.NextPartPower = tt.next
				require.NoError(t, o.Delete(n.stamp()))
				time.Sleep(diskfile.DefaultConfig().ReclaimAge + time.Hour)
				if tt.reclaim {
					n.requireHashes()
					require.Empty(t, n.state(o))
				}
				n.mustRun(Cleanup)
				n.requireHashes()
				n.requireOnlyAt(tt.final)
			})
		})
	}
}

// The state of a cancelled increase says nothing about the next one.
func TestResumeAndSecondIncrease(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		n := newNode(t, 0, 1)
		n.populate(12)
		n.setRing(power, power+1)
		part, err := n.run(Job{Step: Relink, Partitions: []uint32{3}})
		require.NoError(t, err)
		require.Positive(t, part.Linked)
		rest := n.mustRun(Relink)
		require.Equal(t, rest.Files, rest.Linked, "partition 3 is skipped")
		n.requireAt(power + 1)
		n.populate(20)
		n.setRing(power, power+1)
		n.mustRun(Relink)
		n.requireAt(power + 1)
	})
}

// A slow cleanup after a cancellation must not go on to remove the links of the next increase.
func TestOvertakenCleanup(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		n := newNode(t, 0, 1)
		n.populate(12)
		n.setRing(power, power+1)
		linked := n.mustRun(Relink).Linked
		n.setRing(power, power)
		time.AfterFunc(time.Second, func() { n.setRing(power, power+1) })
		stats, err := n.run(Job{Step: Cleanup}, "files_per_second = 0.01")
		require.ErrorIs(t, err, ErrIncomplete)
		require.Less(t, stats.Removed, linked)
	})
}

func TestPending(t *testing.T) {
	written := time.Unix(1000, 0)
	for _, tt := range []struct {
		name, file string
		age        time.Duration // of the file, relative to the ring's
		power      int           // of the ring, whose next power is 2
		want       []uint32
	}{
		{"no file", "", 0, 1, []uint32{1, 0}},
		{"corrupt", `{"part_power": 1, "next_part_power": 2, "state": {"x": true}}`, 0, 1, []uint32{1, 0}},
		{"Swift's", `{"part_power": 1, "next_part_power": 2, "state": {"1": true, "0": false}}`, 0, 1, []uint32{0}},
		{"Swift's, older than the ring", `{"part_power": 1, "next_part_power": 2, "state": {"1": true}}`, time.Second, 1, []uint32{1, 0}},
		{"a new partition", `{"part_power": 1, "next_part_power": 2, "state": {"1": true}, "ring_md5": "a"}`, time.Second, 1, []uint32{0}},
		{"another ring", `{"part_power": 1, "next_part_power": 2, "state": {"1": true}, "ring_md5": "b"}`, 0, 1, []uint32{1, 0}},
		{"cleanup after a relink", `{"part_power": 1, "next_part_power": 2, "state": {"1": true}}`, time.Second, 2, []uint32{0, 1}},
		{"cleanup after a cancellation", `{"part_power": 2, "next_part_power": 3, "state": {"1": true}}`, 0, 2, []uint32{3, 2, 1, 0}},
		{"resumed cleanup", `{"part_power": 2, "next_part_power": 2, "prev_part_power": 1, "state": {"1": true}}`, 0, 2, []uint32{0}},
	} {
		r := ring.New(nil, uint(tt.power), nil).WithInfo(ring.Info{NextPartPower: 2})
		s := resume([]byte(tt.file), written.Add(-tt.age), &RingFile{Ring: r, MD5: "a", Modified: written})
		require.Equal(t, tt.want, s.pending([]uint32{0, 1, 2, 3}), tt.name)
	}
}

func (n *node) recon() (devices map[string]DeviceProgress, code *int) {
	text, err := recon.New(n.fs, recon.DefaultPath).ReadText(recon.RelinkerFile)
	require.NoError(n.t, err)
	var cache struct {
		Devices map[string]DeviceProgress
		Workers map[string]struct {
			Code *int `json:"return_code"`
		}
	}
	require.NoError(n.t, json.Unmarshal(text, &cache))
	return cache.Devices, cache.Workers["7"].Code
}

// An unmounted device fails the run and leaves the others unaffected. The relinker waits for the
// lock, and keeps to files_per_second.
func TestReconLockAndRate(t *testing.T) {
	inBubble(t, "", func(t *testing.T) {
		n := newNode(t, 0, 1)
		n.populate(12)
		n.setRing(power, power+1)
		require.NoError(t, n.fs.Mkdir("/srv/node/d2", 0o755))
		lock, err := n.fs.OpenFile(device+"/.relink.objects.lock", host.ReadWrite|host.Create, 0o644)
		require.NoError(t, err)
		require.NoError(t, lock.TryLock(host.Exclusively))
		start := time.Now()
		time.AfterFunc(time.Minute, func() { _ = lock.Close() })
		stats, err := n.run(Job{Step: Relink}, "files_per_second = 0.1")
		require.Equal(t, 1, ExitCode(err))
		paced := stats.HashDirs - 1 // the wait for the lock has earned the first its turn
		require.InDelta(t, 60+10*paced, time.Since(start).Seconds(), 3)
		n.requireAt(power + 1)

		devices, code := n.recon()
		require.Equal(t, 1, *code)
		require.Equal(t, Stats{Unmounted: 1}, devices["d2"].Stats)
		p := devices["d1"].Policies[0]
		require.Equal(t, Stats{HashDirs: stats.HashDirs, Files: stats.Files, Linked: stats.Linked}, p.Stats)
		require.Equal(t, []int{power, power + 1, 4, 4}, []int{p.PartPower, p.NextPartPower, p.PartsDone, p.TotalParts})
		require.NotNil(t, p.TotalTime)
	})
}
