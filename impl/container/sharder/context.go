package sharder

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"apus/impl/db/broker"
)

// A cleaving context is stored as JSON in the container's sysmeta, under the ID of the retiring
// file. Swift refuses unknown keys, so "replication_time", which 2.30 does not have, is left out.
const (
	contextKey    = "Context-"
	contextHeader = "X-Container-Sysmeta-Shard-" + contextKey
)

// cleavingContext is the progress of cleaving one replica's retiring file.
type cleavingContext struct {
	Ref             string `json:"ref"`
	Cursor          string `json:"cursor"`             // names up to it have been cleaved
	MaxRow          *int64 `json:"max_row"`            // of the retiring file, when it was last read
	CleaveToRow     *int64 `json:"cleave_to_row"`      // MaxRow at the start of this round
	LastCleaveToRow *int64 `json:"last_cleave_to_row"` // rows up to it were cleaved in an earlier round
	CleavingDone    bool   `json:"cleaving_done"`
	MisplacedDone   bool   `json:"misplaced_done"` // rows outside the own range have been moved
	RangesDone      int    `json:"ranges_done"`
	RangesTodo      int    `json:"ranges_todo"`
}

// done reports whether all rows of the retiring file are elsewhere.
func (c *cleavingContext) done() bool {
	return c.MisplacedDone && c.CleavingDone && c.MaxRow != nil && c.CleaveToRow != nil && *c.MaxRow == *c.CleaveToRow
}

// source is the file whose rows are cleaved.
type source struct {
	file   string
	info   *broker.ReplicationInfo
	points []broker.SyncPoint // incoming
}

func (v *visit) readSource(ctx context.Context) (s source, err error) {
	if s.file, err = v.db.RetiringFile(); err != nil {
		return s, err
	}
	err = v.db.ViewFile(ctx, s.file, func(x *broker.ContainerTx) (err error) {
		if s.info, err = x.Tx().ReplicationInfo(); err == nil {
			s.points, err = x.Tx().Syncs(true)
		}
		return err
	})
	return s, err
}

// readProgress returns the retiring file and its stored context, or a new one.
func (v *visit) readProgress(ctx context.Context) (source, *cleavingContext, error) {
	s, err := v.readSource(ctx)
	if err != nil {
		return s, nil, err
	}
	c := &cleavingContext{}
	if text := v.metadata[contextHeader+s.info.ID].Value; text != "" {
		if err := json.Unmarshal([]byte(text), c); err != nil {
			return s, nil, fmt.Errorf("cleaving context %s: %w", s.info.ID, err)
		}
	}
	c.Ref, c.MaxRow = s.info.ID, new(s.info.MaxRow)
	return s, c, nil
}

// saveContext stores the context together with changed shard ranges.
func (v *visit) saveContext(ctx context.Context, c *cleavingContext, ranges ...broker.ShardRange) error {
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	return v.update(ctx, func(x *broker.ContainerTx) error {
		if err := x.MergeShardRanges(ranges); err != nil {
			return err
		}
		return x.SetShardingSysmeta(contextKey+c.Ref, string(text))
	})
}

// storedContext is the context of any replica, and the time when it was last written.
type storedContext struct {
	cleavingContext
	key, timestamp string
}

// contexts returns the valid contexts of all replicas, the most recently written last.
func (s state) contexts() (all []storedContext) {
	for _, name := range slices.Sorted(maps.Keys(s.metadata)) {
		ref, ok := strings.CutPrefix(name, contextHeader)
		c := storedContext{key: contextKey + ref, timestamp: s.metadata[name].Timestamp}
		if ok && json.Unmarshal([]byte(s.metadata[name].Value), &c.cleavingContext) == nil {
			all = append(all, c)
		}
	}
	slices.SortStableFunc(all, func(a, b storedContext) int { return strings.Compare(a.timestamp, b.timestamp) })
	return all
}

// refreshContext renews the timestamp of the retiring file's context long before any replica takes it
// for abandoned. Without the context, finished ranges would be cleaved again, and the shards may have
// reclaimed the tombstones that outrank those rows. It returns the context's key, or "" if the
// container is not being cleaved.
func (v *visit) refreshContext(ctx context.Context) (key string, err error) {
	if v.info.DBState != broker.DBSharding {
		return "", nil
	}
	from, err := v.readSource(ctx)
	if err != nil {
		return "", err
	}
	header := contextHeader + from.info.ID
	if stored := v.metadata[header]; stored.Value != "" && v.isOlder(stored.Timestamp, v.reclaimAge/10) {
		renewed := broker.Metadata{}
		renewed.Set(header, stored.Value, v.now())
		err = v.update(ctx, func(x *broker.ContainerTx) error { return x.Tx().MergeMetadata(renewed, nil) })
	}
	return contextKey + from.info.ID, err
}

// removeOldContexts removes finished and abandoned contexts. Each is a response header of the
// container, and clients accept only so many. The context with the key inUse is kept.
func (v *visit) removeOldContexts(ctx context.Context, inUse string) error {
	old := slices.DeleteFunc(v.contexts(), func(c storedContext) bool {
		return c.key == inUse || !v.isPastReclaimAge(c.timestamp) && !(c.done() && v.isOlder(c.timestamp, v.shardedTimeout))
	})
	if len(old) == 0 {
		return nil
	}
	if len(old) == len(v.contexts()) {
		delete(v.replicationTime, v.replica.File)
	}
	return v.update(ctx, func(x *broker.ContainerTx) error {
		for _, c := range old {
			if err := x.SetShardingSysmeta(c.key, ""); err != nil {
				return err
			}
		}
		return nil
	})
}
