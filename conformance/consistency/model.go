package consistency

import (
	"fmt"
	"math"
	"time"

	"github.com/anishathalye/porcupine"
)

const never = time.Duration(math.MaxInt64)

// state is the state of a register.
type state struct {
	value string
	// deletes counts the indefinite DELETEs that have been sent and have not taken effect. One
	// takes effect when an operation requires absence. This is equivalent to leaving each of
	// them pending forever, which would make the search exponential in their number.
	deletes int
}

var model = porcupine.Model{
	Init:              func() any { return state{} },
	Step:              func(s, op, _ any) (bool, any) { return step(s.(state), op.(*Op)) },
	DescribeOperation: func(op, _ any) string { return op.(*Op).summary() },
	DescribeState: func(s any) string {
		return fmt.Sprintf("%s, %d indefinite DELETEs pending", short(s.(state).value), s.(state).deletes)
	},
	DescribeOperationMetadata: func(op any) string { return fmt.Sprint(op) },
}

func step(s state, op *Op) (bool, state) {
	required := op.Value
	switch {
	case op.Outcome == Rejected:
		return s.value != op.required(), s
	case op.Method == "DELETE" && op.Outcome == Indefinite:
		return true, state{s.value, s.deletes + 1}
	case op.isWrite() && op.If == "":
		return true, state{op.Value, s.deletes}
	case op.isWrite():
		required = op.required()
	}
	if required == "" && s.value != "" && s.deletes > 0 {
		s = state{"", s.deletes - 1}
	}
	return s.value == required, state{op.Value, s.deletes}
}

// required returns the value for which a PUT's condition holds.
func (op Op) required() string {
	if op.If == "*" {
		return ""
	}
	return op.If
}

// operations returns the register's history for porcupine, in which no operation is pending.
func (r register) operations() (ops []porcupine.Operation) {
	firstRead, firstIndefinite := map[string]time.Duration{}, never
	for _, op := range r {
		if at, ok := firstRead[op.Value]; !op.isWrite() && (!ok || op.Return < at) {
			firstRead[op.Value] = op.Return
		}
		if op.Outcome == Indefinite {
			firstIndefinite = min(firstIndefinite, op.Call)
		}
	}
	for i, op := range r {
		switch {
		case op.Outcome == Rejected && firstIndefinite <= op.Return:
			continue // a write that no read saw may have caused the rejection
		case op.Outcome != Indefinite:
		case op.Method == "DELETE":
			op.Return = op.Call // see state.deletes
		default: // a PUT took effect before its value was first read, or else is irrelevant
			at, seen := firstRead[op.Value]
			if !seen {
				continue
			}
			op.Return = max(op.Call, at)
		}
		ops = append(ops, porcupine.Operation{ClientId: op.Client, Input: &r[i], Metadata: &r[i], Call: int64(op.Call), Return: int64(op.Return)})
	}
	return ops
}

// check spends at most half of the remaining time, so that one difficult register does not
// leave all others undecided.
func (r register) check(deadline time.Time) porcupine.CheckResult {
	limit := time.Until(deadline) / 2
	if limit <= 0 {
		return porcupine.Unknown
	}
	return porcupine.CheckOperationsTimeout(model, r.operations(), limit)
}
