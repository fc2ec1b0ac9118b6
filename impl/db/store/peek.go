package store

import (
	"bytes"
	"errors"
	"io"

	"apus/impl/db/broker"
	"apus/impl/host"
)

// This file reads the pending file without .lock. Its holder may be in the middle of an append, or may empty the
// file and append to it again, so that one read finds the start of one entry and the end of another.

// peekAttempts limits how often peekPending starts again because the file has been emptied.
const peekAttempts = 4

var errPendingChanges = errors.New("the pending file keeps being emptied")

// peekPending is like readPending for a caller without .lock, and at most one batch. It omits only rows that are appended
// during the call, or are in the database when it returns.
func (d *db) peekPending() ([]broker.Row, error) {
	f, err := d.openPendingToRead()
	if f == nil || err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := readStable(f, d.pool.caps.batch)
	if err != nil {
		return nil, err
	}
	if f.Settled() != nil { // the kernel reports the error only once
		d.writebackFailed.Store(true)
	}
	// Only a merge can tell a damaged entry from one that is still being appended, so that reports it.
	rows, invalid := d.parseEntries(text)
	if len(invalid) > 0 || d.writebackFailed.Load() {
		logged, _ := d.readLogRows(d.pool.caps.stop) // the rest is replayed at the next checkpoint
		rows = append(logged, rows...)
	}
	return rows, nil
}

// readStable returns what a pending file held at one moment, if that is less than limit bytes. The file only grows
// until it is emptied, so a second read confirms the first.
func readStable(f host.File, limit int64) ([]byte, error) {
	var previous []byte
	for attempt := range 1 + peekAttempts {
		text, err := io.ReadAll(io.NewSectionReader(f, 0, limit))
		switch {
		case err != nil:
			return nil, err
		case int64(len(text)) == limit:
			return nil, errTooManyRows
		case len(text) == 0:
			return nil, nil
		case attempt > 0 && bytes.HasPrefix(text, previous):
			return previous, nil
		}
		previous = text
	}
	return nil, errPendingChanges
}
