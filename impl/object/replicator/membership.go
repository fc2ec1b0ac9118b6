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
	"apus/impl/swift"
)

// updateMembership maintains the voter membership of a partition with conditional writes or strong
// consistency (see package caspaxos).
func (u *update) updateMembership(ctx context.Context) {
	devs := u.Ring.Primaries(u.Part)
	m := &caspaxos.Maintainer{
		Ring: u.Ring.Info().Version, Self: u.Self.ID, Bootstrap: u.Policy.Strong,
		Send: func(id int, req *caspaxos.Request) (caspaxos.Response, bool) { return u.sendVote(ctx, devs, id, req) },
	}
	for _, d := range devs {
		m.IDs = append(m.IDs, d.ID)
	}
	slices.Sort(m.IDs)
	all, err := m.Advance()
	if err != nil {
		u.Log(ctx, slog.LevelError, err.Error(), u.LogAttrs()...)
	}
	for _, lagging := range all {
		to := devs[slices.IndexFunc(devs, func(d *ring.Device) bool { return d.ID == lagging.ID })]
		joined, err := m.CatchUp(lagging, func() error { return u.syncFully(ctx, to) })
		if rare.SeatRegained.HitIf(joined); err != nil {
			u.Log(ctx, slog.LevelInfo, "cannot yet catch up a new voter", append(u.LogAttrs(), slog.String("node", nodeName(to)), slog.Any("error", err))...)
		}
	}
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
