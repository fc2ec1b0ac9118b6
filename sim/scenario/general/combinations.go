package general

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"

	ref "apus/sim/reference"
)

// This file does pairwise testing. A random script seldom combines two given features in one request, such as a
// copy through the Swift API and a source with a legal hold, so these scripts prefer the pairs that are new.

// pairSet holds pairs of traits that have met in one kind of request.
type pairSet map[uint64]bool

// drawManyFeatures returns the named features, and three quarters of a random set to which the model permits no further one.
func drawManyFeatures(rng *rand.Rand, names string, s3ACL bool) []*feature {
	chosen, _ := parseFeatures(names) // the names are valid
	all := allFeatures()
	rng.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	for _, f := range all {
		if more, err := parseFeatures(featureNames(append(chosen, f))); err == nil && (f.name != grants && rng.IntN(4) > 0 || f.name == grants && s3ACL) {
			chosen = more
		}
	}
	return chosen
}

// combinations draws requests without faults, which add the most pairs to a set. Reads follow each write.
func (g *generator) combinations(covered pairSet) (rounds []round) {
	const requests = 40
	send := func(op ref.Op) { rounds = append(rounds, g.plain(op)) }
	g.bulky, g.exact = false, true
	for len(rounds) < requests {
		if !g.state.Exists {
			g.queue = g.setUp()
			rounds = append(rounds, g.drainQueue()...)
		}
		features := g.features
		if g.episodeFeature = g.drawEpisodeFeature(); g.oneIn(2) { // some operations need several steps of preparation
			g.focus, features = pick(g.rng, g.keys...), []*feature{g.episodeFeature}
			rounds = append(rounds, g.prepare(nil)...)
		}
		op, before := g.mostNovel(features, covered), g.state
		if op.Kind == "" {
			continue
		}
		send(op)
		if rounds = append(rounds, g.drainQueue()...); op.Key == "" || g.state.Equal(before) {
			continue
		}
		if op.Kind != ref.CreateUpload && op.Kind != ref.UploadPart && op.Kind != ref.Abort {
			send(ref.Op{Kind: ref.Get, Key: op.Key})
		}
		if dependent := g.current(g.keys[0]); op.Key != g.keys[0] && dependent.Layout > ref.Multipart { // it may refer to the key
			send(ref.Op{Kind: ref.Get, Swift: g.oneIn(2), Key: g.keys[0], Range: pick(g.rng, nil, &ref.Range{}, g.someRange(dependent))})
		}
		if g.has("tags") && (op.Kind == ref.Copy || op.Kind == ref.Complete || op.Kind == ref.Post) {
			send(ref.Op{Kind: ref.GetTags, Key: op.Key})
		}
		if g.oneIn(2) {
			send(g.observe(op))
		}
	}
	g.episodeFeature = nil
	return rounds
}

// mostNovel draws operations of some features, and returns the one with the greatest share of new pairs, which it
// adds to the set. The operations that must follow it are in the queue.
func (g *generator) mostNovel(features []*feature, covered pairSet) (best ref.Op) {
	const candidates = 24
	var bestPairs []uint64
	var bestQueue []ref.Op
	bestScore := -1.0
	for range candidates {
		if len(features) > 1 {
			g.focus = pick(g.rng, g.keys...)
		}
		op := g.candidate(pick(g.rng, features...))
		queue := g.queue
		if g.queue = nil; op.Kind == "" {
			continue
		}
		op.Step = g.steps + 1
		changes := !g.after(g.state, op).Equal(g.state)
		pairs, score := g.pairs(op, changes), 0.0
		for _, pair := range pairs {
			if !covered[pair] {
				score += 1 / float64(len(pairs))
			}
		}
		if changes { // reads and refused requests have many forms, but lead to no new state
			score *= 8
		}
		if score > bestScore {
			best, bestPairs, bestQueue, bestScore = op, pairs, queue, score
		}
	}
	for _, pair := range bestPairs {
		covered[pair] = true
	}
	g.queue = bestQueue
	return best
}

// candidate draws an operation of a feature, or one without a kind.
func (g *generator) candidate(of *feature) ref.Op {
	op := of.draw(g)
	if op.Kind == "" {
		return op
	}
	for _, f := range g.features {
		if optional := f.name == users || f.name == conditions; f.modify != nil && (!optional || g.oneIn(3)) { // together they would get most requests refused
			f.modify(g, &op)
		}
	}
	return op
}

// pairs returns the pairs among the traits of an operation and of the state that it meets.
func (g *generator) pairs(op ref.Op, changes bool) (pairs []uint64) {
	traits := slices.Concat(traitsOf("request", op), traitsOf("bucket", g.state.Settings))
	for _, role := range []struct{ name, key string }{{"target", op.Key}, {"source", op.Source}} {
		k := g.state.Keys[role.key]
		i := slices.IndexFunc(k.Versions, func(v ref.Version) bool { return v.Step == op.Version })
		if v, ok := k.Select(op.VersionID); i >= 0 {
			traits = append(traits, traitsOf(fmt.Sprint(role.name, min(i, 1)), k.Versions[i])...)
		} else if ok {
			traits = append(traits, traitsOf(role.name, v)...)
		}
	}
	if op.Kind == ref.Put || op.Kind == ref.UploadPart { // servers treat empty, small and streamed bodies differently
		traits = append(traits, hashOf(fmt.Sprint("size", op.Size == 0, op.Size > ecSegmentSize, op.Size > netBuffer)))
	}
	if u, ok := g.state.Uploads[op.Upload]; ok {
		traits = append(traits, traitsOf("upload", u)...)
	}
	kind := hashOf(fmt.Sprint(op.Kind, op.Swift, op.Setting, changes))
	for i, a := range traits {
		for _, b := range traits[:i+1] {
			pairs = append(pairs, kind+a+b)
		}
	}
	return pairs
}

// traitsOf returns a trait for each field of a struct that is set. The value of an enumeration is part of the trait.
func traitsOf(role string, of any) (traits []uint64) {
	const alwaysSet = " Step Kind Key Exists Known Data ETag Metadata Type Written Created ExpiresBy Until "
	enumerated := []string{ref.Null, ref.Enabled, ref.Suspended, ref.Governance, ref.Compliance, ref.Stack, ref.History}
	for field, value := range reflect.ValueOf(of).Fields() {
		if value.IsZero() || strings.Contains(alwaysSet, " "+field.Name+" ") {
			continue
		}
		name := role + field.Name
		switch v := value.Interface().(type) {
		case ref.User, ref.Layout, ref.ObjectACL, ref.UploadState:
			name += fmt.Sprint(v)
		case string:
			if slices.Contains(enumerated, v) {
				name += v
			}
		}
		traits = append(traits, hashOf(name))
	}
	return traits
}

func hashOf(text string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(text))
	return h.Sum64() * h.Sum64() // sums of plain FNV hashes of similar texts collide
}
