package s3

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"apus/impl/swift"
	"apus/sim/engine"
	"apus/sim/model"

	"github.com/anishathalye/porcupine"
)

// linearizabilityTimeout limits the search for a valid order of one object's operations, in
// real time.
const linearizabilityTimeout = 20 * time.Second

// checkHistory checks that the conditional writes of each object are linearizable.
func (r *counterRun) checkHistory(report *engine.Report) {
	r.countOutcomes(report)
	for i := range numCounters {
		name := fmt.Sprint("counter", i)
		var ops []porcupine.Operation
		var last int64
		for n, op := range r.mu.ops {
			if op.name != name || op.outcome == outcomeNotWritten {
				continue
			}
			end := op.end
			last = max(last, int64(end))
			if op.outcome == outcomeUnknown || op.outcome == outcomeInFlight {
				end = model.Forever
			}
			ops = append(ops, porcupine.Operation{ClientId: op.client, Input: op, Call: int64(op.start), Return: int64(end), Metadata: n})
		}
		report.Checks += int64(len(ops))
		ops = append(ops, porcupine.Operation{Input: counterOp{outcome: outcomeEndOfHistory}, Call: last + 1, Return: last + 2, Metadata: -1})
		m := counterModel()
		switch porcupine.CheckOperationsTimeout(m, ops, linearizabilityTimeout) {
		case porcupine.Ok:
			continue
		case porcupine.Unknown:
			report.Marks["contended undecided"]++
			continue
		}
		report.Violations = append(report.Violations, engine.Violation{
			Check: "contended/order", Message: "no order of the writes of " + name + " is consistent with the responses to their clients", Detail: r.history(name),
		})
	}
}

// counterState is the state of an object: its ETag, or "" if it does not exist, and the
// timestamp of its write or deletion.
type counterState struct {
	etag string
	at   swift.Timestamp
	over bool
}

// counterModel returns the model of one object, in which the newest write wins. A conditional
// write is newer than the state on which its condition was checked. It may override an
// unconditional write that had not reached a majority.
//
// A write that may take effect later is placed where it fits, or else after the end of the
// history. This keeps the search short.
func counterModel() porcupine.Model {
	return porcupine.Model{
		Init: func() any { return counterState{} },
		Step: func(state, input, _ any) (bool, any) {
			now, op := state.(counterState), input.(counterOp)
			next := counterState{etag: op.next, at: op.at}
			newer := op.at.IsZero() || op.at.After(now.at)
			switch op.outcome {
			case outcomeWritten:
				return newer && now.etag == op.expect, next
			case outcomePreconditionFailed:
				return now.etag != op.expect && now.etag != "", now
			case outcomeNotFound:
				return op.expect != "" && now.etag == "", now
			case outcomeRead:
				return now.etag == op.expect, now
			case outcomeOnMajority:
				if !newer {
					next = now
				}
				return true, next
			}
			if op.outcome == outcomeEndOfHistory || now.over {
				return true, counterState{over: true}
			}
			return newer && (op.outcome == outcomeInFlight || now.etag == op.expect), next
		},
		DescribeOperation: func(input, _ any) string { return input.(counterOp).String() },
	}
}

func (o counterOp) String() string {
	return fmt.Sprintf("%v to %v %s: %.6q → %.6q %s %s", o.start-engine.Lead, o.end-engine.Lead, o.name, o.expect, o.next, o.at.Internal(), o.outcome)
}

// history formats the operations on an object in the order of their completion.
func (r *counterRun) history(name string) string {
	ops := slices.Clone(r.mu.ops)
	slices.SortStableFunc(ops, func(a, b counterOp) int { return int(a.end - b.end) })
	var out strings.Builder
	for _, op := range ops {
		if op.name == name {
			fmt.Fprintln(&out, op)
		}
	}
	return out.String()
}

// countOutcomes adds marks for the outcomes of writes, and for those that overlapped another
// write of the same object.
func (r *counterRun) countOutcomes(report *engine.Report) {
	for i, op := range r.mu.ops {
		what := map[opOutcome]string{
			outcomeWritten: "condition won", outcomePreconditionFailed: "condition lost", outcomeNotFound: "condition lost",
			outcomeNotWritten: "condition lost", outcomeUnknown: "condition unknown",
			outcomeOnMajority: "unconditional arrived", outcomeInFlight: "unconditional under way",
		}[op.outcome]
		if what == "" {
			continue
		}
		report.Marks[what]++
		for j, o := range r.mu.ops {
			if i != j && o.name == op.name && o.start < op.end && op.start < o.end {
				report.Marks[what+" under contention"]++
				break
			}
		}
	}
}
