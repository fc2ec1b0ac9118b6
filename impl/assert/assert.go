// Package assert checks invariants where the code relies on them. Replication hides most local errors
// from clients, so without assertions a test notices a bug only when it hits every replica at once.
//
// An assertion states what the program itself guarantees. Bad requests, corrupt files and failing peers
// are errors to handle, and never fail one.
//
//	if err := assert.Check(next >= point, "a sync point never decreases", point, next); err != nil {
//		return err
//	}
//
// In production a failure is logged and counted, and [Check] fails the request. In tests and simulations
// it is fatal, and the assertions behind [Thorough] are on as well.
package assert

import (
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync/atomic"
	"testing"
)

// Failure is the error of an assertion that does not hold.
type Failure struct {
	Claim  string
	Values string
	Stack  []byte
}

func (f *Failure) Error() string { return "assertion failed: " + f.Claim + f.Values }

// Check returns a [*Failure] unless ok. The caller must stop before it acknowledges, replaces or removes anything.
// claim is a constant that states the invariant, and values are what a reader needs to see how it broke.
func Check(ok bool, claim string, values ...any) error {
	if ok {
		return nil
	}
	return fail(claim, values)
}

// That is like [Check], for code that cannot return an error or has nothing left to stop.
func That(ok bool, claim string, values ...any) {
	if !ok {
		_ = fail(claim, values) // it has been reported
	}
}

// Thorough reports whether to evaluate assertions that are too slow for production. They must have
// no side effects, and so no disk or network operations, which the simulator counts and fails.
func Thorough() bool { return testing.Testing() && !quick.Load() }

// AsInProduction makes Thorough false until restore is called, for a test that measures costs.
func AsInProduction() (restore func()) {
	quick.Store(true)
	return func() { quick.Store(false) }
}

var (
	failures atomic.Int64
	quick    atomic.Bool
	handler  atomic.Pointer[func(*Failure)]
)

// Failures returns how many assertions have failed in this process.
func Failures() int64 { return failures.Load() }

// Handle passes the failures of the process to fn until restore is called. fn may be called concurrently and
// with locks held. Without a handler, a failure ends a test binary and goes to the default logger elsewhere.
func Handle(fn func(*Failure)) (restore func()) {
	previous := handler.Swap(&fn)
	return func() { handler.Store(previous) }
}

// Log returns a handler that writes to a log.
func Log(log *slog.Logger) func(*Failure) {
	return func(f *Failure) { log.Error(f.Error()+"; please report this bug", "stack", string(f.Stack)) }
}

func fail(claim string, values []any) error {
	f := &Failure{Claim: claim, Stack: debug.Stack()}
	if len(values) > 0 {
		f.Values = fmt.Sprintf(" %q", describe(values))
	}
	failures.Add(1)
	switch fn := handler.Load(); {
	case fn != nil:
		(*fn)(f)
	case testing.Testing():
		go panic(fmt.Sprintf("%v\n\n%s", f, f.Stack)) // where no server recovers from it
		select {}
	default:
		Log(slog.Default())(f)
	}
	return f
}

func describe(values []any) (out []string) {
	for _, v := range values {
		out = append(out, fmt.Sprintf("%+v", v))
	}
	return out
}
