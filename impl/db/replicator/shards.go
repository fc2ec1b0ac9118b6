package replicator

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"apus/impl/client/backend"
	"apus/impl/db/broker"
	"apus/impl/swift"
)

// maintainShards does the two jobs of the container-sharder that an already sharded container
// depends on: it moves misplaced rows to their shards, and reports a shard's usage to its root.
// Both are idempotent, so a sharder may be running as well.
func (s *dbTask) maintainShards(ctx context.Context) error {
	if s.HasSharder || s.info.ShardMaxRow < 0 {
		return nil
	}
	var (
		info   *broker.ContainerInfo
		own    *broker.ShardRange
		shards []broker.ShardRange
		root   string
	)
	err := s.db.container.View(ctx, func(x *broker.ContainerTx) (err error) {
		var errs [4]error
		info, errs[0] = x.Info()
		own, errs[1] = x.OwnShardRange(true)
		shards, errs[2] = x.ShardRanges(broker.ShardFilter{States: broker.UpdatingStates()})
		root, errs[3] = x.RootPath()
		return errors.Join(errs[:]...)
	})
	switch {
	case err != nil:
		return ignoreAbsent(err)
	case info.DBState.HasShards():
		return s.moveToShards(ctx, shards)
	case own != nil && root != "" && root != own.Name && s.belongs():
		return s.reportUsage(ctx, root, *own, info)
	}
	return nil
}

// moveToShards merges the rows of the newest file, tombstones included, into their shards. A row is
// removed only when every primary of the shard has it: a tombstone may be older than reclaim_age, and
// would then be reclaimed in the shard before it is replicated.
func (s *dbTask) moveToShards(ctx context.Context, shards []broker.ShardRange) error {
	var errs []error
	failed := map[string]bool{}
	for point := int64(-1); point < s.info.MaxRow; {
		items, err := s.db.ItemsSince(ctx, point, s.perDiff)
		if err != nil || len(items) == 0 {
			return errors.Join(append(errs, ignoreAbsent(err))...)
		}
		point = items[len(items)-1].RowID
		batches := map[string][]broker.Item{}
		for _, item := range items {
			if shard := broker.FindShard(shards, item.Object().Name); shard != nil && !failed[shard.Name] {
				batches[shard.Name] = append(batches[shard.Name], item)
			}
		}
		var moved []broker.Item
		for _, name := range slices.Sorted(maps.Keys(batches)) {
			if _, err := s.sendToContainer(ctx, "UPDATE", name, "object", batches[name]); err != nil {
				failed[name], errs = true, append(errs, err)
				continue
			}
			moved = append(moved, batches[name]...)
		}
		if len(moved) == 0 {
			continue
		}
		if err := s.db.container.Update(ctx, func(x *broker.ContainerTx) error { return x.RemoveItems(moved) }); err != nil {
			return err
		}
		s.host.Log.Info("Moved misplaced rows to their shards", "db", s.file, "rows", len(moved))
	}
	return errors.Join(errs...)
}

// reportUsage sends the object count and bytes used of a shard to its root, if they differ from those
// in its own shard range. Its tombstones go with them, or a sharder would shrink it too early. State
// changes are left to the sharder, and so is the flag Reported.
//
// Until a majority has accepted the report, the number of tombstones is stored as unknown. A report that only
// some replicas of the root have received is therefore repeated, even if the usage returns to its old value.
func (s *dbTask) reportUsage(ctx context.Context, root string, own broker.ShardRange, info *broker.ContainerInfo) error {
	counted := own.State == broker.ShardCleaved || own.State == broker.ShardActive || own.State == broker.ShardShrinking
	if !counted || own.Deleted != 0 || own.ObjectCount == info.ObjectCount && own.BytesUsed == info.BytesUsed && own.Tombstones >= 0 {
		return nil
	}
	own.ObjectCount, own.BytesUsed, own.Reported = info.ObjectCount, info.BytesUsed, 0
	withTombstones := func(n int64) []broker.ShardRange {
		own.Tombstones, own.MetaTimestamp = n, laterOf(swift.TimestampOf(s.host.Clock.Now()), own.MetaTimestamp).Internal()
		return []broker.ShardRange{own}
	}
	if err := s.db.container.MergeShardRanges(ctx, withTombstones(-1)); err != nil {
		return err
	}
	report := withTombstones(s.tombstones)
	if majority, err := s.sendToContainer(ctx, http.MethodPut, root, "shard", report); !majority {
		return err
	}
	return s.db.container.MergeShardRanges(ctx, report)
}

// sendToContainer sends records as JSON to each primary of the container "account/container". It
// reports whether a majority accepted them; the error is nil only if all did.
func (s *dbTask) sendToContainer(ctx context.Context, method, name, recordType string, records any) (majority bool, err error) {
	p, err := swift.ParsePath("/" + name)
	if err != nil || !p.IsContainer() {
		return false, fmt.Errorf("%q is not the name of a container", name)
	}
	body, err := json.Marshal(records)
	if err != nil {
		return false, err
	}
	part := s.ring.Partition(s.swift.Hasher.Hash(p))
	nodes := s.ring.Primaries(part)
	var errs []error
	for _, node := range nodes {
		resp, err := s.client.Do(ctx, &backend.Request{
			Method: method, Addr: node.ReplicationAddr(), Body: bytes.NewReader(body), ContentLength: int64(len(body)),
			Path: "/" + node.Device + "/" + strconv.FormatUint(uint64(part), 10) + p.String(),
			Header: http.Header{
				"User-Agent": {"container-replicator"}, "Content-Type": {"application/json"},
				"X-Timestamp":           {swift.TimestampOf(s.host.Clock.Now()).Internal()},
				swift.BackendRecordType: {recordType}, swift.BackendAutoCreate: {"false"},
			},
		})
		if err == nil {
			if resp.Discard(); !resp.OK() {
				err = fmt.Errorf("status %d", resp.Status)
			}
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s %s on %s/%s: %w", method, name, node.ReplicationAddr(), node.Device, err))
		}
	}
	return len(nodes)-len(errs) >= swift.Majority(len(nodes)), errors.Join(errs...)
}
