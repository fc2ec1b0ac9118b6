package broker

import (
	"crypto/md5"
	"encoding/hex"
	"errors"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"apus/impl/perturb"
)

// bulkRows is the number of rows from which it is faster to bypass the triggers.
const bulkRows = 16

func isBulk(rows int) bool { return rows >= perturb.Choose(perturb.MergeWithoutTriggers, bulkRows, 1) }

// withoutTriggers runs fn, which does the work of the triggers itself.
func (t *Tx) withoutTriggers(fn func() error) error {
	if _, err := t.f.conn.Config(sqlite3.DBCONFIG_ENABLE_TRIGGER, false); err != nil {
		return err
	}
	err := fn() // after a panic the connection is discarded
	_, cerr := t.f.conn.Config(sqlite3.DBCONFIG_ENABLE_TRIGGER, true)
	return errors.Join(err, cerr)
}

const (
	// insertChunk is the number of rows per multi-row INSERT.
	insertChunk = 32
	rowColumns  = 7 // of object and container alike
)

// insertRows inserts n rows, given the statement for a single row. fill appends the columns of
// row i.
func (t *Tx) insertRows(single string, n int, fill func(args []any, i int) []any) error {
	args := make([]any, 0, rowColumns*insertChunk)
	many := single + strings.Repeat(", (?, ?, ?, ?, ?, ?, ?)", insertChunk-1)
	for i := 0; i < n; {
		size, sql := 1, single
		if n-i >= insertChunk {
			size, sql = insertChunk, many
		}
		args = args[:0]
		for end := i + size; i < end; i++ {
			args = fill(args, i)
		}
		if err := t.exec(sql, args...); err != nil {
			return err
		}
	}
	return nil
}

// addToHash returns the hash column of table XORed with sum, in hexadecimal.
func (t *Tx) addToHash(table string, sum *[md5.Size]byte) (string, error) {
	var old []byte
	if _, err := t.row("SELECT hash FROM "+table, nil, func(s *sqlite3.Stmt) { old = slices.Clone(s.ColumnBlob(0, nil)) }); err != nil {
		return "", err
	}
	var hash [md5.Size]byte
	if n, err := hex.Decode(hash[:], old); err != nil || n != len(hash) {
		return "", errors.New("the hash of the database is not 32 hexadecimal digits")
	}
	for i := range hash {
		hash[i] ^= sum[i]
	}
	return hex.EncodeToString(hash[:]), nil
}
