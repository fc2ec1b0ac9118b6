package general

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/sim/driver"
	"apus/sim/message"
	"apus/sim/reference"
)

// exchange is a step in progress.
type exchange struct {
	step
	bucket  *bucket
	request *message.Request
	midway  func() // is called in the middle of the body

	console bool // it goes through the web console, and the scheduler cannot tell its sub-requests

	alone        bool // no other request or pass overlaps it
	begun        time.Duration
	disconnected bool
	records      []*reference.Record
}

// newExchange tells the scheduler of a step.
func (b *bucket) newExchange(s step) *exchange {
	e := &exchange{bucket: b, step: s}
	e.console = b.ConsoleAddr != "" && s.Step%2 == 0 && !s.hasFault() && driver.SuitsConsole(s.Op)
	e.request = b.run.scheduler.Add(e.tag(), s.faults...)
	e.midway, b.used = e.request.Yield, true
	return e
}

// tag ends the transaction IDs of the sub-requests.
func (e *exchange) tag() string { return fmt.Sprintf("%s_%d_%d", e.bucket.Name, e.Step, e.attempt) }

// faulted reports whether a fault has hit a sub-request.
func (e *exchange) faulted() bool { return len(e.request.Hits()) > 0 }

func (e *exchange) overlaps(o *exchange) bool {
	return e.records[0].Start.Before(o.records[0].End) && o.records[0].Start.Before(e.records[0].End)
}

var errDisconnected = errors.New("the client has disconnected")

func (e *exchange) send(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	e.request.Disconnect = func() { e.disconnected = e.disconnected || e.records == nil; cancel() }
	e.begun = e.bucket.run.world.Now()
	defer e.bucket.beginWrite(e.Op, e.proxy, e.tag())()
	e.records = e.bucket.Do(ctx, e.Op, driver.Delivery{Proxy: e.proxy, Tag: e.tag(), Console: e.console, Midway: func() error {
		if e.midway(); e.disconnects {
			e.disconnected = true
			return errDisconnected
		}
		return nil
	}})
	e.bucket.replicated.add(e.records, e.tag())
}

// impact returns how the scheduler has affected a request, given the health of the machines.
func (e *exchange) impact(machines reference.Health) (health reference.Health, interrupted bool) {
	r, health := e.bucket.run, machines
	lose := func(replicas int) {
		if health = min(health+1, reference.Degraded); replicas > 1 {
			health = reference.Degraded
		}
	}
	for _, h := range e.request.Hits() {
		switch {
		case h.Effect == message.Disconnect, h.Effect == message.Abandon:
		case h.Replicas == 0, h.Replicas == message.All && h.Extent == message.Repeats && e.Kind.Reads():
			interrupted = true
		default:
			lose(h.Replicas)
		}
	}
	if e.request.Delays().Replica >= r.postQuorumTimeout() { // the proxy may have given it up
		lose(1)
	}
	if e.Kind == reference.DeleteBucket && e.outvotedReplica() {
		health = max(health, reference.Impaired)
	}
	voterLost := r.lostVoter.Load() && e.bucket.generator.cfg.Strong && (health > machines || !r.losesReplica())
	if health == reference.Impaired && voterLost || health > machines && r.operator != nil && r.operator.LacksRedundancy() {
		health = reference.Degraded
	}
	return health, interrupted
}

// remark counts the faults that a request has met, and describes them for its bucket's history.
func (e *exchange) remark(health reference.Health) (text string) {
	if e.disconnected && e.disconnects {
		e.bucket.run.countFault(faultNames[message.Disconnect])
		text = "  [" + disconnectsMidway + "]"
	}
	if e.console {
		e.bucket.run.world.Mark("a request goes through the console")
		text += "  [console]"
	}
	for _, h := range e.request.Hits() {
		e.bucket.run.countFault(faultNames[h.Effect])
		text += fmt.Sprintf("  [%v: %q]", h.Fault, h.Target)
	}
	if held := e.request.Delays().Longest; held > 0 {
		text += fmt.Sprintf("  [held for %v]", held.Round(100*time.Microsecond))
	}
	return text + [...]string{"", "  [impaired]", "  [degraded]"}[health]
}

// classify tells the checker which faults the records have met, given the health of the machines
// since the start of the round.
func (e *exchange) classify(machines reference.Health, since time.Duration) {
	b, r := e.bucket, e.bucket.run
	health, interrupted := e.impact(machines)
	killed, remark := r.outages.interrupted(since), e.remark(health)
	broken := interrupted || killed || e.disconnected
	if !e.Kind.Reads() && (broken || e.faulted() || health > machines) {
		b.disrupted = true
	}
	for _, rec := range e.records {
		rec.Health, rec.Interrupted = health, broken || e.mayFailOnce(rec, health)
		rec.Delayed = e.request.Delays().Longest >= r.postQuorumTimeout()
		rec.Handoffs = health == reference.Degraded && r.operator == nil && r.onlyHandoffs(e.tag())
		rec.RowQueued = e.failsAllRows() || e.request.Delays().Rows >= containerUpdateTimeout || health == reference.Degraded && e.storedWithoutRow()
		rec.RowOnMinority = health != reference.Healthy && e.versionRowOnMinority()
		rec.Clean = interrupted && !killed && !e.disconnected
		rec.Effect, rec.Stamp = e.effect(rec, since), e.stamp(rec)
		rec.Abandoned = e.disconnected && !interrupted && !killed && health == reference.Healthy
		if rec.Result.Indefinite() && !rec.Kind.Reads() {
			e.noteFailedWrite(rec, killed)
		}
		b.noteQueuedRows(rec)
		b.noteWrite(rec, e.tag(), e.presence(rec))
		b.created = b.created || rec.Kind == reference.CreateBucket && rec.Result.OK()
		e.checkSpace(rec, since)
		effect := [...]string{"", "  [no server has stored it]", "  [a server has stored it]"}[rec.Effect]
		b.record(rec, e.begun, e.proxy+1, remark+effect)
	}
}

// noteFailedWrite records the rows that a write without a definite outcome may have left out for good.
func (e *exchange) noteFailedWrite(rec *reference.Record, killed bool) {
	b, coded := e.bucket, e.bucket.generator.cfg.Coded
	b.failedWrite, b.lastFailure = true, b.run.world.Now()
	unlisted := rec.Health == reference.Degraded && (killed || coded || e.lostRow()) || b.run.losesUnlisted()
	if unlisted && rec.Setting == "" && rec.Kind != reference.CreateBucket {
		b.failedOnMajority = append(b.failedOnMajority, rec.Key)
	}
	missesQueue := coded && rec.Kind != reference.Post || b.run.losesUnlisted()
	if rec.ExpiresAfter > 0 && missesQueue {
		b.unqueued = append(b.unqueued, rec.Key)
	}
}

// noteQueuedRows records the objects and parts whose rows are only in async_pending. If the bucket is deleted before
// those arrive, they stay on the disks without a row; see docs/known-issues.md.
func (b *bucket) noteQueuedRows(rec *reference.Record) {
	switch queued := rec.Key != "" && !rec.Kind.Reads() && rec.RowQueued; {
	case queued && b.generator.cfg.Strong && !rec.Result.Indefinite(): // the proxy has sent the row again, or undone the write
	case queued && rec.Start.Before(b.deleted):
		b.failedOnMajority = append(b.failedOnMajority, rec.Key)
	case queued:
		b.queuedRows = append(b.queuedRows, rec.Key)
	case rec.Kind == reference.DeleteBucket && rec.Result.Status/100 != 4:
		b.failedOnMajority, b.deleted = append(b.failedOnMajority, b.queuedRows...), rec.End
	}
}

// failsAllRows reports whether a fault has kept an update of the request from all container servers.
func (e *exchange) failsAllRows() bool {
	return slices.ContainsFunc(e.request.Hits(), func(h message.Hit) bool {
		reachesRows := h.Extent == message.Rest && h.Server != daemon.ObjectServer
		rows := reachesRows || h.Server == daemon.ContainerServer || strings.HasPrefix(h.Target, "container-server PUT")
		return h.Effect == message.Fail && (h.Replicas == replicas || h.Replicas == message.All) && rows
	})
}

// faultNames holds the names under which the summary counts faults of sub-requests.
var faultNames = map[message.Effect]string{
	message.Fail: "request-fail", message.FailLate: "request-fail", message.NoCommit: "request-fail", message.FailAfter: "response-fail",
	message.Lose: "response-lost", message.Truncate: "response-truncated", message.Kill: "proxy-kill",
	message.Disconnect: "client-disconnect", message.Abandon: "client-disconnect",
}

// checkSpace reports a request that has failed although the only fault was a lack of space. Plain
// objects must stay readable, and it must be possible to delete them while only the reserve is left.
func (e *exchange) checkSpace(rec *reference.Record, since time.Duration) {
	g, r := e.bucket.generator, e.bucket.run
	plain := rec.Swift && rec.User == reference.Owner && !rec.Newest && !g.cfg.Coded && !g.cfg.Strong && !e.hasFault() &&
		!slices.ContainsFunc([]string{largeObjects, symlinks, multipart, versioning, suspension, objectLock, archive}, g.has)
	reads := rec.Kind == reference.Get || rec.Kind == reference.Head
	if plain && rec.Result.Status >= 500 && (reads && r.outages.only("disk-full", since) || (reads || rec.Kind == reference.Delete) && r.outages.only(lowSpace, since)) {
		e.bucket.violate("model/unavailable", "%v, although the disks are only short of space", rec)
	}
}
