package general

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"apus/sim/driver"
	"apus/sim/engine"
	"apus/sim/message"
	"apus/sim/reference"
	"apus/sim/trace"
)

// bucket is a bucket with its script and its checker.
type bucket struct {
	*driver.Bucket
	run       *run
	generator *generator
	checker   *reference.Checker // nil once the model can say no more
	traps     map[int]*message.Trap
	history   []string
	numbers   map[*reference.Record]int // in the timeline
}

// addBucket adds a bucket whose features and script come from the named random stream.
func (r *run) addBucket(stream string) *bucket {
	rng, cfg, features := r.world.Stream(stream), r.model, r.features
	policy := r.policies[rng.IntN(len(r.policies))]
	cfg.Coded = policy.EC != nil
	if features == nil {
		features = drawFeatures(rng)
	}
	b := &bucket{
		Bucket: r.endpoint.Bucket(fmt.Sprint("bucket", len(r.buckets)+1), policy.Name), run: r,
		generator: newGenerator(rng, cfg, features), checker: reference.NewChecker(cfg),
		traps: map[int]*message.Trap{}, numbers: map[*reference.Record]int{},
	}
	b.generator.queue = b.generator.setUp()
	b.note("storage policy %s, immutable_parts = %t", policy.Name, cfg.ImmutableParts)
	r.buckets = append(r.buckets, b)
	return b
}

func (b *bucket) note(format string, args ...any) {
	b.run.mu.Lock()
	defer b.run.mu.Unlock()
	b.history = append(b.history, fmt.Sprintf("%10.3fs  ", b.run.world.Now().Seconds())+fmt.Sprintf(format, args...))
}

// enabled returns the steps of a round that shrinking has left, with the faults that it has left.
func (b *bucket) enabled(rd round) (steps round) {
	for i, s := range rd {
		name := fmt.Sprintf("proxy%d, request %d: %v", s.proxy+1, s.Step, s.Op)
		if i > 0 {
			name += fmt.Sprintf(", overlapping request %d", rd[0].Step)
		}
		on := b.run.world.Part(name + " in " + b.Name)
		if fault := s.describeFault(); fault != "" && !b.run.world.Part(fmt.Sprintf("fault, request %d: %s in %s", s.Step, fault, b.Name)) {
			s.fault, s.client = nil, ""
		}
		if on {
			steps = append(steps, s)
		}
	}
	return steps
}

func (s step) describeFault() string {
	if s.fault == nil {
		return string(s.client)
	}
	return strings.TrimSuffix(s.fault.String()+", and "+string(s.client), ", and ")
}

// resolve replaces references to earlier steps by IDs. It reports false if no response has named one.
func (b *bucket) resolve(op *reference.Op) bool {
	op.Batch = slices.Clone(op.Batch)
	for i := range op.Batch {
		if !b.resolve(&op.Batch[i]) {
			return false
		}
	}
	if op.Version != 0 {
		key := op.Key
		if op.Source != "" {
			key = op.Source
		}
		if op.VersionID, _ = b.checker.IDOf(key, op.Version); op.VersionID == "" {
			return false
		}
	}
	return op.Upload == 0 || b.UploadID(op.Upload) != ""
}

// Pauses after a round, in which its last sub-requests end.
const (
	settleTime = time.Second
	// abandonedTime is for requests that the proxy may continue after their client has gone.
	abandonedTime = 2 * time.Minute
)

// play sends the steps of a round and checks their responses.
func (b *bucket) play(ctx context.Context, rd round) {
	if b.checker == nil || b.run.failed() {
		return
	}
	var exchanges []*exchange
	for _, s := range rd {
		if b.resolve(&s.Op) {
			b.traps[s.Step] = b.run.injector.Set(b.tag(s.Op), s.fault)
			exchanges = append(exchanges, &exchange{bucket: b, step: s, trap: b.traps[s.Step], held: make(chan struct{}), resume: make(chan struct{})})
		}
	}
	if len(exchanges) == 0 {
		return
	}
	begun := b.run.world.Now()
	overlap(ctx, exchanges[0], exchanges[1:])
	pause := settleTime
	var records []*reference.Record
	for _, e := range exchanges {
		if records = append(records, e.records...); e.trap.Target() != "" || e.client != "" {
			pause = max(pause, 2*message.MaxHold)
		}
		if e.records[0].Result.Status == 0 || e.records[0].End.Sub(e.records[0].Start) > 10*time.Second {
			pause = abandonedTime
		}
	}
	time.Sleep(pause)
	health := b.run.outages.health(begun)
	for _, e := range exchanges {
		e.classify(health, begun)
	}
	b.check(records...)
}

func (b *bucket) tag(op reference.Op) string { return fmt.Sprintf("%s_%d", b.Name, op.Step) }

// check passes a round to the checker, and reports its verdict.
func (b *bucket) check(records ...*reference.Record) {
	err := b.checker.Check(records...)
	b.run.mu.Lock()
	b.run.report.Checks += int64(len(records))
	history := slices.Clone(b.history)
	b.run.mu.Unlock()
	var undefined reference.Undefined
	var v *reference.Violation
	switch {
	case errors.As(err, &undefined):
		b.run.world.Mark("not checked further: " + err.Error())
	case errors.As(err, &v):
		detail := append(history, "", "before the last round, the bucket could be:")
		for _, state := range v.States {
			detail = append(detail, "  "+state.String())
		}
		b.run.addViolation(engine.Violation{
			Check: "model/" + v.Kind, Path: b.Name, At: b.run.world.Now(), Message: b.Name + ": " + v.Error(),
			Detail: strings.Join(detail, "\n"), Ops: []int{b.numbers[v.Record]},
		})
	default:
		return
	}
	b.checker = nil
}

// record adds a request to the bucket's history and the run's timeline.
func (b *bucket) record(rec *reference.Record, begun time.Duration, client int, remark string) {
	r := b.run
	r.mu.Lock()
	defer r.mu.Unlock()
	b.history = append(b.history, fmt.Sprintf("%10.3fs  %v%s", begun.Seconds(), rec, remark))
	r.report.Requests++
	b.numbers[rec] = len(r.requests)
	r.requests = append(r.requests, trace.Request{
		Client: client, Path: b.Name, Kind: string(rec.Kind), Status: rec.Result.Status, Indefinite: rec.Result.Indefinite(),
		Start: begun, End: begun + rec.End.Sub(rec.Start), Text: b.Name + " " + rec.String() + remark,
	})
}

// read sends one request of the checker's own, on a cluster without faults.
func (b *bucket) read(ctx context.Context, op reference.Op) reference.Result {
	if b.checker == nil {
		return reference.Result{}
	}
	begun := b.run.world.Now()
	rec := b.Do(ctx, op, driver.Delivery{Proxy: len(b.history)})[0]
	b.record(rec, begun, 0, "")
	b.check(rec)
	return rec.Result
}

// readBack reads everything that the script may have changed. The responses decide among the
// states that requests without a definite outcome have left.
func (b *bucket) readBack(ctx context.Context) {
	if b.checker == nil || len(b.traps) == 0 {
		return
	}
	b.checker.Converged()
	b.note("the replicas agree")
	g := b.generator
	b.read(ctx, reference.Op{Kind: reference.HeadBucket, Swift: true})
	b.read(ctx, reference.Op{Kind: reference.ListBuckets})
	for _, s := range slices.Sorted(maps.Keys(g.changed)) {
		b.read(ctx, reference.Op{Kind: reference.GetSetting, Setting: s})
	}
	for _, key := range g.keys {
		b.read(ctx, reference.Op{Kind: reference.Get, Key: key})
		if g.has("users") {
			b.read(ctx, reference.Op{Kind: reference.Head, Key: key, User: reference.Guest})
			b.read(ctx, reference.Op{Kind: reference.Head, Key: key, User: reference.Anonymous, Swift: true})
		}
	}
	b.read(ctx, reference.Op{Kind: reference.List, Swift: true})
	list := b.read(ctx, reference.Op{Kind: reference.ListVersions}).Listing
	rng := b.run.world.Stream(fmt.Sprint("listings of ", b.Name, " ", b.run.phasesEnded))
	for range 2 {
		b.read(ctx, g.listing(rng))
	}
	if list != nil {
		for _, e := range list.Entries {
			if !e.Marker && !e.Latest {
				b.read(ctx, reference.Op{Kind: reference.Get, Key: e.Key, VersionID: e.ID})
			}
			if !e.Marker && g.has("tags") {
				b.read(ctx, reference.Op{Kind: reference.GetTags, Key: e.Key, VersionID: e.ID})
			}
		}
	}
	if !g.has(multipart) || b.read(ctx, reference.Op{Kind: reference.ListUploads, Query: reference.Query{Page: 2}}).Listing == nil || b.checker == nil {
		return
	}
	uploads := b.checker.States()[0].Uploads
	for _, step := range slices.Sorted(maps.Keys(uploads)) {
		if u := uploads[step]; u.Known && u.State == reference.Open {
			b.read(ctx, reference.Op{Kind: reference.ListParts, Key: u.Key, Upload: step})
		}
	}
}

// exchange is a step in progress.
type exchange struct {
	step
	bucket *bucket
	trap   *message.Trap
	// The client closes held when it pauses, and continues when resume is closed.
	held, resume chan struct{}

	begun        time.Duration
	disconnected bool
	records      []*reference.Record
}

// overlap sends the steps of a round. If the first is to be held up, the others begin then, and
// it continues when they have ended.
func overlap(ctx context.Context, first *exchange, others []*exchange) {
	firstCtx, disconnect := context.WithCancel(ctx)
	defer disconnect()
	done := make(chan struct{})
	go func() {
		defer close(done)
		first.send(firstCtx)
	}()
	if first.client == pausesMidway || first.fault != nil && first.fault.Effect == message.Hold {
		select {
		case <-first.trap.Fired():
			if first.client == disconnects {
				first.disconnected = true
				disconnect()
				time.Sleep(10 * time.Millisecond) // until the proxy has noticed
			}
		case <-first.held:
		case <-done:
		}
	}
	var running sync.WaitGroup
	for _, e := range others {
		running.Go(func() {
			time.Sleep(e.delay)
			e.send(ctx)
		})
	}
	running.Wait()
	first.trap.Release()
	close(first.resume)
	<-done
}

var errDisconnected = errors.New("the client has disconnected")

func (e *exchange) send(ctx context.Context) {
	d := driver.Delivery{Proxy: e.proxy, Tag: e.bucket.tag(e.Op)}
	switch e.client {
	case disconnectsMidway:
		d.Midway = func() error { e.disconnected = true; return errDisconnected }
	case pausesMidway:
		d.Midway = func() error {
			close(e.held)
			select {
			case <-e.resume:
			case <-time.After(message.MaxHold):
			}
			return nil
		}
	}
	e.begun = e.bucket.run.world.Now()
	e.records = e.bucket.Do(ctx, e.Op, d)
}

// classify tells the checker which faults the records have met, given the health of the machines
// since the start of the round.
func (e *exchange) classify(machines reference.Health, since time.Duration) {
	r, health, remark := e.bucket.run, machines, ""
	interrupted, delayed := e.disconnected || r.outages.interrupted(since), false
	if e.disconnected {
		r.countFault("client-disconnect")
		remark = "  [" + string(e.client) + "]"
	}
	if target := e.trap.Target(); target != "" {
		remark = fmt.Sprintf("  [%s: %q]", e.describeFault(), target)
		r.countFault(faultNames[e.fault.Effect])
		switch f := e.fault; {
		case f.Effect == message.Hold:
			delayed = true
		case f.Replicas == 0:
			interrupted = true
		case f.Replicas == 1 && machines == reference.Healthy && f.Effect != message.FailAll:
			health = reference.Impaired
		default:
			health = reference.Degraded
		}
	}
	remark += [...]string{"", "  [impaired]", "  [degraded]"}[health]
	for _, rec := range e.records {
		rec.Health, rec.Interrupted, rec.Delayed = health, interrupted, delayed
		e.bucket.record(rec, e.begun, e.proxy+1, remark)
	}
}

// faultNames holds the names under which the summary counts faults of sub-requests.
var faultNames = map[message.Effect]string{
	message.Fail: "request-fail", message.FailAll: "request-fail", message.FailAfter: "response-fail", message.Lose: "response-lost",
	message.Truncate: "response-truncated", message.Hold: "request-held", message.Kill: "proxy-kill",
}
