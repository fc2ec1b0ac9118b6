package reference

import (
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

// Registers checks that each key of a strongly consistent bucket is linearizable. It is a register, once as objects show it and
// once as listings do. So is its metadata without versioning, and with it all its versions form one object; see versions.go. Unlike a Checker
// it lets a write without a definite outcome take effect at any later time, but only once. The bucket must have no symlinks, large objects of the
// Swift API, or objects that expire.
type Registers struct {
	keys        []string
	unversioned bool
	operations  map[register][]porcupine.Operation
	// requests holds those that versionsModel needs, by key, and changes those that may have changed the bucket's versioning.
	requests map[string][]*Record
	changes  []*Record
}

type register struct {
	key  string
	view view
}

type view int

const (
	inObjects view = iota
	inListings
	inMetadata
)

// access is the input of an operation. Its value is an ETag, the step of some metadata, absent or unknown.
type access struct {
	write  bool
	value  string
	record *Record
	// replaces is the state that a successful conditional write requires, or unknown.
	replaces string
}

const (
	absent  = "absent"
	unknown = "" // the state after a write whose effect depends on more than the current object
)

// NewRegisters returns a checker for some keys that do not exist yet.
func NewRegisters(keys []string, unversioned bool) *Registers {
	return &Registers{keys: keys, unversioned: unversioned, operations: map[register][]porcupine.Operation{}, requests: map[string][]*Record{}}
}

// Add adds a request to the history.
func (g *Registers) Add(r *Record) {
	got := r.Result
	changes := r.Kind == CreateBucket || r.Kind == PutSetting && (r.Setting == VersioningSetting || r.Setting == LockSetting)
	if changes && (got.OK() || got.Indefinite()) {
		g.changes = append(g.changes, r)
	} else if !g.unversioned && observes(r) {
		g.requests[r.Key] = append(g.requests[r.Key], r)
	}
	switch {
	case r.Effect == Discarded:
	case r.Kind == List && got.Listing != nil && r.Query.Delimiter == "" && r.Query.After+r.Query.Before == "":
		for _, key := range g.keys {
			i := slices.IndexFunc(got.Listing.Entries, func(e Entry) bool { return e.Key == key })
			if i >= 0 && !r.Swift {
				g.add(register{key, inListings}, access{value: got.Listing.Entries[i].ETag, record: r})
			} else if i < 0 && strings.HasPrefix(key, r.Query.Prefix) {
				g.add(register{key, inListings}, access{value: absent, record: r})
			}
		}
	case (r.Kind == Get || r.Kind == Head) && r.VersionID == "":
		if step, ok := got.Fields[Metadata]; ok && got.OK() && step != "" {
			g.add(register{r.Key, inMetadata}, access{value: step, record: r})
		}
		if got.Status == http.StatusNotFound && !r.Swift {
			g.add(register{key: r.Key}, access{value: absent, record: r})
		} else if got.OK() && !r.Swift && r.Part == 0 {
			g.add(register{key: r.Key}, access{value: got.Fields[ETag], record: r})
		}
	case r.Kind == Put, r.Kind == Copy, r.Kind == Complete, r.Kind == Delete, r.Kind == Restore:
		g.addWrite(r)
	case r.Kind == Post && (got.OK() || got.Indefinite() || got.Status == http.StatusConflict):
		g.add(register{r.Key, inMetadata}, access{write: true, value: stepText(r.Step), record: r})
	}
}

func (g *Registers) addWrite(r *Record) {
	got, values := r.Result, []string{unknown}
	switch applied := got.OK() || r.Swift && r.Kind == Delete && got.Status == http.StatusNotFound; {
	case !applied && !got.Indefinite() && !(r.Swift && got.Status == http.StatusConflict), r.Corrupt:
		return
	case r.VersionID != "" && r.Kind == Delete, r.Kind == Restore:
		values = append(values, unknown) // a request that fails moves the link back
	case r.Kind == Delete && (got.OK() || !r.conditional()):
		values[0] = absent
	case r.Kind == Put:
		values[0] = Generate(r.Step, r.Size).MD5
	}
	switch r.Kind {
	case Put:
		g.add(register{r.Key, inMetadata}, access{write: true, value: stepText(r.Step), record: r})
	case Copy, Complete:
		g.add(register{r.Key, inMetadata}, access{write: true, value: unknown, record: r})
	}
	for _, value := range values {
		g.add(register{r.Key, inObjects}, access{write: true, value: value, record: r, replaces: required(r)})
		g.add(register{r.Key, inListings}, access{write: true, value: value, record: r})
	}
}

// required returns the state that a write has certainly replaced, or unknown. A repeated completion succeeds whatever its condition.
func required(r *Record) string {
	switch {
	case !r.Result.OK() || r.Kind != Put && r.Kind != Copy || r.IfMatch == "*":
		return unknown
	case r.IfNoneMatch == "*":
		return absent
	}
	return r.IfMatch
}

func (g *Registers) add(to register, a access) {
	if to.view == inMetadata && !g.unversioned {
		return
	}
	op := porcupine.Operation{Input: a, Call: a.record.Start.UnixNano(), Return: a.record.End.UnixNano()}
	if got := a.record.Result; a.write && !got.OK() && got.Status != http.StatusNotFound {
		op.Return = math.MaxInt64
	}
	g.operations[to] = append(g.operations[to], op)
}

var registerModel = porcupine.Model{
	Init: func() any { return absent },
	Step: func(state, input, _ any) (bool, any) {
		a := input.(access)
		if a.write {
			return a.replaces == unknown || state == unknown || state == a.replaces, a.value
		}
		return state == unknown || state == a.value, a.value
	},
}

// maxPending limits the writes of a key without a definite outcome, because each doubles the search.
const maxPending = 10

// Check returns an error that names the first read that no order explains, an Undefined, or nil.
func (g *Registers) Check() (err error) {
	order := func(a, b register) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) }
	for _, name := range slices.SortedFunc(maps.Keys(g.operations), order) {
		ops := g.operations[name]
		if len(slices.DeleteFunc(slices.Clone(ops), func(op porcupine.Operation) bool { return op.Return != math.MaxInt64 })) > maxPending {
			err = Undefined("too many failed writes to check linearizability")
		} else if !porcupine.CheckOperations(registerModel, ops) {
			return fmt.Errorf("%q is not linearizable: %v has seen a state that was not current", name.key, firstAnomaly(ops))
		}
	}
	for _, key := range slices.Sorted(maps.Keys(g.requests)) {
		requests := g.requests[key]
		if len(slices.DeleteFunc(slices.Clone(requests), func(r *Record) bool { return !r.Result.Indefinite() })) > maxPending/2 {
			err = Undefined("too many failed writes to check the linearizability of versions")
		} else if !g.linearizable(requests) {
			return fmt.Errorf("the versions of %q are not linearizable: no order explains %v", key, g.firstUnexplained(requests))
		}
	}
	return err
}

// linearizable checks some requests for one versioned key.
func (g *Registers) linearizable(requests []*Record) bool {
	var ops []porcupine.Operation
	for _, r := range requests {
		op := porcupine.Operation{Input: keyOp{r, modesDuring(r, g.changes)}, Call: r.Start.UnixNano(), Return: r.End.UnixNano()}
		if r.Result.Indefinite() {
			op.Return = math.MaxInt64
		}
		ops = append(ops, op)
	}
	return porcupine.CheckOperations(versionsModel, ops)
}

// firstUnexplained returns the earliest request at whose end the history of a versioned key is illegal.
func (g *Registers) firstUnexplained(requests []*Record) *Record {
	for _, last := range requests {
		later := func(r *Record) bool { return r.Start.After(last.End) || r.Kind.Reads() && r.End.After(last.End) }
		if !g.linearizable(slices.DeleteFunc(slices.Clone(requests), later)) {
			return last
		}
	}
	return requests[len(requests)-1]
}

// firstAnomaly returns the earliest read or conditional write that makes a history illegal.
func firstAnomaly(ops []porcupine.Operation) *Record {
	var end time.Time
	for _, op := range ops {
		if a := op.Input.(access); (!a.write || a.replaces != unknown) && a.record.End.After(end) {
			if end = a.record.End; !porcupine.CheckOperations(registerModel, observedUntil(ops, op.Return)) {
				return a.record
			}
		}
	}
	return ops[len(ops)-1].Input.(access).record
}

// observedUntil returns a history without the reads and the conditions of the requests that end after a time.
func observedUntil(ops []porcupine.Operation, end int64) (kept []porcupine.Operation) {
	for _, op := range ops {
		a := op.Input.(access)
		if op.Return > end {
			a.replaces = unknown
		}
		if op.Input = a; a.write || op.Return <= end {
			kept = append(kept, op)
		}
	}
	return kept
}
