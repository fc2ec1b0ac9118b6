package broker

import (
	"fmt"
	"strings"

	"github.com/ncruces/go-sqlite3"
)

// readChunk is the number of names that one statement looks up.
const readChunk = 64

// lookUp calls fn for the rows of table, "object" or "container", that have one of n names.
// Equal names must be adjacent, and sorted names are fastest. The index is on (deleted, name),
// so if the table has no tombstones each name is looked up once instead of twice.
func (t *Tx) lookUp(table, columns string, n int, name func(int) string, fn func(*sqlite3.Stmt)) error {
	if n > readChunk { // rows that are appended in order, as by the sharder, need no lookups
		first, last := name(0), name(0)
		for i := range n {
			first, last = min(first, name(i)), max(last, name(i))
		}
		sql := "SELECT 1 FROM " + table + " WHERE deleted IN (0, 1) AND name BETWEEN ? AND ? LIMIT 1"
		if found, err := t.row(sql, []any{first, last}, func(*sqlite3.Stmt) {}); err != nil || !found {
			return err
		}
	}
	flags := "0"
	if _, err := t.row("SELECT 1 FROM "+table+" WHERE deleted = 1 LIMIT 1", nil, func(*sqlite3.Stmt) { flags = "0, 1" }); err != nil {
		return err
	}
	size := 1
	if n > 1 {
		size = readChunk
	}
	sql := fmt.Sprintf("SELECT %s FROM (VALUES (?)%s) wanted CROSS JOIN %s ON deleted IN (%s) AND name = wanted.column1",
		columns, strings.Repeat(", (?)", size-1), table, flags)
	names := make([]any, size)
	for i := 0; i < n; {
		clear(names) // NULL matches nothing
		for filled := 0; i < n && filled < size; i++ {
			if i == 0 || name(i) != name(i-1) {
				names[filled] = name(i)
				filled++
			}
		}
		if err := t.query(sql, names, func(s *sqlite3.Stmt) (bool, error) { fn(s); return true, nil }); err != nil {
			return err
		}
	}
	return nil
}
