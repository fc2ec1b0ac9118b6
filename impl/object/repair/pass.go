package repair

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/client/backend"
	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/policy"
	"apus/impl/rare"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
	"apus/impl/storage/health"
	"apus/impl/storage/sweep"
	"apus/impl/storage/voterindex"
)

// Pass is one run over all local partitions.
type Pass struct {
	Overrides sweep.Overrides
	Client    *backend.Client
	Watch     host.Stopwatch
	Stats     PassStats
	Errors    ErrorSummary

	daemon  *Daemon
	backoff peerBackoff
	mu      struct {
		sync.Mutex
		retry   []*Job                   // jobs whose receivers were busy
		turns   map[string]chan struct{} // see awaitTurn
		changed map[int]bool             // policies whose ring changed after their jobs were listed
	}
}

// Job is one partition on one device.
type Job struct {
	Device      *diskfile.Device
	Self        *ring.Device
	Ring        *ring.Ring
	Policy      *policy.Policy
	Part        uint32
	Positions   []int // the device's positions among the primaries; several if it is in the ring more than once
	Handoff     bool  // the ring assigns the partition to other devices
	Deferred    bool  // the job has been deferred once
	HasBallots  bool  // the partition has voting state, or needs it
	BallotsOnly bool  // the partition has only voting state and no objects

	steady    bool             // its voters need no maintenance
	transfers chan struct{}    // semaphore for the worker's concurrent transfers
	queued    atomic.Bool      // the job waits for that semaphore or for its turn
	failures  []health.Failure // at most one for each device
}

// LogAttrs returns the log attributes that identify the partition.
func (j *Job) LogAttrs() []slog.Attr {
	return []slog.Attr{
		slog.String("device", j.Self.Device), slog.Int("policy", j.Policy.Index), slog.Uint64("partition", uint64(j.Part)),
	}
}

// lookAhead is how many partitions are compared concurrently for each one that may be
// transferred. Comparing mostly waits for responses.
const lookAhead = 4

// AcquireTransfer waits until the job may transfer objects. It returns false if ctx ends
// first.
func (j *Job) AcquireTransfer(ctx context.Context) (done func(), ok bool) {
	j.queued.Store(true)
	defer j.queued.Store(false)
	select {
	case j.transfers <- struct{}{}:
		return releaseOnce(ctx, j.transfers), true
	case <-ctx.Done():
		return nil, false
	}
}

// StartProgress logs the progress of a pass with the given number of jobs until stop is
// called.
func (p *Pass) StartProgress(ctx context.Context, jobs int) (stop func()) {
	p.Stats.expect(jobs)
	beating, cancel := context.WithCancel(ctx)
	var beat panics.WaitGroup
	beat.Go(func() {
		for host.Sleep(beating, p.daemon.StatsInterval) == nil {
			p.logProgress(beating, slog.LevelInfo)
		}
	})
	return func() {
		s := p.Stats.report(0, time.Time{})
		p.logProgress(ctx, p.daemon.quiet.Level(s.Failure+s.Rsync+s.Remove+s.SuffixSync == 0))
		cancel()
		beat.Wait()
	}
}

// Work runs the jobs, and then retries those that were deferred. It returns false if the pass
// must end.
func (p *Pass) Work(ctx context.Context, jobs []*Job, do func(context.Context, *Job)) bool {
	return p.work(ctx, jobs, do) && p.work(ctx, p.takeDeferred(), do)
}

// Collect lists, in random order, the local partitions of all policies that the daemon serves.
func (p *Pass) Collect(ctx context.Context) (jobs []*Job) {
	d := p.daemon
	var choice sweep.Available
	for _, pol := range d.Swift.Policies.All() {
		if pol.Type != d.PolicyType {
			continue
		}
		choice.Policies = append(choice.Policies, pol.Index)
		if !p.Overrides.Policy(pol.Index) {
			continue
		}
		r, err := d.Rings.Ring(pol.RingName())
		if err != nil {
			d.Log(ctx, slog.LevelError, "cannot load the ring of a policy", slog.String("policy", pol.Name), slog.Any("error", err))
			continue
		}
		local, err := d.Machine.Local(d.Host.Net, r)
		if err == nil && len(local) == 0 {
			err = fmt.Errorf("no device in the ring has the address %v", d.Machine)
		}
		if err != nil {
			d.Log(ctx, slog.LevelError, fmt.Sprintf(d.Messages.NotInRing, pol.Index), slog.Any("error", err))
			continue
		}
		choice.Partitions = max(choice.Partitions, r.Partitions())
		var view *voterindex.View
		if d.establishesVoters(pol) {
			view = p.trackVoters(ctx, pol, r, local)
		}
		for _, self := range local {
			if !slices.Contains(choice.Devices, self.Device) {
				choice.Devices = append(choice.Devices, self.Device)
			}
			if !p.Overrides.Device(self.Device) {
				continue
			}
			var found []*Job
			if d.unlessLockedUp(ctx, self.Device, new(atomic.Bool), func(ctx context.Context) { found = p.partitions(ctx, pol, r, self, local, view) }) {
				jobs = append(jobs, found...)
			} else {
				p.skipDevice(ctx, r, self, errLockedUp)
			}
		}
	}
	p.Overrides.Warn(d.Host.Log, choice)
	rand.Shuffle(len(jobs), func(i, j int) { jobs[i], jobs[j] = jobs[j], jobs[i] })
	return jobs
}

// partitions lists the jobs of one device. The device may be in the ring twice, under two
// ports or addresses of this machine. A partition assigned to one entry is not a handoff of
// the other.
func (p *Pass) partitions(ctx context.Context, pol *policy.Policy, r *ring.Ring, self *ring.Device, local []*ring.Device, view *voterindex.View) (jobs []*Job) {
	sameDisk := func(d *ring.Device) bool {
		return d.Device == self.Device && slices.ContainsFunc(local, func(l *ring.Device) bool { return l.ID == d.ID })
	}
	d, err := p.daemon.Disks.Device(self.Device)
	var parts, withBallots []uint32
	if err == nil {
		err = p.daemon.readOnly.Check(d.Path)
	}
	if err == nil {
		d.RemoveOldTemporary(pol)
		parts, err = d.Partitions(pol)
	}
	if err == nil {
		withBallots, err = votingPartitions(d, pol, r, self, view)
	}
	if err == nil && pol.Strong {
		if _, err := d.RingVersion(pol).Raise(r.Info().Version); err != nil { // a full device must still hand off
			p.daemon.Log(ctx, slog.LevelWarn, "cannot record the ring's version", slog.String("device", self.Device), slog.Any("error", err))
		}
	}
	if err != nil {
		p.skipDevice(ctx, r, self, err)
		return nil
	}
	stats := p.Stats.ForDevice(self.Device)
	for _, part := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(parts, withBallots)))) {
		if !p.Overrides.Partition(part) {
			continue
		}
		_, exists := slices.BinarySearch(parts, part)
		if int64(part) >= int64(r.Partitions()) {
			if !exists || r.Info().NextPartPower != 0 { // it holds the links of the next power
				continue
			}
			if p.moveOtherLinks(ctx, &Job{Device: d, Self: self, Ring: r, Policy: pol, Part: part}); removeEmpty(ctx, d, pol, part) {
				continue
			}
			p.daemon.Log(ctx, slog.LevelError, "the ring has no such partition", slog.String("device", self.Device), slog.Uint64("partition", uint64(part)))
			stats.Failed(Others(r.Devices(), self)...)
			continue
		}
		primaries := r.Primaries(part)
		primary := slices.ContainsFunc(primaries, func(d *ring.Device) bool { return d.ID == self.ID })
		var positions []int
		for i, d := range primaries {
			if sameDisk(d) {
				positions = append(positions, i)
			}
		}
		if hasWork := exists || pol.Strong; !primary && (!hasWork || len(positions) > 0) { // without objects, it may have a vote to hand over
			continue
		}
		_, votes := slices.BinarySearch(withBallots, part)
		steady := view != nil && view.IsSteady(self, part)
		jobs = append(jobs, &Job{
			Device: d, Self: self, Ring: r, Policy: pol, Part: part, Positions: positions, Handoff: !primary,
			HasBallots: votes || steady, BallotsOnly: !exists, steady: steady,
		})
	}
	return jobs
}

var errLockedUp = errors.New("the device does not respond")

func (p *Pass) skipDevice(ctx context.Context, r *ring.Ring, self *ring.Device, why error) {
	p.daemon.Log(ctx, slog.LevelWarn, "skipping device", slog.String("device", self.Device), slog.Any("error", why))
	p.Stats.ForDevice(self.Device).Failed(Others(r.Devices(), self)...)
}

// removeEmpty removes a partition that has no objects and is not being replicated to. A mere
// request for a partition creates its directory.
func removeEmpty(ctx context.Context, d *diskfile.Device, pol *policy.Policy, part uint32) (gone bool) {
	unlock, err := d.LockPartition(ctx, pol, part, 0)
	if err != nil {
		return false
	}
	defer unlock()
	gone, err = d.RemovePartition(pol, part)
	return gone && err == nil
}

// work runs jobs concurrently. It returns false if the pass must end.
func (p *Pass) work(ctx context.Context, jobs []*Job, do func(context.Context, *Job)) bool {
	var g panics.Group
	for _, group := range p.groups(jobs) {
		g.Go(func() error {
			var at panics.Group
			at.SetLimit(lookAhead * p.daemon.Concurrency)
			moving := make(chan struct{}, p.daemon.Concurrency)
			checked := host.StartStopwatch()
			for _, j := range group {
				if checked.Elapsed() >= p.daemon.RingCheck {
					checked = host.StartStopwatch()
					p.checkRing(ctx, j)
				}
				if ctx.Err() != nil {
					break
				}
				if p.stale(j) {
					continue
				}
				j.transfers = moving
				at.Go(func() error {
					if !p.daemon.unlessLockedUp(ctx, j.Self.Device, &j.queued, func(ctx context.Context) { do(ctx, j) }) {
						p.Stats.ForDevice(j.Self.Device).Failed(Others(j.Ring.Primaries(j.Part), j.Self)...)
					}
					return nil
				})
			}
			return at.Wait()
		})
	}
	_ = g.Wait() // the functions return no errors
	p.mu.Lock()
	defer p.mu.Unlock()
	return (len(p.mu.changed) == 0 || p.daemon.IsolateRingChanges) && ctx.Err() == nil
}

// checkRing records whether the job's ring has been replaced.
func (p *Pass) checkRing(ctx context.Context, j *Job) {
	if p.daemon.RingIsCurrent(j) {
		return
	}
	p.mu.Lock()
	known := p.mu.changed[j.Policy.Index] || len(p.mu.changed) > 0 && !p.daemon.IsolateRingChanges
	if p.mu.changed == nil {
		p.mu.changed = map[int]bool{}
	}
	p.mu.changed[j.Policy.Index] = true
	p.mu.Unlock()
	switch {
	case known:
	case p.daemon.IsolateRingChanges:
		p.daemon.Log(ctx, slog.LevelInfo, fmt.Sprintf(p.daemon.Messages.PolicyRingChanged, j.Policy.Index, j.Policy.Name))
	default:
		p.daemon.Log(ctx, slog.LevelInfo, p.daemon.Messages.RingChanged)
	}
}

// stale reports whether a job must be skipped because of a ring change.
func (p *Pass) stale(j *Job) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.changed[j.Policy.Index] || len(p.mu.changed) > 0 && !p.daemon.IsolateRingChanges
}

// Complete reports whether no job was skipped because of a ring change.
func (p *Pass) Complete() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.mu.changed) == 0
}

// groups distributes the devices among the workers. Each worker gets all jobs of its devices.
func (p *Pass) groups(jobs []*Job) [][]*Job {
	var names []string
	for _, j := range jobs {
		names = append(names, j.Self.Device)
	}
	slices.Sort(names)
	names = slices.Compact(names)
	groups := make([][]*Job, max(1, min(p.daemon.Workers, len(names))))
	for _, j := range jobs {
		at, _ := slices.BinarySearch(names, j.Self.Device)
		groups[at%len(groups)] = append(groups[at%len(groups)], j)
	}
	return groups
}

// RingIsCurrent reports whether the job's ring is still the one in use.
func (d *Daemon) RingIsCurrent(j *Job) bool {
	r, err := d.Rings.Ring(j.Policy.RingName())
	return err == nil && (r == j.Ring || r.Equal(j.Ring))
}

// Mounted reports whether the job's device is still mounted. An unmounted device may leave an
// empty directory, which would appear to lack nothing.
func (d *Daemon) Mounted(ctx context.Context, j *Job) bool {
	now, err := d.Disks.Device(j.Self.Device)
	if err == nil && now == j.Device {
		return true
	}
	rare.DeviceGone.Hit()
	d.Log(ctx, slog.LevelWarn, "device is no longer available", append(j.LogAttrs(), slog.Any("error", err))...)
	return false
}

// RetryLater defers a job to the end of the pass. It returns false if the job has been
// deferred before.
func (p *Pass) RetryLater(j *Job) bool {
	if j.Deferred {
		return false
	}
	j.Deferred, j.failures = true, nil
	rare.ReceiverBusy.Hit()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.retry = append(p.mu.retry, j)
	return true
}

// awaitTurn lets one deferred job at a time send to a device, which by default accepts one transfer. They would
// otherwise keep it busy for each other, and a handoff that needs several devices could fail in every pass.
func (p *Pass) awaitTurn(ctx context.Context, to *ring.Device) (done func(), err error) {
	name := to.ReplicationAddr() + "/" + to.Device
	p.mu.Lock()
	if p.mu.turns == nil {
		p.mu.turns = map[string]chan struct{}{}
	}
	turn := p.mu.turns[name]
	if turn == nil {
		turn = make(chan struct{}, 1)
		p.mu.turns[name] = turn
	}
	p.mu.Unlock()
	select {
	case turn <- struct{}{}:
		return releaseOnce(ctx, turn), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (p *Pass) takeDeferred() []*Job {
	p.mu.Lock()
	defer p.mu.Unlock()
	jobs := p.mu.retry
	p.mu.retry = nil
	return jobs
}

// LogLocalError records and logs a local error in a partition. Errors of a full device affect
// all its partitions, so they are aggregated.
func (p *Pass) LogLocalError(ctx context.Context, j *Job, msg string, err error) {
	j.NoteFailure(j.Self, err)
	switch {
	case ctx.Err() != nil:
	case errors.Is(err, host.ErrNoSpace):
		p.Errors.Add(j, msg, err)
	default:
		p.daemon.Log(ctx, slog.LevelError, msg, append(j.LogAttrs(), slog.Any("error", err))...)
	}
}

// Others returns devs without self.
func Others(devs []*ring.Device, self *ring.Device) (out []*ring.Device) {
	for _, d := range devs {
		if d.ID != self.ID {
			out = append(out, d)
		}
	}
	return out
}

// MismatchedSuffixes returns the suffixes that exist on disk but have no hash, or the reverse.
func MismatchedSuffixes(onDisk []string, hashes map[string]string) (out []string) {
	seen := map[string]bool{}
	for _, s := range onDisk {
		seen[s] = true
		if _, ok := hashes[s]; !ok {
			out = append(out, s)
		}
	}
	for s := range hashes {
		if !seen[s] {
			out = append(out, s)
		}
	}
	slices.Sort(out)
	return out
}
