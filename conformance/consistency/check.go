package consistency

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// Verdict is the result of a check.
type Verdict string

// The verdicts. Only Clean is a pass.
const (
	Clean     Verdict = "clean"
	Anomalous Verdict = "anomalous"
	Undecided Verdict = "undecided"
)

// Kind is a kind of anomaly.
type Kind string

// The kinds of anomalies.
const (
	StaleRead    Kind = "stale read"
	BackInTime   Kind = "read that goes back in time"
	LostWrite    Kind = "lost write"
	StaleListing Kind = "stale listing"
	CorruptBody  Kind = "corrupt body"
	Other        Kind = "other"
	OtherListing Kind = "other, in listings"
)

// A clean history has at least minSuccesses successful PUTs, object reads and listings each,
// and at least minSuccessPercent of its operations succeeded.
const (
	minSuccesses      = 10
	minSuccessPercent = 5
)

// Anomaly describes the occurrences of one kind of anomaly.
type Anomaly struct {
	Kind     Kind
	Count    int  // the number of reads or listing entries; for Other and OtherListing, of registers
	Example  []Op // a minimal example, ordered by call time
	register register
}

// Report is a history and the result of its check.
type Report struct {
	Verdict   Verdict
	Reasons   []string // why the check is incomplete
	Anomalies []Anomaly
	History   []Op
	// Run sets the following fields.
	Start        time.Time // the time to which those in the history are relative
	CleanupError error     // why the container could not be deleted
}

// Check checks a history in which all keys are initially absent and all PUTs have different
// values. The timeout limits the search for linearizations.
func Check(history []Op, timeout time.Duration) *Report {
	r := &Report{History: history, Verdict: Clean}
	deadline := time.Now().Add(timeout)
	successes := map[string]int{}
	total := 0
	for _, op := range history {
		if op.Corrupt {
			r.add(CorruptBody, []Op{op}, nil)
		}
		if op.Outcome == OK && !op.Final {
			successes[op.Method]++
			total++
		}
	}
	undecided := 0
	for _, reg := range registers(history) {
		switch result := reg.check(deadline); {
		case result == porcupine.Ok || r.classify(reg):
		case result == porcupine.Illegal && slices.ContainsFunc(reg, func(op Op) bool { return op.Method == methodList }):
			r.add(OtherListing, reg, reg)
		case result == porcupine.Illegal:
			r.add(Other, reg, reg)
		default:
			undecided++
		}
	}
	for i := range r.Anomalies {
		a := &r.Anomalies[i]
		a.Example = slices.SortedStableFunc(slices.Values(a.Example), byCall)
		if a.Kind == Other || a.Kind == OtherListing {
			a.Example = minimize(a.Example, deadline)
		}
	}
	if undecided > 0 {
		r.Reasons = append(r.Reasons, fmt.Sprintf("the check of %d registers timed out; raise --check-timeout or --keys, or lower --clients", undecided))
	}
	if min(successes["PUT"], successes["GET"]+successes["HEAD"], successes[methodList]) < minSuccesses || 100*total < minSuccessPercent*len(history) {
		r.Reasons = append(r.Reasons, fmt.Sprintf("too few requests succeeded: a pass needs %d PUTs, reads and listings each, and %d%% of all requests; "+
			"raise --duration or inject fewer faults", minSuccesses, minSuccessPercent))
	}
	if len(r.Anomalies) > 0 {
		r.Verdict = Anomalous
	} else if len(r.Reasons) > 0 {
		r.Verdict = Undecided
	}
	return r
}

func byCall(a, b Op) int { return cmp.Compare(a.Call, b.Call) }

// add counts an anomaly, and keeps the first example of each kind.
func (r *Report) add(kind Kind, example []Op, reg register) {
	if i := slices.IndexFunc(r.Anomalies, func(a Anomaly) bool { return a.Kind == kind }); i >= 0 {
		r.Anomalies[i].Count++
		return
	}
	r.Anomalies = append(r.Anomalies, Anomaly{kind, 1, example, reg})
}

// classify adds the reads that returned an overwritten value, and reports whether there are any.
func (r *Report) classify(reg register) (found bool) {
	for _, read := range reg {
		if read.isWrite() {
			continue
		}
		kind, example := reg.overwritten(read)
		disagrees := func(op Op) bool { return op.Final && op.Value != read.Value }
		switch {
		case kind == "":
			continue
		case read.Method == methodList:
			kind = StaleListing
		case kind == StaleRead && read.Final && !slices.ContainsFunc(reg, disagrees):
			kind = LostWrite
		}
		r.add(kind, example, reg)
		found = true
	}
	return found
}

// overwritten returns the operations that prove that a read's value had been overwritten
// before the read began. The kind is empty if there is no such proof.
func (r register) overwritten(read Op) (Kind, []Op) {
	// source is the last write that the read can have seen, and written is when it ended.
	var source []Op
	written := time.Duration(-1)
	for _, w := range r {
		if !w.mayWrite() || w.Value != read.Value || w.Call > read.Return {
			continue
		}
		if w.Outcome == Indefinite {
			return "", nil
		}
		if w.Return > written {
			source, written = []Op{w}, w.Return
		}
	}
	if source == nil && read.Value != "" {
		return "", nil
	}
	var seen []Op
	for _, w := range r {
		if !w.mayWrite() || w.Call <= written || w.Call > read.Call {
			continue
		}
		if w.Outcome == OK && w.Return < read.Call {
			return StaleRead, append(source, w, read)
		}
		if i := slices.IndexFunc(r, func(op Op) bool {
			after := w.Method == "PUT" || op.Call > written // absence does not identify a write
			return !op.isWrite() && op.Value == w.Value && after && w.Call <= op.Return && op.Return < read.Call
		}); i >= 0 {
			seen = []Op{w, r[i], read}
		}
	}
	if seen == nil {
		return "", nil
	}
	return BackInTime, append(source, seen...)
}

// minimize removes operations from a register for as long as it is not linearizable.
func minimize(r register, deadline time.Time) register {
	for before := 0; before != len(r); {
		before = len(r)
		for i := len(r) - 1; i >= 0; i-- {
			rest := slices.Delete(slices.Clone(r), i, i+1)
			if !rest.mayNeed(r[i]) && rest.check(deadline) == porcupine.Illegal {
				r = rest
			}
		}
	}
	return r
}

// mayNeed reports whether the result of an operation may depend on w. Removing w could then
// create an anomaly that did not occur.
func (r register) mayNeed(w Op) bool {
	return w.mayWrite() && slices.ContainsFunc(r, func(op Op) bool {
		depends := op.Outcome == Rejected || !op.isWrite() && op.Value == w.Value || op.If != "" && op.required() == w.Value
		if !depends || op.Return < w.Call && op.Outcome != Indefinite {
			return false
		}
		// Keep the source of a value even if it was overwritten: it makes the example readable.
		return w.Outcome == Indefinite || w.Method == "PUT" && op.Outcome != Rejected || !slices.ContainsFunc(r, func(between Op) bool {
			return between.isWrite() && between.Outcome == OK && w.Return < between.Call && between.Return < op.Call
		})
	})
}
