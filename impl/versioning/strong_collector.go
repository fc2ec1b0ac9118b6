package versioning

import (
	"context"
	"hash/fnv"
	"net/http"
	"time"

	"apus/impl/client/info"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/lib/groupcommit"
	"apus/impl/lib/panics"
	"apus/impl/policy"
	"apus/impl/queue/rows"
	"apus/impl/swift"
	"apus/impl/swift/versioned"
	"apus/impl/versioning/decision"
	"apus/impl/versioning/record"
	"apus/impl/web"
)

// Collector cleans up after the writes to versioned keys and to buckets in strong policies.
// It is a pass of the object-expirer.
type Collector struct {
	filter  *Filter
	host    *host.Host
	buckets BucketApplier
	// interval is the time between passes, and the age at which an intent is due. Any age is safe, but a write that takes longer can get 503.
	interval           time.Duration
	process, processes int64
}

// BucketApplier returns the applier for the effects in the record of a bucket. Its sub-requests derive from req.
type BucketApplier func(req *web.Request, bucket swift.Path) record.Applier

// NewCollector returns a collector that works through an internal client. opts is the section of the object-expirer.
func NewCollector(h *host.Host, sw *config.Swift, proxy web.Handler, buckets BucketApplier, opts *config.Section) *Collector {
	const most = 1 << 24
	return &Collector{
		filter: New(proxy, sw, h.Clock, new(groupcommit.Batcher[record.Intent])), host: h, buckets: buckets,
		interval: max(opts.Seconds("versioning_interval", 5*time.Minute), time.Second),
		process:  opts.Int("process", 0, 0, most), processes: max(opts.Int("processes", 0, 0, most), 1),
	}
}

// Run makes passes until ctx ends.
func (c *Collector) Run(ctx context.Context) error {
	for host.Sleep(ctx, c.interval) == nil {
		panics.Run(c.host.Log, "a pass", func() { c.pass(ctx) })
	}
	return nil
}

// Once makes one pass. Failures are logged and left for the next.
func (c *Collector) Once(ctx context.Context) error {
	c.pass(ctx)
	return nil
}

// ownRequest returns a stand-in for a client's request, for a daemon that works on one key or bucket. The request is
// never sent; the daemon's sub-requests derive from it.
func (f *Filter) ownRequest(p swift.Path) *objectRequest {
	hidden, _ := versioned.Container(p.Container)
	return &objectRequest{Filter: f, req: web.NewRequest(http.MethodPost, "/v1"+p.String()), version: "v1", path: p, hidden: hidden}
}

// pass calls collect for every intent that is older than the interval, and removes it from its queue if that succeeds.
// If there are several object-expirer processes, a hash of the queue's name assigns each queue to one of them.
func (c *Collector) pass(ctx context.Context) {
	store := c.filter.ownRequest(swift.Path{Account: swift.RecordsAccount}).records()
	queues, err := store.Queues(ctx)
	c.warn(ctx, "cannot list the queues of writes to versioned keys", err)
	var g panics.Group
	for _, queue := range queues {
		h := fnv.New32a()
		if h.Write([]byte(queue)); int64(h.Sum32())%c.processes != c.process {
			continue
		}
		g.Go(func() error {
			return store.Drain(ctx, queue, c.host.Clock.Now().Add(-c.interval), func(i record.Intent) bool {
				err := c.collect(ctx, i)
				c.warn(ctx, "cannot clean up after a write to a versioned key; retrying in the next pass", err, "path", i.Path.String())
				return err == nil
			})
		})
	}
	c.warn(ctx, "cannot read or change a queue of writes to versioned keys", g.Wait())
}

// collect cleans up after the transaction that an intent has announced. It finishes the last write in the record, and
// deletes the transaction's staged version if that was never committed. If no other transaction has written the record
// since, collect deletes the record too.
func (c *Collector) collect(ctx context.Context, i record.Intent) error {
	o := c.filter.ownRequest(i.Path)
	s := o.inPolicy(nil, i.Policy)
	if !i.Path.IsObject() {
		s.txn = o.records().Transaction(i.Subject, c.buckets(o.req, i.Path))
	}
	s.txn.Resume(i)
	if err := s.txn.Begin(ctx); err != nil {
		return err
	}
	if committed, _ := s.txn.InHistory(); !committed && !i.Staged.IsZero() {
		if err := s.abandon(ctx, i.Staged); err != nil {
			return err
		}
	}
	if _, last := s.txn.InHistory(); last {
		return s.txn.Retire(ctx)
	}
	return nil
}

// abandon deletes a staged version unless it has been committed, which its row would show. The deletion is itself
// committed in the record, so that it cannot race with the commit of a slow upload.
func (s *strongRequest) abandon(ctx context.Context, id swift.Timestamp) error {
	s.txn.Reserve = reserveFor(decision.Abandon)
	_, err := record.Commit(ctx, s.txn, func() (any, []decision.Effect, error) {
		state := s.stateOf(ctx)
		if state.isListed(id) {
			return nil, nil, state.err
		}
		out := decision.Decide(state, decision.Op{Kind: decision.Abandon, Version: id}, s.mover.Clock.Now())
		return nil, out.Effects, state.err
	})
	return err
}

// Finisher returns a function that applies the effects of the last write to a key, if that is versioned and in a strong policy.
func Finisher(proxy web.Handler, policies *policy.Set, clock host.Clock) func(context.Context, swift.Path) error {
	sw := &config.Swift{Policies: policies, Limits: swift.DefaultLimits()} // effects have been checked against the limits
	f := New(proxy, sw, clock, new(groupcommit.Batcher[record.Intent]))
	return func(ctx context.Context, key swift.Path) error {
		if !policies.HasStrong() {
			return nil
		}
		o := f.ownRequest(key)
		switch versions := info.CurrentContainer(ctx, proxy, o.req, key.Account, o.hidden); {
		case versions.Status >= http.StatusInternalServerError:
			return &rows.StatusError{Method: http.MethodHead, Path: o.hidden, Status: versions.Status}
		case versions.OK() && policies.IsStrong(versions.PolicyIndex):
			return o.inPolicy(nil, versions.PolicyIndex).txn.Begin(ctx)
		}
		return nil
	}
}

// warn logs an error, unless the daemon is stopping.
func (c *Collector) warn(ctx context.Context, message string, err error, args ...any) {
	if err != nil && ctx.Err() == nil {
		c.host.Log.Warn(message, append(args, "error", err)...)
	}
}
