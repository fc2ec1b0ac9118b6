package replicator

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"apus/impl/lib/caspaxos"
	"apus/impl/object/repair"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
)

// packBatchSize is how many tombstones are packed before a device's last job. Each batch rewrites its table.
const packBatchSize = 1 << 16

// packBatch collects the tombstones that one device packs for one policy.
type packBatch struct {
	mu    sync.Mutex
	jobs  int // that have yet to add theirs
	found []diskfile.Tombstone

	checked, short atomic.Bool
}

type packKey struct {
	device string
	policy int
}

func packKeyOf(j *repair.Job) packKey { return packKey{j.Self.Device, j.Policy.Index} }

// mayPack reports whether a job packs its tombstones if the device is short of inodes.
func (p *pass) mayPack(j *repair.Job) bool {
	if p.useRsync || j.Handoff || j.BallotsOnly {
		return false
	}
	return j.Policy.Strong && j.NextPartPower() == 0 && len(j.Ring.Devices()) > 1
}

func (p *pass) planPacking(jobs []*repair.Job) {
	p.packing = map[packKey]*packBatch{}
	for _, j := range jobs {
		if key := packKeyOf(j); p.mayPack(j) {
			if p.packing[key] == nil {
				p.packing[key] = &packBatch{}
			}
			p.packing[key].jobs++
		}
	}
}

// isShort asks the device about once in a pass.
func (b *packBatch) isShort(d *diskfile.Device) bool {
	if !b.checked.Load() {
		b.short.Store(d.ShortOfInodes())
		b.checked.Store(true)
	}
	return b.short.Load()
}

// add takes the tombstones of a job, and returns the batch if it is complete.
func (b *packBatch) add(found []diskfile.Tombstone) (complete []diskfile.Tombstone) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.found = append(b.found, found...)
	if b.jobs--; b.jobs <= 0 || len(b.found) >= packBatchSize {
		complete, b.found = b.found, nil
	}
	return complete
}

// pack frees the inodes of a partition's tombstones, if its device is short of them.
func (p *pass) pack(ctx context.Context, j *repair.Job) {
	b := p.packing[packKeyOf(j)]
	if b == nil || !p.mayPack(j) || !b.isShort(j.Device) {
		return
	}
	found, err := p.packable(ctx, j)
	if batch := b.add(found); len(batch) > 0 {
		err = errors.Join(err, j.Device.PackReplicated(ctx, j.Policy, j.Ring.PartPower(), batch))
	}
	if err != nil {
		p.LogLocalError(ctx, j, "Error packing tombstones", err)
	}
}

// packable returns the tombstone files in the suffixes that are equal on all primaries. Damage to a table, unlike
// a quarantine, leaves no record in the ballots, so no primary may still hold the deleted object.
// Unlike SSYNC, comparing hashes needs no inode on the peer.
func (p *pass) packable(ctx context.Context, j *repair.Job) ([]diskfile.Tombstone, error) {
	if ok, err := primariesVote(j); !ok {
		return nil, err
	}
	found, err := j.Device.LooseTombstones(ctx, j.Policy, j.Part)
	if len(found) == 0 {
		return nil, err
	}
	var suffixes []string
	for _, t := range found {
		suffixes = append(suffixes, t.Hash.Suffix())
	}
	local, err := j.Device.Hashes(ctx, j.Policy, j.Part, suffixes) // a stored hash may be older than the listing
	if err != nil {
		return nil, err
	}
	for _, to := range p.queryPeers(ctx, j, repair.Others(j.Ring.Primaries(j.Part), j.Self), "") {
		differing := differingSuffixes(local, to.hashes)
		found = slices.DeleteFunc(found, func(t diskfile.Tombstone) bool {
			_, differs := slices.BinarySearch(differing, t.Hash.Suffix())
			return to.err != nil || differs
		})
	}
	return found, nil
}

// primariesVote reports whether the partition's voters, as its device knows them, are its primaries.
func primariesVote(j *repair.Job) (bool, error) {
	a, err := j.Device.VotePartition(j.Policy, j.Part, &caspaxos.Request{Op: caspaxos.OpQuery, Device: j.Self.ID, Power: j.Ring.PartPower()})
	if err != nil || !a.Joined || a.Config == nil {
		return false, err
	}
	primaries := j.Ring.Primaries(j.Part)
	noVoter := func(d *ring.Device) bool { return !a.Config.Has(d.ID) }
	return len(a.Config.Members) == len(primaries) && !slices.ContainsFunc(primaries, noVoter), nil
}

// alignPacked lets packed tombstones follow a partition power increase, and tidies them once in a pass.
func (p *pass) alignPacked(ctx context.Context, j *repair.Job) {
	if len(j.Ring.Devices()) == 1 {
		return
	}
	if err := j.Device.AlignPacked(ctx, j.Policy, j.Ring.PartPower()); err != nil {
		p.LogLocalError(ctx, j, "Error assigning packed tombstones to partitions", err)
	}
	if _, done := p.tidied.LoadOrStore(packKeyOf(j), true); done {
		return
	}
	if err := j.Device.TidyPacked(ctx, j.Policy, j.Ring.PartPower()); err != nil {
		p.LogLocalError(ctx, j, "Error tidying packed tombstones", err)
	}
}
