package broker

import "github.com/ncruces/go-sqlite3"

// ObjectState is a row of a container, tombstones included.
type ObjectState struct {
	ObjectRow
	Deleted bool
}

// EachState is like EachServed, but includes tombstones and ignores delimiter and path.
func (x *ContainerTx) EachState(policy int, o ListOptions, fn func(*ObjectState) error) error {
	o.Delimiter, o.Path = "", nil
	return x.ViewSource(func(source *ContainerTx) error { return eachState(source.t, policy, o, fn) })
}

// eachState interleaves live rows and tombstones, which the index on (deleted, name) keeps apart.
func eachState(t *Tx, policy int, o ListOptions, fn func(*ObjectState) error) error {
	live, err := readStates(t, policy, o, false)
	if err != nil {
		return err
	}
	deleted, err := readStates(t, policy, o, true)
	if err != nil {
		return err
	}
	for n := 0; n < o.Limit && len(live)+len(deleted) > 0; n++ {
		from := &live
		if len(live) == 0 || len(deleted) > 0 && (string(deleted[0].Name) < string(live[0].Name)) != o.Reverse {
			from = &deleted
		}
		if err := fn(&(*from)[0]); err != nil {
			return err
		}
		*from = (*from)[1:]
	}
	return nil
}

func readStates(t *Tx, policy int, o ListOptions, deleted bool) ([]ObjectState, error) {
	var out []ObjectState
	l := lister{
		sql:    "SELECT name, created_at, size, content_type, etag FROM object",
		filter: "deleted = ? AND storage_policy_index = ?", args: []any{deleted, policy},
		row: func(name []byte, s *sqlite3.Stmt) (err error) {
			row := ObjectState{Deleted: deleted}
			err = row.read(append([]byte(nil), name...), s)
			out = append(out, row)
			return err
		},
	}
	err := l.list(t, o)
	return out, err
}

// RowsNamed returns the objects and tombstones with the given sorted names, including those in a
// file that is being sharded.
func (x *ContainerTx) RowsNamed(names []string) (items []Item, err error) {
	read := func(file *ContainerTx) error {
		return file.t.lookUp("object", objectColumns, len(names), func(i int) string { return names[i] }, func(s *sqlite3.Stmt) {
			items = append(items, ObjectItem(s.ColumnInt64(0), readObject(s)))
		})
	}
	if err = read(x); err == nil && len(x.t.f.Present) > 1 {
		err = x.ViewSource(read)
	}
	return items, err
}
