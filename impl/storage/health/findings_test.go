package health

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/lib/caspaxos"
	"apus/impl/policy"
	"apus/impl/ring"
)

func clusterOf(t *testing.T, devs []*ring.Device, disks map[int]DeviceStatus) *Cluster {
	policies, err := policy.NewSet([]policy.Policy{{Name: "gold", Type: policy.Replication, Strong: true}})
	require.NoError(t, err)
	r := ring.New(devs, 0, [][]uint16{{0}, {1}, {2}})
	return &Cluster{Policies: policies, Rings: []Ring{{Name: "object", Kind: Objects, Ring: r, Disks: disks}}}
}

func TestCapacity(t *testing.T) {
	devs := []*ring.Device{
		{ID: 0, IP: "a", Device: "d0", Weight: 1}, {ID: 1, IP: "b", Device: "d1", Weight: 1}, {ID: 2, IP: "b", Device: "d2", Weight: 1},
		{ID: 3, IP: "c", Device: "drained"}, {ID: 4, IP: "d", Device: "down", Weight: 1},
	}
	directory := &Space{Total: 1000, Used: 100, Free: 900, Directory: true}
	c := clusterOf(t, devs, map[int]DeviceStatus{
		0: {Space: &Space{Total: 1000, Used: 300, Free: 600}}, 1: {Space: directory}, 2: {Space: directory}, 3: {Space: &Space{Total: 500, Free: 500}},
	})
	want := Capacity{Policy: "gold", Ring: "object", Total: 2500, Used: 400, Free: 2000, Room: 500, FullestPercent: 33, Devices: 5, Reporting: 4}
	require.Equal(t, []Capacity{want}, c.Capacity())

	c.Rings[0].EC, want.Room = &policy.EC{Data: 2, Parity: 1}, 1000
	require.Equal(t, []Capacity{want}, c.Capacity())

	devs[1].Weight = 0 // its file system still has a device with a weight
	require.Equal(t, []Capacity{want}, c.Capacity())
}

func TestLostQuorumNeedsTwoQueries(t *testing.T) {
	config := &caspaxos.Config{Epoch: 1, Members: []caspaxos.Member{{ID: 0, Incarnation: "a"}, {ID: 1, Incarnation: "b"}, {ID: 2, Incarnation: "c"}}}
	// status returns devices that each vote in the partitions that the function names.
	status := func(votes func(id int) []uint32) map[int]DeviceStatus {
		disks := map[int]DeviceStatus{}
		for id, m := range config.Members {
			disks[id] = DeviceStatus{Voters: map[uint32]caspaxos.Membership{}}
			for _, p := range votes(id) {
				disks[id].Voters[p] = caspaxos.Membership{Incarnation: m.Incarnation, Power: 2, Config: config, Joined: true}
			}
		}
		return disks
	}
	// Partition 0 has lost two voters. The others get theirs meanwhile, and device 2 responds last.
	queries := []map[int]DeviceStatus{
		status(func(id int) []uint32 { return [][]uint32{{1}, {1}, {0, 1, 2}}[id] }),
		status(func(id int) []uint32 { return [][]uint32{{1, 2}, {1, 2}, {0, 1, 2, 3}}[id] }),
	}
	r := &Ring{Ring: ring.New([]*ring.Device{{ID: 0}, {ID: 1}, {ID: 2}}, 2, [][]uint16{{0, 0, 0, 0}, {1, 1, 1, 1}, {2, 2, 2, 2}})}
	r.Survey(func() { r.Disks, queries = queries[0], queries[1:] })
	got := map[FindingKind][]uint32{}
	for _, f := range r.VoterFindings(AllRequests) {
		got[f.Kind] = f.Partitions
	}
	require.Equal(t, map[FindingKind][]uint32{VotersLost: {0}, VotersMissing: {3}}, got)
}

func TestVotersBetweenConfigurationsHaveAQuorum(t *testing.T) {
	in := func(epoch int64, incarnation string) DeviceStatus {
		config := &caspaxos.Config{Epoch: epoch, Members: []caspaxos.Member{{ID: 0, Incarnation: "a"}, {ID: 1, Incarnation: "b"}, {ID: 2, Incarnation: "c"}}}
		return DeviceStatus{Voters: map[uint32]caspaxos.Membership{0: {Incarnation: incarnation, Config: config, Joined: true}}}
	}
	emptied := DeviceStatus{Voters: map[uint32]caspaxos.Membership{}}
	for want, disks := range map[FindingKind]map[int]DeviceStatus{
		VotersIncomplete: {0: in(2, "a"), 1: in(1, "b"), 2: emptied},
		VotersLost:       {0: in(2, "a"), 1: emptied, 2: emptied},
	} {
		r := &Ring{Ring: ring.New([]*ring.Device{{ID: 0}, {ID: 1}, {ID: 2}}, 0, [][]uint16{{0}, {1}, {2}})}
		r.Survey(func() { r.Disks = disks })
		require.Equal(t, want, r.voterFinding(0, AllRequests))
	}
}

// A proxy whose last request precedes the ring change is not blamed together with one that keeps the old ring.
func TestIdleProxyIsOnlyAWarning(t *testing.T) {
	r := &clusterOf(t, []*ring.Device{{ID: 0}, {ID: 1}, {ID: 2}}, nil).Rings[0]
	r.Age = time.Minute
	old := map[string]int64{"object": 13}
	found := r.ringFindings([]Proxy{{Addr: "idle", Age: 129, Rings: old}, {Addr: "busy", Age: 1, Rings: old}})
	require.Len(t, found, 2)
	require.Equal(t, []string{"busy (version 13, 1s ago)"}, found[0].Nodes)
	require.False(t, found[0].Warning)
	require.Equal(t, []string{"idle (version 13, 2m9s ago)"}, found[1].Nodes)
	require.True(t, found[1].Warning)
}

func FuzzProxyHeader(f *testing.F) {
	f.Add("object-1", int64(7), "a & b = c\r\n", "port=x&ring.a=%zz")
	f.Fuzz(func(t *testing.T, name string, version int64, risk, garbage string) {
		var ps Proxies
		ps.Note("10.0.0.1:1", http.Header{ProxyHeader: {garbage}})
		sent := Proxy{Addr: "[::1]:8080", Rings: map[string]int64{name: version}, Risks: []string{risk}}
		ps.Note("[::1]:50000", http.Header{ProxyHeader: {sent.Header(8080)}})
		got := ps.Recent()
		sent.Age = got[len(got)-1].Age
		require.Equal(t, sent, got[len(got)-1])
	})
}

// Whatever state each primary is in, the shortcut for sound partitions hides no finding.
func TestSoundPartitionsHaveNoFindings(t *testing.T) {
	voter := func(epoch int64, joined bool, ids ...int) DeviceStatus {
		config := &caspaxos.Config{Epoch: epoch}
		for _, id := range ids {
			config.Members = append(config.Members, caspaxos.Member{ID: id, Incarnation: "i"})
		}
		return DeviceStatus{Voters: map[uint32]caspaxos.Membership{0: {Incarnation: "i", Config: config, Joined: joined}}}
	}
	states := []DeviceStatus{
		voter(1, true, 0, 1, 2), voter(2, true, 0, 1, 2), voter(1, false, 0, 1, 2), voter(1, true, 0, 1, 3), voter(1, true, 0, 1),
		{Unusable: "down"}, {Voters: map[uint32]caspaxos.Membership{}},
	}
	sound, n := 0, len(states)
	for i := range n * n * n {
		disks := map[int]DeviceStatus{0: states[i%n], 1: states[i/n%n], 2: states[i/n/n]}
		r := &clusterOf(t, []*ring.Device{{ID: 0}, {ID: 1}, {ID: 2}, {ID: 3}}, disks).Rings[0]
		if !r.isSound(0) {
			continue
		}
		sound++
		for _, voting := range []Voting{ConditionalWrites, AllRequests} {
			require.Empty(t, r.voterFinding(0, voting), i)
			require.True(t, r.actingVotes(0, voting).HasQuorum(), i)
		}
	}
	require.Equal(t, 2*4, sound, "in either epoch, with all primaries or without one")
}
