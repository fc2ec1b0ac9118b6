package broker

import (
	"github.com/ncruces/go-sqlite3"

	"apus/impl/assert"
)

// SyncPoint is the ROWID up to which another replica's rows are known to be in this database
// (incoming), or this database's rows in the other replica (outgoing).
type SyncPoint struct {
	RemoteID  string `json:"remote_id"`
	SyncPoint int64  `json:"sync_point"`
}

func syncTable(incoming bool) string {
	if incoming {
		return "incoming_sync"
	}
	return "outgoing_sync"
}

// Sync returns the sync point for a replica, or -1 if there is none.
func (t *Tx) Sync(remoteID string, incoming bool) (int64, error) {
	point := int64(-1)
	_, err := t.row("SELECT sync_point FROM "+syncTable(incoming)+" WHERE remote_id = ?", []any{remoteID},
		func(s *sqlite3.Stmt) { point = s.ColumnInt64(0) })
	return point, err
}

// Syncs lists the sync points in the order in which they were first recorded.
func (t *Tx) Syncs(incoming bool) ([]SyncPoint, error) {
	var points []SyncPoint
	err := t.query("SELECT remote_id, sync_point FROM "+syncTable(incoming)+" ORDER BY ROWID", nil,
		func(s *sqlite3.Stmt) (bool, error) {
			points = append(points, SyncPoint{s.ColumnText(0), s.ColumnInt64(1)})
			return true, nil
		})
	return points, err
}

// MergeSyncs advances sync points; it never moves them back.
func (t *Tx) MergeSyncs(points []SyncPoint, incoming bool) error {
	table := syncTable(incoming)
	for _, p := range points {
		before := int64(-1)
		known, err := t.row("SELECT sync_point FROM "+table+" WHERE remote_id = ?", []any{p.RemoteID}, func(s *sqlite3.Stmt) { before = s.ColumnInt64(0) })
		if err != nil {
			return err
		}
		if known {
			err = t.exec("UPDATE "+table+" SET sync_point = max(?, sync_point) WHERE remote_id = ?", p.SyncPoint, p.RemoteID)
		} else {
			err = t.exec("INSERT INTO "+table+" (sync_point, remote_id) VALUES (?, ?)", p.SyncPoint, p.RemoteID)
		}
		if err == nil && assert.Thorough() {
			err = t.checkSyncMerged(p, before, incoming)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// SyncUpdate is a sync point and the text of its updated_at column, in seconds; "0" or empty
// means unknown.
type SyncUpdate struct {
	SyncPoint
	UpdatedAt string
}

// SyncUpdates is like Syncs, but includes the update times.
func (t *Tx) SyncUpdates(incoming bool) ([]SyncUpdate, error) {
	var out []SyncUpdate
	err := t.query("SELECT remote_id, sync_point, updated_at FROM "+syncTable(incoming)+" ORDER BY ROWID", nil,
		func(s *sqlite3.Stmt) (bool, error) {
			out = append(out, SyncUpdate{SyncPoint{s.ColumnText(0), s.ColumnInt64(1)}, s.ColumnText(2)})
			return true, nil
		})
	return out, err
}
