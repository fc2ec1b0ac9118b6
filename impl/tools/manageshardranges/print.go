package manageshardranges

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"apus/impl/config"
	"apus/impl/db/broker"
	"apus/impl/lib/pyjson"
	"apus/impl/swift"
	"apus/impl/tools"
)

// shardingHeader makes the container-sharder visit a container.
const shardingHeader = "X-Container-Sysmeta-Sharding"

func (t *tool) linef(format string, args ...any)   { fmt.Fprintf(t.std.Out, format+"\n", args...) }
func (t *tool) statusf(format string, args ...any) { fmt.Fprintf(t.std.Err, format+"\n", args...) }

func (t *tool) printRanges(level int, ranges ...broker.ShardRange) {
	indent := strings.Repeat("  ", level)
	for _, r := range ranges {
		t.linef("%s%s", indent, tools.Repr(r.Name))
		t.linef("%s  objects: %9d, tombstones: %9d, lower: %s", indent, r.ObjectCount, r.Tombstones, tools.Repr(r.Lower))
		t.linef("%s    state: %9s, deleted: %d             upper: %s", indent, broker.ShardStateName(r.State), r.Deleted, tools.Repr(r.Upper))
	}
}

// printJSON prints prefix and v, indented and in ASCII like Python's json module.
func (t *tool) printJSON(prefix string, v any) error {
	text, err := pyjson.Format{Indent: "  "}.Marshal(v)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(t.std.Out, "%s%s\n", prefix, text)
	return err
}

// fields returns r as a map, whose keys are printed in order. Its state is a number.
func fields(r broker.ShardRange) map[string]any {
	return map[string]any{
		"name": r.Name, "timestamp": r.Timestamp, "lower": r.Lower, "upper": r.Upper, "object_count": r.ObjectCount,
		"bytes_used": r.BytesUsed, "meta_timestamp": r.MetaTimestamp, "deleted": r.Deleted, "state": r.State,
		"state_timestamp": r.StateTimestamp, "epoch": r.Epoch, "reported": r.Reported, "tombstones": r.Tombstones,
	}
}

// readable is like fields, with the name of the state.
func readable(r broker.ShardRange) map[string]any {
	m := fields(r)
	m["state"] = broker.ShardStateName(r.State)
	return m
}

// each returns the results of f for all items. It never returns nil, which is null in JSON.
func each[T, U any](items []T, f func(T) U) []U {
	out := make([]U, len(items))
	for i, item := range items {
		out[i] = f(item)
	}
	return out
}

func (t *tool) show() error {
	f := broker.ShardFilter{Includes: t.includes, IncludeDeleted: t.includeDeleted}
	if t.quoted {
		f.Includes = swift.Unquote(f.Includes)
	}
	ranges, err := t.list(f)
	if err != nil {
		return err
	}
	if len(ranges) == 0 {
		t.statusf("No shard data found.")
		return nil
	}
	t.statusf("Existing shard ranges:")
	if t.brief {
		return t.printJSON("", each(ranges, func(r broker.ShardRange) [2]string { return [2]string{r.Lower, r.Upper} }))
	}
	return t.printJSON("", each(ranges, readable))
}

func (t *tool) info() error {
	if config.Truth(t.metadata[shardingHeader].Value) || len(t.shards) > 0 {
		t.linef("Sharding enabled = True")
	} else {
		t.linef("Sharding enabled = False")
	}
	if !t.hasOwn {
		t.linef("Own shard range: None")
	} else if err := t.printJSON("Own shard range: ", readable(t.own)); err != nil {
		return err
	}
	t.linef("db_state = %s\nobject_count = %d\nbytes_used = %d", t.stat.DBState, t.stat.ObjectCount, t.stat.BytesUsed)
	if t.stat.DBState == broker.DBSharding {
		if err := t.printCleavingContext(); err != nil {
			return err
		}
	}
	t.linef("Metadata:")
	for _, key := range slices.Sorted(maps.Keys(t.metadata)) {
		t.linef("  %s = %s", key, t.metadata[key].Value)
	}
	return nil
}

func (t *tool) printCleavingContext() error {
	var retiring *broker.ReplicationInfo
	err := t.view(func(x *broker.ContainerTx) error {
		return x.ViewSource(func(old *broker.ContainerTx) (err error) { retiring, err = old.Tx().ReplicationInfo(); return err })
	})
	if err != nil {
		return err
	}
	context := map[string]any{
		"cursor": "", "cleave_to_row": nil, "last_cleave_to_row": nil, "cleaving_done": false, "misplaced_done": false,
		"ranges_done": 0, "ranges_todo": 0, "replication_time": 0,
	}
	var stored map[string]any
	if text := t.metadata["X-Container-Sysmeta-Shard-Context-"+retiring.ID].Value; text != "" {
		if err := json.Unmarshal([]byte(text), &stored); err != nil {
			return fmt.Errorf("cleaving context %s: %w", retiring.ID, err)
		}
	}
	maps.Copy(context, stored)
	context["ref"], context["max_row"] = retiring.ID, retiring.MaxRow
	t.linef("Retiring db id: %s", retiring.ID)
	return t.printJSON("Cleaving context: ", context)
}
