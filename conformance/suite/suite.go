// Package suite runs conformance cases for any API and reports the result of each. A case
// creates its resources under unique names and removes them afterwards, so cases can run
// concurrently.
package suite

import (
	"context"
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	"apus/conformance/target"
)

// Case tests one expected behavior of an API.
type Case struct {
	ID       string // unique, "object-put-etag-mismatch"
	Verb     string
	Resource string // "account", "container", "object", "endpoint"
	Feature  string // row of the coverage table
	Want     string // the expectation in words
	Judge    func(*Trial)
}

// Verdict is the outcome of a case.
type Verdict string

// Verdicts.
const (
	Passed  Verdict = "passed"
	Failed  Verdict = "failed"
	Skipped Verdict = "skipped" // the endpoint lacks the feature, or the case could not run
)

// Result is the outcome of running one case.
type Result struct {
	Case    Case          `json:"-"`
	ID      string        `json:"id"`
	Verdict Verdict       `json:"verdict"`
	Message string        `json:"message,omitempty"`
	Took    time.Duration `json:"took_ns"`
}

// Trial is one run of one case. A failed expectation ends the case.
type Trial struct {
	Ctx    context.Context
	Target *target.Target
	Info   map[string]any // decoded response to GET /info
	Run    string         // the name of the run, which the name of every resource that the case changes must contain
	Prefix string         // prefix for the names of the resources that the case creates

	cleanup []func()
}

// stop is the panic value that ends a case.
type stop struct {
	verdict Verdict
	message string
}

// cleanupTimeout limits the time for removing one case's resources.
const cleanupTimeout = time.Minute

// Run runs one case against t. The run argument distinguishes the resource names of concurrent
// and repeated runs on one endpoint.
func (c Case) Run(ctx context.Context, t *target.Target, info map[string]any, run string) Result {
	started := time.Now()
	res := Result{Case: c, ID: c.ID, Verdict: Passed}
	trial := &Trial{Ctx: ctx, Target: t, Info: info, Run: run, Prefix: "conform-" + run + "-" + c.ID}
	if s := guard(func() { c.Judge(trial) }); s != nil {
		res.Verdict, res.Message = s.verdict, s.message
	}
	// Clean up even if the run was canceled.
	limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	trial.Ctx = limited
	for _, v := range slices.Backward(trial.cleanup) {
		guard(v) // ignore failures: leftovers have unique names
	}
	res.Took = time.Since(started)
	return res
}

// guard turns the panics of fn into a stop.
func guard(fn func()) (s *stop) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case stop:
			s = &p
		default:
			s = &stop{Failed, fmt.Sprintf("the case panicked: %v\n%s", p, debug.Stack())}
		}
	}()
	fn()
	return nil
}

// Failf ends the case as failed.
func (t *Trial) Failf(format string, args ...any) {
	panic(stop{Failed, fmt.Sprintf(format, args...)})
}

// Skip ends the case as skipped, because it does not apply to the endpoint.
func (t *Trial) Skip(format string, args ...any) {
	panic(stop{Skipped, fmt.Sprintf(format, args...)})
}

// Reword runs fn. If fn ends the case, rewrite is applied to the message.
func (t *Trial) Reword(fn func(), rewrite func(message string) string) {
	if s := guard(fn); s != nil {
		s.message = rewrite(s.message)
		panic(*s)
	}
}

// Later registers fn to run when the case ends. Functions run in reverse order of
// registration.
func (t *Trial) Later(fn func()) { t.cleanup = append(t.cleanup, fn) }

// Wait pauses the case for d. It returns false if the run is canceled first.
func (t *Trial) Wait(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-t.Ctx.Done():
		return false
	}
}

// Eventually polls check until it returns true, for eventually consistent results such as
// listings. It fails the case after 10 seconds.
func (t *Trial) Eventually(what string, check func() bool) {
	for range 40 {
		if check() {
			return
		}
		if !t.Wait(250 * time.Millisecond) {
			t.Failf("%s: %v", what, t.Ctx.Err())
		}
	}
	t.Failf("timed out after 10 seconds: %s", what)
}
