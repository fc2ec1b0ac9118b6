package general

import (
	"net/http"

	"apus/sim/reference"
)

// Limits of the states that a bucket may be in. Beyond them the model would soon give up, and not check the repair.
const (
	// manyStates stops races and writes that may fail, until overwrites, reads or the repair have decided among the states.
	manyStates = 24
	// tooManyStates stops all writes.
	tooManyStates = 64
)

// skipReason returns why the model is unlikely to follow a step, given the earlier ones of its round, or "".
func (b *bucket) skipReason(s step, others []*exchange) reference.Undefined {
	if b.unchecked || s.Kind.Reads() {
		return ""
	}
	now, health := b.run.endpoint.Now(), b.run.outages.health(b.run.world.Now())
	guess := &reference.Record{Op: s.Op, Start: now, End: now, Health: health, Result: reference.Result{Status: http.StatusOK}}
	limit := tooManyStates
	if s.mayFail() || health == reference.Degraded {
		guess.Result.Status, limit = http.StatusServiceUnavailable, manyStates
	}
	var round []*reference.Record
	for _, e := range others {
		if round = append(round, &reference.Record{Op: e.Op}); !e.Kind.Reads() {
			limit = manyStates
		}
	}
	switch {
	case len(b.checker.States()) >= limit:
		return "too many possible states"
	case len(s.Batch) > 0:
		return ""
	}
	return b.checker.PredictUndefined(append(round, guess)...)
}
