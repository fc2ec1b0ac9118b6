package general

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"apus/impl/daemon"
	"apus/sim/engine"
	"apus/sim/message"
	"apus/sim/reference"
)

// Values of ConsistencyOption.
const (
	eventual = "eventual"
	strong   = "strong" // every policy is strongly consistent
	skewed   = "skewed" // likewise, and the second proxy's clock is ahead
	mixed    = "mixed"  // the replicated policy is strongly consistent, and there is an erasure-coded one
)

// skew exceeds the pause between rounds.
const skew = 3 * time.Second

func (r *run) onlyStrong() bool { return r.consistency == strong || r.consistency == skewed }

// taskTurn returns the turn before which the operator's task begins. Strong consistency must survive
// the loss of a replica while others have missed writes.
func (r *run) taskTurn() int {
	if r.onlyStrong() && r.task.usesBudget() {
		return turnsPerPhase / 2
	}
	return 0
}

// newRegisters returns the linearizability checker for a bucket, or nil if its keys are no registers.
func newRegisters(g *generator) *reference.Registers {
	if !g.cfg.Strong || slices.ContainsFunc([]string{symlinks, largeObjects, expiry, lifecycle, archive}, g.has) {
		return nil
	}
	keys := slices.Clone(g.keys)
	for n := range g.maxSingleUse {
		keys = append(keys, singleUseKey(n))
	}
	return reference.NewRegisters(keys, !slices.ContainsFunc([]string{versioning, suspension, objectLock}, g.has))
}

// checkRegisters checks the entire history of a strongly consistent bucket.
func (b *bucket) checkRegisters() {
	if b.registers == nil || b.run.failed() {
		return
	}
	b.run.report.Checks++
	var undefined reference.Undefined
	switch err := b.registers.Check(); {
	case errors.As(err, &undefined):
		b.run.world.Mark("not checked further: " + err.Error())
	case err != nil:
		b.run.addViolation(engine.Violation{Check: "strong/linearizable", Path: b.Name, At: b.run.world.Now(), Message: b.Name + ": " + err.Error(), Detail: b.story()})
	}
}

// minorityWrite draws a write that only one replica receives, or with onlyRow only one replica of its
// container, and reads for which different nodes fail, often that one. The client may repeat the write.
func (g *generator) minorityWrite(onlyRow bool) []round {
	const reads = 6
	ops := []reference.Op{g.put(g.focus), {Kind: reference.Delete, Key: g.focus}}
	if g.current(g.focus).Step != 0 && !g.has(multipart) && !onlyRow {
		post := reference.Op{Kind: reference.Post, Swift: true, Key: g.focus}
		ops = append(ops, post, post)
	}
	write := g.number(g.modified(pick(g.rng, ops...)))
	write.fault = &message.Fault{Effect: message.Spare, Replicas: message.All, Writes: true}
	if onlyRow {
		write.fault = &message.Fault{Effect: message.Miss, Replicas: replicas - 1, Writes: true, Server: daemon.ContainerServer}
	}
	g.predict(write.Op)
	rounds, op := []round{{write}}, pick(g.rng, reference.Op{Kind: reference.Get, Key: g.focus}, reference.Op{Kind: reference.List})
	if again := write; g.oneIn(2) { // it may find nothing left to do
		again.Op, again.isolatesWrite = g.number(write.Op).Op, true
		g.predict(again.Op)
		rounds = append(rounds, round{again})
	}
	if write.Kind == reference.Post || !onlyRow && g.oneIn(2) {
		op = reference.Op{Kind: reference.Get, Key: g.focus}
	} else if write.fault.Server != "" {
		op = reference.Op{Kind: reference.List}
	}
	op.Swift = g.cfg.S3ACL && g.has(swiftAPI) // objects from the Swift API have no grants
	hidden := pick(g.rng, 0, 2, 3)            // the first read that sees the write spreads it
	for n := range reads {
		read := g.number(op)
		if read.isolatesWrite = n < hidden || g.oneIn(4); read.isolatesWrite {
			read.fault = &message.Fault{Effect: []message.Effect{message.Fail, message.Miss}[n%2], Replicas: 1, Server: cmp.Or(write.fault.Server, daemon.ObjectServer)}
		} else if g.oneIn(2) {
			read.fault = &message.Fault{Effect: message.Miss, Replicas: 1, Index: g.rng.IntN(4), Server: write.fault.Server}
		}
		rounds = append(rounds, round{read})
	}
	return rounds
}
