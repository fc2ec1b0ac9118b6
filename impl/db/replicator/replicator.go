// Package replicator implements the account-replicator and the container-replicator. They keep
// the replicas of databases in sync, and revert those on the wrong device to their primaries.
//
// # A pass
//
// For each database on a device of this machine:
//
//  1. Old tombstones and sync points are reclaimed. An empty database that was deleted
//     reclaim_age ago is removed; for a container, only after the deletion was reported to
//     the account.
//  2. The database is compared with the replica on each primary of its partition (package
//     replication describes the protocol). A replica that lacks rows gets them in batches;
//     a device that lacks the database, or most of it, gets the entire file. Metadata,
//     timestamps, storage policies and shard ranges are merged on both sides.
//  3. A database on a handoff or in the wrong partition is removed once all primaries, or
//     handoff_delete of them, have its contents.
//
// # Sharded containers
//
// Replicas of a container that has begun to shard exchange only shard ranges. On a node without
// a container-sharder, the container-replicator also moves misplaced rows to their shards and
// reports the usage of each shard to its root (shards.go).
//
// # Removal
//
// A removal never relies on earlier responses: the database is hidden first, and only then
// does each peer confirm that it has all contents (store.Database.RemoveIf). A peer that is
// about to remove its own replica does not confirm. So two nodes whose rings differ, each of
// which takes the other for a primary, never both remove their replicas.
//
// # File transfer
//
// A file is sent as a consistent snapshot, with all acknowledged rows merged. apus nodes
// receive it over the same connection as other requests, and respond once it is durable. Nodes
// that do not advertise this receive it through their rsync daemon.
package replicator

import (
	"context"
	"time"

	"apus/impl/client/backend"
	"apus/impl/config"
	"apus/impl/db/broker"
	"apus/impl/db/store"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/host/throttle"
	"apus/impl/lib/panics"
	"apus/impl/ring"
	"apus/impl/storage/health"
	"apus/impl/storage/sweep"
	"apus/impl/storage/voterindex"
	"apus/impl/swift"
)

// Rings looks up rings by name. *ring.Store implements it.
type Rings interface {
	Ring(name string) (*ring.Ring, error)
}

// kind holds the differences between the two daemons.
type kind struct {
	name       string // also that of the ring and of rsync's module
	datadir    string
	port       int
	healthKind health.Kind
}

var (
	accounts   = kind{"account", broker.AccountsDir, 6202, health.Accounts}
	containers = kind{"container", broker.ContainersDir, 6201, health.Containers}
)

// Replicator is the replicator daemon. Its exported fields must be set before Run or Once.
type Replicator struct {
	options
	kind      kind
	host      *host.Host
	swift     *config.Swift
	rings     Rings
	events    *event.Sink
	broker    store.Config
	syncCache *syncCache // nil if there is only one pass
	quiet     sweep.Quiet
	tracker   voterindex.Tracker

	Observer health.Observer // may be nil
	// Report, if set, receives the stats of each pass.
	Report func(Stats)
	// SyncStore, if set, maintains the list of containers for container-sync.
	SyncStore SyncStore
	// HasSharder leaves misplaced rows and the usage of shards to the node's container-sharder.
	HasSharder bool
	// ShardingTimeout, if set, is how long sharding may take before it is reported to the Observer.
	ShardingTimeout time.Duration
}

// SyncStore is the list of containers that have container sync enabled.
type SyncStore interface {
	Update(ctx context.Context, c *store.Container) error
	Remove(file string) error // takes the path of a database
}

// NewAccounts returns the account-replicator.
func NewAccounts(h *host.Host, sw *config.Swift, opts *config.Section, rings Rings, ev *event.Sink) *Replicator {
	return newReplicator(accounts, h, sw, opts, rings, ev, connTimeout)
}

// NewContainers returns the container-replicator.
func NewContainers(h *host.Host, sw *config.Swift, opts *config.Section, rings Rings, ev *event.Sink) *Replicator {
	return newReplicator(containers, h, sw, opts, rings, ev, connTimeout)
}

// NewForSharder returns the replicator whose sessions the container-sharder uses.
func NewForSharder(h *host.Host, sw *config.Swift, opts *config.Section, rings Rings, ev *event.Sink) *Replicator {
	return newReplicator(containers, h, sw, opts, rings, ev, sharderConnTimeout)
}

// Defaults of conn_timeout.
const (
	connTimeout        = 500 * time.Millisecond
	sharderConnTimeout = 5 * time.Second
)

// ClearOverrides makes passes cover all devices and partitions. Overrides are for single passes.
func (r *Replicator) ClearOverrides() { r.overrides = sweep.Overrides{} }

func newReplicator(k kind, h *host.Host, sw *config.Swift, opts *config.Section, rings Rings, ev *event.Sink, connTimeout time.Duration) *Replicator {
	r := &Replicator{options: readOptions(opts, k, h, connTimeout), kind: k, host: h, swift: sw, rings: rings, events: ev}
	r.broker = store.ReadDaemonConfig(h.FS, opts, r.concurrency)
	return r
}

// Run makes a pass every interval until ctx ends. The first pass starts after a random part of
// the interval, but missing voters are created at once.
func (r *Replicator) Run(ctx context.Context) error {
	r.ClearOverrides()
	r.syncCache = newSyncCache()
	pool := r.NewPool()
	defer pool.Close()
	if r.hasVoters() {
		panics.Run(r.host.Log, "a pass", func() { r.bootstrapVoters(ctx) })
		var watcher panics.WaitGroup
		defer watcher.Wait()
		watcher.Go(func() { r.watchTakeovers(ctx, pool) })
	}
	sweep.Every(ctx, r.interval, r.host.Log, r.events, func() error {
		err := r.runPass(ctx, pool)
		if err != nil && ctx.Err() == nil {
			r.host.Log.Error("ERROR trying to replicate", "error", err.Error())
		}
		return err
	})
	return nil
}

// Once makes one pass, which covers all writes acknowledged before the call.
func (r *Replicator) Once(ctx context.Context) error {
	if r.kind == containers {
		if err := host.Sleep(ctx, store.VisibilityDelay); err != nil {
			return err
		}
	}
	return r.runOnce(ctx)
}

// CreatedAt returns the creation time of the oldest replica whose rows the database in file
// has.
func (r *Replicator) CreatedAt(file string) (time.Time, error) {
	pool := r.NewPool()
	defer pool.Close()
	p := &pass{Replicator: r, pool: pool}
	const timeout = 2 * time.Second
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	info, err := p.open(file).ReplicationInfo(ctx)
	if err != nil {
		return time.Time{}, err
	}
	at, err := swift.ParseTimestamp(info.CreatedAt)
	return at.Time(), err
}

func (r *Replicator) runOnce(ctx context.Context) error {
	pool := r.NewPool()
	defer pool.Close()
	return r.runPass(ctx, pool)
}

func (r *Replicator) runPass(ctx context.Context, pool *store.Pool) error {
	p, err := r.newPass(pool)
	if err != nil {
		return err
	}
	defer p.client.Close()
	return p.run(ctx)
}

func (r *Replicator) newPass(pool *store.Pool) (*pass, error) {
	found, err := r.rings.Ring(r.kind.name)
	if err != nil {
		return nil, err
	}
	client := backend.New(r.host.NodeNet(), backend.Config{ConnTimeout: r.connTimeout, NodeTimeout: r.nodeTimeout})
	return &pass{Replicator: r, ring: found, pool: pool, client: client, tally: newTally(r.events, r.host.Clock.Now())}, nil
}

// newLimiter returns a limiter for databases_per_second. As in Swift, a pass catches up by at most
// five seconds after slow databases.
func (r *Replicator) newLimiter() *throttle.Limiter {
	return throttle.New(throttle.Config{PerSecond: r.perSecond, CatchUp: 5 * time.Second, FirstIsFree: true})
}
