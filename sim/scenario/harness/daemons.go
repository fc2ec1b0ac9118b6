package harness

import (
	"context"
	"errors"
	"log/slog"
	"sync"

	"apus/impl/daemon"
)

// ErrorLog is a log handler that records the errors that a daemon logs.
type ErrorLog struct {
	slog.Handler
	Mu     sync.Mutex
	Errors []string
}

// Handle implements slog.Handler.
func (l *ErrorLog) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelError {
		text := r.Message
		r.Attrs(func(a slog.Attr) bool { text += " " + a.String(); return true })
		l.Mu.Lock()
		l.Errors = append(l.Errors, text)
		l.Mu.Unlock()
	}
	return l.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler. Attributes common to all lines are not recorded.
func (l *ErrorLog) WithAttrs([]slog.Attr) slog.Handler { return l }

// WithGroup implements slog.Handler.
func (l *ErrorLog) WithGroup(string) slog.Handler { return l }

// Replicators returns the account, container and object replicators.
func Replicators() []daemon.Kind {
	return []daemon.Kind{daemon.AccountReplicator, daemon.ContainerReplicator, daemon.ObjectReplicator}
}

// UndoAll returns a function that reverts several faults.
func UndoAll(undo []func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) (err error) {
		for _, u := range undo {
			err = errors.Join(err, u(ctx))
		}
		return err
	}
}
