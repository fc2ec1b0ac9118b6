// Package voterindex tells a replicator which partitions have voters that need maintenance, so that it need not poll
// the others.
//
// In each pass a [Tracker] requests the caspaxos.Index of every device that shares a partition with the node, and names
// the digest that it already has. The servers respond from a [Cache]. While no digest changes, neither side does any
// work for each partition. A device that has lost its disk has another digest. The partitions of a device that
// responds without an index are polled one by one. Those of a device that is down
// are steady if the other primaries agree.
package voterindex

import (
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/lib/panics"
	"apus/impl/ring"
	"apus/impl/storage/devices"
)

// MaxResponseSize limits the response to a VOTE request. It has room for the index of two million partitions.
const MaxResponseSize = 64 << 20

const (
	// A hung device must not hold up the pass, but one whose index has changed reads a file for each of its partitions.
	indexTimeout, indexTimeoutPerFile = 5 * time.Second, time.Millisecond

	maxConcurrent  = 32 // requests
	startupTimeout = 15 * time.Second
	startupPause   = 500 * time.Millisecond

	// A device lists its ballots files for each batch, so batches grow with the ring. The members of their
	// configurations must fit in a request.
	minBatch, batchesPerRing, maxBatchMembers = 512, 32, 8192
)

// Send sends a request to the server of a device, even a local one. It must be safe for concurrent use.
type Send func(id int, req *caspaxos.Request) (resp caspaxos.Response, ok bool)

// Tracker follows the voters of one ring from pass to pass. Only Absences is safe for concurrent use.
type Tracker struct {
	Absences devices.Absences

	ring    *ring.Ring
	local   []*ring.Device
	shared  []uint32 // the partitions of the local devices
	peers   []int    // their primaries, and the local devices
	indexes map[int]*caspaxos.Index
	down    []int // the other nodes' devices that have not responded
	view    *View // of indexes and down; nil if they have changed
}

// View is the state of the voters at the start of a pass. It does not change.
type View struct {
	steady, pending map[int][]uint32 // the partitions of each local device
	tidy            map[int]bool
	vacant          []uint32 // partitions in which no primary votes
}

// IsSteady reports whether a local device is a primary of a partition whose voters need no maintenance.
func (v *View) IsSteady(d *ring.Device, partition uint32) bool {
	_, found := slices.BinarySearch(v.steady[d.ID], partition)
	return found
}

// Pending returns the partitions of a local device that are not steady, in ascending order.
func (v *View) Pending(d *ring.Device) []uint32 { return v.pending[d.ID] }

// IsTidy reports whether a local device has voting state only in steady partitions of which it is a primary.
func (v *View) IsTidy(d *ring.Device) bool { return v.tidy[d.ID] }

// Update compares the indexes of all devices that share a partition with the local ones.
func (t *Tracker) Update(r *ring.Ring, local []*ring.Device, send Send) *View {
	t.fetch(r, local, send)
	if t.view == nil {
		t.view = t.compare()
	}
	return t.view
}

// AwaitStartup gives the servers of a new ring a few seconds to start, because the first voters need all of them.
// It returns at once if the tracker has been used before.
func (t *Tracker) AwaitStartup(ctx context.Context, r *ring.Ring, local []*ring.Device, send Send) {
	if t.ring != nil {
		return
	}
	hasVoters := func(x *caspaxos.Index) bool { return x.Len() > 0 }
	for watch := host.StartStopwatch(); watch.Elapsed() < startupTimeout; {
		if t.fetch(r, local, send) || slices.ContainsFunc(slices.Collect(maps.Values(t.indexes)), hasVoters) || host.Sleep(ctx, startupPause) != nil {
			return
		}
	}
}

// Bootstrap is like Update, but first creates the voters of the partitions that have none. The nodes divide these
// among themselves. Each then takes on what the others have left, for as long as there is progress.
func (t *Tracker) Bootstrap(r *ring.Ring, local []*ring.Device, send Send) *View {
	vacant := t.Update(r, local, send).vacant
	if own := slices.DeleteFunc(slices.Clone(vacant), func(p uint32) bool { return !t.isLocal(creator(r, p)) }); len(own) > 0 {
		t.create(own, send)
		vacant = t.Update(r, local, send).vacant
	}
	for before := math.MaxInt; len(vacant) > 0 && len(vacant) < before; vacant = t.Update(r, local, send).vacant {
		before = len(vacant)
		t.create(vacant, send)
	}
	return t.view
}

// creator returns the primary that is the first to create the voters of a partition. Adjacent partitions mostly
// have the same, because a device reads fewer files for these.
func creator(r *ring.Ring, partition uint32) int {
	ids := PrimaryIDs(r, partition)
	return ids[int(partition/minBatch)%len(ids)]
}

// create bootstraps partitions until a device fails to respond.
func (t *Tracker) create(partitions []uint32, send Send) {
	b := caspaxos.Bootstrapper{
		Ring: t.ring.Info().Version, Primaries: func(p uint32) []int { return PrimaryIDs(t.ring, p) },
		Send: func(requests map[int]*caspaxos.Request) map[int]caspaxos.Response { return sendAll(requests, send) },
	}
	for _, d := range t.ring.Devices() {
		b.Devices = append(b.Devices, d.ID)
	}
	size := max(minBatch, min(len(t.shared)/batchesPerRing, maxBatchMembers/t.ring.Replicas(), caspaxos.MaxBatch))
	batches := slices.Collect(slices.Chunk(partitions, size))
	first := len(batches) * slices.Index(t.peers, t.local[0].ID) / len(t.peers) // other nodes begin elsewhere
	for _, batch := range slices.Concat(batches[first:], batches[:first]) {
		if !b.Bootstrap(batch) {
			return
		}
	}
}

// PrimaryIDs returns the IDs of a partition's primaries, in order.
func PrimaryIDs(r *ring.Ring, partition uint32) (ids []int) {
	for _, d := range r.Primaries(partition) {
		ids = append(ids, d.ID)
	}
	slices.Sort(ids)
	return ids
}

func (t *Tracker) isLocal(id int) bool {
	return slices.ContainsFunc(t.local, func(d *ring.Device) bool { return d.ID == id })
}

func (t *Tracker) setRing(r *ring.Ring, local []*ring.Device) {
	t.ring, t.local, t.shared, t.view = r, local, nil, nil
	peers := map[int]bool{}
	for _, d := range local {
		peers[d.ID] = true
	}
	for p := range uint32(r.Partitions()) {
		if ids := PrimaryIDs(r, p); slices.ContainsFunc(ids, t.isLocal) {
			t.shared = append(t.shared, p)
			for _, id := range ids {
				peers[id] = true
			}
		}
	}
	t.peers = slices.Sorted(maps.Keys(peers))
}

// fetch requests the indexes, and reports whether all devices have responded.
func (t *Tracker) fetch(r *ring.Ring, local []*ring.Device, send Send) (responded bool) {
	if r != t.ring || !slices.Equal(local, t.local) {
		t.setRing(r, local)
	}
	requests := map[int]*caspaxos.Request{}
	timeout := indexTimeout + indexTimeoutPerFile*time.Duration(len(t.shared)/max(len(local), 1))
	for _, id := range t.peers {
		requests[id] = &caspaxos.Request{Op: caspaxos.OpQuery, WantIndex: true, Timeout: timeout}
		if known := t.indexes[id]; known != nil {
			requests[id].Digest = known.Digest
		}
	}
	responses, indexes := sendAll(requests, send), map[int]*caspaxos.Index{}
	for id, a := range responses {
		if known := t.indexes[id]; a.Index != nil && known != nil && known.Digest == a.Index.Digest {
			indexes[id] = known
		} else if a.Index != nil {
			indexes[id] = a.Index
		}
	}
	var down []int
	for _, id := range t.peers {
		_, responded := responses[id]
		if t.Absences.Note(id, responded); !responded && !t.isLocal(id) { // no poll may note it for a long time
			down = append(down, id)
		}
	}
	if !maps.Equal(indexes, t.indexes) || !slices.Equal(down, t.down) {
		t.indexes, t.down, t.view = indexes, down, nil
	}
	return len(responses) == len(requests)
}

func (t *Tracker) compare() *View {
	v := &View{steady: map[int][]uint32{}, pending: map[int][]uint32{}, tidy: map[int]bool{}}
	for _, p := range t.shared {
		ids, list := PrimaryIDs(t.ring, p), v.pending
		mayVote := func(id int) bool { return t.indexes[id] == nil || t.indexes[id].Standing(p) != caspaxos.Standing{} }
		if caspaxos.IsSteady(p, t.ring.PartPower(), ids, t.indexes, t.down...) {
			list = v.steady
		} else if !slices.ContainsFunc(ids, mayVote) {
			v.vacant = append(v.vacant, p)
		}
		for _, id := range ids {
			if t.isLocal(id) {
				list[id] = append(list[id], p)
			}
		}
	}
	for _, d := range t.local {
		v.tidy[d.ID] = t.indexes[d.ID] != nil && t.indexes[d.ID].Len() == len(v.steady[d.ID])
	}
	return v
}

func sendAll(requests map[int]*caspaxos.Request, send Send) map[int]caspaxos.Response {
	var mu sync.Mutex
	var g panics.Group
	g.SetLimit(maxConcurrent)
	responses := map[int]caspaxos.Response{}
	for _, id := range slices.Sorted(maps.Keys(requests)) {
		g.Go(func() error {
			if a, ok := send(id, requests[id]); ok {
				mu.Lock()
				defer mu.Unlock()
				responses[id] = a
			}
			return nil
		})
	}
	_ = g.Wait() // the functions return no errors
	return responses
}
