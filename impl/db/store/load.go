package store

import (
	"context"
	"crypto/rand"
	"path"

	"apus/impl/db/broker"
)

// Load adds the object rows that fill passes to add: all of them, or none. It writes them to a
// private file, and then replaces the database as [Database.MergeFrom] does, with the same errors. If
// they far outnumber the container's rows, that is faster than [Database.MergeItems], and blocks other
// writers only at the end. The file is created with init. The database need not exist until fill
// returns. Load returns its new ID.
func (c *Container) Load(ctx context.Context, init broker.ContainerInit, fill func(add func([]broker.Item) error) error) (id string, err error) {
	err = c.with("Load", func(d *db) (err error) {
		dir := path.Join(broker.DeviceOf(d.file), "tmp")
		if err := d.pool.host.FS.MkdirAll(dir, 0o755); err != nil {
			return err
		}
		tmp := path.Join(dir, rand.Text()+".tmp")
		f := d.newFile(tmp)
		defer func() {
			if f.Close(); err != nil {
				_ = d.pool.host.FS.Remove(tmp) // the first error matters
			}
		}()
		if err := f.BuildContainer(c.account, c.container, init); err != nil {
			return err
		}
		if err := f.OpenPrivate(); err != nil {
			return err
		}
		var tmpID string
		if err := f.Transact(ctx, false, func(t *broker.Tx) (err error) { tmpID, err = t.ID(); return err }); err != nil {
			return err
		}
		if err := fill(func(items []broker.Item) error {
			return f.Transact(ctx, true, func(t *broker.Tx) error { return t.AppendObjects(items) })
		}); err != nil {
			return err
		}
		if err := f.Sync(); err != nil { // so that little is left to sync while writers are blocked
			return err
		}
		id, err = d.mergeWith(ctx, f, tmp, tmpID)
		return err
	})
	return id, err
}
