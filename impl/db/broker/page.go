package broker

import (
	"encoding/json"
	"time"

	"github.com/ncruces/go-sqlite3"
)

// ShardsAt returns the other ranges, deleted ones too, that include a name. In reverse, the empty name stands
// for the end of the namespace. next is the nearest bound of the ranges that follow in that direction, or "".
func (x *ContainerTx) ShardsAt(name string, reverse bool) (ranges []ShardRange, next string, err error) {
	own, err := x.path()
	if err != nil {
		return nil, "", err
	}
	includes, nearest, follows := "(lower < ?1 OR lower = '') AND (upper >= ?1 OR upper = '')", "min(lower)", "lower >= ? AND lower <> ''"
	switch {
	case reverse && name == "":
		includes, nearest, follows = "upper = ?1", "max(upper)", "upper <> ?"
	case reverse:
		nearest, follows = "max(upper)", "upper < ? AND upper <> ''"
	}
	if ranges, err = x.t.shards([]string{includes, "name <> ?2"}, []any{name, own}); err == nil {
		_, err = x.selectOthers(nearest, follows, []any{name}, func(s *sqlite3.Stmt) { next = s.ColumnText(0) })
	}
	return ranges, next, err
}

// EachIn calls fn for the objects, or the tombstones, whose names are in [from, to); an empty to is unbounded.
// It ignores the markers. The first object of a subdirectory stands for all of it. The row is valid only until
// fn returns.
func (x *ContainerTx) EachIn(policy int, o ListOptions, from, to string, deleted bool, fn func(*ObjectRow)) error {
	var row ObjectRow
	l := lister{
		sql:    "SELECT name, created_at, size, content_type, etag FROM object",
		filter: "deleted = ? AND storage_policy_index = ?", args: []any{deleted, policy},
		row: func(name []byte, s *sqlite3.Stmt) error {
			if err := row.read(name, s); err != nil {
				return err
			}
			fn(&row)
			return nil
		},
	}
	return l.listFrom(x.t, o, cursor{low: from, inclusive: true, high: to})
}

// ViewRows calls fn for each file whose rows count in a listing of the names for which the ranges were selected:
// the newest file, and the retiring one unless this replica has cleaved those names.
//
// Rows that a replica has failed to cleave since before stalled do not count either if another replica has
// cleaved the names, because the shard may have reclaimed the tombstones that outrank them.
func (x *ContainerTx) ViewRows(ranges []ShardRange, stalled time.Time, fn func(*ContainerTx) error) error {
	own, err := x.OwnShardRange(true)
	if err != nil {
		return err
	}
	cleaving, abandoned := own != nil && own.IsCleaving() && len(ranges) > 0, false
	if cleaving && timestampOrZero(own.StateTimestamp).Time().Before(stalled) {
		abandoned = own.State == ShardShrunk
		for _, r := range ranges {
			// A repair also makes donors of ranges that have never been cleaved, so a donor counts only
			// after some replica has cleaved all names.
			cleaved := r.State >= ShardCleaved && (r.State != ShardShrinking || own.State == ShardSharded)
			abandoned = abandoned || own.IsSharding() && cleaved && r.Deleted == 0
		}
	}
	if len(x.t.f.Present) < 2 {
		if abandoned {
			if state, err := x.DBState(); err != nil || state == DBUnsharded {
				return err
			}
		}
		return fn(x)
	}
	if err := fn(x); err != nil || abandoned {
		return err
	}
	return x.ViewSource(func(old *ContainerTx) error {
		if cleaving {
			if done, err := x.hasCleaved(old, ranges); err != nil || done {
				return err
			}
		}
		return fn(old)
	})
}

// hasCleaved reports whether the cleaving context of the retiring file has passed one of the ranges.
func (x *ContainerTx) hasCleaved(retiring *ContainerTx, ranges []ShardRange) (bool, error) {
	id, err := retiring.t.ID()
	if err != nil {
		return false, err
	}
	sysmeta, err := x.ShardingSysmeta()
	var progress struct{ Cursor string }
	if err != nil || json.Unmarshal([]byte(sysmeta["Context-"+id].Value), &progress) != nil {
		return false, err
	}
	for _, r := range ranges {
		if r.Upper != "" && r.Upper <= progress.Cursor {
			return true, nil
		}
	}
	return false, nil
}
