package replicator

import (
	"context"
	"iter"
	"path"
	"slices"
	"strings"
	"sync"

	"apus/impl/client/backend"
	"apus/impl/db/replicatorrpc"
	"apus/impl/db/store"
	"apus/impl/lib/panics"
	"apus/impl/ring"
	"apus/impl/storage/sweep"
)

// pass is one replication pass over all local databases.
type pass struct {
	*Replicator
	ring    *ring.Ring
	pool    *store.Pool
	client  *backend.Client
	tally   *tally
	mounted []*ring.Device // usable local devices
	local   []*ring.Device // those of them that the pass covers
	queues  queues
	full    fullDevices
}

func (p *pass) run(ctx context.Context) error {
	if p.handoffsOnly || p.handoffDelete > 0 {
		p.host.Log.Warn("Starting replication pass with handoffs_only and/or handoffs_delete enabled. " +
			"These modes are not intended for normal operation; use these options with care.")
	}
	if err := p.findDevices(ctx); err != nil {
		return err
	}
	p.host.Log.Info("Beginning replication run")
	if p.hasVoters() {
		p.handOverAll(ctx)
	}
	p.replicateAll(ctx, p.jobs(ctx))
	p.replicateAll(ctx, slices.Values(p.queues.take()))
	if p.hasVoters() {
		p.updateMemberships(ctx)
	} else if p.kind == containers {
		p.endMemberships()
	}
	p.full.log(p.host.Log)
	level := p.quiet.Level(p.tally.snapshot().isIdle())
	p.host.Log.Log(ctx, level, "Replication run OVER")
	stats := p.tally.end(ctx, p.host, level)
	if p.syncCache != nil && ctx.Err() == nil {
		p.syncCache.startNextPass()
	}
	if p.Report != nil && ctx.Err() == nil {
		p.Report(stats)
	}
	return ctx.Err()
}

// findDevices finds the usable devices of this machine.
func (p *pass) findDevices(ctx context.Context) error {
	local, err := p.machine.Local(p.host.Net, p.ring)
	if err != nil {
		return err
	}
	if len(local) == 0 {
		p.host.Log.Error("Can't find itself in ring file, not replicating", "ring", p.kind.name, "address", p.machine)
	}
	var names, here []string
	for _, d := range local {
		here = append(here, d.Device)
		if err := p.devices.Check(p.host, d.Device); err != nil {
			p.tally.failed(p.ring.Devices()...)
			p.host.Log.Warn("Skipping: "+d.Device+" "+err.Error(), "device", d.Device)
			continue
		}
		if p.mounted = append(p.mounted, d); !p.overrides.Device(d.Device) {
			continue
		}
		p.local, names = append(p.local, d), append(names, d.Device)
		p.cleanTmp(path.Join(p.devices.Root, d.Device, "tmp"))
	}
	p.overrides.Warn(p.host.Log, sweep.Available{Devices: here, Partitions: p.ring.Partitions()})
	if p.kind == containers {
		p.pool.Recover(ctx, names) // include rows logged by servers that have exited
		p.recordRing()
	}
	return nil
}

// cleanTmp removes expired files from a device's tmp directory, and copies that an earlier
// process left behind.
func (p *pass) cleanTmp(dir string) {
	for _, name := range p.list(dir) {
		file := path.Join(dir, name)
		if p.isOlder(file, p.reclaimAge) || strings.HasSuffix(name, replicatorrpc.PartSuffix) && p.isOlder(file, leftoverAge) ||
			strings.HasSuffix(name, copySuffix) && p.abandoned(file) {
			_ = p.host.FS.Remove(file) // the next pass tries again
		}
	}
}

// wants reports whether the pass covers a partition on a device.
func (p *pass) wants(device *ring.Device, partition uint32) bool {
	if !p.overrides.Partition(partition) {
		return false
	}
	primaries := p.ring.Primaries(partition)
	if slices.Contains(primaries, device) {
		return !p.handoffsOnly
	}
	// A device may be in the ring twice. A partition assigned to one entry is not a handoff
	// for the other.
	return !slices.ContainsFunc(primaries, func(d *ring.Device) bool {
		return d.Device == device.Device && slices.Contains(p.local, d)
	})
}

// jobs yields all databases, round-robin across devices.
func (p *pass) jobs(ctx context.Context) iter.Seq[job] {
	return func(yield func(job) bool) {
		var dirs []*datadir
		for _, d := range p.local {
			dirs = append(dirs, p.datadir(d))
		}
		for len(dirs) > 0 {
			left := dirs[:0]
			for _, d := range dirs {
				next, ok := d.next(ctx)
				if !ok {
					continue
				}
				if !yield(next) {
					return
				}
				left = append(left, d)
			}
			dirs = left
		}
	}
}

// replicateAll replicates the jobs, up to concurrency at a time.
func (p *pass) replicateAll(ctx context.Context, jobs iter.Seq[job]) {
	work := make(chan job)
	var wg sync.WaitGroup
	for range p.concurrency {
		wg.Go(func() {
			for j := range work {
				panics.Run(p.host.Log, "a replication job", func() { p.replicate(ctx, j) })
			}
		})
	}
	pace := p.newLimiter()
	for j := range jobs {
		if pace.Wait(ctx, 1) != nil {
			break
		}
		work <- j
	}
	close(work)
	wg.Wait()
}

// open returns the database stored in file.
func (p *pass) open(file string) *database {
	if p.kind == containers {
		c := p.pool.ContainerFile(file)
		return &database{&c.Database, c}
	}
	return &database{&p.pool.AccountFile(file).Database, nil}
}

// database is an account or container database.
type database struct {
	*store.Database
	container *store.Container // nil for an account
}

// queues holds the databases of the container-reconciler's queue. They are replicated at the
// end of the pass, when no more rows are added to them.
type queues struct {
	sync.Mutex
	jobs map[string]job // by file
}

func (q *queues) add(j job) {
	q.Lock()
	defer q.Unlock()
	if q.jobs == nil {
		q.jobs = map[string]job{}
	}
	j.last, j.part = true, &partition{number: j.part.number} // the real partition has already been reported
	q.jobs[j.file] = j
}

func (q *queues) take() (all []job) {
	q.Lock()
	defer q.Unlock()
	for _, j := range q.jobs {
		all = append(all, j)
	}
	slices.SortFunc(all, func(a, b job) int { return strings.Compare(a.file, b.file) })
	return all
}

// logError logs an error, unless the daemon is shutting down.
func (p *pass) logError(ctx context.Context, msg string, args ...any) {
	if ctx.Err() == nil {
		p.host.Log.Error(msg, args...)
	}
}
