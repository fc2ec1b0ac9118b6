// Package syncer implements container-sync. If a container's owner has set X-Container-Sync-To
// and X-Container-Sync-Key, it sends the container's changes to another container, usually in
// another cluster.
//
// # Sync points
//
// Every primary of a container has a copy of its rows, numbered in its own order. Each keeps
// two sync points, so that the nodes share the work but still cover for one that fails. Rows
// after the first point are new: a node sends those that hash to it, and advances the first
// point to the end. Rows between the second point and the first were seen in an earlier pass:
// a node sends all of them, most of which the remote already has, and advances the second
// point, but not past a row that could not be sent. After a crash, a node repeats the work
// since the points were last saved.
//
// # Objects
//
// A row is a hint that an object has changed. A deletion is sent with its own timestamp. For
// an object, the remote is queried first. If it has an older version or none, the newest local
// copy is sent with its original timestamp. The later write thus wins on both sides, and two
// containers can be synced to each other. Manifests and symlinks are sent as they are, without
// being resolved.
//
// # Sharded containers
//
// Each replica of a shard sends its own rows and has its own sync points. The root's pass stores
// X-Container-Sync-To in its shards, which puts them on their devices' lists and resets their sync
// points when the destination changes. The key and all other settings are read from the root in each
// pass. Without a key of its own, a shard is ignored by Swift's container-sync.
//
// A row that the sharder moves is a new row at its destination, and is sent from there whether or
// not it was sent before. So nothing is lost with the sync points of a retiring file.
//
// # Destinations
//
// The destination is user input, so it is validated again before anything is sent. It must be
// a cluster in a realm that the operator has configured, or a host in allowed_sync_hosts.
// Redirects are not followed.
//
// # Differences from Swift
//
// The daemon streams objects, follows no redirects, and sends only to allowed_sync_hosts and the
// clusters of its realms. It also syncs sharded containers: each shard sends its own rows, with the
// root's settings. Rows that the sharder has moved are checked against the destination again, with
// one request per row and replica, which delays newer changes. To send everything again to the same
// destination, remove X-Container-Sync-To for two passes. Half of container_time is reserved for
// new rows, so rows that keep failing do not block them. A source replica stops as soon as a
// majority of the replicas has another destination, no key or no container. Once it has been
// synced, it keeps the row of a deleted object for up to 90 days beyond reclaim_age, until it has
// sent that row and all earlier ones. So do its shards. In a realm's destination with
// X-Versions-Location, a deletion archives the object and restores no version. If a row names a
// POST that a majority of the object's primaries lacks, the object is sent without it, and without
// an expiry time unless an earlier POST has set that. The row counts as failed until the POST
// appears or the object is written again, and a destination that refuses HEAD gets the object in
// every pass. Each pass retries the oldest row that has failed, and then continues where the last
// pass ran out of time; once mode does not remember that place. If a request for an old row
// overruns, the pass of that container takes correspondingly longer. An object that a POST has
// changed is sent only while a majority of its primaries (both of two) responds, because a stale
// replica could otherwise undo a deletion at the destination.
package syncer

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"sync"
	"time"

	"apus/impl/client/internalclient"
	"apus/impl/config"
	"apus/impl/config/realms"
	"apus/impl/container/syncstore"
	"apus/impl/db/store"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/storage/devices"
	"apus/impl/storage/sweep"
	"apus/impl/swift"
)

// Agent is container-sync's User-Agent.
const Agent = "Swift Container Sync"

// defaultPort is the default port of container servers.
const defaultPort = 6201

// Syncer is the container-sync daemon.
type Syncer struct {
	host   *host.Host
	swift  *config.Swift
	rings  internalclient.Rings
	client *internalclient.Client
	events *event.Sink

	broker  store.Config
	devices devices.Config
	machine devices.Machine
	port    int
	store   *syncstore.Store
	realms  *realms.File
	hosts   []string

	interval    time.Duration
	budget      time.Duration // time per container and pass
	concurrency int           // rows in flight per container
	connTimeout time.Duration
	proxies     []*url.URL

	// resent holds, by database ID, the row at which the last pass ran out of time for resending. A row that
	// keeps failing holds back the sync point, so the rows far behind it would otherwise never be resent.
	resent map[string]resendCycle

	mu struct {
		sync.Mutex
		total  counts
		since  time.Time // wall-clock start of the reporting period, for the log
		report host.Stopwatch
	}
}

// counts holds the totals that are logged every hour.
type counts struct{ syncs, deletes, puts, skips, failures int }

// New reads the options devices, mount_check, interval, container_time, sync_row_concurrency,
// conn_timeout, allowed_sync_hosts, sync_proxy, swift_dir, bind_ip, bind_port and ring_ip.
func New(h *host.Host, sw *config.Swift, opts *config.Section, rings internalclient.Rings, client *internalclient.Client, ev *event.Sink) (*Syncer, error) {
	s := &Syncer{
		host: h, swift: sw, rings: rings, client: client, events: ev, resent: map[string]resendCycle{},
		broker: store.ReadDaemonConfig(h.FS, opts, 1), devices: devices.ReadConfig(opts),
		machine:     devices.ReadMachine(opts, 0),
		port:        int(opts.Int("bind_port", defaultPort, 0, 65535)),
		realms:      realms.New(h, opts.SwiftDir()),
		hosts:       opts.List("allowed_sync_hosts", "127.0.0.1"),
		interval:    opts.Seconds("interval", 5*time.Minute),
		budget:      opts.Seconds("container_time", time.Minute),
		concurrency: int(opts.Int("sync_row_concurrency", 8, 1, 1024)),
		connTimeout: opts.Seconds("conn_timeout", 5*time.Second),
	}
	s.store = syncstore.New(h.FS, s.devices.Root)
	for _, text := range opts.List("sync_proxy") {
		u, err := url.Parse(text)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
			opts.Fail("sync_proxy", "must be URLs such as http://10.1.1.1:8888, separated by commas")
			continue
		}
		s.proxies = append(s.proxies, u)
	}
	s.mu.since, s.mu.report = h.Clock.Now(), host.StartStopwatch()
	return s, nil
}

// Run makes a pass every interval until ctx ends.
func (s *Syncer) Run(ctx context.Context) error {
	pool := s.pool()
	defer pool.Close()
	sweep.Every(ctx, s.interval, s.host.Log, s.events, func() error { return s.pass(ctx, pool) })
	return nil
}

// Once makes one pass, which covers all earlier writes.
func (s *Syncer) Once(ctx context.Context) error {
	s.host.Log.Info(`Begin container sync "once" mode`)
	watch, pool := host.StartStopwatch(), s.pool()
	defer pool.Close()
	if host.Sleep(ctx, store.VisibilityDelay) == nil {
		_ = s.pass(ctx, pool) // pass has logged the error
	}
	s.logTotals(true)
	s.host.Log.Info(fmt.Sprintf(`Container sync "once" mode completed: %.2fs`, watch.Elapsed().Seconds()))
	return nil
}

func (s *Syncer) pool() *store.Pool {
	return store.NewPool(s.host, s.swift.Hasher, s.broker, s.events)
}

// pass syncs the containers that are listed on the devices of this node.
func (s *Syncer) pass(ctx context.Context, pool *store.Pool) error {
	usable, err := s.devices.UsableOrWarn(s.host)
	if err != nil {
		s.host.Log.Error("cannot list devices", "error", err.Error())
		return err
	}
	remote := newRemote(s.host.Net, s.connTimeout, s.proxies)
	defer remote.close()
	pool.Recover(ctx, usable) // include writes that crashed servers left in their logs
	for _, device := range usable {
		unreadable := func(err error) {
			s.host.Log.Error("cannot read the list of synced containers", "device", device, "error", err.Error())
		}
		for file := range s.store.Databases(device, unreadable) {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if err := s.container(ctx, pool.ContainerFile(file), device, remote); err != nil && ctx.Err() == nil {
				s.failed()
				s.host.Log.Error("ERROR Syncing", "db_file", file, "error", err.Error())
			}
			s.logTotals(false)
		}
	}
	return nil
}

// add increments a logged total and the metric with the given name.
func (s *Syncer) add(name string, count func(*counts)) {
	s.events.Tick("", name)
	s.mu.Lock()
	defer s.mu.Unlock()
	count(&s.mu.total)
}

func (s *Syncer) failed()  { s.add("failures", func(c *counts) { c.failures++ }) }
func (s *Syncer) skipped() { s.add("skips", func(c *counts) { c.skips++ }) }

// logTotals logs the totals every hour, or immediately if force is set.
func (s *Syncer) logTotals(force bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !force && s.mu.report.Elapsed() < time.Hour {
		return
	}
	c := s.mu.total
	s.host.Log.Info(fmt.Sprintf("Since %s: %d synced [%d deletes, %d puts], %d skipped, %d failed",
		s.mu.since.UTC().Format(time.ANSIC), c.syncs, c.deletes, c.puts, c.skips, c.failures))
	s.mu.total, s.mu.since, s.mu.report = counts{}, s.host.Clock.Now(), host.StartStopwatch()
}

// position returns this node's index among the primaries of a container stored on device, and
// the number of primaries. The index is -1 for a handoff copy.
func (s *Syncer) position(container swift.Path, device string) (ordinal, nodes int, err error) {
	r, err := s.rings.Ring("container")
	if err != nil {
		return -1, 0, err
	}
	all := r.Primaries(r.Partition(s.swift.Hasher.Hash(container)))
	for i, d := range all {
		if d.Device != device || s.port != d.Port && s.port != d.ReplicationPort {
			continue
		}
		isLocal, lookupErr := s.machine.Has(s.host.Net, d)
		if isLocal {
			return i, len(all), nil
		}
		err = errors.Join(err, lookupErr) // another node's name may not resolve
	}
	return -1, len(all), err
}
