package sharder

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"

	"apus/impl/assert"
	"apus/impl/db/broker"
	"apus/impl/rare"
	"apus/impl/swift"
)

// moveBatch is the number of rows in one request that moves them.
const moveBatch = 1000

// outside returns the namespaces before and after a range.
func outside(r broker.ShardRange) (spans []broker.RowRange) {
	if r.Lower != "" {
		spans = append(spans, broker.RowRange{Upper: r.Lower})
	}
	if r.Upper != "" {
		spans = append(spans, broker.RowRange{Lower: r.Upper})
	}
	return spans
}

// moveMisplaced moves the rows of the newest file that are outside the own range or in a range
// that has been cleaved.
func (v *visit) moveMisplaced(ctx context.Context) error {
	misplacedOutside := v.own
	switch v.info.DBState {
	case broker.DBSharded:
		_, err := v.moveRows(ctx, v.newestRows(), []broker.RowRange{{}})
		return err
	case broker.DBSharding:
		_, c, err := v.readProgress(ctx)
		if err != nil {
			return err
		}
		misplacedOutside.Lower = max(v.own.Lower, c.Cursor)
	}
	_, err := v.moveRows(ctx, v.newestRows(), outside(misplacedOutside))
	return err
}

// moveRows moves the rows of some namespaces to the containers that take their updates. It reports
// whether none is left that belongs elsewhere.
func (v *visit) moveRows(ctx context.Context, file rowFile, spans []broker.RowRange) (done bool, err error) {
	v.tally.count("misplaced", "attempted", 1)
	var placed, unplaced int64
	for _, span := range spans {
		span.Since, span.Limit = -1, min(v.rowBatch, moveBatch)
		m := &mover{visit: v, span: span, failed: map[string]bool{}}
		err = eachPage(ctx, span, file.read, func(items []broker.Item) error {
			failed := m.unplaced
			moved := m.place(ctx, items)
			if err := assert.Check(len(moved)+int(m.unplaced-failed) <= len(items), "a row that has not reached its shard is not removed"); err != nil {
				return err
			}
			if placed += int64(len(moved)); len(moved) == 0 {
				return ctx.Err()
			}
			return file.update(ctx, func(x *broker.ContainerTx) error { return x.RemoveItems(moved) })
		})
		if unplaced += m.unplaced; err != nil {
			break
		}
	}
	if placed+unplaced > 0 {
		v.tally.emit("misplaced", "found", 1)
		v.tally.emit("misplaced", "placed", placed)
		v.tally.emit("misplaced", "unplaced", unplaced)
	}
	if unplaced > 0 && ctx.Err() == nil {
		v.log.Warn("Failed to move misplaced rows", "rows", unplaced)
	}
	done = err == nil && unplaced == 0
	v.tally.outcome("misplaced", done)
	return done, err
}

// mover finds the destinations of the rows of one namespace and sends them there.
type mover struct {
	*visit
	span     broker.RowRange
	loaded   bool
	targets  []broker.ShardRange
	failed   map[string]bool // targets that are not tried again in this pass
	unplaced int64
}

// loadTargets finds the ranges that take updates. The root is the last of them if it is active,
// which means that it has accepted its last shards.
func (m *mover) loadTargets(ctx context.Context) {
	known := m.layout
	if m.loaded = true; !m.isRoot {
		ranges, err := m.rangesOfRoot(ctx, m.span.Lower, m.span.Upper, false)
		if err != nil && ctx.Err() == nil {
			m.log.Warn("Failed to get shard ranges from the root", "error", err.Error())
		}
		known = layout{own: broker.ShardRange{Name: m.rootName()}}.with(ranges)
	}
	if m.targets = known.shards(broker.UpdatingStates()...); known.own.State == broker.ShardActive {
		m.targets = append(m.targets, known.own)
	}
}

// place sends rows to their destinations, and returns those that may now be removed.
func (m *mover) place(ctx context.Context, items []broker.Item) (moved []broker.Item) {
	if !m.loaded {
		m.loadTargets(ctx)
	}
	batches := map[string][]broker.Item{}
	for _, item := range items {
		switch to := broker.FindShard(m.targets, item.Object().Name); {
		case to == nil || m.failed[to.Name]:
			m.unplaced++
		case to.Name != m.own.Name:
			batches[to.Name] = append(batches[to.Name], item)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(batches)) {
		if err := m.sendRows(ctx, broker.ShardRange{Name: name}.Path(), batches[name]); err != nil {
			if m.failed[name] = true; ctx.Err() == nil {
				m.log.Warn("Failed to sufficiently replicate misplaced rows", "error", err.Error())
			}
			m.unplaced += int64(len(batches[name]))
			continue
		}
		rare.RowsMoved.Hit()
		moved = append(moved, batches[name]...)
	}
	return moved
}

// sendRows merges rows into a quorum of a container's replicas. An old tombstone must reach all of
// them, because it may be reclaimed before it is replicated.
func (m *mover) sendRows(ctx context.Context, to swift.Path, items []broker.Item) error {
	body, err := json.Marshal(items)
	if err != nil {
		return err
	}
	r := m.send(ctx, request{method: "UPDATE", to: to, header: http.Header{swift.BackendRecordType: {"object"}}, body: body, vote: m.isStrong()})
	if slices.ContainsFunc(items, m.isOldTombstone) {
		return r.err
	}
	if m.isStrong() && r.err != nil {
		return r.quorumOfVoters()
	}
	return r.quorum()
}

func (m *mover) isOldTombstone(item broker.Item) bool {
	at, _, _, err := item.Object().Times()
	return item.Object().Deleted && err == nil && m.isOlder(at.DeletedAt().Normal(), m.reclaimAge/2)
}
