package harness

import (
	"context"
	"errors"

	"apus/impl/daemon"
)

// Replicators returns the account, container and object replicators.
func Replicators() []daemon.Kind {
	return []daemon.Kind{daemon.AccountReplicator, daemon.ContainerReplicator, daemon.ObjectReplicator}
}

// UndoAll returns a function that reverts several faults. One that cannot be reverted has nil.
func UndoAll(undo []func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) (err error) {
		for _, u := range undo {
			if u != nil {
				err = errors.Join(err, u(ctx))
			}
		}
		return err
	}
}
