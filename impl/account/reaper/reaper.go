// Package reaper implements the account-reaper, which deletes the contents of deleted
// accounts. The account's database is removed later, when the account-replicator reclaims it.
//
// Each primary of an account reaps the containers that hash to it (see assignSlices). If a
// node has missed the deletion or is down, the first node that has the deletion takes over its
// share. An account that has since been recreated on other nodes is not reaped (see
// safeToReap).
//
// A container's objects are deleted first and then the container, all with one timestamp, so
// that the nodes agree afterwards and concurrent writes are seen in the next pass. A pass
// keeps no state of its own: whatever it could not delete is still in the listings.
//
// The objects of a sharded container are listed in the root and in each shard. The root
// accepts its deletion in a later pass, after the shards have reported that they are empty.
// The shards themselves are left to the container-sharder, which compacts those of a deleted root.
//
// # Differences from Swift
//
// If the account has a PUT that is newer than its deletion, reaping waits until every primary reports
// the deletion; delete the account again to have it reaped. The reaper also deletes objects in the
// wrong policy, which the reconciler cannot move into a deleted account. It keeps versions under S3
// object lock, with their bucket and parts, until the lock has ended by the clocks of all their
// primaries that respond. It searches the handoffs for a version of which the primaries know
// nothing. A bucket waits while no majority of its replicas responds, and parts wait until the
// bucket's versions container is deleted. If a listing of a container fails and none succeeds, the
// container is kept for a later pass, because it may have shards.
package reaper

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path"
	"strconv"
	"strings"
	"time"

	"apus/impl/client/backend"
	"apus/impl/config"
	"apus/impl/db/broker"
	"apus/impl/db/store"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/ring"
	"apus/impl/storage/devices"
	"apus/impl/storage/sweep"
	"apus/impl/swift"
)

// Rings looks up rings by name. *ring.Store implements it.
type Rings interface {
	Ring(name string) (*ring.Ring, error)
}

// Reaper is the account-reaper daemon.
type Reaper struct {
	host   *host.Host
	swift  *config.Swift
	rings  Rings
	events *event.Sink

	broker     store.Config
	devices    devices.Config
	machine    devices.Machine
	timeouts   backend.Config
	interval   time.Duration
	delay      time.Duration // wait after an account's deletion before reaping
	warnAfter  time.Duration // further time after which an unreaped account is logged
	concurrent int           // concurrent containers, and concurrent objects in each
}

const defaultPort = 6202

// New reads the options devices, mount_check, bind_ip, bind_port, interval, concurrency,
// conn_timeout, node_timeout, delay_reaping and reap_warn_after.
func New(h *host.Host, sw *config.Swift, opts *config.Section, rings Rings, ev *event.Sink) (*Reaper, error) {
	r := &Reaper{
		host: h, swift: sw, rings: rings, events: ev,
		broker: store.ReadDaemonConfig(h.FS, opts, 1), devices: devices.ReadConfig(opts), machine: devices.ReadMachine(opts, defaultPort),
		timeouts: backend.Config{
			ConnTimeout: opts.Seconds("conn_timeout", 500*time.Millisecond),
			NodeTimeout: opts.Seconds("node_timeout", 10*time.Second),
		},
		interval:  opts.Seconds("interval", time.Hour),
		delay:     opts.Seconds("delay_reaping", 0),
		warnAfter: opts.Seconds("reap_warn_after", 30*24*time.Hour),
	}
	r.concurrent = int(math.Sqrt(float64(opts.Int("concurrency", 25, 1, 1<<16))))
	return r, nil
}

// Run makes a pass every interval until ctx ends.
func (r *Reaper) Run(ctx context.Context) error {
	pool := r.pool()
	defer pool.Close()
	sweep.Every(ctx, r.interval, r.host.Log, r.events, func() error {
		err := r.pass(ctx, pool)
		if err != nil && ctx.Err() == nil {
			r.host.Log.Error("Exception in top-level account reaper loop", "error", err)
		}
		return err
	})
	return nil
}

// pass is one run over all local accounts.
type pass struct {
	*Reaper
	pool   *store.Pool
	client *backend.Client
	ring   *ring.Ring // the account ring
}

// Once makes a pass.
func (r *Reaper) Once(ctx context.Context) error {
	pool := r.pool()
	defer pool.Close()
	return r.pass(ctx, pool)
}

func (r *Reaper) pool() *store.Pool {
	return store.NewPool(r.host, r.swift.Hasher, r.broker, r.events)
}

func (r *Reaper) pass(ctx context.Context, pool *store.Pool) error {
	watch := host.StartStopwatch()
	accounts, err := r.rings.Ring("account")
	if err != nil {
		return err
	}
	local, err := r.machine.Served(r.host.Net, accounts)
	if err != nil {
		return err
	}
	p := &pass{Reaper: r, pool: pool, ring: accounts, client: backend.New(r.host.NodeNet(), r.timeouts)}
	defer p.client.Close()
	for _, dev := range local {
		if err := r.devices.Check(r.host, dev.Device); err != nil {
			r.events.Tick("", "errors")
			r.host.Log.Debug("Skipping: "+dev.Device, "error", err)
			continue
		}
		p.device(ctx, dev)
	}
	if ctx.Err() == nil {
		r.host.Log.Info(fmt.Sprintf("Devices pass completed: %.02fs", watch.Elapsed().Seconds()))
	}
	return nil
}

// device checks the accounts for which dev is a primary.
func (p *pass) device(ctx context.Context, dev *ring.Device) {
	root := path.Join(p.devices.Root, dev.Device, broker.AccountsDir)
	for _, name := range p.list(root) {
		part, err := strconv.ParseUint(name, 10, 32)
		if err != nil || part >= uint64(p.ring.Partitions()) {
			continue
		}
		nodes := p.ring.Primaries(uint32(part))
		own := -1
		for i, n := range nodes {
			if n.ID == dev.ID {
				own = i
			}
		}
		if own < 0 {
			continue
		}
		for _, suffix := range p.list(path.Join(root, name)) {
			for _, hash := range p.list(path.Join(root, name, suffix)) {
				if ctx.Err() != nil {
					return
				}
				p.checkAccount(ctx, path.Join(root, name, suffix, hash), placement{uint32(part), nodes, own})
			}
		}
	}
}

// placement is an account's partition and primaries.
type placement struct {
	part  uint32
	nodes []*ring.Device
	own   int // this node's index in nodes
}

// checkAccount opens the database in a directory and reaps the account if it is due.
func (p *pass) checkAccount(ctx context.Context, dir string, at placement) {
	for _, name := range p.list(dir) {
		if !strings.HasSuffix(name, ".db") {
			continue
		}
		db := p.pool.AccountFile(path.Join(dir, name))
		var info *broker.AccountInfo
		err := db.View(ctx, func(x *broker.AccountTx) (err error) {
			info, err = x.Info()
			return err
		})
		switch {
		case swift.Is(err, swift.NotFound) || ctx.Err() != nil:
		case err != nil:
			p.host.Log.Error("cannot read an account database", "file", path.Join(dir, name), "error", err)
		case info.StatusDeleted() && info.ContainerCount > 0 && p.age(info) > p.delay:
			p.reapAccount(ctx, db, info, at)
		}
		return // any other files belong to the same account
	}
}

// age returns the time since the account was deleted.
func (p *pass) age(info *broker.AccountInfo) time.Duration {
	return p.host.Clock.Now().Sub(info.DeleteTimestamp.Time())
}

// list returns the names in a directory, or nil if it cannot be read.
func (p *pass) list(dir string) []string {
	entries, err := p.host.FS.ReadDir(dir)
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, host.ErrNotDir) {
			p.host.Log.Error("Cannot list directory", "dir", dir, "error", err)
		}
		return nil
	}
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	return names
}
