package relinker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"apus/impl/host"
	"apus/impl/host/throttle"
	"apus/impl/storage/diskfile"
)

const (
	lockPoll = time.Second
	// replicationLockWait is how long the removal of an empty partition waits for a replicator.
	replicationLockWait = time.Second
)

// devicePass is a step on one device for one policy.
type devicePass struct {
	*run
	ring    *RingFile
	log     *slog.Logger
	dev     *diskfile.Device
	links   *diskfile.Relinker
	state   *state
	report  PolicyProgress
	unsaved int // partitions that are done but not in the state file
}

// device performs the step on one device and reports the outcome.
func (n *run) device(ctx context.Context, name string, rg *RingFile, limiter *throttle.Limiter) {
	p := &devicePass{run: n, ring: rg, log: n.log.With("device", name, "policy", rg.Policy.Name)}
	p.report = PolicyProgress{
		Step: n.Step, PartPower: rg.PartPower(), NextPartPower: rg.nextPower(), RingMD5: rg.MD5, StartTime: n.now(),
	}
	var err error
	if p.dev, err = n.manager.Device(name); err != nil {
		p.log.Warn("Skipping a device that is not mounted or cannot be used", "error", err)
		p.report.Stats.Unmounted = 1
	} else if err = p.partitions(ctx, limiter); err != nil && ctx.Err() == nil {
		p.log.Error("Cannot process the partitions of a device", "error", err)
		p.report.Stats.Unlistable = 1
	}
	if ctx.Err() == nil {
		elapsed := max(n.now()-p.report.StartTime, 0)
		p.report.TotalTime = &elapsed
	}
	n.progress.set(ctx, name, rg.Policy.Index, p.snapshot(), true)
}

func (p *devicePass) snapshot() PolicyProgress {
	if p.state != nil {
		p.report.PartsDone, p.report.TotalParts = p.state.count()
		s, to := p.links.Stats, &p.report.Stats
		to.HashDirs, to.Files, to.Linked, to.Removed, to.Errors = s.HashDirs, s.Files, s.Linked, s.Removed, s.Errors
	}
	p.report.Timestamp = p.now()
	return p.report
}

func (p *devicePass) partitions(ctx context.Context, limiter *throttle.Limiter) (err error) {
	if p.links, err = p.lock(ctx, limiter); err != nil {
		return err
	}
	defer p.links.Close()
	onDevice, err := p.dev.Partitions(p.ring.Policy)
	if err != nil {
		return err
	}
	if p.state, err = loadState(p.host.FS, p.dev.Path, p.ring); err != nil {
		return err
	}
	pending := p.state.pending(onDevice)
	if p.ordered && p.Step == Cleanup { // a device that has missed the relink has no state that tells it to ascend
		slices.Sort(pending)
	}
	if p.ordered && len(pending) == 0 { // the agent needs the state file even of an empty device
		p.unsaved++
	}
	p.progress.set(ctx, p.dev.Name, p.ring.Policy.Index, p.snapshot(), true)
	defer p.saveState(ctx)
	for _, part := range pending {
		if len(p.Partitions) > 0 && !slices.Contains(p.Partitions, part) {
			continue
		}
		if err := errors.Join(ctx.Err(), p.links.CheckMounted(), p.checkRing()); err != nil {
			return err
		}
		p.partition(ctx, part)
		if p.unsaved*maxStateEntriesPerPartition >= len(p.state.Done) {
			p.saveState(ctx)
		}
	}
	return p.links.CheckMounted()
}

// checkRing stops a cleanup that has been overtaken by another increase, whose links it would remove.
func (p *devicePass) checkRing() error {
	if p.Step != Cleanup {
		return nil
	}
	now, err := p.rings.Ring(p.ring.Policy.RingName())
	if err == nil && (now.PartPower() != p.ring.PartPower() || StepFor(now) == Relink && !p.ring.missed) {
		err = errors.New("the ring has moved on to another partition power increase")
	}
	return err
}

// lock waits until no other relinker works on the device and policy.
func (p *devicePass) lock(ctx context.Context, limiter *throttle.Limiter) (*diskfile.Relinker, error) {
	opts := diskfile.RelinkOptions{
		Power: p.ring.nextPower(), Cleanup: p.Step == Cleanup, Clobber: p.clobber,
		Throttle: func(ctx context.Context) error { return limiter.Wait(ctx, 1) },
		OnError:  func(err error) { p.log.Error("Error relinking", "error", err) },
	}
	if p.Step == Relink && (p.ordered || p.ring.Policy.Strong) { // so that no replicator with an older ring removes the new links
		if _, err := p.dev.RingVersion(p.ring.Policy).Raise(p.ring.Info().Version); err != nil {
			return nil, err
		}
	}
	for first := true; ; first = false {
		links, err := p.dev.Relinker(p.ring.Policy, opts)
		if !errors.Is(err, host.ErrWouldBlock) {
			return links, err
		}
		if first {
			p.log.Info("Waiting for another relinker to finish the device")
		}
		if err := host.Sleep(ctx, lockPoll); err != nil {
			return nil, err
		}
	}
}

func (p *devicePass) partition(ctx context.Context, part uint32) {
	linkedInto, ok := p.links.Partition(ctx, part)
	if !ok { // the hashes must not describe changes that a power cut can undo
		return
	}
	// Rehash now, so that the replicators need not do it for the entire cluster at once. The lower
	// half of the ring changes again in the cleanup and is rehashed then.
	for _, into := range linkedInto {
		if p.Step == Cleanup || uint64(into) >= uint64(p.ring.Partitions()) {
			p.rehash(ctx, into)
		}
	}
	if p.Step == Cleanup && p.rehash(ctx, part) {
		p.removePartition(ctx, part)
	}
	p.state.Done[part] = true
	p.unsaved++
}

// maxStateEntriesPerPartition limits the cost of the state file, which is written as a whole. On a device
// with more partitions it is written less often, and a crash repeats up to 1/64 of them.
const maxStateEntriesPerPartition = 64

// saveState records and reports the partitions that are done.
func (p *devicePass) saveState(ctx context.Context) {
	if p.unsaved == 0 {
		return
	}
	p.unsaved = 0
	if err := p.state.save(p.host.FS, p.dev.Path, p.ring.Policy); err != nil {
		// The cleanup must be able to finish on a full device. Only a later run loses by it.
		p.log.Warn("Cannot write the state file", "error", err)
	}
	now := p.snapshot()
	p.log.Info(fmt.Sprintf("Device: %s Policy: %s Partitions: %d/%d", p.dev.Name, p.ring.Policy.Name, now.PartsDone, now.TotalParts))
	p.progress.set(ctx, p.dev.Name, p.ring.Policy.Index, now, false)
}

// rehash updates a partition's suffix hashes and reports whether the partition is empty. After an
// error the suffixes remain invalid, and the replicator rehashes them.
func (p *devicePass) rehash(ctx context.Context, part uint32) (empty bool) {
	hashes, err := p.dev.Hashes(ctx, p.ring.Policy, part, nil)
	if err != nil && ctx.Err() == nil {
		p.log.Warn("Cannot rehash a partition", "partition", part, "error", err)
	}
	return err == nil && len(hashes) == 0
}

// removePartition removes an empty partition, which would otherwise count as a handoff until the
// replicator removes it.
func (p *devicePass) removePartition(ctx context.Context, part uint32) {
	unlock, err := p.dev.LockPartition(ctx, p.ring.Policy, part, replicationLockWait)
	if err == nil {
		defer unlock()
		_, err = p.dev.RemovePartition(p.ring.Policy, part)
	}
	if err != nil {
		p.log.Debug("Leaving an empty partition to the replicator", "partition", part, "error", err)
	}
}
