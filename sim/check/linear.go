package check

import (
	"fmt"
	"time"

	"apus/sim/model"

	"github.com/anishathalye/porcupine"
)

// Limits bounds the search for a linearization of one object. Time is wall-clock time: do not
// run the check inside a synctest bubble, whose clock stands still during the search.
type Limits struct {
	Time time.Duration
	Ops  int // longer histories are not checked
}

// DefaultLimits returns limits that suit workloads with a few hundred operations per name.
func DefaultLimits() Limits { return Limits{Time: 20 * time.Second, Ops: 3000} }

// decide runs porcupine over the operations on one object.
func (v *Verdict) decide(path string, m porcupine.Model, ops []porcupine.Operation, limits Limits) {
	if len(ops) == 0 {
		return
	}
	v.Checked++
	if len(ops) > limits.Ops {
		v.Undecided++
		return
	}
	switch porcupine.CheckOperationsTimeout(m, ops, limits.Time) {
	case porcupine.Ok:
		return
	case porcupine.Unknown:
		v.Undecided++
		return
	}
	// Run again for the partial linearizations, which need memory that passing runs can save.
	_, info := porcupine.CheckOperationsVerbose(m, ops, limits.Time)
	stuck, last := stuckAt(ops, info), firstNonLinearizable(m, ops, limits)
	v.Violations = append(v.Violations, Violation{
		Property: v.Property, Kind: "order", Path: path, At: time.Duration(last.Return), Ops: numberOf(last),
		Text: fmt.Sprintf("no order of the requests explains the responses: the longest partial linearization of %d operations omits %s",
			len(ops), m.DescribeOperation(stuck.Input, stuck.Output)),
	})
}

// stuckAt returns the earliest-returning operation that is missing from the longest partial
// linearization. In a non-linearizable history at least one operation is missing, and all may
// be.
func stuckAt(ops []porcupine.Operation, info porcupine.LinearizationInfo) porcupine.Operation {
	explained := map[any]bool{}
	for _, partition := range info.PartialLinearizationsOperations() {
		for _, lin := range partition {
			if len(lin) <= len(explained) {
				continue
			}
			clear(explained)
			for _, o := range lin {
				explained[o.Metadata] = true
			}
		}
	}
	stuck := porcupine.Operation{Return: int64(model.Forever)}
	for _, o := range ops {
		if !explained[o.Metadata] && (stuck.Input == nil || o.Return < stuck.Return) {
			stuck = o
		}
	}
	return stuck
}

// numberOf returns the number of an operation in the history, if it has one.
func numberOf(o porcupine.Operation) []int {
	if id, ok := o.Metadata.(int); ok && id >= 0 { // crashes are negative
		return []int{id}
	}
	return nil
}
