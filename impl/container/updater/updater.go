// Package updater implements the container-updater. It scans the container databases on all
// devices, and reports containers that have changed since their last report to the account
// servers. It does not open a database that is unchanged since the last sweep found nothing to
// report in it.
//
// Unlike Swift's, it quarantines containers whose account does not exist only when run with --once.
// As a daemon it logs the account, because an account that is moving between nodes can briefly be
// on neither. If it is killed while it reports a container that is not deleted or is on a full
// device, and the counts then return to those of the previous report, the account can keep the
// wrong counts until the container changes again.
package updater

import (
	"context"
	"errors"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"path"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/assert"
	"apus/impl/client/backend"
	"apus/impl/config"
	"apus/impl/container"
	"apus/impl/db/broker"
	"apus/impl/db/store"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/ring"
	"apus/impl/storage/devices"
	"apus/impl/storage/sweep"
	"apus/impl/swift"
)

// Rings looks up rings by name. *ring.Store implements it.
type Rings interface {
	Ring(name string) (*ring.Ring, error)
}

// Updater is the container-updater daemon.
type Updater struct {
	host   *host.Host
	swift  *config.Swift
	rings  Rings
	events *event.Sink

	broker      store.Config
	devices     devices.Config
	timeouts    backend.Config
	interval    time.Duration
	concurrency int
	pause       time.Duration // between containers, per worker
	suppression time.Duration

	// Swept, if set before Run or Once, receives the duration of each sweep, which recon calls
	// container_updater_sweep.
	Swept func(elapsed time.Duration)

	mu struct {
		sync.Mutex
		// Accounts whose update failed are skipped for account_suppression_time.
		suppressed map[string]host.Stopwatch
		// upToDate holds the databases that had nothing to report in the last complete sweep,
		// and nextUpToDate those of the current one.
		upToDate, nextUpToDate map[broker.Version]bool
	}
}

// New reads the options devices, mount_check, interval, concurrency,
// containers_per_second, slowdown (its old form), account_suppression_time,
// conn_timeout and node_timeout.
func New(h *host.Host, sw *config.Swift, opts *config.Section, rings Rings, ev *event.Sink) (*Updater, error) {
	u := &Updater{
		host: h, swift: sw, rings: rings, events: ev,
		timeouts:    container.ReadTimeouts(opts),
		devices:     devices.ReadConfig(opts),
		pause:       sweep.ReadPause(opts, "containers_per_second", h.Log),
		interval:    opts.Seconds("interval", 5*time.Minute),
		concurrency: int(opts.Int("concurrency", 4, 1, 1024)),
		suppression: opts.Seconds("account_suppression_time", time.Minute),
	}
	u.broker = store.ReadDaemonConfig(h.FS, opts, u.concurrency)
	u.mu.suppressed, u.mu.nextUpToDate = map[string]host.Stopwatch{}, map[broker.Version]bool{}
	return u, nil
}

// Run sweeps every interval until ctx ends. The first sweep starts after a random part of the
// interval.
func (u *Updater) Run(ctx context.Context) error {
	pool := u.pool()
	defer pool.Close()
	sweep.Every(ctx, u.interval, u.host.Log, u.events, func() error {
		err := u.sweep(ctx, pool, u.concurrency, false)
		if err != nil && ctx.Err() == nil {
			u.host.Log.Error("Container update sweep failed", "error", err.Error())
		}
		return err
	})
	return nil
}

// Once sweeps once. It quarantines containers whose account exists on no server.
func (u *Updater) Once(ctx context.Context) error {
	pool := u.pool()
	defer pool.Close()
	return u.sweep(ctx, pool, 1, true)
}

func (u *Updater) pool() *store.Pool {
	return store.NewPool(u.host, u.swift.Hasher, u.broker, u.events)
}

// pass is one sweep over all local devices.
type pass struct {
	*Updater
	pool   *store.Pool
	client *backend.Client
	once   bool // the sweep was started by Once
	// Counts of reported, failed and unchanged containers.
	reported, failed, unchanged atomic.Int64
}

// count increments a counter of the sweep and the metric with the given name.
func (s *pass) count(c *atomic.Int64, name string) {
	c.Add(1)
	s.events.Tick("", name)
}

func (u *Updater) sweep(ctx context.Context, pool *store.Pool, workers int, once bool) error {
	if _, err := u.rings.Ring("account"); err != nil {
		return err
	}
	u.pruneSuppressed()
	s := &pass{Updater: u, pool: pool, client: backend.New(u.host.NodeNet(), u.timeouts), once: once}
	defer s.client.Close()
	partitions := make(chan string)
	var wg panics.WaitGroup
	for range workers {
		wg.Go(func() {
			for dir := range partitions {
				panics.Run(s.host.Log, "a pass", func() { s.partition(ctx, dir) }, "partition", dir)
			}
		})
	}
	watch := host.StartStopwatch()
	usable := u.usable()
	pool.Recover(ctx, usable) // include writes that crashed servers left in their logs
	for _, dir := range u.partitions(usable) {
		select {
		case partitions <- dir:
			continue
		case <-ctx.Done():
		}
		break
	}
	close(partitions)
	wg.Wait()
	if ctx.Err() == nil {
		u.rotateUpToDate()
	}
	elapsed := watch.Elapsed()
	u.events.EmitTiming(event.Timing{Name: "timing", Duration: elapsed})
	u.host.Log.Info("Container update sweep completed", "elapsed", elapsed.String(),
		"successes", s.reported.Load(), "failures", s.failed.Load(), "no_changes", s.unchanged.Load())
	if u.Swept != nil && ctx.Err() == nil {
		u.Swept(elapsed)
	}
	return ctx.Err()
}

// usable lists the devices that can be used.
func (u *Updater) usable() []string {
	names, err := u.devices.UsableOrWarn(u.host)
	if err != nil {
		u.host.Log.Error("cannot list devices", "error", err.Error())
	}
	return names
}

// partitions lists the partition directories of devices, shuffled so that one bad
// device does not always come first.
func (u *Updater) partitions(devices []string) []string {
	var out []string
	for _, device := range devices {
		root := path.Join(u.devices.Root, device, broker.ContainersDir)
		for _, p := range u.list(root) {
			out = append(out, path.Join(root, p))
		}
	}
	rand.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
	return out
}

// list returns the names in a directory, or nil if it cannot be read.
func (u *Updater) list(dir string) []string {
	entries, err := u.host.FS.ReadDir(dir)
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, host.ErrNotDir) {
			u.host.Log.Error("Cannot list directory", "dir", dir, "error", err.Error())
		}
		return nil
	}
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	return names
}

func (s *pass) partition(ctx context.Context, dir string) {
	for _, suffix := range s.list(dir) {
		for _, hash := range s.list(path.Join(dir, suffix)) {
			hashDir := path.Join(dir, suffix, hash)
			for _, name := range s.list(hashDir) {
				if !strings.HasSuffix(name, ".db") {
					continue
				}
				file := path.Join(hashDir, name)
				if ctx.Err() != nil {
					return
				} else if s.skipUnchanged(file) {
					break
				}
				if err := s.container(ctx, file); err != nil && ctx.Err() == nil {
					s.host.Log.Error("Container could not be processed", "file", file, "error", err.Error())
				}
				if host.Sleep(ctx, s.pause) != nil {
					return
				}
				break // any other files belong to the same container
			}
		}
	}
}

// skipUnchanged reports whether a database still has nothing to report. It is not opened, so no pause need follow.
func (s *pass) skipUnchanged(file string) bool {
	version, known, err := s.pool.ContainerFile(file).Version()
	if err != nil || !known || !s.isUpToDate(version) {
		return false
	}
	s.count(&s.unchanged, "no_changes")
	return true
}

// container reports one container to its account if it has changed.
func (s *pass) container(ctx context.Context, file string) error {
	c := s.pool.ContainerFile(file)
	var info *broker.ContainerInfo
	var version broker.Version
	known := false
	err := c.View(ctx, func(x *broker.ContainerTx) (err error) {
		if info, err = x.Info(); err != nil {
			return err
		}
		if version, known, err = x.Version(); err != nil {
			return err
		}
		// A shard's objects are counted in its root, whose updater reports them.
		root, err := x.IsRoot()
		if !root {
			info.ObjectCount, info.BytesUsed = 0, 0
		}
		return err
	})
	if swift.Is(err, swift.NotFound) {
		return nil
	}
	if swift.Is(err, swift.Unavailable) {
		s.host.Log.Info("Container is busy; skipping", "file", file, "error", err.Error())
		return nil
	}
	if err != nil {
		return err
	}
	// A container that was auto-created by its first row has no put timestamp until it gets a
	// PUT, and its counts are unreliable.
	if info.PutTimestamp.IsZero() || s.isSuppressed(info.Account) {
		return nil
	}
	// The row of a queue revives its deleted container. The account must learn that from the timestamps: a stale
	// replica of the account could restore the count 0, which would hide the container from the queue's daemon.
	if container.IsAutoCreated(info.Account) && info.ObjectCount > 0 && info.DeleteTimestamp.After(info.PutTimestamp) {
		info.PutTimestamp = swift.NewTimestamp(info.DeleteTimestamp.Ticks()+1, 0)
		if err := c.Update(ctx, func(x *broker.ContainerTx) error { return x.SetPutTimestamp(info.PutTimestamp) }); err != nil {
			return err
		}
	}
	if !info.Unreported() {
		s.count(&s.unchanged, "no_changes")
		if known {
			s.markUpToDate(version)
		}
		return nil
	}
	return s.updateAccount(ctx, c, info)
}

// updateAccount reports a changed container to its account and handles the result.
func (s *pass) updateAccount(ctx context.Context, c *store.Container, info *broker.ContainerInfo) error {
	// The count decides whether the account lists a deleted container. If only the counts make the report due, it
	// must stay due even if the updater is killed and the old ones return.
	if info.DeleteTimestamp.After(info.PutTimestamp) && !info.DeleteTimestamp.After(info.ReportedDelTimestamp) {
		if err := c.Update(ctx, clearReported); err != nil { // a full disk must not prevent the report
			s.host.Log.Error("Cannot mark the report as due; sending it anyway", "file", c.File(), "error", err.Error())
		}
	}
	statuses, err := s.report(ctx, info)
	if err != nil {
		return err
	}
	good, notFound := 0, 0
	for _, st := range statuses {
		if st/100 == 2 {
			good++
		}
		if st == http.StatusNotFound {
			notFound++
		}
	}
	switch {
	case good >= swift.Majority(len(statuses)):
		s.count(&s.reported, "successes")
		return c.Update(ctx, func(x *broker.ContainerTx) error {
			return x.Bookkeep(func() error { return x.SetReported(info) })
		})
	case notFound == len(statuses) && s.once:
		s.count(&s.failed, "failures")
		if err := c.Quarantine(ctx, errors.New("no account replicas exist")); !swift.Is(err, swift.Corrupt) {
			return err
		}
		return nil // Quarantine has moved the database and logged it
	case notFound == len(statuses): // the account may be moving between nodes
		s.host.Log.Warn("No account server has this container's account; run with --once to quarantine its containers",
			"account", info.Account, "container", info.Container)
	}
	s.count(&s.failed, "failures")
	s.suppress(info.Account)
	if notFound == len(statuses) || info.ReportedPutTimestamp.IsZero() {
		return nil
	}
	// A minority may have the new counts, so a report stays due even if the old ones return.
	return c.Update(ctx, clearReported)
}

// clearReported makes a report due, whatever the counts are.
func clearReported(x *broker.ContainerTx) error { return x.SetReported(&broker.ContainerInfo{}) }

// report sends the update to all of the account's servers. A status is 0 if there was no
// response.
func (s *pass) report(ctx context.Context, info *broker.ContainerInfo) ([]int, error) {
	if err := assert.Check(!info.PutTimestamp.IsZero(), "a container is not reported before it has had a PUT", info); err != nil {
		return nil, err
	}
	r, err := s.rings.Ring("account")
	if err != nil {
		return nil, err
	}
	part := r.Partition(s.swift.Hasher.Hash(swift.Path{Account: info.Account}))
	nodes := r.Primaries(part)
	h := container.Report(info, "container-updater")
	h.Set("X-Account-Override-Deleted", "yes")
	statuses := make([]int, len(nodes))
	var wg panics.WaitGroup
	for i, n := range nodes {
		wg.Go(func() {
			req := &backend.Request{
				Method: http.MethodPut, Addr: n.ReplicationAddr(), Header: h,
				Path: "/" + n.Device + "/" + strconv.FormatUint(uint64(part), 10) + "/" + info.Account + "/" + info.Container,
			}
			resp, err := s.client.Do(ctx, req)
			if err != nil {
				s.host.Log.Error("Account update failed, will be tried again later", "node", req.Addr, "path", req.Path, "error", err.Error())
				return
			}
			resp.Discard()
			statuses[i] = resp.Status
		})
	}
	wg.Wait()
	return statuses, nil
}

func (u *Updater) suppress(account string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.mu.suppressed[account] = host.StartStopwatch()
}

func (u *Updater) isSuppressed(account string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	w, ok := u.mu.suppressed[account]
	return ok && w.Elapsed() < u.suppression
}

// pruneSuppressed removes expired suppressions.
func (u *Updater) pruneSuppressed() {
	u.mu.Lock()
	defer u.mu.Unlock()
	for account, w := range u.mu.suppressed {
		if w.Elapsed() >= u.suppression {
			delete(u.mu.suppressed, account)
		}
	}
}

// isUpToDate reports whether a database is unchanged since it last had nothing to report.
func (u *Updater) isUpToDate(v broker.Version) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.mu.upToDate[v] {
		u.mu.nextUpToDate[v] = true
	}
	return u.mu.upToDate[v]
}

func (u *Updater) markUpToDate(v broker.Version) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.mu.nextUpToDate[v] = true
}

// rotateUpToDate ends a complete sweep. It drops the entries of databases that the sweep did
// not find.
func (u *Updater) rotateUpToDate() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.mu.upToDate, u.mu.nextUpToDate = u.mu.nextUpToDate, map[broker.Version]bool{}
}
