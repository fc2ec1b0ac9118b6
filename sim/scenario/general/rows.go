package general

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"apus/impl/swift"
	"apus/impl/web"
	"apus/sim/check"
	"apus/sim/model"
	"apus/sim/scenario/harness"
)

// database identifies the files of a container on one device.
type database struct {
	device model.Device
	path   swift.Path
}

func databaseOf(row check.Row) database {
	return database{row.Device, swift.Path{Account: row.Account, Container: row.Container}}
}

// rootOf returns the container in which clients list a row.
func rootOf(row check.Row) swift.Path { return cmp.Or(row.Root, databaseOf(row).path) }

func rowsByName(seen *check.Seen) map[string][]check.Row {
	rows := map[string][]check.Row{}
	for _, row := range seen.Rows {
		rows[row.Name] = append(rows[row.Name], row)
	}
	return rows
}

// mayBeReclaimed reports whether a row is old enough to have been replaced by a tombstone that is gone.
func (r *run) mayBeReclaimed(row check.Row) bool {
	const eventTombstoneAge = time.Hour // the reclaim age in the queues of events
	if row.Account == swift.EventsAccount {
		return r.endpoint.Now().Sub(row.Timestamp.Time()) > eventTombstoneAge
	}
	return r.isOlderThanReclaimAge(row.Timestamp)
}

// isOlderThanReclaimAge reports whether a tombstone with a timestamp may be gone.
func (r *run) isOlderThanReclaimAge(at swift.Timestamp) bool {
	return r.reclaimable(copies{newest: at.Internal(), tombstone: true})
}

// checkSyncPoints reports a replica that claims rows of another which it lacks, or which do not exist yet. The
// other replica would never send them. A third one mostly does, so the listings seldom show the mistake.
func (r *run) checkSyncPoints(seen *check.Seen) {
	if r.outages.mayHaveLostData() || r.failed() {
		return
	}
	byID, byName, rowsOf := map[string]*check.Database{}, rowsByName(seen), map[database][]check.Row{}
	for i, d := range seen.Databases {
		byID[d.ID] = &seen.Databases[i]
	}
	for _, row := range seen.Rows {
		rowsOf[databaseOf(row)] = append(rowsOf[databaseOf(row)], row)
	}
	for _, d := range seen.Databases {
		path := swift.Path{Account: d.Account, Container: d.Container}
		for _, id := range slices.Sorted(maps.Keys(d.SyncPoints)) {
			source, point := byID[id], d.SyncPoints[id]
			if source == nil || source.Own != nil || d.Own != nil { // the sharder moves rows
				continue
			}
			text := ""
			if r.report.Checks++; point > source.LastRow {
				text = fmt.Sprintf("it has only %d", source.LastRow)
			}
			for _, row := range rowsOf[database{source.Device, path}] {
				has := func(o check.Row) bool {
					return databaseOf(o) == database{d.Device, path} && !o.Timestamp.Before(row.Timestamp)
				}
				if row.ID <= point && !r.mayBeReclaimed(row) && !slices.ContainsFunc(byName[row.Name], has) {
					text = fmt.Sprintf("lacks row %d, %q", row.ID, row.Name)
				}
			}
			if text != "" {
				r.violate("copies/skipped", path.String(), "the replica on %s has the sync point %d for the one on %s, but %s", d.Device, point, source.Device, text)
				return
			}
		}
	}
}

func (r *run) scanSyncPoints(ctx context.Context) {
	if seen, err := harness.ScanDatabases(ctx, r.world, r.cluster, r.cluster.Snapshot()); err == nil { // the repair reports an unreadable disk
		r.checkSyncPoints(seen)
	}
}

// checkMergedFiles checks the sync points if a server has merged a database file since the last call. The next
// replicator would send the rows that a wrong sync point claims.
func (r *run) checkMergedFiles(ctx context.Context) {
	if r.replicas.merged.Swap(false) {
		r.scanSyncPoints(ctx)
	}
}

// mergeDetector is the body of a REPLICATE request. It sets a flag if the request merges a database file.
type mergeDetector struct {
	web.Reader
	merged *atomic.Bool
}

func (d mergeDetector) Read(p []byte) (int, error) {
	n, err := d.Reader.Read(p)
	if bytes.HasPrefix(p[:n], []byte(`["rsync_then_merge"`)) {
		d.merged.Store(true)
	}
	return n, err
}

// expectRowsKept precedes a pass of the sharders, and verify follows it. The listings show the loss of a row only if
// all replicas lose it and no client overwrites the object.
func (r *run) expectRowsKept(ctx context.Context) (verify func()) {
	before, errBefore := harness.ScanDatabases(ctx, r.world, r.cluster, r.cluster.Snapshot())
	return func() {
		after, errAfter := harness.ScanDatabases(ctx, r.world, r.cluster, r.cluster.Snapshot())
		if errBefore != nil || errAfter != nil { // the repair reports a disk that stays unreadable
			r.world.Mark("not checked: the rows after a pass of the sharders, because a disk is unreadable")
			return
		}
		r.report.Checks += int64(len(before.Rows))
		for _, row := range removedRows(before, after, r.outages.mayHaveLostDataOn) {
			if from := databaseOf(row); !r.mayBeReclaimed(row) && !r.failed() {
				r.violate("copies/removed", row.ObjectPath().String(), "a pass of each sharder has removed the row %q with the timestamp %s from %s on %s, but no other container has it",
					row.Name, row.Timestamp.Internal(), from.path, from.device)
			}
		}
	}
}

// removedRows returns the rows that have left a replica without reaching another container of the same root. Another
// replica of the same container counts only if the whole database is gone, as on a handoff. The rows of a node whose
// disk may have lost data are left out.
func removedRows(before, after *check.Seen, mayHaveLostData func(node string) bool) (removed []check.Row) {
	remaining, byName := map[database]bool{}, rowsByName(after)
	for _, d := range after.Databases {
		// A sharder removes its copy of a shard after cleaving, and creates another for the next source.
		replaced := d.Handoff && !slices.ContainsFunc(before.Databases, func(old check.Database) bool { return old.ID == d.ID })
		if !replaced {
			remaining[database{d.Device, swift.Path{Account: d.Account, Container: d.Container}}] = true
		}
	}
	roots := map[swift.Path]swift.Path{} // a shard replica that an update has created learns its root only later
	for _, row := range slices.Concat(before.Rows, after.Rows) {
		roots[databaseOf(row).path] = cmp.Or(row.Root, roots[databaseOf(row).path])
	}
	root := func(row check.Row) swift.Path { return cmp.Or(roots[databaseOf(row).path], rootOf(row)) }
	for _, row := range before.Rows {
		from := databaseOf(row)
		kept := func(o check.Row) bool {
			at := databaseOf(o)
			return (at == from || at.path != from.path || !remaining[from]) && root(o) == root(row) && !o.Timestamp.Before(row.Timestamp)
		}
		if !slices.ContainsFunc(byName[row.Name], kept) && !mayHaveLostData(row.Device.Node) {
			removed = append(removed, row)
		}
	}
	return removed
}

// sentByHandoffs returns the sum of the sync points that the primaries have for databases on handoffs.
func sentByHandoffs(seen *check.Seen) (rows int64) {
	for _, from := range seen.Databases {
		for i := 0; from.Handoff && i < len(seen.Databases); i++ {
			if to := &seen.Databases[i]; !to.Handoff {
				rows += to.SyncPoints[from.ID]
			}
		}
	}
	return rows
}
