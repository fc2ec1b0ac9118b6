package spec

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// Options describe the bucket of a history, which is empty at first, and what it promises.
type Options struct {
	Versioning Versioning // at first
	Exceptions []Exception
}

func (o Options) allows(e Exception) bool { return slices.Contains(o.Exceptions, e) }

// Verdict is the result of a check.
type Verdict string

// The verdicts. Only Clean is a pass.
const (
	Clean     Verdict = "clean"
	Anomalous Verdict = "anomalous"
	Undecided Verdict = "undecided"
)

// Search is the search for an order of one part of a history.
type Search struct {
	Name      string // says which keys it concerns, and perhaps in which kind of listing
	Verdict   Verdict
	Violation *Violation // if the verdict is Anomalous

	steps   []step
	initial Versioning
	ops     []porcupine.Operation // of the last attempt
}

// maxEffort limits the time and the memory of one attempt. It counts the states to which a step is applied, so that a
// verdict does not depend on the speed of the machine.
const maxEffort = 100_000

// KeptSearches is the number of searches, from the first, that [Visualize] can show although they have found no anomaly.
const KeptSearches = 2

// Check checks a history, and returns the search of each of its parts. If ctx ends it, the last one is undecided.
func Check(ctx context.Context, history []Op, o Options) ([]*Search, error) {
	for i, op := range history {
		if err := op.validate(); err != nil {
			return nil, fmt.Errorf("operation %d: %w", i+1, err)
		}
	}
	var searches []*Search
	for s := range divide(history, o) {
		s.run(ctx)
		if s.Verdict != Anomalous && len(searches) >= KeptSearches {
			s.steps, s.ops = nil, nil
		}
		searches = append(searches, s)
		if ctx.Err() != nil {
			return append(searches, &Search{Name: "all other keys", Verdict: Undecided}), nil
		}
	}
	return searches, nil
}

func (op Op) validate() error {
	kind, outcome := op.Request.Kind, op.Response.Outcome
	switch {
	case rules[kind] == nil && !kind.Lists() && !kind.concernsVersioning():
		return fmt.Errorf("the kind %q is unknown; give the name of an S3 operation, such as %s", kind, Put)
	case !slices.Contains([]Outcome{OK, Refused, Failed, Indefinite}, outcome):
		return fmt.Errorf("the outcome %q is unknown; give %s, %s, %s or %s", outcome, OK, Refused, Failed, Indefinite)
	case kind.Reads() && outcome == Indefinite:
		return fmt.Errorf("the outcome of %s is %s; a read without a result has %s", kind, outcome, Failed)
	case outcome == OK && op.Request.namesVersion() && op.Response.VersionID == "":
		return fmt.Errorf("the response to %s has no version ID; give %q if the store has sent none", kind, Null)
	case op.Request.unsupportedField() != "":
		return fmt.Errorf("the model has no rule for %v with %s; leave the request out", op.Request, op.Request.unsupportedField())
	case op.Return < op.Call:
		return fmt.Errorf("it returns at %v, before its call at %v; take both times from one clock", op.Return, op.Call)
	}
	return nil
}

// unsupportedField names a part of a request that its rule would ignore, or returns "".
func (r Request) unsupportedField() string {
	takesCondition := r.Kind == Put || r.Kind == Complete || r.Kind == Delete && r.VersionID == ""
	switch {
	case r.Conditional() && !takesCondition:
		return "a condition"
	case r.Tags != "" && r.Kind != Put && r.Kind != PutTags:
		return "tags"
	case r.Lock != Lock{} && !slices.Contains([]Kind{Put, PutHold, PutRetention}, r.Kind):
		return "a lock"
	}
	return ""
}

// timing says when an attempt lets an indefinite write take effect.
type timing int

const (
	noEffect timing = iota
	beforeResponse
	anyTime // as the contract says
)

// attempt holds the timing of the indefinite writes that no response has shown. The others may take effect until they are shown.
type attempt struct {
	anonymous timing // of those that store no value by which a read could recognize them, such as deletions
	unseen    timing // of the others
}

// attempts returns the attempts of a search. The last one tries every order that could explain the steps.
func attempts(steps []step) []attempt {
	cheap := []attempt{{beforeResponse, noEffect}, {anyTime, noEffect}}
	if !slices.ContainsFunc(steps, step.mayDependOnUnseen) {
		return cheap
	}
	return append(cheap, attempt{anyTime, beforeResponse}, attempt{anyTime, anyTime})
}

// mayDependOnUnseen reports whether a write can affect a step whose response does not show what that write has stored.
func (s step) mayDependOnUnseen() bool {
	blind := []Kind{PutTags, GetTags, PutHold, PutRetention, Complete, ListParts, ListUploads}
	isRefused := s.Response.Outcome == Refused && s.Response.Refusal != NoSuchObject
	return isRefused || s.Request.Conditional() || slices.Contains(blind, s.Request.Kind)
}

// run searches for an order. Few indefinite writes take effect late or unseen, and allowing for that is expensive. So the first
// attempts try without it. An order that they find satisfies the contract, but only the last attempt can prove
// that there is none.
func (s *Search) run(ctx context.Context) {
	var previous []porcupine.Operation
	var failure porcupine.LinearizationInfo
	for _, a := range attempts(s.steps) {
		s.ops = a.operations(s.steps)
		sameEnd := func(a, b porcupine.Operation) bool { return a.Return == b.Return }
		if previous != nil && slices.EqualFunc(previous, s.ops, sameEnd) { // it would repeat the previous attempt
			continue
		}
		previous, s.Verdict = s.ops, Undecided
		model, gaveUp := s.model(ctx)
		switch result, info := porcupine.CheckOperationsVerbose(model, s.ops, 0); {
		case result == porcupine.Ok:
			s.Verdict = Clean
			return
		case !gaveUp():
			s.Verdict, failure = Anomalous, info
		}
	}
	if s.Verdict == Anomalous {
		s.Violation = s.explain(failure.PartialLinearizations()[0])
	}
}

// model returns the specification for Porcupine. Once it gives up, it permits no further step.
func (s *Search) model(ctx context.Context) (_ porcupine.Model, gaveUp func() bool) {
	effort := 0
	gaveUp = func() bool { return effort > maxEffort || ctx.Err() != nil }
	model := porcupine.Model{
		Init: func() any { return states{{versioning: s.initial}} },
		Step: func(before, input, _ any) (bool, any) {
			if effort += len(before.(states)); gaveUp() {
				return false, nil
			}
			after := before.(states).after(input.(*step))
			return len(after) > 0, after
		},
		Equal: func(a, b any) bool { return slices.EqualFunc(a.(states), b.(states), bucket.equal) },
		Hash:  func(s any) uint64 { return s.(states).hash() },
	}
	return model, gaveUp
}

// states holds the states that a bucket can be in after some steps. Porcupine can keep such a set itself, but takes
// quadratic time to do so.
type states []bucket

func (all states) after(s *step) (after states) {
	if len(all) == 1 {
		if after = s.next(all[0]); len(after) <= 1 {
			return after
		}
		after = nil
	}
	seen := map[uint64]bucket{}
	for _, before := range all {
		for _, b := range s.next(before) {
			hash := b.hash()
			if twin, ok := seen[hash]; !ok || !twin.equal(b) {
				seen[hash], after = b, append(after, b)
			}
		}
	}
	return after
}

func (all states) hash() (sum uint64) {
	for _, b := range all {
		sum += b.hash()
	}
	return sum
}

const never = time.Duration(math.MaxInt64)

// operations returns the steps for Porcupine, with the time by which each must have taken effect.
func (a attempt) operations(steps []step) (ops []porcupine.Operation) {
	writers, firstShown := map[trace]int{}, map[trace]time.Duration{}
	for _, s := range steps {
		for _, t := range s.storedValues() {
			writers[t]++
		}
		for _, t := range s.observedValues() {
			if at, ok := firstShown[t]; !ok || s.Return < at {
				firstShown[t] = s.Return
			}
		}
	}
	for _, s := range steps {
		end := s.Return
		if s.Response.Outcome == Indefinite {
			anonymous, shown := true, never // it is anonymous unless it stores a value that no other write does
			for _, t := range s.storedValues() {
				if at, ok := firstShown[t]; writers[t] == 1 && ok {
					shown = min(shown, at)
				}
				anonymous = anonymous && writers[t] > 1
			}
			switch when := map[bool]timing{true: a.anonymous, false: a.unseen}[anonymous]; {
			case shown != never:
				s.optional, end = false, max(s.Call, shown)
			case when == noEffect:
				continue
			case when == anyTime:
				end = never
			}
		}
		ops = append(ops, porcupine.Operation{ClientId: s.Client, Input: &s, Call: int64(s.Call), Return: int64(end)})
	}
	return ops
}

// trace is a value by which a response can show that a write has taken effect.
type trace struct {
	key, etag, part, tags string
	retainUntil           int64
}

// traces returns those of the values that are set.
func traces(key, etag, tags string, retainUntil int64, parts ...Part) []trace {
	all := []trace{{key: key, etag: etag}, {key: key, tags: tags}, {key: key, retainUntil: retainUntil}}
	for _, p := range parts {
		all = append(all, trace{key: key, part: p.ETag})
	}
	return slices.DeleteFunc(all, func(t trace) bool { return t == trace{key: key} })
}

// storedValues returns the values that an operation may have stored.
func (op Op) storedValues() []trace {
	switch r := op.Request; {
	case !op.MayHaveWritten():
		return nil
	case r.Kind == UploadPart:
		return []trace{{key: r.Key, part: r.ETag}}
	default:
		return traces(r.Key, r.ETag, r.Tags, r.RetainUntil)
	}
}

// observedValues returns the values that an operation has shown to be stored.
func (op Op) observedValues() (found []trace) {
	r, got := op.Request, op.Response
	if got.Outcome != OK {
		return nil
	}
	for _, e := range got.Entries {
		found = append(found, traces(e.Key, e.ETag, "", 0)...)
	}
	if r.Kind == Put {
		got.ETag = cmp.Or(got.ETag, r.IfMatch)
	}
	return append(found, traces(r.Key, got.ETag, got.Tags, got.RetainUntil, slices.Concat(got.Parts, r.Parts)...)...)
}
