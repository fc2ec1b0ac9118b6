package broker

import (
	"strings"

	"github.com/ncruces/go-sqlite3"

	"apus/impl/swift"
)

// ETagRow is the ETag of a row that is not deleted.
type ETagRow struct{ Name, ETag string }

// ETagsAfter returns the rows of all policies in this file whose names follow after, in order. It
// exceeds limit only to include all rows of the last name. Unlike its ROWID, a row keeps its
// place in this order when it is updated or the file is replaced by another replica's.
func (x *ContainerTx) ETagsAfter(after string, limit int) (rows []ETagRow, err error) {
	err = x.t.query("SELECT name, etag FROM object WHERE deleted = 0 AND name > ? ORDER BY name", []any{after},
		func(s *sqlite3.Stmt) (bool, error) {
			row := ETagRow{s.ColumnText(0), s.ColumnText(1)}
			if len(rows) >= limit && row.Name != rows[len(rows)-1].Name {
				return false, nil
			}
			rows = append(rows, row)
			return true, nil
		})
	return rows, err
}

// ETagChange replaces the ETag of a row by another form of the same value.
type ETagChange struct {
	Old ETagRow
	New string
}

// ReplaceETags changes the rows that still have their old ETag. ROWIDs, timestamps and
// the database's hash stay the same, so the change does not replicate.
func (x *ContainerTx) ReplaceETags(changes []ETagChange) error {
	return x.t.withoutTriggers(func() error { // a trigger forbids UPDATE, which would bypass the hash
		for _, c := range changes {
			err := x.t.exec("UPDATE object SET etag = ? WHERE deleted = 0 AND name = ? AND etag = ?", c.New, c.Old.Name, c.Old.ETag)
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// ListedAs returns the container in whose listing the rows appear: for a shard, its root.
func (x *ContainerTx) ListedAs() (swift.Path, error) {
	name, err := x.RootPath()
	if err == nil && name == "" {
		name, err = x.path()
	}
	account, container, _ := strings.Cut(name, "/")
	return swift.Path{Account: account, Container: container}, err
}
