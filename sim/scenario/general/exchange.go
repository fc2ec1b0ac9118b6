package general

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"apus/impl/daemon"
	"apus/sim/driver"
	"apus/sim/message"
	"apus/sim/reference"
)

// exchange is a step in progress.
type exchange struct {
	step
	bucket *bucket
	trap   *message.Trap
	// The client closes held when it pauses, and continues when resume is closed.
	held, resume chan struct{}
	maxPause     time.Duration

	begun        time.Duration
	disconnected bool
	records      []*reference.Record
}

// newExchange sets the trap of a step.
func (b *bucket) newExchange(s step) *exchange {
	if (s.isolatesWrite || s.sparesStale) && s.fault != nil {
		f := *s.fault
		if node := b.run.replicas.findNode(b.lastWrite, cmp.Or(f.Server, daemon.ObjectServer), s.isolatesWrite); s.Kind.Reads() {
			f.Machine = node
		} else {
			f.Spared = node
		}
		s.fault = &f
	}
	e := &exchange{bucket: b, step: s, held: make(chan struct{}), resume: make(chan struct{}), maxPause: message.MaxHold}
	e.trap = b.run.injector.Set(e.tag(), s.fault)
	if b.traps[s.Step] = e.trap; !s.Kind.Reads() {
		b.lastWrite = e.tag()
	}
	return e
}

// tag ends the transaction IDs of the sub-requests.
func (e *exchange) tag() string { return fmt.Sprintf("%s_%d_%d", e.bucket.Name, e.Step, e.attempt) }

// overlap sends the steps of a round. If the first is to be held up, the others begin then. It
// continues when they have ended, when the second is held up too, or when its holdTimeout has passed.
// Each of the others is released when those before it have ended.
func overlap(ctx context.Context, first *exchange, others []*exchange) {
	if first.fault != nil && (first.fault.Effect == message.Observe || first.fault.Effect == message.FailObserved) {
		sendObserved(ctx, first, others)
		return
	}
	firstCtx, disconnect := context.WithCancel(ctx)
	defer disconnect()
	done := make(chan struct{})
	go func() {
		defer close(done)
		first.send(firstCtx)
	}()
	if first.client == pausesMidway || first.fault != nil && (first.fault.Effect == message.Hold || first.fault.Effect == message.Stall) {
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
	ended := make([]chan struct{}, len(others))
	for i, e := range others {
		ended[i] = make(chan struct{})
		running.Go(func() {
			defer close(ended[i])
			time.Sleep(e.delay)
			e.send(ctx)
		})
	}
	othersDone := make(chan struct{})
	go func() {
		defer close(othersDone)
		running.Wait()
	}()
	var secondHeld <-chan struct{}
	if len(others) > 0 {
		secondHeld = others[0].trap.Fired()
	}
	select {
	case <-othersDone:
	case <-secondHeld:
	case <-time.After(cmp.Or(first.holdTimeout, requestTimeout)):
	}
	first.trap.Release()
	close(first.resume)
	<-done
	for i, e := range others {
		e.trap.Release()
		<-ended[i]
	}
	<-othersDone
}

// sendObserved sends a write, and reads after each of its writing sub-requests and at its end.
func sendObserved(ctx context.Context, write *exchange, reads []*exchange) {
	const maxReads = 6
	budget := make(chan int, 1) // empty while a read is in progress
	budget <- maxReads
	write.trap.Observer = func() {
		left := <-budget
		for _, e := range reads[:min(left, len(reads))] {
			time.Sleep(time.Microsecond) // so that the checker knows their order
			e.send(ctx)
		}
		budget <- max(0, left-len(reads))
	}
	write.send(ctx)
	write.trap.Observer()
	<-budget
	budget <- 0 // the proxy may still be working
}

var errDisconnected = errors.New("the client has disconnected")

func (e *exchange) send(ctx context.Context) {
	d := driver.Delivery{Proxy: e.proxy, Tag: e.tag()}
	switch e.client {
	case disconnectsMidway:
		d.Midway = func() error { e.disconnected = true; return errDisconnected }
	case pausesMidway:
		d.Midway = func() error {
			close(e.held)
			select {
			case <-e.resume:
			case <-time.After(e.maxPause):
			}
			return nil
		}
	}
	if len(e.records) == 0 {
		e.begun = e.bucket.run.world.Now()
	}
	e.records = append(e.records, e.bucket.Do(ctx, e.Op, d)...)
}

// classify tells the checker which faults the records have met, given the health of the machines
// since the start of the round.
func (e *exchange) classify(machines reference.Health, since time.Duration) {
	r, health, remark := e.bucket.run, machines, ""
	killed := r.outages.interrupted(since)
	interrupted, delayed := e.disconnected || killed, false
	if e.disconnected {
		r.countFault("client-disconnect")
		remark = "  [" + string(e.client) + "]"
	}
	if target := e.trap.Target(); target != "" {
		remark = fmt.Sprintf("  [%s: %q]", e.describeFault(), target)
		r.countFault(faultNames[e.fault.Effect])
		delayed = e.fault.Effect == message.Stall
		switch f := e.fault; {
		case f.Effect == message.Hold, f.Effect == message.Observe, delayed && e.disconnected:
			delayed = true
		case f.Replicas == 0, f.Replicas == message.All && f.Effect == message.FailAgain && e.Kind.Reads():
			interrupted = true
		case f.Replicas == 1 && machines == reference.Healthy && f.Effect != message.FailAll && !f.Unlisted:
			health = reference.Impaired
		default:
			health = reference.Degraded
		}
	}
	if health == reference.Impaired && r.lostVoter.Load() && e.bucket.generator.cfg.Strong && (e.trap.Target() != "" || !r.task.usesBudget()) {
		health = reference.Degraded
	}
	remark += [...]string{"", "  [impaired]", "  [degraded]"}[health]
	for _, rec := range e.records {
		rec.Health, rec.Interrupted, rec.Delayed = health, interrupted, delayed
		rec.Handoffs = health == reference.Degraded && r.onlyHandoffs(e.tag())
		rec.RowQueued = e.failsAllRows() || e.rowsTimedOut(rec) || health == reference.Degraded && e.storedWithoutRow()
		rec.Clean = interrupted && !killed && !e.disconnected
		rec.Effect, rec.Stamp = e.effect(rec, since), e.stamp(rec)
		rec.Abandoned = e.disconnected && !killed && health == reference.Healthy
		if !rec.Kind.Reads() && rec.Setting == "" && rec.Kind != reference.CreateBucket && rec.Result.Indefinite() && (health == reference.Degraded && (killed || e.bucket.generator.cfg.Coded || e.lostRow()) || r.taskTurn() > 0) {
			e.bucket.failedOnMajority = append(e.bucket.failedOnMajority, rec.Key)
		}
		if rec.ExpiresAfter > 0 && rec.Kind != reference.Post && rec.Result.Indefinite() && e.bucket.generator.cfg.Coded {
			e.bucket.unqueued = append(e.bucket.unqueued, rec.Key)
		}
		e.bucket.created = e.bucket.created || rec.Kind == reference.CreateBucket && rec.Result.OK()
		e.checkSpace(rec, since)
		effect := [...]string{"", "  [no server has stored it]", "  [a server has stored it]"}[rec.Effect]
		e.bucket.record(rec, e.begun+rec.Start.Sub(e.records[0].Start), e.proxy+1, remark+effect)
	}
}

// rowsTimedOut reports whether the container updates of a request were held up for so long that the object
// servers have responded without them.
func (e *exchange) rowsTimedOut(rec *reference.Record) bool {
	return strings.HasPrefix(e.trap.Target(), "container-server PUT") && e.fault.Effect == message.Hold && e.fault.Replicas == message.All &&
		rec.End.Sub(rec.Start) > containerUpdateTimeout
}

// failsAllRows reports whether the fault has kept an update of the request from all container servers.
func (e *exchange) failsAllRows() bool {
	target, f := e.trap.Target(), e.fault
	if target == "" {
		return false
	}
	fails := f.Effect == message.Fail || f.Effect == message.FailAll
	return f.Unlisted || fails && f.Replicas >= replicas && (f.Server == daemon.ContainerServer || strings.HasPrefix(target, "container-server PUT"))
}

// faultNames holds the names under which the summary counts faults of sub-requests.
var faultNames = map[message.Effect]string{
	message.Fail: "request-fail", message.FailAll: "request-fail", message.FailAgain: "request-fail",
	message.FailAfter: "response-fail", message.FailObserved: "response-fail", message.Lose: "response-lost",
	message.Miss: "request-fail", message.Spare: "request-fail", message.NoCommit: "request-fail", message.Stall: "response-truncated",
	message.SpareFound: "response-fail", message.FailLate: "request-fail", message.SpareLate: "request-fail",
	message.Truncate: "response-truncated", message.Hold: "request-held", message.Observe: "request-held", message.Kill: "proxy-kill",
}

// checkSpace reports a request that has failed although the only fault was a lack of space. Plain
// objects must stay readable, and it must be possible to delete them while only the reserve is left.
func (e *exchange) checkSpace(rec *reference.Record, since time.Duration) {
	g, r := e.bucket.generator, e.bucket.run
	plain := rec.Swift && rec.User == reference.Owner && !rec.Newest && !g.cfg.Coded && !g.cfg.Strong && e.fault == nil && e.client == "" &&
		!slices.ContainsFunc([]string{largeObjects, symlinks, multipart, versioning, suspension, objectLock, archive}, g.has)
	reads := rec.Kind == reference.Get || rec.Kind == reference.Head
	if plain && rec.Result.Status >= 500 && (reads && r.outages.only("disk-full", since) || (reads || rec.Kind == reference.Delete) && r.outages.only(lowSpace, since)) {
		r.violate("model/unavailable", e.bucket.Name, "%s: %v, although the disks are only short of space", e.bucket.Name, rec)
	}
}
