package replicator

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path"
	"slices"
	"time"

	"apus/impl/client/backend"
	"apus/impl/db/broker"
	"apus/impl/db/voters"
	"apus/impl/host"
	"apus/impl/lib/caspaxos"
	"apus/impl/ring"
	"apus/impl/storage/voterindex"
	"apus/impl/swift"
)

func (p *pass) voters(d *ring.Device) voters.Device {
	return voters.Device{FS: p.host.FS, Path: path.Join(p.devices.Root, d.Device)}
}

func (r *Replicator) hasVoters() bool { return r.kind == containers && r.swift.Policies.HasStrong() }

// bootstrapVoters creates the first voters of a new cluster. It leaves all errors to the passes.
func (r *Replicator) bootstrapVoters(ctx context.Context) {
	p, err := r.newPass(nil)
	if err != nil {
		return
	}
	defer p.client.Close()
	if local, _ := r.machine.Local(r.host.Net, p.ring); len(local) > 0 {
		r.tracker.AwaitStartup(ctx, p.ring, local, p.sendToServers(ctx))
		r.tracker.Bootstrap(p.ring, local, p.sendToServers(ctx))
	}
}

// sendToServers returns the function with which the tracker sends its requests.
func (p *pass) sendToServers(ctx context.Context) voterindex.Send {
	return func(id int, req *caspaxos.Request) (caspaxos.Response, bool) {
		a, ok, _ := p.requestVote(ctx, id, 0, req)
		return a, ok
	}
}

// recordRing must precede the removal of handoffs. A proxy with an older ring could otherwise take their
// devices for the primaries of an empty partition.
func (p *pass) recordRing() {
	if !p.swift.Policies.HasStrong() {
		return
	}
	for _, d := range p.local {
		if _, err := p.voters(d).RingVersion().Raise(p.ring.Info().Version); err != nil { // a full device must still hand off
			p.host.Log.Warn("cannot record the ring's version", "device", d.Device, "error", err.Error())
		}
	}
}

// membershipBudget limits the time that a pass spends on polling voters, and again on catching them up.
// The partitions of a large ring take several passes, in random order.
const membershipBudget = 30 * time.Second

// updateMemberships maintains the voters of the local partitions of the container ring, which
// strongly consistent policies need; see package quorum.
func (p *pass) updateMemberships(ctx context.Context) {
	var steps, catchUps []func()
	down := map[string]bool{} // servers that have not responded in this pass
	track := p.tracker.Bootstrap
	if p.overrides.Any() {
		track = p.tracker.Update
	}
	view := track(p.ring, p.local, p.sendToServers(ctx))
	for _, self := range p.local {
		for _, number := range view.Pending(self) {
			if p.overrides.Partition(number) { // also with handoffs_only
				steps = append(steps, func() { catchUps = append(catchUps, p.advance(ctx, self, number, down)...) })
			}
		}
	}
	runWithinBudget(ctx, steps)
	runWithinBudget(ctx, catchUps)
}

func runWithinBudget(ctx context.Context, work []func()) {
	rand.Shuffle(len(work), func(i, j int) { work[i], work[j] = work[j], work[i] })
	for sw := host.StartStopwatch(); len(work) > 0 && sw.Elapsed() < membershipBudget && ctx.Err() == nil; work = work[1:] {
		work[0]()
	}
}

// handOverAll passes on the votes that the local devices have in partitions of which they are no longer primaries.
func (p *pass) handOverAll(ctx context.Context) {
	var steps []func()
	down := map[string]bool{}
	view := p.tracker.Update(p.ring, p.local, p.sendToServers(ctx))
	for _, self := range p.local {
		if view.IsTidy(self) {
			continue
		}
		numbers, err := p.voters(self).Partitions()
		if err != nil {
			p.host.Log.Error("cannot list the voter memberships of a device", "device", self.Device, "error", err.Error())
		}
		for _, number := range numbers {
			if int64(number) >= int64(p.ring.Partitions()) || slices.Contains(p.ring.Primaries(number), self) {
				continue
			} else if p.wants(self, number) {
				steps = append(steps, func() { p.handOver(ctx, self, number, down) })
			}
		}
	}
	runWithinBudget(ctx, steps)
}

// handOver discards the membership of a former primary once it is no longer needed. Until then it keeps its databases.
func (p *pass) handOver(ctx context.Context, self *ring.Device, number uint32, down map[string]bool) {
	m := p.maintainer(ctx, self, number, down)
	m.Bootstrap = false
	needed, err := m.Leave(func(to int, _ bool) error {
		err := p.voters(self).WhileMounted(func() error { return p.syncFully(ctx, self, number, p.ring.Slots()[to]) })
		if err == nil || errors.Is(err, errNotYet) || swift.Is(err, swift.Unavailable) { // a lock may be taken
			return err
		}
		return errors.Join(caspaxos.ErrUnreadable, err)
	})
	if !needed && ctx.Err() == nil {
		err = errors.Join(err, p.voters(self).Discard(partitionName(number)))
	}
	if err != nil && ctx.Err() == nil {
		p.host.Log.Info("cannot yet hand a vote over", "device", self.Device, "partition", number, "error", err.Error())
	}
}

// mayVote reports whether the device may be a voter of the database's partition, and so must keep the database.
func (s *dbTask) mayVote() (bool, error) {
	if s.db.container == nil || s.wrongPart || !s.swift.Policies.HasStrong() {
		return false, nil
	}
	m, err := s.voters(s.device).Read(partitionName(s.homePart))
	return m.Incarnation != "", err
}

// endMemberships ends the memberships of the local devices, which nothing maintains without a strongly
// consistent policy. They would be outdated when one is added again.
func (p *pass) endMemberships() {
	for _, self := range p.local {
		if err := p.voters(self).Discard(""); err != nil {
			p.host.Log.Error("cannot discard the voter memberships of a device", "device", self.Device, "error", err.Error())
		}
	}
}

// advance moves the voters of a partition to its primaries, and returns the catch-ups that remain.
func (p *pass) advance(ctx context.Context, self *ring.Device, number uint32, down map[string]bool) (catchUps []func()) {
	m := p.maintainer(ctx, self, number, down)
	sync := func(to int, _ bool) error {
		return p.voters(self).WhileMounted(func() error { return p.syncFully(ctx, self, number, p.ring.Slots()[to]) })
	}
	lagging, err := m.Advance(sync)
	if errors.Is(err, caspaxos.ErrSurvey) || errors.Is(err, caspaxos.ErrGrowth) {
		p.host.Log.Info(err.Error(), "device", self.Device, "partition", number)
	} else if err != nil {
		p.host.Log.Error(err.Error(), "device", self.Device, "partition", number)
	}
	for _, to := range lagging {
		catchUps = append(catchUps, func() {
			if _, err := m.CatchUp(to, func() error { return sync(to.ID, false) }); err != nil {
				p.host.Log.Info("cannot yet catch up a new voter", "device", self.Device, "partition", number, "error", err.Error())
			}
		})
	}
	return catchUps
}

func (p *pass) maintainer(ctx context.Context, self *ring.Device, partition uint32, down map[string]bool) *caspaxos.Maintainer {
	m := &caspaxos.Maintainer{Ring: p.ring.Info().Version, Self: self.ID, Bootstrap: true, Others: p.ring.NonPrimaryIDs(partition)}
	m.IDs, m.Address, m.Absences = voterindex.PrimaryIDs(p.ring, partition), p.ring.Location, &p.tracker.Absences
	m.Meta = func(id int) string { return p.ring.Slots()[id].Meta }
	m.Send = func(id int, req *caspaxos.Request) (a caspaxos.Response, ok bool) {
		if req.Device, req.Power = id, p.ring.PartPower(); id == self.ID {
			a, err := p.voters(self).Vote(partitionName(partition), req)
			return a, err == nil
		}
		addr := p.ring.Slots()[id].ReplicationAddr()
		if down[addr] && !req.Probe {
			return a, false
		}
		a, ok, silent := p.requestVote(ctx, id, partition, req)
		if ok || silent { // a probe that has timed out says neither
			down[addr] = silent
		}
		return a, ok
	}
	return m
}

// requestVote sends a VOTE request to the server of a device. down reports that the server has not responded.
func (p *pass) requestVote(ctx context.Context, id int, partition uint32, req *caspaxos.Request) (a caspaxos.Response, ok, down bool) {
	to := p.ring.Slots()[id]
	req.Device, req.Power = id, p.ring.PartPower()
	body, err := json.Marshal(req)
	if err != nil {
		return a, false, false
	}
	ctx, cancel := req.Context(ctx)
	defer cancel()
	resp, err := p.client.Do(ctx, &backend.Request{
		Method: caspaxos.MethodVote, Addr: to.ReplicationAddr(), Path: "/" + to.Device + "/" + partitionName(partition),
		Header: http.Header{"User-Agent": {p.kind.name + "-replicator"}}, Body: bytes.NewReader(body), ContentLength: int64(len(body)),
	})
	if err != nil {
		return a, false, ctx.Err() == nil
	}
	text, err := resp.ReadAll(voterindex.MaxResponseSize)
	return a, err == nil && resp.Status == http.StatusOK && json.Unmarshal(text, &a) == nil, false
}

// errNotYet marks the errors of syncFully that are not caused by a fault of the local device.
var errNotYet = errors.New("a later pass tries again")

// syncFully brings all databases of a partition up to date on another device.
func (p *pass) syncFully(ctx context.Context, self *ring.Device, number uint32, to *ring.Device) (err error) {
	dir := &datadir{pass: p, device: self, root: path.Join(p.devices.Root, self.Device, p.kind.datadir)}
	jobs := dir.databases(ctx, &partition{number: number}, func() { err = errors.New("a directory cannot be read, or a hidden database cannot be restored") })
	for _, j := range jobs {
		if err != nil {
			break
		}
		s := &dbTask{job: j, pass: p, db: p.open(j.file)}
		// Rows that the previous configurations have acknowledged may be only in the server's log.
		if err := s.db.container.MergeLogged(ctx); err != nil && !swift.Is(err, swift.NotFound) {
			return err
		}
		var done bool
		if _, done, err = s.prepare(ctx); done || err != nil || s.wrongPart {
			continue
		}
		x := &peer{dbTask: s, node: to, forVote: true}
		if x.replicate(ctx); !x.ok {
			return fmt.Errorf("%s is not up to date on %s/%s; %w", j.file, x.addr(), to.Device, errNotYet)
		}
		if p.swift.Policies.IsStrong(s.info.Policy) {
			err = s.db.container.View(ctx, checkRowsReplicate)
		}
	}
	return err
}

// checkRowsReplicate returns an error if the database has rows that only the sharder passes on.
func checkRowsReplicate(x *broker.ContainerTx) error {
	if begun, err := x.ShardingInitiated(); err != nil || !begun {
		return err
	}
	required, err := x.ShardingRequired()
	if err != nil {
		return err
	}
	rows, err := x.Tx().ItemsSince(-1, 1)
	if err == nil && (required || len(rows) > 0) {
		err = fmt.Errorf("%s has rows that have not moved to their shards yet; %w", x.FileName(), errNotYet)
	}
	return err
}
