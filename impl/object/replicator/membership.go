package replicator

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strconv"

	"apus/impl/client/backend"
	"apus/impl/lib/caspaxos"
	"apus/impl/object/repair"
	"apus/impl/object/ssync"
	"apus/impl/rare"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
)

// updateMembership maintains the voter membership of a partition with conditional writes (see
// package caspaxos). The voter configuration follows the ring, and a device becomes a voter
// once enough other voters have caught it up with all their data.
func (u *update) updateMembership(ctx context.Context) {
	votes := u.poll(ctx)
	next := votes.NextStep()
	if next.Op == caspaxos.OpJoin {
		for _, id := range next.To {
			if a, ok := u.sendVote(ctx, u.Ring.Primaries(u.Part), id, &caspaxos.Request{Op: caspaxos.OpJoin, Config: &next.Config}); ok {
				votes.Responses[id] = a
			}
		}
		votes = u.poll(ctx)
		next = votes.NextStep()
	}
	for _, id := range next.To {
		u.sendVote(ctx, u.Ring.Primaries(u.Part), id, &caspaxos.Request{Op: caspaxos.OpJoin, Config: &next.Config})
	}
	own := votes.Responses[u.Self.ID]
	if next.Op != caspaxos.Ready || !own.Joined || !own.Config.Equal(&next.Config) {
		return
	}
	for _, d := range repair.Others(u.Ring.Primaries(u.Part), u.Self) {
		a, ok := votes.Responses[d.ID]
		if ok && !(a.Joined && a.Config.Equal(&next.Config)) && !slices.Contains(next.To, d.ID) {
			u.catchUp(ctx, d, a, next.Config)
		}
	}
}

// poll requests the membership of every primary.
func (u *update) poll(ctx context.Context) *caspaxos.Votes {
	devs := u.Ring.Primaries(u.Part)
	v := &caspaxos.Votes{Ring: u.Ring.Info().Version, Responses: map[int]caspaxos.Response{}}
	for _, d := range devs {
		v.IDs = append(v.IDs, d.ID)
		if a, ok := u.sendVote(ctx, devs, d.ID, &caspaxos.Request{Op: caspaxos.OpQuery}); ok {
			v.Responses[d.ID] = a
		}
	}
	slices.Sort(v.IDs)
	return v
}

// catchUp sends a device all local data and then notifies it that it is caught up. It first
// fences the local promises, because a proposer that holds one may rely on state that the
// device had before it was wiped.
func (u *update) catchUp(ctx context.Context, to *ring.Device, state caspaxos.Response, voters caspaxos.Config) {
	devs := u.Ring.Primaries(u.Part)
	if state.Incarnation == "" {
		var ok bool
		if state, ok = u.sendVote(ctx, devs, to.ID, &caspaxos.Request{Op: caspaxos.OpInit, By: diskfile.NewIncarnation()}); !ok {
			return
		}
	}
	own, ok := u.sendVote(ctx, devs, u.Self.ID, &caspaxos.Request{Op: caspaxos.OpFence})
	if !ok || !own.Done || !own.Config.Equal(&voters) {
		return
	}
	if err := u.syncFully(ctx, to); err != nil {
		u.Log(ctx, slog.LevelInfo, "cannot yet catch up a new voter for conditional writes", append(u.LogAttrs(), slog.String("node", nodeName(to)), slog.Any("error", err))...)
		return
	}
	a, ok := u.sendVote(ctx, devs, to.ID, &caspaxos.Request{
		Op: caspaxos.OpCatchUp, From: u.Self.ID, Incarnation: state.Incarnation, Config: &voters, Floor: own.Floor, Promises: own.Promises,
	})
	rare.SeatRegained.HitIf(ok && a.Joined)
}

// syncFully rehashes all suffixes from disk, ignoring cached hashes, and sends the data that
// the device lacks. After an error the device may still lack data.
func (u *update) syncFully(ctx context.Context, to *ring.Device) error {
	// A proxy with another ring may have written to the other partition only, or the relinker has missed the device.
	if err := u.Device.MergeInto(ctx, u.Policy, u.Part, u.Ring.PartPower(), u.NextPartPower() != 0); err != nil {
		return err
	}
	suffixes, err := u.Device.Suffixes(u.Policy, u.Part)
	if err != nil || len(suffixes) == 0 {
		return err
	}
	if err := u.hash(ctx, suffixes); err != nil {
		return err
	}
	peer := u.queryPeer(ctx, u.Job, to, "")
	if peer.err != nil {
		return peer.err
	}
	lacking := differingSuffixes(u.hashes, peer.hashes)
	if len(lacking) == 0 {
		return nil
	}
	res, err := u.push(ctx, u.Job, to, ssync.Job{Suffixes: lacking})
	if err == nil && res.Lacking() > 0 {
		err = fmt.Errorf("the device still lacks %d objects", res.Lacking())
	}
	return err
}

// sendVote sends a device a VOTE request for the partition. ok is false if the device does not
// respond.
func (u *update) sendVote(ctx context.Context, devs []*ring.Device, id int, req *caspaxos.Request) (a caspaxos.Response, ok bool) {
	req.Device, req.Power = id, u.Ring.PartPower()
	if id == u.Self.ID {
		a, err := u.Device.VotePartition(u.Policy, u.Part, req)
		return a, err == nil
	}
	at := slices.IndexFunc(devs, func(d *ring.Device) bool { return d.ID == id })
	if at < 0 || u.Unresponsive(devs[at]) {
		return a, false
	}
	body, err := json.Marshal(req)
	if err != nil {
		return a, false
	}
	resp, err := u.Client.Do(ctx, &backend.Request{
		Method: caspaxos.MethodVote, Addr: devs[at].ReplicationAddr(),
		Path: "/" + devs[at].Device + "/" + strconv.FormatUint(uint64(u.Part), 10),
		Header: http.Header{
			"User-Agent":                    {"object-replicator " + strconv.Itoa(u.Host.PID)},
			swift.BackendStoragePolicyIndex: {strconv.Itoa(u.Policy.Index)},
		},
		Body: bytes.NewReader(body), ContentLength: int64(len(body)),
	})
	if err != nil {
		return a, false
	}
	text, err := resp.ReadAll(repair.MaxResponseSize)
	return a, err == nil && resp.Status == http.StatusOK && json.Unmarshal(text, &a) == nil
}
