package broker

import (
	"context"
	"fmt"
	"path"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"apus/impl/assert"
	"apus/impl/swift"
)

// EpochFile returns the path of the file of the database base for an epoch, which may be empty.
func EpochFile(base, epoch string) string {
	if epoch == "" {
		return base
	}
	return strings.TrimSuffix(base, ".db") + "_" + epoch + ".db"
}

// Tx returns the operations that containers have in common with accounts.
func (x *ContainerTx) Tx() *Tx { return x.t }

// FileName returns the path of the file that x reads.
func (x *ContainerTx) FileName() string { return x.t.f.name }

// MaxRow returns the largest ROWID that an object row has had, or -1.
func (x *ContainerTx) MaxRow() (int64, error) { return x.t.maxRow("object") }

// ViewSource runs fn on the file whose rows are cleaved: the retiring file during sharding, and
// otherwise the only one.
func (x *ContainerTx) ViewSource(fn func(*ContainerTx) error) error {
	if len(x.t.f.Present) < 2 {
		return fn(x)
	}
	return x.t.f.retiring().Transact(context.Background(), false, func(t *Tx) error { return fn(t.Container()) })
}

// RowRange selects either the objects or the tombstones of a namespace, of all storage policies.
type RowRange struct {
	Lower   string `json:"lower"` // exclusive
	Upper   string `json:"upper"` // inclusive; empty is unbounded
	Deleted bool   `json:"deleted"`
	Since   int64  `json:"since"` // only rows with a larger ROWID
	// Limit is exceeded only to include all rows of the last name, of which each policy may have one.
	Limit int `json:"limit"`
}

// RowsInRange reads rows in the order of their names.
func (x *ContainerTx) RowsInRange(r RowRange) ([]Item, error) {
	// The unary plus makes SQLite use the index of names.
	sql, args := "SELECT "+objectColumns+" FROM object WHERE deleted = ? AND +ROWID > ? AND name > ?", []any{r.Deleted, r.Since, r.Lower}
	if r.Upper != "" {
		sql, args = sql+" AND name <= ?", append(args, r.Upper)
	}
	var items []Item
	err := x.t.query(sql+" ORDER BY name", args, func(s *sqlite3.Stmt) (bool, error) {
		o := readObject(s)
		if n := len(items); n > 0 && n >= r.Limit && o.Name != items[n-1].Object().Name {
			return false, nil
		}
		items = append(items, Item{s.ColumnInt64(0), &o})
		return true, nil
	})
	if err == nil && assert.Thorough() {
		err = x.t.checkRowsInRange(r, items)
	}
	return items, err
}

// NthName returns the name of the n-th object after the name given, counted from 1, or "" if
// there are fewer.
func (x *ContainerTx) NthName(after string, n int64) (name string, err error) {
	_, err = x.t.row("SELECT name FROM object WHERE deleted = 0 AND name > ? ORDER BY name LIMIT 1 OFFSET ?", []any{after, n - 1},
		func(s *sqlite3.Stmt) { name = s.ColumnText(0) })
	return name, err
}

// SetShardingSysmeta sets an entry of [ContainerTx.ShardingSysmeta]. An empty value removes it.
func (x *ContainerTx) SetShardingSysmeta(name, value string) error {
	old, err := x.ShardingSysmeta()
	if err != nil || old[name].Value == value {
		return err
	}
	at := laterThan(swift.TimestampOf(x.t.f.host.Clock.Now()), old[name].Timestamp)
	return x.t.MergeMetadata(Metadata{shardSysmeta + name: {value, at}}, nil)
}

// FreshFile returns the path of the file that must be created to begin sharding. It fails with
// kind Conflict unless the container is unsharded and its own shard range has a new epoch.
func (x *ContainerTx) FreshFile() (string, error) {
	state, err := x.DBState()
	if err != nil {
		return "", err
	}
	own, err := x.OwnShardRange(false)
	if err != nil {
		return "", err
	}
	fresh := EpochFile(x.t.f.base, own.EpochTime().Normal())
	if state != DBUnsharded || own.Epoch == nil || fresh <= x.t.f.name {
		return "", swift.E("broker.BeginSharding", x.t.f.base, swift.Conflict, fmt.Errorf(
			"the container is %s, and its own shard range has no epoch after that of %s", state, path.Base(x.t.f.name)))
	}
	return fresh, nil
}

// BuildFresh durably creates in f a database that has everything of the container x but its
// object rows, and a new ID. Its ROWIDs continue after those of x.
func (f *File) BuildFresh(x *ContainerTx) error {
	i, err := x.t.ReplicationInfo()
	if err != nil {
		return err
	}
	return f.Build(containerSchema, func(t *Tx) error {
		if err := t.exec("INSERT INTO policy_stat (storage_policy_index) VALUES (?)", i.Policy); err != nil {
			return err
		}
		if err := t.exec(`INSERT INTO container_info (account, container, created_at, id, put_timestamp, delete_timestamp,
			status, status_changed_at, storage_policy_index, metadata) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`,
			i.Account, i.Container, i.CreatedAt, f.newID(), i.PutTimestamp, i.DeleteTimestamp,
			i.Status, i.StatusChangedAt, i.Policy, i.Metadata); err != nil {
			return err
		}
		if err := t.exec("INSERT INTO sqlite_sequence (name, seq) SELECT 'object', ?1 WHERE ?1 > 0", i.MaxRow); err != nil {
			return err
		}
		for _, incoming := range []bool{true, false} {
			points, err := x.t.Syncs(incoming)
			if err == nil {
				err = t.MergeSyncs(points, incoming)
			}
			if err != nil {
				return err
			}
		}
		ranges, err := x.ShardRanges(ShardFilter{IncludeDeleted: true, IncludeOwn: true})
		if err != nil {
			return err
		}
		return t.Container().MergeShardRanges(ranges)
	})
}
