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
	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/object/ssync"
	"apus/impl/policy"
	"apus/impl/rare"
	"apus/impl/ring"
	"apus/impl/storage/devices"
)

// establishesVoters reports whether every partition of a policy gets its voters before a node fails, because that takes all primaries.
// Policy 0 has the records of IAM, which are written conditionally.
func (d *Daemon) establishesVoters(pol *policy.Policy) bool {
	return pol.Strong || d.votesEarly && pol.Index == 0
}

// SyncFunc gives a device the state of every local object, or a newer one. If urgent is set it waits for no other transfer.
type SyncFunc func(ctx context.Context, to *ring.Device, urgent bool) error

func (p *Pass) maintainer(ctx context.Context, j *Job) *caspaxos.Maintainer {
	m := &caspaxos.Maintainer{
		Ring: j.Ring.Info().Version, Self: j.Self.ID, Others: j.Ring.NonPrimaryIDs(j.Part),
		Bootstrap: p.daemon.establishesVoters(j.Policy) && !j.Handoff,
		Send: func(id int, req *caspaxos.Request) (caspaxos.Response, bool) {
			return p.sendVote(ctx, j, id, req)
		},
	}
	for _, d := range j.Ring.Primaries(j.Part) {
		m.IDs = append(m.IDs, d.ID)
	}
	slices.Sort(m.IDs)
	if j.Policy.Strong {
		absences, _ := p.daemon.absences.LoadOrStore(j.Policy.Index, &devices.Absences{})
		m.Address, m.Absences = j.Ring.Location, absences.(*devices.Absences)
	}
	return m
}

// UpdateMembership maintains the voter membership of a partition with conditional writes or strong
// consistency (see package caspaxos).
func (p *Pass) UpdateMembership(ctx context.Context, j *Job, syncFully SyncFunc) {
	m := p.maintainer(ctx, j)
	all, err := m.Advance()
	if errors.Is(err, caspaxos.ErrSurvey) {
		p.daemon.Log(ctx, slog.LevelInfo, err.Error(), j.LogAttrs()...)
	} else if err != nil {
		p.daemon.Log(ctx, slog.LevelError, err.Error(), j.LogAttrs()...)
	}
	for _, lagging := range all {
		to := j.Ring.Slots()[lagging.ID]
		joined, err := m.CatchUp(lagging, func() error {
			return j.Device.WhileMounted(j.Policy, func() error { return syncFully(ctx, to, false) })
		})
		if rare.SeatRegained.HitIf(joined); err != nil {
			p.daemon.Log(ctx, slog.LevelInfo, "cannot yet catch up a new voter", append(j.LogAttrs(), slog.String("node", to.ReplicationAddr()+"/"+to.Device), slog.Any("error", err))...)
		}
	}
}

// HandOver passes the vote of a former primary on to its heir, and then discards its voting state. Until that has
// succeeded, Job.Votes is true. busy reports that the heir has no capacity for the transfer now.
func (p *Pass) HandOver(ctx context.Context, j *Job, syncFully SyncFunc) (busy bool) {
	if _, ok := j.ownVote(); !ok || !j.HasBallots {
		return false
	}
	needed, err := p.maintainer(ctx, j).Leave(func(to int, urgent bool) error {
		err := j.Device.WhileMounted(j.Policy, func() error { return syncFully(ctx, j.Ring.Slots()[to], urgent) })
		if Unwritable(err) || errors.Is(err, ssync.ErrUnread) || errors.Is(err, host.ErrIO) {
			return errors.Join(caspaxos.ErrUnreadable, err)
		}
		return err
	})
	if err != nil && ctx.Err() == nil {
		p.daemon.Log(ctx, slog.LevelInfo, "cannot yet hand a vote over", append(j.LogAttrs(), slog.Any("error", err))...)
	}
	if !needed && ctx.Err() == nil && p.daemon.RingIsCurrent(j) {
		rare.VoteGivenUp.Hit()
		if err := j.Device.DiscardBallots(j.Policy, j.Part, j.Ring.PartPower()); err != nil {
			p.LogLocalError(ctx, j, "cannot discard the voting state of a partition", err)
		}
	}
	return errors.Is(err, ssync.ErrBusy)
}

// Votes reports whether the device of a handoff may be a voter of a strongly consistent policy. It must then remove nothing.
func (j *Job) Votes() bool {
	own, _ := j.ownVote()
	return own.Incarnation != ""
}

// ownVote returns the device's membership. It reports false if the policy is not strong, or the device cannot vote on the partition.
func (j *Job) ownVote() (caspaxos.Response, bool) {
	if !j.Policy.Strong {
		return caspaxos.Response{}, false
	}
	own, err := j.Device.VotePartition(j.Policy, j.Part, &caspaxos.Request{Op: caspaxos.OpQuery, Device: j.Self.ID, Power: j.Ring.PartPower()})
	return own, err == nil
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
	ctx, cancel := req.Context(ctx)
	defer cancel()
	resp, err := p.Request(ctx, j.Ring.Slots()[id], &backend.Request{
		Method: caspaxos.MethodVote, Path: strconv.FormatUint(uint64(j.Part), 10), Body: bytes.NewReader(body), ContentLength: int64(len(body)),
	}, j.Policy.Index)
	if err != nil {
		return a, false
	}
	text, err := resp.ReadAll(MaxResponseSize)
	return a, err == nil && resp.Status == http.StatusOK && json.Unmarshal(text, &a) == nil
}
