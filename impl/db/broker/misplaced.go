package broker

import (
	"slices"
	"sort"

	"github.com/ncruces/go-sqlite3"

	"apus/impl/assert"
)

// UpdatingStates returns the states of the shard ranges that accept updates.
func UpdatingStates() []int { return []int{ShardCreated, ShardCleaved, ShardActive, ShardSharding} }

// HasShards reports whether a database in this state has delegated its namespace to shards.
// All object rows in its newest file are misplaced: they belong in those shards.
func (s DBState) HasShards() bool { return s == DBSharding || s == DBSharded }

// FindShard returns the first range that includes the object name, or nil. The ranges are in the
// order of [ContainerTx.ShardRanges].
func FindShard(ranges []ShardRange, name string) *ShardRange {
	first := sort.Search(len(ranges), func(i int) bool { return ranges[i].Upper == "" || ranges[i].Upper >= name })
	if assert.Thorough() {
		assert.That(!slices.ContainsFunc(ranges[:first], func(r ShardRange) bool { return r.has(name) }), "the search skips no shard of a name", name, ranges)
	}
	for i := first; i < len(ranges); i++ {
		if ranges[i].Lower < name {
			return &ranges[i]
		}
	}
	return nil
}

// RemoveItems removes rows that were read from this file, without leaving tombstones. A row that has
// been updated since has a new ROWID and stays.
func (x *ContainerTx) RemoveItems(items []Item) error {
	for _, item := range items {
		o := item.Object()
		if err := x.t.exec("DELETE FROM object WHERE ROWID = ? AND name = ? AND created_at = ?", item.RowID, o.Name, o.CreatedAt); err != nil {
			return err
		}
	}
	return nil
}

// HasUnlistedRows reports whether a container with shards may have rows that a listing through
// its shard ranges would miss: in its newest file, or in a shard that accepts updates for
// names that another database lists.
func (x *ContainerTx) HasUnlistedRows() (bool, error) {
	found, err := x.t.row("SELECT 1 FROM object LIMIT 1", nil, func(*sqlite3.Stmt) {})
	if err != nil || found {
		return found, err
	}
	ranges, err := x.ShardRanges(ShardFilter{States: []int{ShardCreated, ShardShrinking}})
	return len(ranges) > 0, err
}

// EachNewestState is EachState for the newest file, also while the container is being sharded.
func (x *ContainerTx) EachNewestState(policy int, o ListOptions, fn func(*ObjectState) error) error {
	o.Delimiter, o.Path = "", nil
	return eachState(x.t, policy, o, fn)
}

// keepsTombstones reports whether the tombstones of a container may outrank rows in another database, and
// so must not be reclaimed: it has shards, or it is a shard into which the rows have not been cleaved yet.
func (x *ContainerTx) keepsTombstones() (bool, error) {
	state, err := x.DBState()
	if err != nil || state.HasShards() {
		return err == nil, err
	}
	own, err := x.OwnShardRange(true)
	return own != nil && own.State == ShardCreated, err
}

// ShardedElsewhere reports whether another replica has finished sharding while this one has not begun, for
// example because a PUT created it on an empty disk. It gets neither rows nor updates, and only the container-sharder
// changes its state.
func (x *ContainerTx) ShardedElsewhere(info *ContainerInfo) (bool, error) {
	if info.DBState != DBUnsharded {
		return false, nil
	}
	own, err := x.OwnShardRange(true)
	return own != nil && own.State == ShardSharded, err
}
