package broker

import (
	"math"
	"strings"
	"time"

	"github.com/ncruces/go-sqlite3"

	"apus/impl/assert"
	"apus/impl/perturb"
	"apus/impl/swift"
)

// Deleted reports whether the account or container is treated as nonexistent.
func (t *Tx) Deleted() (bool, error) {
	if t.f.kind == Containers {
		i, err := t.Container().Info()
		return err == nil && i.Deleted(), err
	}
	i, err := t.Account().Info()
	return err == nil && i.Deleted(), err
}

// Reclaimable reports whether the database is empty and was deleted before
// the time given.
func (t *Tx) Reclaimable(before swift.Timestamp) (bool, error) {
	var put, del swift.Timestamp
	found, err := t.row("SELECT put_timestamp, delete_timestamp FROM "+t.f.kind.statTable, nil, func(s *sqlite3.Stmt) {
		put, del = timestampOrZero(s.ColumnText(0)), timestampOrZero(s.ColumnText(1))
	})
	if err == nil && !found {
		err = errMissingRow
	}
	if err != nil || !before.After(del) || !del.After(put) {
		return false, err
	}
	if t.f.kind == Containers {
		return t.Container().emptyEverywhere()
	}
	i, err := t.Account().Info()
	return err == nil && i.ContainerCount == 0, err
}

// emptyEverywhere reports whether there are no objects in this file, in a retiring file or in
// a shard.
func (x *ContainerTx) emptyEverywhere() (bool, error) {
	root, err := x.IsRoot()
	if err != nil {
		return false, err
	}
	state, err := x.DBState()
	if err != nil {
		return false, err
	}
	if root {
		// Deleted ranges count until they are reclaimed. A replica of such a shard may still have to
		// be cleaved into the root, which would create the root again, without its deletion.
		others, err := x.ShardRanges(ShardFilter{IncludeDeleted: true})
		if err != nil || len(others) > 0 || state == DBSharding {
			return false, err
		}
	}
	if state == DBSharding {
		old, err := x.retiringStats()
		if err != nil || old.ObjectCount > 0 {
			return false, err
		}
	}
	return x.Empty()
}

// Reported reports whether the current state has been reported to the account.
func (t *Tx) Reported() (bool, error) {
	i, err := t.ReplicationInfo()
	if err != nil || i.ContainerReplication == nil {
		return err == nil, err
	}
	return i.ReportedPutTimestamp == i.PutTimestamp && i.ReportedDeleteTimestamp == i.DeleteTimestamp &&
		i.ReportedObjectCount == i.Count && i.ReportedBytesUsed == i.BytesUsed, nil
}

// reclaimBatch is the number of tombstones that one transaction examines.
const reclaimBatch = 10000

// ReclaimOther removes expired sync points, shard ranges and metadata, and counts the
// remaining tombstones.
func (t *Tx) ReclaimOther(age, syncAge swift.Timestamp) (tombstones int64, err error) {
	if err := t.reclaimSyncs(syncAge); err != nil {
		return 0, err
	}
	if err := t.reclaimMetadata(age); err != nil {
		return 0, err
	}
	_, err = t.row("SELECT COUNT(*) FROM "+t.f.kind.rowTable+" WHERE deleted = 1", nil,
		func(s *sqlite3.Stmt) { tombstones = s.ColumnInt64(0) })
	return tombstones, err
}

// ReclaimRows removes old tombstones among the next reclaimBatch from marker
// on. next is the marker after that, "" at the end.
func (t *Tx) ReclaimRows(marker string, age swift.Timestamp) (next string, n int64, err error) {
	k, lastRow := t.f.kind, int64(math.MaxInt64)
	if k == Containers {
		if keep, err := t.Container().keepsTombstones(); err != nil || keep {
			return "", 0, err
		}
		if lastRow, err = t.Container().lastReclaimableRow(); err != nil {
			return "", 0, err
		}
	}
	if _, err = t.row("SELECT name FROM "+k.rowTable+" WHERE deleted = 1 AND name >= ? ORDER BY name LIMIT 1 OFFSET ?",
		[]any{marker, perturb.Choose(perturb.ReclaimOneTombstone, reclaimBatch, 1)}, func(s *sqlite3.Stmt) { next = s.ColumnText(0) }); err != nil {
		return "", 0, err
	}
	old, args := k.deletedBefore(age)
	overdue, more := k.deletedBefore(swift.TimestampOf(age.Time().Add(-maxSyncDelay)))
	sql := "DELETE FROM " + k.rowTable + " WHERE deleted = 1 AND " + old + " AND (" + overdue + " OR +ROWID <= ?) AND name >= ?"
	args = append(append(args, more...), lastRow, marker)
	if next != "" {
		sql, args = sql+" AND name < ?", append(args, next)
	}
	err = t.checked(func() error { return t.exec(sql, args...) }, func(before, after summary) error {
		return assert.Check(after.count == before.count || t.isDamaged(), "only tombstones are reclaimed", before, after)
	})
	return next, t.f.conn.Changes(), err
}

// deletedBefore returns the SQL condition for tombstones of deletions before a time. A backdated
// tombstone records the time of its deletion in its offset.
func (k *Kind) deletedBefore(t swift.Timestamp) (condition string, args []any) {
	tag, recent := swift.DeletionOffsets(t)
	offset := "substr(" + k.reclaimColumn + ", 18, 16)"
	return k.reclaimColumn + " < ? AND NOT (" + offset + " GLOB ? AND " + offset + " >= ?)", []any{t.Normal(), tag + strings.Repeat("[0-9a-f]", 14), recent}
}

// maxSyncDelay is how long after reclaim_age a tombstone waits for container sync. One row that always
// fails holds back the sync point for all later ones.
const maxSyncDelay = 90 * 24 * time.Hour

// lastReclaimableRow returns the last ROWID that container sync does not need. A deletion that it has
// not delivered must stay, or the destination would keep the object.
func (x *ContainerTx) lastReclaimableRow() (int64, error) {
	info, err := x.Info()
	if err != nil {
		return math.MaxInt64, err
	}
	if info.SyncPoint1 < 0 && info.DBState == DBUnsharded { // no daemon has synced this replica
		if isRoot, err := x.IsRoot(); err != nil || isRoot { // otherwise the sharder may have given it rows of one that was synced
			return math.MaxInt64, err
		}
	}
	m, err := x.Metadata()
	if m["X-Container-Sync-To"].Value == "" { // the sync key is not checked, because a shard does not store it
		return math.MaxInt64, err
	}
	return info.SyncPoint2, nil
}

func (t *Tx) reclaimSyncs(age swift.Timestamp) error {
	for _, incoming := range []bool{false, true} {
		// Older Swift versions have no updated_at column.
		if err := t.exec("DELETE FROM "+syncTable(incoming)+" WHERE updated_at < ?", age.Normal()); err != nil && !isSchemaMissing(err) {
			return err
		}
	}
	if t.f.kind != Containers {
		return nil
	}
	own, err := t.Container().path()
	if err != nil {
		return err
	}
	err = t.exec("DELETE FROM shard_range WHERE deleted = 1 AND timestamp < ? AND name <> ?", age.Normal(), own)
	if err != nil && isSchemaMissing(err) {
		return nil
	}
	return err
}

func (t *Tx) reclaimMetadata(age swift.Timestamp) error {
	m, err := t.metadata()
	if err != nil || m[savedMetadataKey].Value != "" { // a removal must go on hiding the saved value
		return err
	}
	before := len(m)
	for k, v := range m {
		if at, err := swift.ParseTimestamp(v.Timestamp); v.Value == "" && err == nil && at.Before(age) {
			delete(m, k)
		}
	}
	if len(m) == before {
		return nil
	}
	return t.writeMetadata(m)
}
