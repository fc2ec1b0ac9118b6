package general

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"apus/sim/engine"
	"apus/sim/message"
	"apus/sim/reference"
)

// enabled returns the steps of a round that shrinking has left, with the faults that it has left.
func (b *bucket) enabled(rd round) (steps round) {
	for i, s := range rd {
		name := fmt.Sprintf("proxy%d, request %d: %v", s.proxy+1, s.Step, s.Op)
		if i > 0 {
			name += fmt.Sprintf(", overlapping request %d", rd[0].Step)
		}
		on := b.run.world.Part(name + " in " + b.Name)
		if s.hasFault() && !b.run.world.Part(fmt.Sprintf("fault, request %d: %s in %s", s.Step, s.describeFault(), b.Name)) {
			s.removeFaults()
		}
		if on {
			steps = append(steps, s)
		}
	}
	return steps
}

const disconnectsMidway = "the client disconnects in the middle of the body"

func (s step) describeFault() string {
	var texts []string
	for _, f := range s.faults {
		texts = append(texts, f.String())
	}
	if s.disconnects {
		texts = append(texts, disconnectsMidway)
	}
	if s.retried && s.attempt == 0 {
		texts = append(texts, "so does the next one in each retry")
	}
	return strings.Join(texts, ", and ")
}

// resolve replaces references to earlier steps by IDs. It reports false if no response has named one
// that suits the request. earlier holds the client's requests that the checker has not seen yet.
func (b *bucket) resolve(op *reference.Op, earlier ...*exchange) bool {
	op.Batch = slices.Clone(op.Batch)
	for i := range op.Batch {
		if !b.resolve(&op.Batch[i], earlier...) {
			return false
		}
	}
	if op.Version != 0 {
		key := op.Key
		if op.Source != "" {
			key = op.Source
		}
		op.VersionID, _ = b.checker.IDOf(key, op.Version)
		if i := slices.IndexFunc(earlier, func(e *exchange) bool { return e.Step == op.Version }); i >= 0 && earlier[i].records[0].Result.OK() {
			op.VersionID = earlier[i].records[0].Result.Fields[reference.VersionID]
		}
		if op.VersionID == "" {
			return false
		}
		if op.Swift && op.Kind == reference.Delete && op.VersionID == reference.Null { // Swift would delete the current link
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

// send plays an operation without faults, and advances the predicted state.
func (b *bucket) send(ctx context.Context, op reference.Op) {
	b.play(ctx, b.enabled(b.generator.plain(op)))
}

// play sends the steps of a round and checks their responses. It returns those that it has sent.
func (b *bucket) play(ctx context.Context, rd round) []*exchange { return b.playBeside(ctx, rd, nil) }

// playBeside is like play. If pass is not nil, it runs a daemon that races with the requests.
func (b *bucket) playBeside(ctx context.Context, rd round, pass func()) []*exchange {
	if b.run.failed() {
		return nil
	}
	if len(rd) > 0 && rd[0].wait > 0 {
		time.Sleep(rd[0].wait)
	}
	var rival func(*message.Client)
	if changesObjects(rd) {
		rival = b.beforeWrites(ctx, b.replicated != nil && b.checker.States()[0].Versioning == reference.Enabled)
	}
	begun := b.run.world.Now()
	exchanges := b.overlap(ctx, b.admit(rd), pass, rival)
	if len(exchanges) == 0 {
		return nil
	}
	time.Sleep(b.pauseAfter(exchanges, begun))
	health := b.run.outages.health(begun)
	alone := len(exchanges) == 1 && pass == nil && rival == nil
	var records []*reference.Record
	var repeats bool
	for _, e := range exchanges {
		b.run.scheduler.Remove(e.tag())
		e.alone = alone
		e.classify(health, begun)
		records = append(records, e.records...)
	}
	for _, e := range exchanges {
		if b.run.operator == nil { // those checks must know when daemons work
			e.checkReplicas(alone)
		}
		repeats = e.checkAvailability(alone, begun)
	}
	if b.check(records...); repeats {
		s := b.generator.number(exchanges[0].Op)
		s.proxy, s.repeats = exchanges[0].proxy, true
		b.run.world.Mark("a write is repeated")
		b.play(ctx, round{s})
	}
	return exchanges
}

// admit returns the exchanges for those steps of a round that the model can follow.
func (b *bucket) admit(rd round) (exchanges []*exchange) {
	for _, s := range rd {
		if !b.resolve(&s.Op) && !s.follows { // otherwise the client may yet learn the ID
			b.run.world.Mark("not sent: no response has named its version or upload")
			continue
		}
		if s.mayFail() && b.skipReason(s, exchanges) != "" {
			b.run.world.Mark("not sent: a fault that the model could not follow")
			s.removeFaults()
		}
		if !s.Kind.Reads() && s.attempt == 0 {
			b.run.count(engine.Workload{Writes: 1})
		}
		if reason := b.skipReason(s, exchanges); reason != "" {
			b.run.world.Mark("not sent: " + reason.Error())
			b.run.count(engine.Workload{Withheld: 1})
		} else {
			exchanges = append(exchanges, b.newExchange(s))
		}
	}
	return exchanges
}

// overlap sends the exchanges of a round, in a race if there are several clients or a pass. It returns those that it has sent.
// rival, if not nil, is a further client that the model does not know.
func (b *bucket) overlap(ctx context.Context, exchanges []*exchange, pass func(), rival func(*message.Client)) []*exchange {
	switch {
	case len(exchanges) == 0:
		return nil
	case len(exchanges) == 1 && pass == nil && rival == nil && !exchanges[0].follows:
		exchanges[0].send(ctx)
		return exchanges
	}
	reserves := slices.ContainsFunc(exchanges, func(e *exchange) bool {
		return e.Kind == reference.CreateBucket || e.Kind == reference.DeleteBucket && !b.generator.cfg.Strong
	})
	race := b.run.scheduler.NewRace(b.run.world.Stream("race of "+exchanges[0].tag()), !reserves) // the reservation would expire
	if pass != nil {
		race.GoDaemon(pass)
	}
	for rest := exchanges; len(rest) > 0; {
		n, steps := 0, 0
		for ; n == 0 || n < len(rest) && rest[n].follows; n++ {
			steps += subRequests(rest[n].Kind, b.checker.States()[0].Versioning != "")
		}
		own := rest[:n]
		race.Go(steps, func(c *message.Client) { b.sendInOrder(ctx, c, own) })
		rest = rest[n:]
	}
	if rival != nil {
		race.Go(subRequests(reference.PutSetting, false), rival)
	}
	race.Wait()
	sent := slices.DeleteFunc(slices.Clone(exchanges), func(e *exchange) bool { return e.records == nil })
	if len(sent) > 1 && slices.ContainsFunc(sent[1:], sent[0].overlaps) {
		b.run.count(engine.Workload{Races: 1})
	}
	return sent
}

// sendInOrder sends the requests of one client.
func (b *bucket) sendInOrder(ctx context.Context, c *message.Client, exchanges []*exchange) {
	var sent []*exchange
	for _, e := range exchanges {
		if b.resolve(&e.Op, sent...) {
			c.Begin(e.request)
			e.send(ctx)
			sent = append(sent, e)
			time.Sleep(clockStep) // so that the checker knows their order
		}
	}
}

// pauseAfter returns how long the sub-requests of a round that began at a time may go on.
func (b *bucket) pauseAfter(exchanges []*exchange, begun time.Duration) time.Duration {
	pause := settleTime
	if b.run.mode == calm && b.run.outages.health(begun) == reference.Healthy {
		pause /= 10 // so that writes fall within one second
	}
	// In an eventual policy, a request that overlaps a change of the bucket can cache the old settings. The proxy
	// deletes them again after a second, which is too early for a request that has been held for longer.
	cachesOld := len(exchanges) > 1 && !b.generator.cfg.Strong && slices.ContainsFunc(exchanges, func(e *exchange) bool { return e.Key == "" && !e.Kind.Reads() })
	for _, e := range exchanges {
		rec := e.records[0]
		if cachesOld && e.request.Delays().Longest > settleTime/2 {
			pause = max(pause, cacheTime)
		} else if cachesOld {
			pause = max(pause, settleTime+clockStep)
		}
		if e.faulted() || e.disconnects || e.request.Delays().Longest >= b.run.postQuorumTimeout() {
			pause = max(pause, 2*message.MaxHold)
		}
		if rec.Result.Indefinite() { // the model orders it before later rounds
			pause = max(pause, 2*b.generator.cfg.Skew)
		}
		if rec.Result.Status == 0 || rec.End.Sub(rec.Start) > 10*time.Second {
			pause = abandonedTime
		}
	}
	return pause
}
