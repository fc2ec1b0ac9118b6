package broker

import (
	"github.com/ncruces/go-sqlite3"

	"apus/impl/swift"
)

// ID returns the unique ID of this replica.
func (t *Tx) ID() (id string, err error) {
	found, err := t.row("SELECT id FROM "+t.f.kind.statTable, nil, func(s *sqlite3.Stmt) { id = s.ColumnText(0) })
	if err == nil && !found {
		err = errMissingRow
	}
	return id, err
}

// Name returns the account or container that the database belongs to.
func (t *Tx) Name() (p swift.Path, err error) {
	container := "''"
	if t.f.kind == Containers {
		container = "container"
	}
	found, err := t.row("SELECT account, "+container+" FROM "+t.f.kind.statTable, nil, func(s *sqlite3.Stmt) {
		p = swift.Path{Account: s.ColumnText(0), Container: s.ColumnText(1)}
	})
	if err == nil && !found {
		err = errMissingRow
	}
	return p, err
}

// ResetID turns a copy of the replica remoteID, which had rows up to last, into a replica with
// its own ID.
func (t *Tx) ResetID(remoteID string, last int64) error {
	if err := t.exec("UPDATE "+t.f.kind.statTable+" SET id = ?", t.f.newID()); err != nil {
		return err
	}
	if err := t.exec("INSERT OR REPLACE INTO incoming_sync (sync_point, remote_id) VALUES (?, ?)", last, remoteID); err != nil {
		return err
	}
	if t.f.kind != Containers {
		return nil
	}
	return t.exec(`UPDATE container_stat SET reported_put_timestamp = 0, reported_delete_timestamp = 0,
		reported_object_count = 0, reported_bytes_used = 0`)
}

// MergeTimestamps keeps the earliest creation time and the latest put and delete timestamps.
func (t *Tx) MergeTimestamps(created, put, del swift.Timestamp) error {
	return t.mergeTimes(created.Internal(), timestampText(put), timestampText(del))
}

func (t *Tx) mergeTimes(created, put, del string) error {
	before, err := t.Deleted()
	if err != nil {
		return err
	}
	if err := t.exec("UPDATE "+t.f.kind.statTable+` SET created_at = MIN(?, created_at),
		put_timestamp = MAX(?, put_timestamp), delete_timestamp = MAX(?, delete_timestamp)`, created, put, del); err != nil {
		return err
	}
	if err := t.checkHasTimes(put, del); err != nil {
		return err
	}
	after, err := t.Deleted()
	if err != nil {
		return err
	}
	now := swift.TimestampOf(t.f.host.Clock.Now())
	if before != after {
		return t.SetStatusChangedAt(now)
	}
	if t.f.kind != Containers {
		return nil
	}
	// A policy set before the last deletion must not win as the oldest one.
	return t.exec(`UPDATE container_stat SET status_changed_at = ?
		WHERE delete_timestamp > ? AND delete_timestamp < put_timestamp AND status_changed_at <= delete_timestamp`,
		now, swift.Timestamp{}.Internal())
}

// SetStatusChangedAt advances status_changed_at; it never moves it back.
func (t *Tx) SetStatusChangedAt(at swift.Timestamp) error {
	return t.exec("UPDATE "+t.f.kind.statTable+" SET status_changed_at = ?1 WHERE status_changed_at < ?1", at)
}
