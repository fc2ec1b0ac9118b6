package repair

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"slices"
	"strconv"

	"apus/impl/client/backend"
	"apus/impl/lib/caspaxos"
	"apus/impl/rare"
	"apus/impl/ring"
	"apus/impl/swift"
)

// UpdateMembership maintains the voter membership of a partition with conditional writes or strong
// consistency (see package caspaxos). syncFully must give a device the state of every local object,
// or a newer one.
func (p *Pass) UpdateMembership(ctx context.Context, j *Job, syncFully func(context.Context, *ring.Device) error) {
	devs := j.Ring.Primaries(j.Part)
	m := &caspaxos.Maintainer{
		Ring: j.Ring.Info().Version, Self: j.Self.ID, Bootstrap: j.Policy.Strong,
		Send: func(id int, req *caspaxos.Request) (caspaxos.Response, bool) {
			return p.sendVote(ctx, j, devs, id, req)
		},
	}
	for _, d := range devs {
		m.IDs = append(m.IDs, d.ID)
	}
	slices.Sort(m.IDs)
	all, err := m.Advance()
	if err != nil {
		p.daemon.Log(ctx, slog.LevelError, err.Error(), j.LogAttrs()...)
	}
	for _, lagging := range all {
		to := devs[slices.IndexFunc(devs, func(d *ring.Device) bool { return d.ID == lagging.ID })]
		joined, err := m.CatchUp(lagging, func() error {
			return j.Device.WhileMounted(j.Policy, func() error { return syncFully(ctx, to) })
		})
		if rare.SeatRegained.HitIf(joined); err != nil {
			p.daemon.Log(ctx, slog.LevelInfo, "cannot yet catch up a new voter", append(j.LogAttrs(), slog.String("node", to.ReplicationAddr()+"/"+to.Device), slog.Any("error", err))...)
		}
	}
}

// sendVote sends a device a VOTE request for the partition. ok is false if the device does not
// respond.
func (p *Pass) sendVote(ctx context.Context, j *Job, devs []*ring.Device, id int, req *caspaxos.Request) (a caspaxos.Response, ok bool) {
	req.Device, req.Power = id, j.Ring.PartPower()
	if id == j.Self.ID {
		a, err := j.Device.VotePartition(j.Policy, j.Part, req)
		return a, err == nil
	}
	at := slices.IndexFunc(devs, func(d *ring.Device) bool { return d.ID == id })
	if at < 0 || p.Unresponsive(devs[at]) {
		return a, false
	}
	body, err := json.Marshal(req)
	if err != nil {
		return a, false
	}
	resp, err := p.Client.Do(ctx, &backend.Request{
		Method: caspaxos.MethodVote, Addr: devs[at].ReplicationAddr(),
		Path: "/" + devs[at].Device + "/" + strconv.FormatUint(uint64(j.Part), 10),
		Header: http.Header{
			"User-Agent":                    {p.daemon.Agent + " " + strconv.Itoa(p.daemon.Host.PID)},
			swift.BackendStoragePolicyIndex: {strconv.Itoa(j.Policy.Index)},
		},
		Body: bytes.NewReader(body), ContentLength: int64(len(body)),
	})
	if err != nil {
		return a, false
	}
	text, err := resp.ReadAll(MaxResponseSize)
	return a, err == nil && resp.Status == http.StatusOK && json.Unmarshal(text, &a) == nil
}
