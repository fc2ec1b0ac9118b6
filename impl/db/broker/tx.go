package broker

import (
	"github.com/ncruces/go-sqlite3"

	"apus/impl/host"
	"apus/impl/swift"
)

// Tx is a transaction that is open on the connection of f.
type Tx struct {
	f        *File
	durable  bool  // see RequireDurable
	bookkept int64 // the rows that Bookkeep has changed
}

// RequireDurable makes the commit sync the directory even if the transaction changes nothing. An earlier commit
// may have made the same changes and then failed to sync the removal of its journal, which a power cut would restore.
func (t *Tx) RequireDurable() { t.durable = true }

// Container returns t as a transaction on a container database.
func (t *Tx) Container() *ContainerTx { return &ContainerTx{t} }

// Account returns t as a transaction on an account database.
func (t *Tx) Account() *AccountTx { return &AccountTx{t} }

// File returns the file that t reads. From t's first read until it ends, no other connection
// writes to the file.
func (t *Tx) File() (name string, f host.File) { return t.f.name, t.f.conn.File() }

// query steps through the rows of a statement until fn returns false.
func (t *Tx) query(sql string, args []any, fn func(*sqlite3.Stmt) (bool, error)) error {
	s, err := t.f.conn.Statement(sql)
	if err != nil {
		return err
	}
	if err := bind(s, args); err != nil {
		return err
	}
	for s.Step() {
		more, err := fn(s)
		if err != nil || !more {
			_ = s.Reset()
			return err
		}
	}
	err = s.Err()
	_ = s.Reset() // repeats Err
	return err
}

func (t *Tx) exec(sql string, args ...any) error {
	return t.query(sql, args, func(*sqlite3.Stmt) (bool, error) { return true, nil })
}

// row runs fn on the first row, and reports whether there was one.
func (t *Tx) row(sql string, args []any, fn func(*sqlite3.Stmt)) (found bool, err error) {
	err = t.query(sql, args, func(s *sqlite3.Stmt) (bool, error) {
		found = true
		fn(s)
		return false, nil
	})
	return found, err
}

func bind(s *sqlite3.Stmt, args []any) error {
	for i, a := range args {
		var err error
		switch v := a.(type) {
		case nil:
			err = s.BindNull(i + 1)
		case string:
			err = s.BindText(i+1, v)
		case int:
			err = s.BindInt64(i+1, int64(v))
		case int64:
			err = s.BindInt64(i+1, v)
		case bool:
			err = s.BindBool(i+1, v)
		case swift.Timestamp:
			err = s.BindText(i+1, v.Internal())
		default:
			panic("broker: unsupported type of statement argument")
		}
		if err != nil {
			return err
		}
	}
	return nil
}
