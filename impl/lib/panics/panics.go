// Package panics confines a panic to the request or the piece of background work that caused it.
//
// Libraries panic on conditions that a server must survive: go-sqlite3 does when a connection runs
// out of memory. Go ends the process unless the panicking goroutine itself recovers. So work that
// has a caller runs in a [WaitGroup] or [Group], which pass a panic on to that caller, and all other
// work runs under [Catch]. The web server responds with 500 to a request that panics.
//
// A recovered panic must not hide a bug. It is logged with its stack, under a message that begins
// with "panic", for which the simulator fails its run. In a test binary, this package recovers only
// from [Injected].
package panics

import (
	"fmt"
	"log/slog"
	"net/http"
	"runtime/debug"
	"testing"
)

// Injected is the value with which a test panics on purpose.
const Injected = injected("injected panic")

type injected string

// Error is a recovered panic.
type Error struct {
	Value any
	Stack []byte // of the goroutine that panicked first
}

func (e *Error) Error() string { return fmt.Sprint("panic: ", e.Value) }

// WithStack adds the current stack to the result of recover, for a panic that another goroutine
// will raise again. It returns nil and http.ErrAbortHandler unchanged.
func WithStack(recovered any) any {
	if recovered == nil || recovered == http.ErrAbortHandler {
		return recovered
	}
	return forwarded{Recovered(recovered)}
}

// forwarded is a panic on its way to another goroutine. If nothing recovers it, the runtime prints both stacks.
type forwarded struct{ first *Error }

func (f forwarded) String() string { return fmt.Sprintf("%v\n\n%s", f.first.Value, f.first.Stack) }

// Recovered describes the result of recover. The deferred function must call it.
func Recovered(recovered any) *Error {
	if f, ok := recovered.(forwarded); ok {
		return f.first
	}
	return &Error{recovered, debug.Stack()}
}

// Log logs the result of recover as "panic in " + where, with the key-value pairs args.
func Log(log *slog.Logger, where string, recovered any, args ...any) {
	e := Recovered(recovered)
	log.Error("panic in "+where, append(args, "panic", fmt.Sprint(e.Value), "stack", string(e.Stack))...)
}

// Catch returns the result of fn. If fn panics, Catch logs that as [Log] does and returns an [*Error].
func Catch(log *slog.Logger, where string, fn func() error, args ...any) (err error) {
	defer func() {
		if p := recover(); p != nil {
			failTest(p)
			Log(log, where, p, args...)
			err = Recovered(p)
		}
	}()
	return fn()
}

// Run is like Catch, for work without a result.
func Run(log *slog.Logger, where string, fn func(), args ...any) {
	_ = Catch(log, where, func() error { fn(); return nil }, args...) // it has been logged
}

// failTest continues an unintended panic in a test binary.
func failTest(recovered any) {
	if e := Recovered(recovered); testing.Testing() && e.Value != Injected && e.Value != http.ErrAbortHandler {
		panic(recovered)
	}
}
