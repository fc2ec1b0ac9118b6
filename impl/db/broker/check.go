package broker

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/ncruces/go-sqlite3"
)

// MaxFullCheck is the size in bytes up to which Check reads a database in one transaction. For
// larger ones CheckRows reads the rest incrementally, so that writers are not blocked.
const MaxFullCheck = 1 << 20

// errTotals means that the totals of an account differ from the sums over its policies.
var errTotals = errors.New("the totals do not match the sums across policies")

// IsTotalsMismatch reports whether err is Check's error for wrong totals. Such a database is
// still usable and is not quarantined.
func IsTotalsMismatch(err error) bool { return errors.Is(err, errTotals) }

// Check verifies the database for an auditor. If complete is false, the rows remain to be
// verified with CheckRows.
func (t *Tx) Check() (deleted, complete bool, err error) {
	size, err := t.checkLength()
	if err != nil {
		return false, false, err
	}
	if complete = size <= MaxFullCheck; complete {
		err = t.integrityCheck("1")
	} else {
		err = t.checkTables()
	}
	if err != nil {
		return false, false, err
	}
	if deleted, err = t.Deleted(); err != nil || deleted || t.f.kind != Accounts {
		return deleted, complete, err
	}
	return false, complete, t.Account().checkTotals()
}

// CheckCursor is the progress of CheckRows through a large database. The zero value is the
// start.
type CheckCursor struct {
	index    bool // the table is done and the index is being read
	row      int64
	deleted  int64
	name     string
	Finished bool
}

// CheckRows reads up to limit rows from the cursor on and looks up each in the index. After
// the last row it reads the index and looks up each entry in the table.
func (t *Tx) CheckRows(at *CheckCursor, limit int) error {
	table, mismatched, count := t.f.kind.rowTable, int64(0), int64(0)
	indexed, err := t.row("SELECT 1 FROM sqlite_master WHERE name = ?", []any{"ix_" + table + "_deleted_name"}, func(*sqlite3.Stmt) {})
	if err != nil {
		return err
	}
	next := *at
	record := func(s *sqlite3.Stmt) {
		next.row, next.deleted, next.name = s.ColumnInt64(0), s.ColumnInt64(1), s.ColumnText(2)
		mismatched += s.ColumnInt64(3)
		count++
	}
	each := func(s *sqlite3.Stmt) (bool, error) { record(s); return true, nil }
	switch {
	case !indexed: // created by a very old server
		err = t.query(fmt.Sprintf("SELECT ROWID, deleted, name, 0 FROM %s WHERE ROWID > ? ORDER BY ROWID LIMIT ?", table),
			[]any{at.row, int64(limit)}, each)
	case !at.index:
		err = t.query(fmt.Sprintf(`SELECT ROWID, deleted, name, NOT EXISTS (SELECT 1 FROM %[1]s AS i INDEXED BY ix_%[1]s_deleted_name
				WHERE i.deleted IS o.deleted AND i.name IS o.name AND i.ROWID = o.ROWID)
			FROM %[1]s AS o NOT INDEXED WHERE ROWID > ? ORDER BY ROWID LIMIT ?`, table), []any{at.row, int64(limit)}, each)
	default:
		err = t.query(fmt.Sprintf(`SELECT ROWID, deleted, name, NOT EXISTS (SELECT 1 FROM %[1]s AS o NOT INDEXED WHERE o.ROWID = i.ROWID)
			FROM %[1]s AS i INDEXED BY ix_%[1]s_deleted_name WHERE (deleted, name, ROWID) > (?, ?, ?)
			ORDER BY deleted, name, ROWID LIMIT ?`, table), []any{at.deleted, at.name, at.row, int64(limit)}, each)
	}
	if err == nil && mismatched > 0 {
		err = fmt.Errorf("%d rows up to %d are in the table or in its index, and not in both: %w", mismatched, next.row, sqlite3.CORRUPT)
	}
	switch {
	case err != nil: // a second call must find the same damage
	case count == int64(limit):
		*at = next
	case at.index || !indexed:
		at.Finished = true
	default:
		*at = CheckCursor{index: true, deleted: -1}
	}
	return err
}

// checkTables runs SQLite's integrity check on every table but the row table.
func (t *Tx) checkTables() error {
	var tables []string
	err := t.query("SELECT name FROM sqlite_master WHERE type = 'table' AND name <> ? AND name NOT LIKE 'sqlite_%'", []any{t.f.kind.rowTable},
		func(s *sqlite3.Stmt) (bool, error) { tables = append(tables, s.ColumnText(0)); return true, nil })
	for _, name := range tables {
		if err == nil {
			err = t.integrityCheck(name)
		}
	}
	return err
}

// Offsets of the database header fields that give the file's length. They are checked here
// because SQLite silently zero-fills a truncated last page.
const (
	headPageSize = 16 // uint16, big-endian like the others; 1 means 65536
	headChanges  = 24 // uint32
	headPages    = 28 // uint32, valid if headValid equals headChanges
	headValid    = 92 // uint32
	headLength   = 100
)

// checkLength returns the length of the file, which must have all its pages.
func (t *Tx) checkLength() (int64, error) {
	f := t.f.conn.File()
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	var head [headLength]byte
	if _, err := f.ReadAt(head[:], 0); err != nil {
		return 0, err
	}
	at := func(offset int) uint32 { return binary.BigEndian.Uint32(head[offset:]) }
	page := int64(binary.BigEndian.Uint16(head[headPageSize:]))
	if page == 1 {
		page = 1 << 16
	}
	if want := page * int64(at(headPages)); at(headValid) == at(headChanges) && info.Size() < want {
		return 0, fmt.Errorf("the file has %d bytes of %d: %w", info.Size(), want, sqlite3.CORRUPT)
	}
	return info.Size(), nil
}

// integrityCheck runs PRAGMA integrity_check, which verifies the page structure and each row's
// index entry. arg is a table name, or a number to check all tables.
func (t *Tx) integrityCheck(arg string) error {
	result := ""
	if _, err := t.row("PRAGMA integrity_check("+arg+")", nil, func(s *sqlite3.Stmt) { result = s.ColumnText(0) }); err != nil {
		return err
	}
	if result != "ok" {
		return fmt.Errorf("%s: %w", result, sqlite3.CORRUPT)
	}
	return nil
}

func (x *AccountTx) checkTotals() error {
	info, err := x.Info()
	if err != nil {
		return err
	}
	stats, err := x.PolicyStats()
	if err != nil {
		return err
	}
	var sum PolicyStat
	for _, s := range stats {
		sum.ContainerCount += s.ContainerCount
		sum.ObjectCount += s.ObjectCount
		sum.BytesUsed += s.BytesUsed
	}
	for _, c := range []struct {
		name       string
		total, sum int64
	}{
		{"container_count", info.ContainerCount, sum.ContainerCount},
		{"object_count", info.ObjectCount, sum.ObjectCount},
		{"bytes_used", info.BytesUsed, sum.BytesUsed},
	} {
		if c.total != c.sum {
			return fmt.Errorf("%w: %s of account %s is %d, the sum %d", errTotals, c.name, info.Account, c.total, c.sum)
		}
	}
	return nil
}
