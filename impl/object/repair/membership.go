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
	"apus/impl/storage/diskfile"
	"apus/impl/storage/voterindex"
)

// establishesVoters reports whether every partition of a policy gets its voters before a node fails, because that takes all primaries.
// Policy 0 has the records of IAM, which are written conditionally.
func (d *Daemon) establishesVoters(pol *policy.Policy) bool {
	return pol.Strong || d.votesEarly && pol.Index == 0
}

func (d *Daemon) tracker(pol *policy.Policy) *voterindex.Tracker {
	t, _ := d.trackers.LoadOrStore(pol.Index, &voterindex.Tracker{})
	return t.(*voterindex.Tracker)
}

// trackVoters returns the state of the voters of a policy that establishes them, after creating those that are missing.
func (p *Pass) trackVoters(ctx context.Context, pol *policy.Policy, r *ring.Ring, local []*ring.Device) *voterindex.View {
	t := p.daemon.tracker(pol)
	send := func(id int, req *caspaxos.Request) (caspaxos.Response, bool) {
		return p.requestVote(ctx, &Job{Ring: r, Policy: pol}, id, req)
	}
	if p.Overrides.Any() {
		return t.Update(r, local, send)
	}
	if p.daemon.continuous {
		t.AwaitStartup(ctx, r, local, send)
	}
	return t.Bootstrap(r, local, send)
}

// votingPartitions returns, in ascending order, the partitions in which a device has or needs voters. With a view,
// it omits those that are steady.
func votingPartitions(d *diskfile.Device, pol *policy.Policy, r *ring.Ring, self *ring.Device, view *voterindex.View) (parts []uint32, err error) {
	if view == nil || !view.IsTidy(self) {
		parts, err = d.BallotPartitions(pol, r.PartPower())
	}
	if view == nil {
		return parts, err
	}
	parts = slices.DeleteFunc(parts, func(part uint32) bool { return view.IsSteady(self, part) })
	return slices.Compact(slices.Sorted(slices.Values(append(parts, view.Pending(self)...)))), err
}

// SyncFunc gives a device the state of every local object, or a newer one. If urgent is set it waits for no other transfer.
type SyncFunc func(ctx context.Context, to *ring.Device, urgent bool) error

func (p *Pass) maintainer(ctx context.Context, j *Job) *caspaxos.Maintainer {
	m := &caspaxos.Maintainer{
		Ring: j.Ring.Info().Version, Self: j.Self.ID, IDs: voterindex.PrimaryIDs(j.Ring, j.Part), Others: j.Ring.NonPrimaryIDs(j.Part),
		Bootstrap: p.daemon.establishesVoters(j.Policy) && !j.Handoff,
		Send: func(id int, req *caspaxos.Request) (caspaxos.Response, bool) {
			return p.sendVote(ctx, j, id, req)
		},
	}
	if j.Policy.Strong {
		m.Address, m.Absences = j.Ring.Location, &p.daemon.tracker(j.Policy).Absences
		m.Meta = func(id int) string { return j.Ring.Slots()[id].Meta }
	}
	return m
}

// UpdateMembership maintains the voter membership of a partition with conditional writes or strong
// consistency (see package caspaxos).
func (p *Pass) UpdateMembership(ctx context.Context, j *Job, syncFully SyncFunc) {
	if j.steady {
		return
	}
	m := p.maintainer(ctx, j)
	sync := func(to int, urgent bool) error {
		return j.Device.WhileMounted(j.Policy, func() error { return syncFully(ctx, j.Ring.Slots()[to], urgent) })
	}
	all, err := m.Advance(sync)
	if errors.Is(err, caspaxos.ErrSurvey) || errors.Is(err, caspaxos.ErrGrowth) {
		p.daemon.Log(ctx, slog.LevelInfo, err.Error(), j.LogAttrs()...)
	} else if err != nil {
		p.daemon.Log(ctx, slog.LevelError, err.Error(), j.LogAttrs()...)
	}
	for _, lagging := range all {
		to := j.Ring.Slots()[lagging.ID]
		joined, err := m.CatchUp(lagging, func() error { return sync(to.ID, false) })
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
	if id != j.Self.ID {
		return p.requestVote(ctx, j, id, req)
	}
	req.Device, req.Power = id, j.Ring.PartPower()
	a, err := j.Device.VotePartition(j.Policy, j.Part, req)
	return a, err == nil
}

// requestVote is like sendVote, but always sends the request to the device's server.
func (p *Pass) requestVote(ctx context.Context, j *Job, id int, req *caspaxos.Request) (a caspaxos.Response, ok bool) {
	req.Device, req.Power = id, j.Ring.PartPower()
	body, err := json.Marshal(req)
	if err != nil {
		return a, false
	}
	ctx, cancel := req.Context(ctx)
	defer cancel()
	send := p.Request
	if req.Probe {
		send = p.requestAnyway
	}
	resp, err := send(ctx, j.Ring.Slots()[id], &backend.Request{
		Method: caspaxos.MethodVote, Path: strconv.FormatUint(uint64(j.Part), 10), Body: bytes.NewReader(body), ContentLength: int64(len(body)),
	}, j.Policy.Index)
	if err != nil {
		return a, false
	}
	text, err := resp.ReadAll(voterindex.MaxResponseSize)
	return a, err == nil && resp.Status == http.StatusOK && json.Unmarshal(text, &a) == nil
}
