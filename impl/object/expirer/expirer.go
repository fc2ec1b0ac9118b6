// Package expirer implements the object-expirer, which deletes expired objects and performs
// asynchronous deletions.
//
// Proxies and object servers maintain a queue of scheduled deletions (see impl/queue/expiry):
// one container per day, with a row for each object. A pass pages through the containers that
// are due, and processes the rows round-robin by the objects' containers. With several
// processes, each takes the rows that hash to it.
//
// # When an object is deleted
//
// A row is only a hint: the object may have been overwritten, deleted or given a new
// expiration time without a queue update, and some nodes may have missed that change. Such a
// node would accept the tombstone, and replication could spread it
// everywhere. To prevent this, the expirer first queries the object's nodes (see decide).
// Their newest state must still expire at that time, and the time must have passed by the
// clocks of a majority of them, not just the local clock. The DELETE repeats the time in
// X-If-Delete-At, so servers that store a different one reject it. The tombstone is dated just
// after the state that they reported (see tombstone), so an upload in progress survives.
//
// A row is removed when its object has been deleted, or when a newer write supersedes it. If
// no node has the object, or the nodes have only a version older than the row, the row is kept
// in case unavailable nodes return, and is removed after reclaim_age.
//
// # Outages and lifecycle rules
//
// While a majority is down, expired objects stay on disk, hidden from clients. An overwrite that is
// in progress at the expiration time survives, if it began after the last PUT or POST and at most a
// seventh of reclaim_age (one day) earlier. Python Swift's expirer discards it. The expirer applies
// S3 lifecycle rules only while a majority of the machines that store one container confirm that
// its clock is at most five minutes ahead of theirs.
package expirer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/client/backend"
	"apus/impl/client/internalclient"
	"apus/impl/config"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/host/throttle"
	"apus/impl/lib/panics"
	"apus/impl/queue/expiry"
	"apus/impl/storage/sweep"
	"apus/impl/swift"
)

// Agent is the expirer's User-Agent.
const Agent = "Swift Object Expirer"

// Expirer is the object-expirer daemon.
type Expirer struct {
	host   *host.Host
	swift  *config.Swift
	rings  internalclient.Rings
	client *internalclient.Client
	events *event.Sink

	queue              expiry.Queue
	legacy             bool // whether this node processes the queue
	process, processes int64
	interval           time.Duration
	reportInterval     time.Duration // interval between progress log lines
	tasksPerSecond     float64       // 0 for no limit
	concurrency        int
	taskCacheSize      int // rows buffered for round-robin ordering
	reclaimAge         time.Duration
	delays             delays
	nodes              backend.Config

	lifecycleInterval time.Duration
	lifecycles        *internalclient.Client // nil if lifecycle rules are not applied
	checkClock        func(context.Context) error

	// Report, if set before the first pass, receives the stats of each pass.
	Report func(Stats)
}

// Stats holds the results of a pass.
type Stats struct {
	Elapsed time.Duration
	Objects int64 // rows processed
}

// New reads the options interval, report_interval, tasks_per_second, concurrency, processes,
// process, reclaim_age, s3_lifecycle_interval, round_robin_task_cache_size,
// delay_reaping_<account>[/<container>], dequeue_from_legacy (implied in a file named
// object-expirer.conf), and those of expiry.ReadQueue.
func New(h *host.Host, sw *config.Swift, opts *config.Section, rings internalclient.Rings, client *internalclient.Client, ev *event.Sink) (*Expirer, error) {
	const maxValue = 1 << 24
	x := &Expirer{
		host: h, swift: sw, rings: rings, client: client, events: ev,
		queue:          expiry.ReadQueue(opts),
		interval:       opts.Seconds("interval", 5*time.Minute),
		reportInterval: opts.Seconds("report_interval", 5*time.Minute),
		concurrency:    int(opts.Int("concurrency", 1, 1, 1024)),
		processes:      opts.Int("processes", 0, 0, maxValue),
		process:        opts.Int("process", 0, 0, maxValue),
		reclaimAge:     opts.Seconds("reclaim_age", 7*24*time.Hour),
		taskCacheSize:  int(opts.Int("round_robin_task_cache_size", 100_000, 0, maxValue)),
		delays:         readDelays(opts),

		lifecycleInterval: opts.Seconds("s3_lifecycle_interval", 0),
		nodes: backend.Config{
			ConnTimeout: opts.Seconds("conn_timeout", 500*time.Millisecond),
			NodeTimeout: opts.Seconds("node_timeout", 10*time.Second),
		},
	}
	x.tasksPerSecond = opts.Float("tasks_per_second", 50, 0, 1e6)
	x.legacy = opts.Bool("dequeue_from_legacy", false) || strings.Contains(opts.String("__file__", ""), "expirer")
	if x.processes > 0 && x.process >= x.processes {
		opts.Fail("process", "must be less than processes")
	}
	x.processes, x.checkClock = max(x.processes, 1), x.compareClocks
	return x, nil
}

// Dequeues reports whether this node is configured to do the expirer's work.
func (x *Expirer) Dequeues() bool { return x.legacy }

// Run makes a pass every interval until ctx ends. Lifecycle passes, which can be slow, run
// concurrently.
func (x *Expirer) Run(ctx context.Context) error {
	var wg panics.WaitGroup
	defer wg.Wait()
	if x.lifecycles != nil && x.legacy {
		wg.Go(func() {
			sweep.Every(ctx, x.lifecycleInterval, x.host.Log, nil, func() error { return x.tryLifecycle(ctx) })
		})
	}
	sweep.Every(ctx, x.interval, x.host.Log, x.events, func() error {
		err := x.processQueue(ctx)
		if err != nil && ctx.Err() == nil {
			x.host.Log.Error("Unhandled exception", "error", err)
		}
		return err
	})
	return nil
}

// pass is one walk through the queue.
type pass struct {
	*Expirer
	watch   host.Stopwatch
	rows    *internalclient.Rows
	prober  *prober
	objects atomic.Int64
	mu      struct {
		sync.Mutex
		lastReport time.Duration // when the pass last logged its progress
		overdue    event.Waiting
	}
}

// Once makes one pass over the queue and one over the lifecycle rules.
func (x *Expirer) Once(ctx context.Context) error {
	err := x.processQueue(ctx)
	if x.lifecycles == nil || !x.legacy || ctx.Err() != nil {
		return err
	}
	return errors.Join(err, x.tryLifecycle(ctx))
}

// processQueue makes a pass over the queue.
func (x *Expirer) processQueue(ctx context.Context) error {
	if !x.legacy {
		x.host.Log.Info("This node is not configured to dequeue tasks from the legacy queue.  This node will " +
			"not process any expiration tasks.  At least one node in your cluster must be configured with dequeue_from_legacy == true.")
		return nil
	}
	p := &pass{
		Expirer: x, watch: host.StartStopwatch(),
		rows: internalclient.NewRows(x.host.NodeNet(), x.swift.Hasher, x.rings, Agent), prober: newProber(x),
	}
	defer p.rows.Close()
	defer p.prober.close()
	err := p.walk(ctx)
	if ctx.Err() != nil {
		return nil
	}
	if err == nil {
		x.events.EmitWaiting(p.waiting())
	}
	s := Stats{Elapsed: p.watch.Elapsed(), Objects: p.objects.Load()}
	x.host.Log.Info(fmt.Sprintf("Pass completed in %ds; %d objects expired", int(s.Elapsed.Seconds()), s.Objects))
	if x.Report != nil {
		x.Report(s)
	}
	return err
}

// walk processes all rows that are due.
func (p *pass) walk(ctx context.Context) error {
	header, err := p.client.Send(ctx, internalclient.Request("HEAD", swift.Path{Account: p.queue.Account}), internalclient.OK(404))
	if err != nil {
		return err
	}
	containers, objects := header.Get("X-Account-Container-Count"), header.Get("X-Account-Object-Count")
	if containers == "" || containers == "0" {
		return nil
	}
	p.host.Log.Info(fmt.Sprintf("Pass beginning for task account %s; %s possible containers; %s possible objects",
		p.queue.Account, containers, objects))
	var g panics.Group
	defer func() { _ = g.Wait() }() // the functions return no errors
	g.SetLimit(p.concurrency)
	var failed error
	limiter := throttle.New(throttle.Config{PerSecond: p.tasksPerSecond, FirstIsFree: true})
	for t := range interleave(p.tasks(ctx, &failed), p.taskCacheSize) {
		if limiter.Wait(ctx, 1) != nil {
			break
		}
		g.Go(func() error {
			p.processTask(ctx, t)
			return nil
		})
	}
	return failed
}

// processTask processes one row.
func (p *pass) processTask(ctx context.Context, t task) {
	watch := host.StartStopwatch()
	err := p.remove(ctx, t)
	if ctx.Err() != nil {
		return
	}
	switch {
	case err == nil:
		p.objects.Add(1)
		p.events.Tick("", "objects")
	case errors.Is(err, errEarly), errors.Is(err, errChanged):
		p.events.Tick("", "tasks.delayed")
	default:
		p.events.Tick("", "errors")
		p.recordOverdue(t, err)
		reason := err.Error()
		if status := internalclient.Status(err); status != 0 {
			reason = fmt.Sprint(status)
		}
		p.host.Log.LogAttrs(ctx, slog.LevelError, fmt.Sprintf("Unexpected response while deleting object %s %s %s: %s",
			p.queue.Account, t.container, t.row, reason))
	}
	p.events.EmitTiming(event.Timing{Name: "timing", Duration: watch.Elapsed()})
	p.logProgress()
}

// recordOverdue counts a row that is due but remains in the queue. It ignores rows whose
// object the nodes do not have, which are expected to remain until reclaim_age.
func (p *pass) recordOverdue(t task, err error) {
	if status := internalclient.Status(err); errors.Is(err, errUnseen) || status == 404 || status == 412 {
		return
	}
	at := t.at.Ticks() / swift.TicksPerSecond
	p.mu.Lock()
	defer p.mu.Unlock()
	if left := &p.mu.overdue; left.Things == 0 || at < left.Oldest {
		left.Oldest = at
	}
	p.mu.overdue.Things++
}

// waiting returns the number and age of the overdue rows.
func (p *pass) waiting() event.Waiting {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.overdue.Queue = "expirations"
	return p.mu.overdue
}

// logProgress logs the progress of the pass every report_interval.
func (p *pass) logProgress() {
	now := p.watch.Elapsed()
	p.mu.Lock()
	defer p.mu.Unlock()
	if now-p.mu.lastReport >= p.reportInterval {
		p.mu.lastReport = now
		p.host.Log.Info(fmt.Sprintf("Pass so far %ds; %d objects expired", int(now.Seconds()), p.objects.Load()))
	}
}
