package repair

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"strconv"

	"apus/impl/client/backend"
	"apus/impl/lib/caspaxos"
	"apus/impl/policy"
	"apus/impl/rare"
	"apus/impl/ring"
)

// establishesVoters reports whether every partition of a policy gets its voters before a node fails, because that takes all primaries.
// Policy 0 has the records of IAM, which are written conditionally.
func (d *Daemon) establishesVoters(pol *policy.Policy) bool {
	return pol.Strong || d.votesEarly && pol.Index == 0
}

// UpdateMembership maintains the voter membership of a partition with conditional writes or strong
// consistency (see package caspaxos). syncFully must give a device the state of every local object,
// or a newer one.
func (p *Pass) UpdateMembership(ctx context.Context, j *Job, syncFully func(context.Context, *ring.Device) error) {
	m := &caspaxos.Maintainer{
		Ring: j.Ring.Info().Version, Self: j.Self.ID, Bootstrap: p.daemon.establishesVoters(j.Policy), Others: j.Ring.NonPrimaryIDs(j.Part),
		Send: func(id int, req *caspaxos.Request) (caspaxos.Response, bool) {
			return p.sendVote(ctx, j, id, req)
		},
	}
	for _, d := range j.Ring.Primaries(j.Part) {
		m.IDs = append(m.IDs, d.ID)
	}
	slices.Sort(m.IDs)
	all, err := m.Advance()
	if errors.Is(err, caspaxos.ErrSurvey) {
		p.daemon.Log(ctx, slog.LevelInfo, err.Error(), j.LogAttrs()...)
	} else if err != nil {
		p.daemon.Log(ctx, slog.LevelError, err.Error(), j.LogAttrs()...)
	}
	for _, lagging := range all {
		to := j.Ring.Slots()[lagging.ID]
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
func (p *Pass) sendVote(ctx context.Context, j *Job, id int, req *caspaxos.Request) (a caspaxos.Response, ok bool) {
	req.Device, req.Power = id, j.Ring.PartPower()
	if id == j.Self.ID {
		a, err := j.Device.VotePartition(j.Policy, j.Part, req)
		return a, err == nil
	}
	body, err := json.Marshal(req)
	if err != nil {
		return a, false
	}
	resp, err := p.Request(ctx, j.Ring.Slots()[id], &backend.Request{
		Method: caspaxos.MethodVote, Path: strconv.FormatUint(uint64(j.Part), 10), Body: bytes.NewReader(body), ContentLength: int64(len(body)),
	}, j.Policy.Index)
	if err != nil {
		return a, false
	}
	text, err := resp.ReadAll(MaxResponseSize)
	return a, err == nil && resp.Status == http.StatusOK && json.Unmarshal(text, &a) == nil
}
