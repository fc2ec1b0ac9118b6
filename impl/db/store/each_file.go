package store

import (
	"context"
	"path"

	"apus/impl/db/broker"
	"apus/impl/storage/redolog"
)

// This file lets a tool reach every stored row of a container. Rows move from the write-ahead log
// to the pending file and on to the database, so it must read them in that order.

// EachLoggedRow calls do with every row that a replay of the device's write-ahead log could
// restore, and the path of its database.
func (p *Pool) EachLoggedRow(device string, do func(file string, row *broker.Object) error) error {
	root := path.Join(p.cfg.Devices, device)
	return redolog.Each(p.host.FS, path.Join(root, logDir), func(record []byte) error {
		name, text, err := cutRecord(record)
		if err != nil {
			return err
		}
		d := &db{pool: p, kind: broker.Containers, file: path.Join(root, name)}
		rows, _ := d.parsePending(text) // a replay skips invalid entries too
		for _, row := range rows {
			if err := do(d.file, row.(*broker.Object)); err != nil {
				return err
			}
		}
		return nil
	})
}

// EachPendingRow calls do with the rows of the pending file, which may exist without a database.
func (c *Container) EachPendingRow(do func(*broker.Object)) error {
	each := func(rows []broker.Row) error {
		for _, row := range rows {
			do(row.(*broker.Object))
		}
		return nil
	}
	return c.with("EachPendingRow", func(d *db) error {
		rest, _, err := d.readPending(0, each)
		if err != nil {
			return err
		}
		return each(rest)
	})
}

// ViewFile runs fn on one file in the database's directory: that of any epoch, or a hidden one.
// It does not merge pending rows.
func (c *Container) ViewFile(ctx context.Context, file string, fn func(*broker.ContainerTx) error) error {
	return c.with("ViewFile", func(d *db) error { return d.transactFile(ctx, file, false, fn) })
}

// UpdateFile is like ViewFile, in a write transaction. The file must not be hidden, because its
// journal would not follow it when it is restored.
func (c *Container) UpdateFile(ctx context.Context, file string, fn func(*broker.ContainerTx) error) error {
	return c.with("UpdateFile", func(d *db) error {
		return d.withAllLocks(ctx, func() error { return d.transactFile(ctx, file, true, fn) })
	})
}

func (d *db) transactFile(ctx context.Context, file string, write bool, fn func(*broker.ContainerTx) error) error {
	if _, err := d.pool.host.FS.Stat(file); err != nil {
		return err
	}
	f := d.newFile(file)
	defer f.Close()
	return f.Transact(ctx, write, func(t *broker.Tx) error { return fn(t.Container()) })
}
