package store

import (
	"context"
	"crypto/rand"
	"errors"
	"path"
	"slices"

	"apus/impl/db/broker"
	"apus/impl/swift"
)

// CreateAt is like Create, but puts an epoch in the name of the file unless it is empty.
func (c *Container) CreateAt(ctx context.Context, epoch string, init broker.ContainerInit) error {
	return c.with("Create", func(d *db) error {
		return d.create(ctx, broker.EpochFile(d.file, epoch), func(f *broker.File) error {
			return f.BuildContainer(c.account, c.container, init)
		})
	})
}

// BeginSharding creates the file for the epoch of the container's own shard range. That file
// takes all further writes, and the present one becomes the retiring file. It fails with kind
// Conflict if the file exists or there is no new epoch.
func (c *Container) BeginSharding(ctx context.Context) error {
	return c.with("BeginSharding", func(d *db) error {
		return d.changeFiles(ctx, func() error {
			// The transaction writes nothing. It blocks Swift's writers, which ignore .lock.
			return d.transact(ctx, true, func(t *broker.Tx) error {
				fresh, err := t.Container().FreshFile()
				if err != nil {
					return err
				}
				tmp := path.Join(d.dir, rand.Text()+".tmp")
				if err = d.newFile(tmp).BuildFresh(t.Container()); err == nil {
					err = d.install(tmp, fresh)
				}
				if err != nil {
					_ = d.pool.host.FS.Remove(tmp) // the first error matters
				}
				return err
			})
		})
	})
}

// RetiringFile returns the path of the retiring file. It fails with kind Conflict if the container
// is not being sharded.
func (c *Container) RetiringFile() (file string, err error) {
	err = c.with("RetiringFile", func(d *db) (err error) { file, err = d.retiringFile(); return err })
	return file, err
}

func (d *db) retiringFile() (string, error) {
	files, err := d.dbFiles()
	if err != nil {
		return "", err
	}
	if len(files) < 2 {
		return "", swift.E("broker", d.file, swift.Conflict, errors.New("the container is not being sharded"))
	}
	return files[len(files)-2], nil
}

// FinishSharding removes the retiring file, whose rows the caller has cleaved up to maxRow. It
// fails with kind Conflict if the file has another ID or has gained rows.
func (c *Container) FinishSharding(ctx context.Context, id string, maxRow int64) error {
	return c.with("FinishSharding", func(d *db) error {
		file, err := d.retiringFile()
		if err != nil {
			return err
		}
		old := d.newFile(file)
		defer old.Close() // frees the file's blocks, which is slow and therefore done without the lock
		return d.changeFiles(ctx, func() error {
			return old.Transact(ctx, true, func(t *broker.Tx) error {
				info, err := t.ReplicationInfo()
				if err != nil {
					return err
				}
				if now, err := d.retiringFile(); err != nil || now != file || info.ID != id || info.MaxRow != maxRow {
					return swift.E("broker.FinishSharding", file, swift.Conflict, errors.Join(err, errors.New("the retiring file has changed")))
				}
				if err := d.pool.host.FS.Remove(file); err != nil {
					return err
				}
				return d.pool.host.FS.SyncDir(d.dir)
			})
		})
	})
}

// changeFiles is like withRowsMerged, for a function that adds or removes a database file.
func (d *db) changeFiles(ctx context.Context, fn func() error) error {
	return d.withRowsMerged(ctx, func() error {
		defer d.invalidate(ctx)
		return fn()
	})
}

// readRetrying runs read, and once more if the sharder has removed one of its files meanwhile.
// read returns the files that it saw. Without the retry the container would seem not to exist.
func (d *db) readRetrying(read func() (saw []string, err error)) error {
	saw, err := read()
	if notExist(err) && len(saw) > 0 {
		if now, lerr := d.dbFiles(); lerr == nil && len(now) > 0 && !slices.Equal(now, saw) {
			_, err = read()
		}
	}
	return err
}
