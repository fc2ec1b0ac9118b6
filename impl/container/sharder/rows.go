package sharder

import (
	"cmp"
	"context"

	"apus/impl/db/broker"
	"apus/impl/lib/panics"
	"apus/impl/perturb"
)

// pageReader returns a page of rows.
type pageReader func(context.Context, broker.RowRange) ([]broker.Item, error)

// eachPage calls do with pages of the objects in a range, and then with those of its tombstones. In
// that order it cannot miss a name that is deleted meanwhile.
func eachPage(ctx context.Context, rows broker.RowRange, read pageReader, do func([]broker.Item) error) error {
	for _, deleted := range []bool{false, true} {
		page := rows
		page.Deleted = deleted
		for more := true; more; {
			page.Limit = perturb.Choose(perturb.SharderPageOfOne, rows.Limit, 1)
			items, err := read(ctx, page)
			if err != nil {
				return err
			}
			if len(items) == 0 {
				break
			}
			page.Lower, more = items[len(items)-1].Object().Name, len(items) >= page.Limit
			if err := do(items); err != nil {
				return err
			}
		}
	}
	return nil
}

// eachPageAhead is like eachPage, but reads the next page while do runs.
func eachPageAhead(ctx context.Context, rows broker.RowRange, read pageReader, do func([]broker.Item) error) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var readErr error
	pages := make(chan []broker.Item)
	var reader panics.WaitGroup
	reader.Go(func() {
		defer close(pages)
		readErr = eachPage(ctx, rows, read, func(items []broker.Item) error { pages <- items; return ctx.Err() })
	})
	defer reader.Wait()
	defer func() {
		cancel()
		for range pages { // after a panic, the reader may still be sending
		}
	}()
	for items := range pages {
		if err != nil {
			continue // until the reader has stopped
		}
		if err = do(items); err != nil {
			cancel()
		}
	}
	return cmp.Or(err, readErr)
}

// rowFile gives access to the rows of one file of a database.
type rowFile struct{ view, update transactor }

// newestRows returns the file that takes writes.
func (v *visit) newestRows() rowFile { return rowFile{v.db.View, v.db.Update} }

func (v *visit) fileRows(file string) rowFile {
	return rowFile{
		view: func(ctx context.Context, fn func(*broker.ContainerTx) error) error {
			return v.db.ViewFile(ctx, file, fn)
		},
		update: func(ctx context.Context, fn func(*broker.ContainerTx) error) error {
			return v.db.UpdateFile(ctx, file, fn)
		},
	}
}

func (f rowFile) read(ctx context.Context, rows broker.RowRange) (items []broker.Item, err error) {
	err = f.view(ctx, func(x *broker.ContainerTx) (err error) { items, err = x.RowsInRange(rows); return err })
	return items, err
}
