package scan

import (
	"context"
	"path"
	"strings"

	"apus/impl/db/broker"
	"apus/impl/db/store"
	"apus/impl/lib/atrest"
	"apus/impl/storage/secretusage"
	"apus/impl/swift"
)

// rowsPerTransaction bounds memory use, and the time for which a database is locked.
const rowsPerTransaction = 500

// listingItem returns the item for the ETag of a row.
func listingItem(file string, name swift.Path, etag string, counts secretusage.Counts) *item {
	return &item{file: file, name: name, values: values{atrest.ListingEtagHeader: etag}, counts: counts}
}

func (w *walker) containerLog(ctx context.Context) error {
	return w.pool.EachLoggedRow(w.name, func(file string, row *broker.Object) error {
		w.unmergedRow(ctx, file, row)
		return ctx.Err()
	})
}

// unmergedRow counts a row that is not in its database yet.
func (w *walker) unmergedRow(ctx context.Context, file string, row *broker.Object) {
	it := listingItem(file, swift.Path{Object: row.Name}, row.ETag, secretusage.Counts{Pending: 1})
	it.readOnly = true
	_, err := w.examine(ctx, it)
	w.fail(ctx, file, err)
}

func (w *walker) containerDir(ctx context.Context, dir position) {
	if len(w.list(ctx, dir)) == 0 || w.fileLimit.Wait(ctx, 1) != nil {
		return
	}
	base := w.abs(dir.with(dir[len(dir)-1] + ".db"))
	c := w.pool.ContainerFile(base)
	// Any read merges the pending rows. Those without a database stay, and may join one later.
	if err := c.View(ctx, func(*broker.ContainerTx) error { return nil }); swift.Is(err, swift.NotFound) {
		w.fail(ctx, base, c.EachPendingRow(func(row *broker.Object) { w.unmergedRow(ctx, base+".pending", row) }))
	} else if err != nil {
		w.fail(ctx, base, err)
		return
	}
	w.eachFile(ctx, dir, func(file string) error {
		if !strings.HasSuffix(file, ".db") && !store.IsHidden(file) || !strings.HasPrefix(path.Base(file), dir[len(dir)-1]) {
			return nil
		}
		return w.databaseFile(ctx, c, dir.with(path.Base(file)))
	})
}

// databaseFile visits the rows of one file of a container.
func (w *walker) databaseFile(ctx context.Context, c *store.Container, at position) error {
	file, after := w.abs(at), ""
	if w.resume.inside(at) {
		after = w.resume[len(at)]
	}
	for {
		var container swift.Path
		var rows []broker.ETagRow
		err := c.ViewFile(ctx, file, func(x *broker.ContainerTx) (err error) {
			if container, err = x.ListedAs(); err == nil {
				rows, err = x.ETagsAfter(after, rowsPerTransaction)
			}
			return err
		})
		if err == nil {
			err = w.rows(ctx, c, file, container, rows)
		}
		if err != nil || len(rows) < rowsPerTransaction {
			return err
		}
		after = rows[len(rows)-1].Name
		w.complete(ctx, at.with(after))
	}
}

func (w *walker) rows(ctx context.Context, c *store.Container, file string, container swift.Path, rows []broker.ETagRow) error {
	var changes []broker.ETagChange
	var items []*item
	for _, row := range rows {
		container.Object = row.Name
		it := listingItem(file, container, row.ETag, secretusage.Counts{Rows: 1})
		it.readOnly = store.IsHidden(file)
		replacement, err := w.examine(ctx, it)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if w.fail(ctx, file, err); replacement != nil {
			changes, items = append(changes, broker.ETagChange{Old: row, New: replacement[atrest.ListingEtagHeader]}), append(items, it)
		}
	}
	if len(changes) > 0 {
		err := c.UpdateFile(ctx, file, func(x *broker.ContainerTx) error { return x.ReplaceETags(changes) })
		for i, it := range items {
			w.replaced(it, values{atrest.ListingEtagHeader: changes[i].New}, err)
		}
		if err != nil {
			return err
		}
	}
	return w.rowLimit.Wait(ctx, len(rows))
}
