// Package collector deletes the parts of S3 multipart uploads that no object refers to. It is a
// pass of the object-expirer, and the only code that deletes parts.
//
// Requests queue a hint when parts may have become garbage: Complete, Abort, and the overwrite or
// deletion of a multipart object. The collector checks a hinted upload twice, a grace period
// apart, with majority reads. It deletes the unreferenced parts only if both checks find the upload
// closed and the same parts referenced. A slow sweep over all records queues the hints that a
// crash, a Python node or a bulk delete has left out. Uploads without a record are never touched:
// [Audit] reports their parts.
//
// A proxy calls [CollectNow], which checks once, where clients expect the space back at once
// (AbortMultipartUpload, DeleteBucket) and in clusters whose only object-expirer is Python's.
//
// # Parts that are kept, or deleted too early
//
//   - If no collector has run for two hours, DeleteObject and lifecycle rules delete the parts
//     themselves, except in a strong policy. Parts of overwritten objects then stay.
//   - Uploads made by Python proxies or earlier apus releases have no record. Their parts are freed
//     by DeleteObject, abort, lifecycle rules and DeleteBucket, but not by an overwrite.
//   - If a manifest is copied to another name through an apus proxy (by a client, container sync or
//     X-Versions-Location), its parts are never collected.
//   - If bucket+segments has X-Container-Sync-To, the parts of an upload whose completion has or
//     may have taken effect outlast its object. Container sync would forward their deletion, and
//     the destination may still use them, for example in a noncurrent version. They stay, even if
//     syncing ends, until apus s3-parts --remove --synced frees them on both sides. That command
//     does not check the destination. Nor does DeleteObject at a Python proxy. Without --synced,
//     the command keeps the parts in every container that has a sync key, because their manifest
//     may still be on its way from another cluster.
//   - If its internal client cannot decrypt, the collector keeps all parts of an encrypted object,
//     including those that the completion left out, until the object is gone.
//   - If deleting the null version makes an older version current, the parts of the null version
//     can stay for reclaim_age.
//   - A part whose upload has failed stays if its container update is still in async_pending a
//     grace period after the multipart upload has ended.
//   - If a manifest is missing without a tombstone, the collector and apus s3-parts look for it in
//     every storage policy, since it may await the container-reconciler. Its parts are kept if it
//     is found, if a policy cannot be read, or while one of its primaries in any policy is down.
//     They do not find a misplaced version whose upload a Python proxy has completed.
//   - The collector does not see manifests copied through a Python proxy, nor dynamic large objects
//     or symlinks that refer to parts, and deletes such parts with their original object. With
//     s3_parts_interval = 0, such parts survive an overwrite of the original, but not DeleteObject
//     or a lifecycle rule in an eventually consistent policy.
package collector

import (
	"context"
	"hash/fnv"
	"net/http"
	"strings"
	"sync"
	"time"

	"apus/impl/client/internalclient"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/multipart"
	"apus/impl/policy"
	"apus/impl/storage/sweep"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/web"
)

// Config holds the options of the section [object-expirer].
type Config struct {
	Interval      time.Duration // between passes over the hints; 0 disables the collector
	SweepInterval time.Duration // between passes over all records
	Grace         time.Duration
	// ReclaimAge is how long tombstones last.
	ReclaimAge time.Duration
	// MinFreePercent waives the grace period while the file system of Devices has less free
	// space. It is meant for a cluster in memory, which has no replication to wait for.
	MinFreePercent uint64
	Devices        string
	// Process and Processes divide the uploads among several collectors.
	Process, Processes int64
	// InUse, if not nil, reports whether a request is reading the object of an upload, whose parts then
	// outlast the grace period. Only a cluster in one process can know that.
	InUse func(uploadID string) bool
}

// ReadConfig reads the options.
func ReadConfig(opts *config.Section) Config {
	const most = 1 << 24
	return Config{
		Interval:       opts.Seconds("s3_parts_interval", 5*time.Minute),
		SweepInterval:  max(opts.Seconds("s3_parts_sweep_interval", 24*time.Hour), time.Second),
		Grace:          opts.Seconds("s3_parts_grace", time.Hour),
		ReclaimAge:     opts.Seconds("reclaim_age", swiftReclaimAge),
		MinFreePercent: uint64(opts.Int("s3_parts_min_free_percent", 0, 0, 100)),
		Devices:        opts.String("devices", "/srv/node"),
		Process:        opts.Int("process", 0, 0, most),
		Processes:      opts.Int("processes", 0, 0, most),
	}
}

// Collector is the daemon that deletes unreferenced parts.
type Collector struct {
	host  *host.Host
	store *multipart.Store
	cfg   Config
}

// New returns a collector.
func New(h *host.Host, store *multipart.Store, cfg Config) *Collector {
	return &Collector{host: h, store: store, cfg: cfg}
}

// NewStore returns a store that works through an internal client.
func NewStore(client *internalclient.Client, clock host.Clock, policies *policy.Set) *multipart.Store {
	proxy := web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
		resp, err := client.Do(ctx, req, func(int) bool { return true }) // the next pass retries
		if err != nil {
			return web.FromError(err)
		}
		return resp
	})
	return &multipart.Store{Proxy: proxy, NewRequest: internalclient.Request, Clock: clock, Policies: policies}
}

// Run makes passes until ctx ends.
func (c *Collector) Run(ctx context.Context) error {
	var loops sync.WaitGroup
	loops.Go(func() {
		sweep.Every(ctx, c.cfg.SweepInterval, c.host.Log, nil, func() error {
			c.sweep(ctx)
			return nil
		})
	})
	loops.Go(func() {
		for c.wait(ctx) == nil {
			panics.Run(c.host.Log, "a pass", func() { c.collect(ctx) })
		}
	})
	loops.Wait()
	return nil
}

// Once makes one sweep and one pass over the hints. Failures are logged and left for the next pass.
func (c *Collector) Once(ctx context.Context) error {
	c.sweep(ctx)
	c.collect(ctx)
	return nil
}

// spacePoll is how often the free space is read if MinFreePercent is set.
const spacePoll = 20 * time.Millisecond

// wait returns after the interval, or as soon as space is low and has changed.
func (c *Collector) wait(ctx context.Context) error {
	if c.cfg.MinFreePercent == 0 {
		return host.Sleep(ctx, c.cfg.Interval)
	}
	before, _ := c.space()
	for watch := host.StartStopwatch(); watch.Elapsed() < c.cfg.Interval; {
		if err := host.Sleep(ctx, spacePoll); err != nil {
			return err
		}
		if free, low := c.space(); low && (free != before || watch.Elapsed() >= 10*spacePoll) {
			break
		}
	}
	return nil
}

// space returns the free space in the file system of Devices, and whether it is below MinFreePercent.
func (c *Collector) space() (free uint64, low bool) {
	if c.cfg.MinFreePercent == 0 {
		return 0, false
	}
	st, err := c.host.FS.StatFS(c.cfg.Devices)
	return st.Avail, err == nil && st.Avail < st.Total/100*c.cfg.MinFreePercent
}

// grace returns the time that must pass between the two checks of an upload. It is zero while space is low.
func (c *Collector) grace() time.Duration {
	if _, low := c.space(); low {
		return 0
	}
	return c.cfg.Grace
}

// owns reports whether an upload is assigned to this process. All uploads to one key belong to
// one process.
func (c *Collector) owns(name string) bool {
	key, _, _ := strings.Cut(name, "/")
	h := fnv.New32a()
	h.Write([]byte(key))
	return int64(h.Sum32())%max(c.cfg.Processes, 1) == c.cfg.Process
}

// collect makes a pass over the hints, and examines the uploads of this process that are due for their first or second
// check. It also keeps up the heartbeat, from which proxies learn that a collector is running.
func (c *Collector) collect(ctx context.Context) {
	if exists, err := c.store.Heartbeat(ctx); !exists || err != nil {
		c.warn(ctx, "cannot read the queue of multipart uploads", err)
		return
	}
	finder := &multipart.Finder{Store: c.store}
	var total Freed
	defer func() {
		if total.Parts > 0 {
			c.host.Log.Info("deleted unreferenced parts of multipart uploads", "parts", total.Parts, "bytes", total.Bytes)
		}
	}()
	beat := c.host.Clock.Now()
	for row, err := range c.store.List(ctx, multipart.HintContainer(), "") {
		if err != nil || ctx.Err() != nil {
			c.warn(ctx, "cannot list the queue of multipart uploads", err)
			return
		}
		if now := c.host.Clock.Now(); now.Sub(beat) > multipart.HeartbeatInterval { // proxies would otherwise delete parts without a grace period
			_, err := c.store.Heartbeat(ctx)
			c.warn(ctx, "cannot record that the collector is running", err)
			beat = now
		}
		if h := multipart.ParseHint(row.Name, row.ContentType); !c.owns(h.Name) || !h.Checked.IsZero() && !c.due(h) {
			continue
		}
		freed, err := c.examine(ctx, finder, row.Name)
		total.Parts, total.Bytes = total.Parts+freed.Parts, total.Bytes+freed.Bytes
		c.warn(ctx, "cannot check a multipart upload; retrying in the next pass", err)
	}
}

// due reports whether the grace period has passed since the hint's first check.
func (c *Collector) due(h *multipart.Hint) bool {
	return !c.host.Clock.Now().Before(h.Checked.Add(c.grace()))
}

// examine checks the upload that a hint names. The first check saves a digest of its findings in the hint. If a second
// check finds the same after the grace period, examine deletes the unreferenced parts and the hint. If it finds something
// else, the grace period starts again. A hint that names a container is passed to endUploads instead.
func (c *Collector) examine(ctx context.Context, finder *multipart.Finder, name string) (Freed, error) {
	hint, err := c.store.ReadHint(ctx, name)
	if hint == nil {
		return Freed{}, err
	} else if container, ok := hint.Container(); ok {
		freed, err := c.endUploads(ctx, finder, container)
		if err == nil {
			err = c.store.DropHint(ctx, hint)
		}
		return freed, err
	}
	for range 2 { // both checks, if there is no grace period
		record, err := c.store.LoadNamed(ctx, name)
		switch {
		case err != nil || record.Held(c.host.Clock.Now()):
			return Freed{}, err
		case !record.Stored():
			return Freed{}, c.store.DropHint(ctx, hint)
		}
		found, err := check(ctx, finder, record, func(t time.Time) bool { return c.host.ConfirmsAge(t, c.cfg.ReclaimAge) })
		if err == nil {
			err = found.policyErr
		}
		if err != nil {
			return Freed{}, err
		}
		if seen := found.digest(); hint.Seen != seen {
			hint.Checked, hint.Seen = c.host.Clock.Now(), seen
			if err := c.store.SaveHint(ctx, hint); err != nil || !c.due(hint) {
				return Freed{}, err
			}
			continue
		}
		if !c.due(hint) {
			break
		}
		if !found.closed && found.record.State == multipart.Completed { // if its manifest reappears, sweeps skip it and its unused parts
			hint.Checked = c.host.Clock.Now()
			return Freed{}, c.store.SaveHint(ctx, hint)
		}
		if c.cfg.InUse != nil && c.cfg.InUse(record.ID) {
			break
		}
		freed, err := found.remove(ctx, c.store)
		if err == nil {
			err = found.cleanUp(ctx, c.store)
		}
		if err == nil {
			err = c.store.DropHint(ctx, hint)
		}
		return freed, err
	}
	return Freed{}, nil
}

// endUploads handles the parts container of a bucket that was deleted. It deletes the parts of the uploads that began
// before the deletion, and leaves those of a new bucket with the same name. If a request still holds an upload's lease,
// it queues a hint for that upload instead.
func (c *Collector) endUploads(ctx context.Context, finder *multipart.Finder, container swift.Path) (total Freed, err error) {
	name, _ := objectlock.BucketOf(container.Container)
	bucket, _, err := c.store.Head(ctx, swift.Path{Account: container.Account, Container: name})
	if err != nil {
		return total, err
	}
	var last multipart.Upload
	for row, err := range c.store.List(ctx, container, "") {
		if err != nil {
			return total, err
		}
		u, _, ok := multipart.Parse(swift.Path{Account: container.Account, Container: container.Container, Object: row.Name})
		if !ok || u == last {
			continue
		}
		last = u
		record, err := c.store.Load(ctx, u) // the row may be encrypted
		var freed Freed
		switch {
		case err != nil, !record.Generation.EndedIn(bucket):
		case record.Held(c.host.Clock.Now()):
			_, err = c.store.EnsureHint(ctx, u)
		default:
			freed, err = CollectNow(ctx, finder, record)
		}
		if total.Parts, total.Bytes = total.Parts+freed.Parts, total.Bytes+freed.Bytes; err != nil {
			return total, err
		}
	}
	return total, nil
}

// sweep reads the records of all uploads of this process, and queues the hints that requests have failed to queue; see
// sweepOne.
func (c *Collector) sweep(ctx context.Context) {
	// Records can exist without the queue, if no request has succeeded in queuing a hint yet.
	if h, exists, err := c.store.Head(ctx, swift.Path{Account: multipart.Account}); !exists || h.Get("X-Account-Container-Count") == "0" {
		c.warn(ctx, "cannot read the account of multipart uploads", err)
		return
	}
	for _, shard := range []byte(multipart.Shards) {
		for row, err := range c.store.List(ctx, multipart.RecordContainer(shard), "") {
			if err != nil || ctx.Err() != nil {
				c.warn(ctx, "cannot list the records of multipart uploads", err)
				break
			}
			if c.owns(row.Name) {
				c.warn(ctx, "cannot check a multipart upload; retrying in the next sweep", c.sweepOne(ctx, row.Name))
			}
		}
	}
}

// sweepOne queues a hint for an upload, unless its parts are evidently in use: it is completed and its object exists, or
// it is open and both its marker and its bucket exist.
func (c *Collector) sweepOne(ctx context.Context, name string) error {
	r, err := c.store.LoadNamed(ctx, name)
	if err != nil || !r.Stored() {
		return err
	}
	live := false
	switch {
	case r.State == multipart.Completed:
		live, err = c.store.Live(ctx, r)
	case r.State == multipart.Open && !r.InDoubt:
		if _, live, err = c.store.Head(ctx, r.Marker()); live {
			var bucket http.Header
			bucket, live, err = c.store.Head(ctx, r.Object().Parent())
			live = live && !r.Generation.EndedIn(bucket)
		}
	}
	if !live && err == nil {
		_, err = c.store.EnsureHint(ctx, r.Upload)
	}
	return err
}

// warn logs an error, unless the daemon is stopping.
func (c *Collector) warn(ctx context.Context, message string, err error) {
	if err != nil && ctx.Err() == nil {
		c.host.Log.Warn(message, "error", err)
	}
}
