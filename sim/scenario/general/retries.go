package general

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"apus/sim/message"
	"apus/sim/reference"
)

// maxAttempts limits how often a step is retried.
const maxAttempts = 24

// retry makes the client send a step again and again, with a fault at the next sub-request each time. So one
// step meets every error path up to its first write, and a read or a refused request meets them all.
func (g *generator) retry(s *step, faults []message.Fault) {
	f := message.Fault{Effect: message.Fail, Extent: pick(g.rng, message.Once, message.Repeats, message.Rest), Index: 1} // the first is the request itself
	// The proxy itself also sends several sub-requests for one request.
	if g.oneIn(3) {
		f.Extent, f.Index = message.Once, 0
		f.Replicas = slices.MaxFunc(faults, func(a, b message.Fault) int { return a.Replicas - b.Replicas }).Replicas
		f.Replicas = pick(g.rng, f.Replicas, min(f.Replicas, 2))
	}
	if s.Kind.Reads() && g.oneIn(4) {
		f = unavailableItem()
	}
	s.faults, s.retried = []message.Fault{f}, true
}

// unavailableItem returns the fault by which no server responds for an account, a container, a shard or an object.
func unavailableItem() message.Fault {
	return message.Fault{Effect: message.Fail, Extent: message.Repeats, Replicas: message.All}
}

// readWithoutEachItem repeats some reads of a bucket whose replicas agree. Each attempt finds another of
// the items that it needs unavailable, and must fail or return the right result.
func (b *bucket) readWithoutEachItem(ctx context.Context) {
	if b.unchecked || !b.used {
		return
	}
	g := b.generator
	ops := []reference.Op{{Kind: reference.List, Swift: g.oneIn(2)}}
	if g.state.Versioning != "" {
		ops = append(ops, reference.Op{Kind: reference.ListVersions})
	}
	if g.has(multipart) {
		ops = append(ops, reference.Op{Kind: reference.ListUploads})
	}
	for _, s := range slices.Sorted(maps.Keys(g.changed)) {
		ops = append(ops, reference.Op{Kind: reference.GetSetting, Setting: s})
	}
	if g.current(g.keys[0]).Layout != reference.Plain {
		ops = append(ops, reference.Op{Kind: reference.Get, Swift: g.oneIn(2), Key: g.keys[0]})
	}
	for _, op := range ops {
		s := g.number(op)
		s.faults, s.retried = []message.Fault{unavailableItem()}, true
		b.playRetries(ctx, b.enabled(round{s}))
	}
}

// refusedWrite draws a write that the bucket's state makes pointless or forbids, such as the deletion of
// a locked version. It must change nothing, whichever of its checks fails.
func (g *generator) refusedWrite(faults []message.Fault) []round {
	if !g.isFree() || len(faults) == 0 {
		return nil
	}
	refused := func(op reference.Op) bool {
		return !op.Kind.Reads() && len(op.Batch) == 0 && reference.Refuses(g.cfg, g.state, planned(op))
	}
	op := g.byClass(func() reference.Op { return g.operation(false) }, func(op reference.Op) []string {
		if !refused(op) || op.Corrupt {
			return nil
		}
		return []string{fmt.Sprint(op.Kind, op.User == reference.Owner, op.Version == 0, op.IfMatch+op.IfNoneMatch == "", op.Source == "")}
	})
	if !refused(op) {
		return nil
	}
	s := g.number(op)
	g.retry(&s, faults)
	return []round{{s}}
}

// playRetries plays a round, and repeats it while its first step is retried and has changed nothing.
func (b *bucket) playRetries(ctx context.Context, rd round) {
	for range maxAttempts {
		sent := b.play(ctx, rd)
		if len(sent) != 1 || !sent[0].retried || !sent[0].faulted() || slices.ContainsFunc(sent[0].records, mayHaveWritten) {
			return
		}
		s, next := sent[0].step, sent[0].faults[0]
		next.Index++
		s.faults, s.attempt = []message.Fault{next}, s.attempt+1
		rd = round{s}
	}
}

func mayHaveWritten(rec *reference.Record) bool {
	switch {
	case rec.Kind.Reads():
		return false
	case rec.Result.Indefinite():
		return rec.Effect != reference.Discarded
	}
	deletes := rec.Kind == reference.Delete && rec.Result.Status == http.StatusNotFound // Swift writes a tombstone all the same
	return rec.Swift && (rec.User == reference.Owner || deletes) || rec.Result.Status/100 != 4
}
