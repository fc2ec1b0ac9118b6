package store

import (
	"context"
	"errors"

	"apus/impl/db/broker"
	"apus/impl/swift"
)

// ViewCurrent is like MergeLogged followed by View, but needs no free space: on a full device it merges the
// rows in memory. Unlike ViewStale, it fails rather than omit one. fn must not rely on ROWIDs.
func (c *Container) ViewCurrent(ctx context.Context, fn func(*broker.ContainerTx) error) error {
	err := c.MergeLogged(ctx)
	if err == nil {
		err = c.View(ctx, fn)
	}
	if !isUnwritable(err) {
		return err
	}
	d := c.pool.get(c.kind, c.file)
	if d == nil {
		return err
	}
	defer c.pool.release(d)
	rows, readErr := d.allUnmergedRows()
	if readErr != nil {
		return err
	}
	return wrap("ViewCurrent", c.file, d.readWith(ctx, rows, func(t *broker.Tx) error { return fn(t.Container()) }))
}

// isUnwritable reports whether an operation has failed only because the device does not accept the unmerged rows.
func isUnwritable(err error) bool {
	return broker.IsFull(err) || errors.Is(err, errReplayPending) && swift.Is(err, swift.NoDevice)
}

// allUnmergedRows returns every acknowledged row that the database may lack. Rows move from the write-ahead
// log to the pending file and then to the database, so reading in that order misses none.
func (d *db) allUnmergedRows() ([]broker.Row, error) {
	logged, err := d.readLogRows(d.pool.caps.batch)
	if err != nil {
		return nil, err
	}
	pending, err := d.peekPending()
	if err == nil && len(pending)+len(logged) > broker.MaxUnmerged {
		err = errTooManyRows
	}
	return append(pending, logged...), err
}
