package check

import (
	"fmt"
	"slices"
	"strings"

	"apus/impl/db/broker"
)

// ShardTable lists the shard ranges and cleaving contexts of every replica, to explain a violation. It is empty if nothing is sharded.
func ShardTable(s *Seen) string {
	var replicas []string
	for i := range s.Databases {
		d := &s.Databases[i]
		if d.Own == nil && len(d.Shards) == 0 {
			continue
		}
		lines := []string{fmt.Sprintf("%s on %s: handoff %t, retiring %t, file epoch %q, %d objects", d.path(), d.Device, d.Handoff, d.Retiring, d.FileEpoch, d.Usage.Objects)}
		if d.Own != nil {
			lines = append(lines, "own range "+describeRangeFully(*d.Own))
		}
		for _, r := range d.Shards {
			lines = append(lines, "range "+describeRangeFully(r))
		}
		if c, ok := d.cleavingContexts()[contextPrefix+d.ID]; ok {
			lines = append(lines, fmt.Sprintf("cleaved up to %q", c.Cursor))
		}
		replicas = append(replicas, strings.Join(lines, "\n    "))
	}
	slices.Sort(replicas)
	return strings.Join(replicas, "\n")
}

func describeRangeFully(r broker.ShardRange) string {
	return fmt.Sprintf("%s, timestamp %s, state since %s, deleted %d", describeRanges(r), r.Timestamp, r.StateTimestamp, r.Deleted)
}
