package replicator

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"time"

	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/object/repair"
	"apus/impl/object/ssync"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
	"apus/impl/storage/health"
)

func timing(name string, d time.Duration) event.Timing { return event.Timing{Name: name, Duration: d} }

// update is the state of one primary partition's replication.
type update struct {
	*pass
	*repair.Job
	stats      *repair.Counters
	sum        string            // sum of the local hashes at the start
	count      int               // number of suffixes
	hashes     map[string]string // local suffix hashes; nil until needed
	regions    map[int]bool      // remote regions that have been synced
	comparison health.Comparison
	busy       bool // a receiver was busy
}

func (p *pass) update(ctx context.Context, j *repair.Job) {
	u := &update{pass: p, Job: j, stats: &repair.Counters{}, regions: map[int]bool{}}
	if j.BallotsOnly {
		p.UpdateMembership(ctx, j, u.syncFully)
		return
	}
	u.comparison = p.Comparison(j)
	devs := repair.Others(j.Ring.Primaries(j.Part), j.Self)
	rand.Shuffle(len(devs), func(a, b int) { devs[a], devs[b] = devs[b], devs[a] })
	if err := u.loadHashes(ctx); err != nil {
		u.stats.Failed(devs...)
		for _, d := range devs {
			u.comparison.Unknown = append(u.comparison.Unknown, d.ID)
		}
		u.LogLocalError(ctx, j, "Error syncing partition", err)
	} else {
		u.syncAll(ctx, devs)
	}
	if ctx.Err() != nil || u.busy && p.RetryLater(j) {
		return
	}
	if j.HasBallots {
		p.UpdateMembership(ctx, j, u.syncFully)
	}
	u.stats.SuffixCount.Add(int64(u.count))
	p.Stats.ForDevice(j.Self.Device).Add(u.stats)
	p.ReportHealth(ctx, j, u.comparison, u.sum)
}

// syncAll syncs the partition to its other primaries, and to one handoff for each primary that
// is not mounted.
func (u *update) syncAll(ctx context.Context, devs []*ring.Device) {
	synced, unmounted := 1, 0 // this device has it
	for _, peer := range u.queryPeers(ctx, u.Job, devs, u.sum) {
		if errors.Is(peer.err, repair.ErrUnmounted) {
			unmounted++
		}
		if u.syncTo(ctx, peer) {
			synced++
		}
	}
	if unmounted == 0 {
		return
	}
	found := u.comparison // results for handoffs are not part of the health report
	defer func() { u.comparison = found }()
	for d := range u.Ring.Handoffs(u.Part) {
		if ctx.Err() != nil || unmounted == 0 || !needsHandoff(synced, u.handoffDeleteOf(u.Ring)) {
			return
		}
		if d.ID == u.Self.ID {
			continue
		}
		to := u.queryPeer(ctx, u.Job, d, u.sum)
		if u.syncTo(ctx, to) {
			synced++
		}
		if !errors.Is(to.err, repair.ErrUnmounted) {
			unmounted--
		}
	}
	if unmounted > 0 {
		u.Log(ctx, slog.LevelError, "Ran out of handoffs while replicating a partition", u.LogAttrs()...)
	}
}

// loadHashes loads the local hash sum. Periodically it also lists the suffixes, to find those
// that appeared or vanished without being invalidated.
func (u *update) loadHashes(ctx context.Context) error {
	sum, err := u.Device.HashSum(ctx, u.Policy, u.Part)
	if len(sum.Tombstones) > 0 && len(u.Ring.Devices()) == 1 && u.Ring.Info().NextPartPower == 0 {
		if err := u.Device.PackTombstones(ctx, u.Policy, u.Part, sum.Tombstones); err != nil {
			u.LogLocalError(ctx, u.Job, "Error packing tombstones", err)
		}
		u.countHashed(sum.Hashed)
		sum, err = u.Device.HashSum(ctx, u.Policy, u.Part)
	}
	if err != nil {
		return err
	}
	u.countHashed(sum.Hashed)
	if sum.Full {
		u.Errors.Add(u.Job, "The device is full", host.ErrNoSpace)
	}
	u.sum, u.count, u.hashes = sum.Sum, sum.Suffixes, sum.Hashes
	if (int(u.Part)+u.cycle)%listEvery != 0 {
		return nil
	}
	if u.hashes == nil {
		if err := u.hash(ctx, nil); err != nil {
			return err
		}
	}
	onDisk, err := u.Device.Suffixes(u.Policy, u.Part)
	if err != nil {
		return err
	}
	u.FindOtherLinks(ctx, u.Job, onDisk)
	if wrong := repair.MismatchedSuffixes(onDisk, u.hashes); len(wrong) > 0 {
		return u.hash(ctx, wrong)
	}
	return nil
}

// hash rehashes the given suffixes and any invalidated ones.
func (u *update) hash(ctx context.Context, suffixes []string) error {
	hashes, hashed, err := u.Device.CountedHashes(ctx, u.Policy, u.Part, suffixes)
	u.countHashed(hashed)
	if err == nil {
		u.hashes, u.count, u.sum = hashes, len(hashes), diskfile.SumHashes(hashes)
	}
	return err
}

func (u *update) countHashed(n int) {
	if n > 0 {
		u.stats.SuffixHash.Add(int64(n))
		u.Events.EmitCount(event.Count{Name: "suffix.hashes", Value: int64(n)})
	}
}

// suffixesToSync returns the suffixes that differ on a peer.
func (u *update) suffixesToSync(ctx context.Context, to peer) ([]string, error) {
	if to.inSync {
		return nil, nil
	}
	if u.hashes == nil {
		if err := u.hash(ctx, nil); err != nil {
			return nil, err
		}
	}
	suffixes := differingSuffixes(u.hashes, to.hashes)
	if len(suffixes) == 0 {
		return nil, nil
	}
	err := u.hash(ctx, suffixes)
	return differingSuffixes(u.hashes, to.hashes), err
}

// syncTo sends a device the data that it lacks. It reports whether the device is now in sync,
// or will be synced by another device in its region.
func (u *update) syncTo(ctx context.Context, to peer) bool {
	if ctx.Err() != nil {
		return false
	}
	if to.err != nil {
		return u.recordSyncError(ctx, to.Device, to.err)
	}
	suffixes, err := u.suffixesToSync(ctx, to)
	if err != nil {
		return u.recordSyncError(ctx, to.Device, err)
	}
	if len(suffixes) == 0 {
		u.stats.Hashmatch.Add(1)
		u.stats.Success.Add(1)
		return true
	}
	if u.regions[to.Region] {
		u.comparison.Unknown = append(u.comparison.Unknown, to.ID)
		u.stats.Success.Add(1)
		return true
	}
	done, ok := u.AcquireTransfer(ctx)
	if !ok {
		return false
	}
	defer done()
	u.stats.Rsync.Add(1)
	u.stats.SuffixSync.Add(int64(len(suffixes)))
	u.Events.EmitCount(event.Count{Name: "suffix.syncs", Value: int64(len(suffixes))})
	res, err := u.push(ctx, u.Job, to.Device, ssync.Job{Suffixes: suffixes})
	if errors.Is(err, ssync.ErrBusy) && !u.Deferred {
		u.busy = true
		return false
	}
	if err != nil {
		return u.recordSyncError(ctx, to.Device, err)
	}
	if lacks := res.Lacking(); lacks > 0 {
		u.comparison.Missing += lacks
		u.comparison.Lacking = append(u.comparison.Lacking, to.ID)
	}
	u.stats.Success.Add(1)
	if to.Region != u.Self.Region {
		u.regions[to.Region] = true
	}
	return true
}

// recordSyncError records that a device could not be synced. It always returns false.
func (u *update) recordSyncError(ctx context.Context, d *ring.Device, err error) bool {
	u.stats.Failed(d)
	u.NoteFailure(d, err)
	u.comparison.Unknown = append(u.comparison.Unknown, d.ID)
	if ctx.Err() == nil {
		u.Errors.Add(u.Job, "Error syncing with node: "+nodeName(d), err)
	}
	return false
}
