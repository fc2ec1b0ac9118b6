package sharder

import (
	"errors"
	"slices"

	"apus/impl/container/shardranges"
	"apus/impl/db/broker"
	"apus/impl/swift"
)

// shardingHeader enables sharding for a container.
const shardingHeader = "X-Container-Sysmeta-Sharding"

// layout is what a replica knows about the shard ranges of its container.
type layout struct {
	own    broker.ShardRange
	hasOwn bool                // own is stored, as opposed to the default
	others []broker.ShardRange // including deleted ones
}

// shards returns the other ranges that are not deleted, and are in one of states if any are given.
func (l layout) shards(states ...int) []broker.ShardRange {
	return slices.DeleteFunc(slices.Clone(l.others), func(r broker.ShardRange) bool {
		return r.Deleted != 0 || len(states) > 0 && !slices.Contains(states, r.State)
	})
}

// isGrandchild reports whether r was split from another shard, which a replica that lags behind may
// find. Only that shard has all the rows, so only it may advance the state of r. A replaced shard
// need not know that parent.
func (l layout) isGrandchild(r broker.ShardRange) bool {
	isParent := func(parent broker.ShardRange) bool { return parent.IsSharding() && shardranges.IsChild(r, parent) }
	return !shardranges.IsChild(r, l.own) && (l.own.Deleted != 0 || slices.ContainsFunc(l.others, isParent))
}

// stored returns all ranges of the database.
func (l layout) stored() []broker.ShardRange {
	if !l.hasOwn {
		return l.others
	}
	return append(slices.Clone(l.others), l.own)
}

// with returns the layout that merging ranges would produce.
func (l layout) with(ranges []broker.ShardRange) layout {
	all := broker.CombineShardRanges(l.stored(), ranges)
	if i := slices.IndexFunc(all, func(r broker.ShardRange) bool { return r.Name == l.own.Name }); i >= 0 {
		l.own, l.hasOwn = all[i], true
		all = slices.Delete(all, i, i+1)
	}
	l.others = all
	return l
}

// lacks reports whether any of ranges is unknown or newer than the known one.
func (l layout) lacks(ranges []broker.ShardRange) bool {
	known := map[string]broker.ShardRange{}
	for _, r := range l.stored() {
		known[r.Name] = r
	}
	return slices.ContainsFunc(ranges, func(r broker.ShardRange) bool {
		old, ok := known[r.Name]
		return !ok || r.Supersedes(old)
	})
}

// hasAny reports whether any of ranges is known, or a newer version of it.
func (l layout) hasAny(ranges []broker.ShardRange) bool {
	return slices.ContainsFunc(ranges, func(r broker.ShardRange) bool { return !l.lacks([]broker.ShardRange{r}) })
}

// state is a snapshot of a database.
type state struct {
	layout
	info     *broker.ContainerInfo
	metadata broker.Metadata
	file     string // the newest
	isRoot   bool
	root     swift.Path
	empty    bool // neither file has objects
}

func readState(x *broker.ContainerTx) (s state, err error) {
	var (
		errs [7]error
		own  *broker.ShardRange
		root string
	)
	s.info, errs[0] = x.Info()
	s.metadata, errs[1] = x.Metadata()
	s.others, errs[2] = x.ShardRanges(broker.ShardFilter{IncludeDeleted: true})
	s.isRoot, errs[3] = x.IsRoot()
	s.empty, errs[4] = x.Empty()
	root, errs[5] = x.RootPath()
	own, errs[6] = x.OwnShardRange(true)
	if err = errors.Join(errs[:]...); err != nil {
		return s, err
	}
	if s.hasOwn = own != nil; !s.hasOwn {
		if own, err = x.OwnShardRange(false); err != nil {
			return s, err
		}
	}
	s.own, s.root, s.file = *own, own.Path(), x.FileName()
	if root != "" {
		s.root = broker.ShardRange{Name: root}.Path()
	}
	s.empty = s.empty && (s.info.DBState != broker.DBSharding || s.info.ObjectCount == 0)
	return s, nil
}

// fileEpoch returns the epoch in the name of the newest file, or "".
func (s state) fileEpoch() string {
	_, epoch, _ := broker.SplitName(s.file)
	return epoch
}
