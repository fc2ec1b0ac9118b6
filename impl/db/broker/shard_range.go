package broker

import (
	"net/url"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"

	"apus/impl/assert"
)

// States of a shard range.
const (
	ShardFound     = 10
	ShardCreated   = 20
	ShardCleaved   = 30
	ShardActive    = 40
	ShardShrinking = 50
	ShardSharding  = 60
	ShardSharded   = 70
	ShardShrunk    = 80
)

// DBState is the sharding state of a container's database files.
type DBState string

// States of a container.
const (
	DBNotFound  DBState = "not_found"
	DBUnsharded DBState = "unsharded"
	DBSharding  DBState = "sharding"
	DBSharded   DBState = "sharded"
	DBCollapsed DBState = "collapsed"
)

// ShardRange is one row of the shard_range table, and also the JSON object that replicas send.
// Lower is exclusive and Upper inclusive; an empty Upper is unbounded. The four timestamps are
// the text of the columns.
type ShardRange struct {
	Name           string  `json:"name"` // account/container
	Timestamp      string  `json:"timestamp"`
	Lower          string  `json:"lower"`
	Upper          string  `json:"upper"`
	ObjectCount    int64   `json:"object_count"`
	BytesUsed      int64   `json:"bytes_used"`
	MetaTimestamp  string  `json:"meta_timestamp"`
	Deleted        int     `json:"deleted"` // 0 or 1
	State          int     `json:"state"`
	StateTimestamp string  `json:"state_timestamp"`
	Epoch          *string `json:"epoch"`
	Reported       int     `json:"reported"`   // 0 or 1
	Tombstones     int64   `json:"tombstones"` // -1: unknown
}

// ShardFilter selects shard ranges. The zero value selects all except the own range and
// deleted ranges.
type ShardFilter struct {
	Marker, EndMarker string // ranges that reach past Marker and begin before EndMarker
	None              bool   // select no stored range; FillGaps still applies
	Includes          string // only the range that holds this name; overrides the markers and FillGaps
	Reverse           bool   // also swaps the markers
	IncludeDeleted    bool
	States            []int // nil: any
	IncludeOwn        bool
	ExcludeOthers     bool
	FillGaps          bool // cover any gap at the end with the own range
}

// ShardRanges lists shard ranges by upper bound, state, lower bound and name.
func (x *ContainerTx) ShardRanges(f ShardFilter) ([]ShardRange, error) {
	if f.Reverse {
		f.Marker, f.EndMarker = f.EndMarker, f.Marker
	}
	if f.ExcludeOthers && !f.IncludeOwn || f.Marker != "" && f.EndMarker != "" && f.Marker >= f.EndMarker {
		return nil, nil
	}
	own, err := x.path()
	if err != nil {
		return nil, err
	}
	ranges, err := x.t.shards(f.conditions(own))
	if err != nil {
		return nil, err
	}
	sortShards(ranges)
	if f.Includes != "" {
		if assert.Thorough() && len(ranges) > 0 {
			assert.That(ranges[0].has(f.Includes) || x.t.isDamaged(), "the shard range for a name includes it", f.Includes, ranges[0])
		}
		return ranges[:min(1, len(ranges))], nil
	}
	if f.FillGaps {
		own, err := x.OwnShardRange(false)
		if err != nil {
			return nil, err
		}
		if r := filler(ranges, *own, f.Marker, f.EndMarker); r != nil {
			ranges = append(ranges, *r)
		}
	}
	if f.Reverse {
		slices.Reverse(ranges)
	}
	return ranges, nil
}

func (f *ShardFilter) conditions(own string) (conditions []string, args []any) {
	add := func(c string, a ...any) { conditions, args = append(conditions, c), append(args, a...) }
	if f.None {
		add("0")
	}
	if !f.IncludeDeleted {
		add("deleted = 0")
	}
	if len(f.States) > 0 {
		add("state IN (?" + strings.Repeat(", ?", len(f.States)-1) + ")")
		for _, s := range f.States {
			args = append(args, s)
		}
	}
	if !f.IncludeOwn {
		add("name <> ?", own)
	}
	if f.ExcludeOthers {
		add("name = ?", own)
	}
	switch {
	case f.Includes != "":
		add("lower < ?", f.Includes)
		add("(upper = '' OR upper >= ?)", f.Includes)
	default:
		if f.EndMarker != "" {
			add("lower < ?", f.EndMarker)
		}
		if f.Marker != "" {
			add("(upper = '' OR upper > ?)", f.Marker)
		}
	}
	return conditions, args
}

// path returns account/container, the name of the own shard range.
func (x *ContainerTx) path() (string, error) {
	var name string
	found, err := x.t.row("SELECT account, container FROM container_stat", nil,
		func(s *sqlite3.Stmt) { name = s.ColumnText(0) + "/" + s.ColumnText(1) })
	if err == nil && !found {
		err = errMissingRow
	}
	return name, err
}

// fewShards is the number of ranges up to which a merge reads only the stored ones of those names. Swift's
// table has no index, so each query scans all of it.
const fewShards = 16

// MergeShardRanges merges ranges into the stored shard ranges.
func (x *ContainerTx) MergeShardRanges(ranges []ShardRange) error {
	if len(ranges) == 0 {
		return nil
	}
	if err := x.t.migrateShards(); err != nil {
		return err
	}
	var conditions []string
	var args []any
	if len(ranges) <= fewShards {
		conditions = []string{"name IN (?" + strings.Repeat(", ?", len(ranges)-1) + ")"}
		for _, r := range ranges {
			args = append(args, r.Name)
		}
	}
	stored, err := x.t.shards(conditions, args)
	if err != nil {
		return err
	}
	old := make(map[string]*ShardRange, len(stored))
	for i := range stored {
		old[stored[i].Name] = &stored[i]
	}
	return x.t.storeShards(siftShards(ranges, old))
}

// MergeRemoteShardRanges is like MergeShardRanges, for ranges from another replica. It ignores
// a remote own shard range that would clear the epoch of the local one.
func (x *ContainerTx) MergeRemoteShardRanges(ranges []ShardRange, source string) error {
	own, err := x.OwnShardRange(true)
	if err != nil {
		return err
	}
	ranges, ignored := dropEpochless(ranges, own)
	for _, r := range ignored {
		x.t.f.host.Log.Warn("Ignoring remote own shard range without epoch", "file", x.t.f.base,
			"source", source, "state", r.State, "timestamp", r.Timestamp)
	}
	if own != nil && own.Epoch != nil {
		epochless := slices.ContainsFunc(ranges, func(r ShardRange) bool { return r.Name == own.Name && r.Epoch == nil })
		assert.That(!epochless, "another replica never clears the epoch of the own shard range", own)
	}
	return x.MergeShardRanges(ranges)
}

// OwnShardRange returns the container's own shard range. If none is stored, it returns nil if
// noDefault is set, and otherwise an active, unbounded range.
func (x *ContainerTx) OwnShardRange(noDefault bool) (*ShardRange, error) {
	name, err := x.path()
	if err != nil {
		return nil, err
	}
	rows, err := x.t.shards([]string{"name = ?"}, []any{name})
	switch {
	case err != nil:
		return nil, err
	case len(rows) > 0:
		return &rows[0], nil
	case noDefault:
		return nil, nil
	}
	return x.t.defaultOwn(name), nil
}

// hasOtherShards reports whether there is an undeleted shard range other than the container's
// own.
func (x *ContainerTx) hasOtherShards() (bool, error) {
	return x.hasShardRange("deleted = 0")
}

// KnowsShards reports whether there is a shard range other than the container's own, deleted or not.
// A file with an epoch counts too: a donor creates one for a root on its own node, with only the donor's rows.
func (x *ContainerTx) KnowsShards() (bool, error) {
	if _, epoch, _ := SplitName(x.t.f.name); epoch != "" {
		return true, nil
	}
	return x.hasShardRange("1")
}

func (x *ContainerTx) hasShardRange(condition string) (bool, error) {
	return x.selectOthers("1", condition, nil, func(*sqlite3.Stmt) {})
}

// selectOthers reads the first result row of a query over the ranges other than the container's own.
func (x *ContainerTx) selectOthers(columns, condition string, args []any, fn func(*sqlite3.Stmt)) (found bool, err error) {
	if sql, err := x.t.shardSelect(); err != nil || sql == "" {
		return false, err
	}
	own, err := x.path()
	if err != nil {
		return false, err
	}
	return x.t.row("SELECT "+columns+" FROM shard_range WHERE "+condition+" AND name <> ?", append(args, own), fn)
}

// ShardingInitiated reports whether the container has begun to be split or
// shrunk.
func (x *ContainerTx) ShardingInitiated() (bool, error) {
	own, err := x.OwnShardRange(true)
	if err != nil || own == nil || own.State < ShardShrinking {
		return false, err
	}
	return x.hasOtherShards()
}

// ShardingRequired reports whether the container has begun to be split or shrunk and that
// is not done.
func (x *ContainerTx) ShardingRequired() (bool, error) {
	state, err := x.DBState()
	if err != nil || state == DBSharding {
		return err == nil, err
	}
	begun, err := x.ShardingInitiated()
	return begun && state == DBUnsharded, err
}

// DBState derives the state from the existing files and the own shard range.
func (x *ContainerTx) DBState() (DBState, error) {
	if len(x.t.f.Present) > 1 {
		return DBSharding, nil
	}
	_, epoch, _ := SplitName(x.t.f.name)
	if epoch == "" {
		return DBUnsharded, nil
	}
	own, err := x.OwnShardRange(true)
	if err != nil {
		return "", err
	}
	if own == nil || own.Epoch == nil || timestampOrZero(*own.Epoch) != timestampOrZero(epoch) {
		return DBUnsharded, nil
	}
	others, err := x.hasOtherShards()
	if err != nil || others {
		return DBSharded, err
	}
	return DBCollapsed, nil
}

// stats returns the state and the counts that replace this file's own: those of the retiring
// file during sharding, and those of the shards afterwards. The counts are nil if the file's
// own apply.
func (x *ContainerTx) stats() (DBState, *ObjectStat, error) {
	state, err := x.DBState()
	if err != nil {
		return "", nil, err
	}
	switch state {
	case DBSharding:
		stats, err := x.retiringStats()
		return state, stats, err
	case DBSharded:
		if root, err := x.IsRoot(); err != nil || !root {
			return state, nil, err
		}
		stats, err := x.ShardUsage()
		return state, stats, err
	}
	return state, nil, nil
}

// retiringStats reads the counts of the retiring file.
func (x *ContainerTx) retiringStats() (*ObjectStat, error) {
	stat := &ObjectStat{}
	err := x.ViewSource(func(old *ContainerTx) error {
		_, err := old.t.row("SELECT storage_policy_index, object_count, bytes_used FROM container_stat", nil,
			func(s *sqlite3.Stmt) { *stat = ObjectStat{s.ColumnInt(0), s.ColumnInt64(1), s.ColumnInt64(2)} })
		return err
	})
	return stat, err
}

// ShardUsage sums the usage of the shards that are active, sharding or shrinking.
func (x *ContainerTx) ShardUsage() (*ObjectStat, error) {
	sum := &ObjectStat{}
	_, err := x.selectOthers("sum(object_count), sum(bytes_used)", "deleted = 0 AND state IN (?, ?, ?)", []any{ShardActive, ShardSharding, ShardShrinking},
		func(s *sqlite3.Stmt) { sum.ObjectCount, sum.BytesUsed = s.ColumnInt64(0), s.ColumnInt64(1) })
	return sum, err
}

// shardSysmeta is the prefix of the sharder's sysmeta headers.
const shardSysmeta = "X-Container-Sysmeta-Shard-"

// ShardingSysmeta returns the sharder's sysmeta, by name without the prefix.
func (x *ContainerTx) ShardingSysmeta() (map[string]MetaValue, error) {
	m, err := x.t.metadata()
	out := map[string]MetaValue{}
	for k, v := range m {
		if name, ok := strings.CutPrefix(k, shardSysmeta); ok {
			out[name] = v
		}
	}
	return out, err
}

// RootPath returns account/container of this shard's root container, or "" if none is
// recorded.
func (x *ContainerTx) RootPath() (string, error) {
	m, err := x.ShardingSysmeta()
	if err != nil {
		return "", err
	}
	if quoted := m["Quoted-Root"].Value; quoted != "" {
		root, err := url.PathUnescape(quoted)
		if err != nil {
			root = quoted
		}
		return root, nil
	}
	return m["Root"].Value, nil
}

// IsRoot reports whether the container is not a shard of another.
func (x *ContainerTx) IsRoot() (bool, error) {
	root, err := x.RootPath()
	if err != nil {
		return false, err
	}
	if root != "" {
		own, err := x.path()
		return own == root, err
	}
	// A shard that was deleted by an older Swift lost its headers, but its
	// own range is marked deleted.
	own, err := x.OwnShardRange(true)
	return own == nil || own.Deleted == 0, err
}
