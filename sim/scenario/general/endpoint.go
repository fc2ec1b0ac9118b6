package general

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"strings"

	"apus/sim/driver"
	"apus/sim/reference"
)

// EndpointScript describes a script without faults or overlapping requests.
type EndpointScript struct {
	Seed     uint64
	Features string // comma-separated, as in the option "features"
	Length   int    // how many operations to draw, not counting the reads that show their effect
	Model    reference.Config
	// Omit reports whether to leave out an operation, given the state of the bucket before it. It may be nil.
	Omit func(op reference.Op, state *reference.Bucket) bool
}

// CheckEndpoint sends a script to a bucket that does not exist yet, in real time, and checks each
// response against the reference model. It returns how many operations it has checked. The error
// wraps a [*reference.Violation] and lists the requests, or is a [reference.Undefined].
func CheckEndpoint(ctx context.Context, target *driver.Bucket, script EndpointScript) (checked int, err error) {
	features, err := parseFeatures(script.Features)
	if err != nil {
		return 0, err
	}
	g := newGenerator(rand.New(rand.NewPCG(script.Seed, 0)), script.Model, features)
	g.queue = g.setUp()
	b := &bucket{Bucket: target, checker: reference.NewChecker(script.Model)}
	var history []string
	for op := range g.sequence(script.Length) {
		s := g.number(op)
		sent := s.Op
		if !b.resolve(&sent) || script.Omit != nil && script.Omit(sent, b.checker.States()[0]) {
			continue
		}
		g.predict(s.Op)
		records := b.Do(ctx, sent, driver.Delivery{Proxy: s.proxy})
		for _, rec := range records {
			history = append(history, rec.String())
		}
		var v *reference.Violation
		if err := b.checker.Check(records...); errors.As(err, &v) {
			return checked, fmt.Errorf("%w\nstates before it: %v\nrequests:\n%s", v, v.States, strings.Join(history, "\n"))
		} else if err != nil {
			return checked, err
		}
		checked++
	}
	return checked, nil
}

// sequence draws n operations, each from the state that is predicted when the previous one has been
// consumed. Most writes are followed by a read, and the whole bucket is read at intervals.
func (g *generator) sequence(n int) iter.Seq[reference.Op] {
	const readBackInterval = 20
	return func(yield func(reference.Op) bool) {
		for i := range n {
			if g.oneIn(2) {
				g.focus = pick(g.rng, g.keys...)
			}
			op := g.operation(true)
			if !yield(op) || !op.Kind.Reads() && !g.oneIn(3) && !yield(g.observe(op)) {
				return
			}
			if (n-1-i)%readBackInterval != 0 {
				continue
			}
			for _, read := range g.readsOfBucket() {
				if !yield(read) {
					return
				}
			}
		}
	}
}

// readsOfBucket returns reads of the bucket's listings, versioning and current objects.
func (g *generator) readsOfBucket() []reference.Op {
	ops := []reference.Op{
		{Kind: reference.ListBuckets}, {Kind: reference.HeadBucket, Swift: true}, {Kind: reference.List, Swift: true},
		{Kind: reference.GetSetting, Setting: reference.VersioningSetting}, {Kind: reference.ListVersions},
	}
	if g.has(multipart) {
		ops = append(ops, reference.Op{Kind: reference.ListUploads, Query: reference.Query{Page: g.rng.IntN(3)}})
	}
	if g.has(archive) {
		ops = append(ops, reference.Op{Kind: reference.ListArchive, Swift: true})
	}
	for _, key := range g.keys {
		ops = append(ops, reference.Op{Kind: reference.Get, Key: key})
	}
	return ops
}
