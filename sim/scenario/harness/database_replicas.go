package harness

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path"
	"slices"
	"strings"

	"apus/impl/db/sqlitevfs"
	"apus/impl/host"
	"apus/impl/swift"
	"apus/sim/check"
	"apus/sim/cluster"
	"apus/sim/model"

	"github.com/ncruces/go-sqlite3"
)

// DBReplica is the content of one replica of an account or container database.
type DBReplica struct {
	Name                  string
	Put, Deleted, changed swift.Timestamp
	Policy, Count         int
	Meta                  map[string]TimestampedValue
	Rows                  map[string]TimestampedValue
}

// TimestampedValue is a value and the time at which it was set.
type TimestampedValue struct {
	At    swift.Timestamp
	Value string
}

// describe adds the replicated state of r to out as text. It omits state that is local to a
// replica.
func (r *DBReplica) describe(out map[string]string) {
	out[r.Name] = fmt.Sprintf("put at %s, deleted at %s, policy %d", r.Put.Internal(), r.Deleted.Internal(), r.Policy)
	for what, all := range map[string]map[string]TimestampedValue{"metadata ": r.Meta, "row ": r.Rows} {
		for key, s := range all {
			out[r.Name+" "+what+key] = s.At.Internal() + " " + s.Value
		}
	}
}

// MergeNewest returns the union of a and b, with the newer value for each key.
func MergeNewest(a, b map[string]TimestampedValue) map[string]TimestampedValue {
	out := maps.Clone(a)
	for key, s := range b {
		if old, there := out[key]; !there || s.At.After(old.At) {
			out[key] = s
		}
	}
	return out
}

// DescribeDBReplicas returns the replicated state of the databases as text, with one entry for
// each database, metadata item and row.
func DescribeDBReplicas(all map[string]DBReplica) map[string]string {
	out := map[string]string{}
	for _, r := range all {
		r.describe(out)
	}
	return out
}

// ReadDBReplicas returns the databases of each node, by hash.
func ReadDBReplicas(ctx context.Context, c *cluster.Cluster, ring string) (nodes []map[string]DBReplica, err error) {
	for i, fs := range c.Snapshot() {
		h := &host.Host{Name: "judge", FS: fs, Clock: c.Host(0).Clock, Log: slog.New(slog.DiscardHandler)}
		var seen check.Seen // the scan merges pending updates
		if err := Databases(ctx, h, c.Hasher(), model.Device{Node: c.Nodes()[i].Name, Disk: "d1"}, FirstDevicePath, &seen); err != nil {
			return nil, err
		}
		vfs, all := sqlitevfs.Register(fs), map[string]DBReplica{}
		defer vfs.Close()
		err := WalkFiles(fs, FirstDevicePath+"/"+ring+"s", func(name string) error {
			if !strings.HasSuffix(name, ".db") {
				return nil
			}
			r := DBReplica{Meta: map[string]TimestampedValue{}, Rows: map[string]TimestampedValue{}}
			err := ReadDB(vfs, name, func(conn *sqlitevfs.Conn) error { return r.read(conn, ring) })
			if !strings.HasPrefix(r.Name, ".") { // skip internal queue accounts
				all[path.Base(path.Dir(name))] = r
			}
			return err
		})
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, all)
	}
	return nodes, nil
}

// read fills r from a database with plain SQL.
func (r *DBReplica) read(conn *sqlitevfs.Conn, ring string) error {
	stat := `SELECT put_timestamp, delete_timestamp, status_changed_at, metadata, account || '/' || container, object_count, storage_policy_index FROM container_stat`
	rows := `SELECT created_at, name || ' in ' || storage_policy_index, deleted || ' ' || size || ' ' || etag || ' ' || content_type FROM object`
	if ring == "account" {
		stat = `SELECT put_timestamp, delete_timestamp, status_changed_at, metadata, account, container_count, 0 FROM account_stat`
		rows = `SELECT put_timestamp, name || ' put', '' FROM container
			UNION SELECT delete_timestamp, name || ' deleted', '' FROM container
			UNION SELECT max(put_timestamp, delete_timestamp), name || ' count', object_count FROM container
			UNION SELECT max(put_timestamp, delete_timestamp), name || ' wrong', 'deleted ' || deleted FROM container
				WHERE deleted != (delete_timestamp > put_timestamp AND object_count = 0)`
	}
	err := forEachRow(conn, stat, func(q *sqlite3.Stmt) error {
		r.Name, r.Count, r.Policy = q.ColumnText(4), q.ColumnInt(5), q.ColumnInt(6)
		return errors.Join(scanTimestamps(q, 0, &r.Put, &r.Deleted, &r.changed), r.readMeta(q.ColumnText(3)))
	})
	if err != nil {
		return err
	}
	return forEachRow(conn, rows, func(q *sqlite3.Stmt) error {
		var at swift.Timestamp
		err := scanTimestamps(q, 0, &at)
		r.Rows[q.ColumnText(1)] = TimestampedValue{at, q.ColumnText(2)}
		return err
	})
}

func (r *DBReplica) readMeta(text string) error {
	if text == "" {
		return nil
	}
	var all map[string][2]string
	if err := json.Unmarshal([]byte(text), &all); err != nil {
		return err
	}
	for _, key := range slices.Sorted(maps.Keys(all)) {
		at, err := swift.ParseTimestamp(all[key][1])
		if err != nil {
			return err
		}
		r.Meta[key] = TimestampedValue{at, all[key][0]}
	}
	return nil
}
