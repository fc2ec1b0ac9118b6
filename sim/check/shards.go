package check

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"apus/impl/db/broker"
	"apus/impl/swift"
	"apus/sim/model"
)

// DecisionAccount holds the decision logs of automatic sharding. No client writes them, and they are
// not encrypted: they have only names, as container databases do.
const DecisionAccount = ".sharder"

// Sharding is what a replica of a container stores about shards.
type Sharding struct {
	Root     swift.Path          // of a shard; otherwise zero
	Own      *broker.ShardRange  // nil if none is stored
	Shards   []broker.ShardRange // the other ranges, including deleted ones
	Retiring bool                // the file is not the newest of its directory
	// FileEpoch is the epoch in the name of the file, if any.
	FileEpoch string
	// Rows is the usage of the replica's own rows if it is a sharded root, whose Database.Usage is
	// that of its shards. Otherwise it is nil.
	Rows *Usage
}

func (d *Database) path() swift.Path { return swift.Path{Account: d.Account, Container: d.Container} }

// root returns the container whose objects the database lists.
func (d *Database) root() swift.Path { return cmp.Or(d.Root, d.path()) }

// isQueue reports whether the rows describe no objects, because they are tasks for a daemon or the names of records.
func (d *Database) isQueue() bool {
	return slices.Contains([]string{QueueAccount, misplacedAccount, recordAccount, eventsAccount, identitiesAccount}, d.root().Account)
}

// AccountUsage returns the usage that the container should report to its account. The objects of a
// shard are counted in its root.
func (d *Database) AccountUsage() Usage {
	if d.Root != (swift.Path{}) {
		return Usage{}
	}
	return d.Usage
}

// liveShards returns the ranges other than its own that are not deleted, by lower bound.
func (d *Database) liveShards() []broker.ShardRange { return undeleted(d.Shards) }

func undeleted(ranges []broker.ShardRange) []broker.ShardRange {
	ranges = slices.DeleteFunc(slices.Clone(ranges), func(r broker.ShardRange) bool { return r.Deleted != 0 })
	slices.SortStableFunc(ranges, func(a, b broker.ShardRange) int { return cmp.Compare(a.Lower, b.Lower) })
	return ranges
}

// holds reports whether the row of a name belongs in the database when no sharding is in progress.
func (d *Database) holds(name string) bool {
	if d.Root == (swift.Path{}) {
		return len(d.liveShards()) == 0
	}
	return d.Own != nil && d.Own.Deleted == 0 && name > d.Own.Lower && (d.Own.Upper == "" || name <= d.Own.Upper)
}

// ObjectPath returns the path of the object that the row lists.
func (r *Row) ObjectPath() swift.Path {
	p := cmp.Or(r.Root, swift.Path{Account: r.Account, Container: r.Container})
	p.Object = r.Name
	return p
}

// CompetingRanges checks, at any time, that all replicas together know no two shard ranges that
// were split from the same parent and overlap ("overlap"). Ranges that are being or have been
// compacted do not count. Nothing repairs an overlap, so a later check finds it too.
func CompetingRanges(s *Seen) (found []Violation) {
	for root, ranges := range knownRanges(s) {
		last := map[string]broker.ShardRange{} // by parent
		for _, r := range ranges {
			if r.Path() == root || r.IsShrinking() {
				continue
			}
			parts := strings.Split(r.Name, "-") // the name ends in the parent's hash, a timestamp and an index
			parent := parts[max(len(parts)-3, 0)]
			if before, ok := last[parent]; ok && (before.Upper == "" || before.Upper > r.Lower) {
				found = append(found, Violation{Property: "shards", Kind: "overlap", Path: root.String(), Text: describeRanges(before, r)})
				break
			}
			last[parent] = r
		}
	}
	slices.SortFunc(found, func(a, b Violation) int { return cmp.Compare(a.Path, b.Path) })
	return found
}

// knownRanges merges the ranges of all replicas of each root and its shards, and returns those that
// are not deleted.
func knownRanges(s *Seen) map[swift.Path][]broker.ShardRange {
	known := map[swift.Path][]broker.ShardRange{}
	for i := range s.Databases {
		d := &s.Databases[i]
		known[d.root()] = append(known[d.root()], d.Shards...)
		if d.Own != nil {
			known[d.root()] = append(known[d.root()], *d.Own)
		}
	}
	for root, ranges := range known {
		known[root] = undeleted(broker.CombineShardRanges(ranges))
	}
	return known
}

// CleavedRanges checks, at any time before a disk has failed, that a shard which any replica knows
// as cleaved or active is on a quorum of devices ("unreplicated"). It considers the names that had
// reached a majority of the replicas by the time given, except those that a donor has yet to hand over.
func CleavedRanges(s *Seen, spread swift.Timestamp, quorum int) []Violation {
	known, copies := knownRanges(s), map[swift.Path]map[model.Device]bool{}
	for _, r := range s.Rows {
		p := swift.Path{Account: r.Account, Container: r.Container, Object: r.Name}
		if copies[p] == nil {
			copies[p] = map[model.Device]bool{}
		}
		copies[p][r.Device] = true
	}
	for _, row := range s.Rows {
		ranges := slices.DeleteFunc(slices.Clone(known[row.ObjectPath().Parent()]), func(r broker.ShardRange) bool {
			return r.Path() == row.ObjectPath().Parent() || row.Name <= r.Lower || !r.Reaches(row.Name)
		})
		if !row.Timestamp.Before(spread) || slices.ContainsFunc(ranges, broker.ShardRange.IsShrinking) {
			continue
		}
		for _, r := range ranges {
			p := r.Path()
			if p.Object = row.Name; (r.State == broker.ShardCleaved || r.State == broker.ShardActive) && len(copies[p]) < quorum {
				text := fmt.Sprintf("%d devices have the row in the shard %s", len(copies[p]), describeRanges(r))
				return []Violation{{Property: "shards", Kind: "unreplicated", Path: row.ObjectPath().String(), Text: text}}
			}
		}
	}
	return nil
}

func describeRanges(ranges ...broker.ShardRange) string {
	var out []string
	for _, r := range ranges {
		out = append(out, fmt.Sprintf("%s (%.20q, %.20q] %s with %d objects", r.Name[max(len(r.Name)-24, 0):], r.Lower, r.Upper, broker.ShardStateName(r.State), r.ObjectCount))
	}
	return strings.Join(out, "; ")
}

// checkSharding checks that a primary replica of a container has finished sharding and shrinking.
func (j *healedChecker) checkSharding(d *Database, rows map[string]*Row, all map[swift.Path][]*Database) {
	fail := func(kind, format string, args ...any) {
		j.fail("shards", kind, d.path().String(), "%s: %s", d.Device, fmt.Sprintf(format, args...))
	}
	if d.Retiring {
		fail("retiring", "the retiring file remains; %s", describeRanges(d.liveShards()...))
		return
	}
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		if !d.holds(name) {
			fail("misplaced", "the row %q belongs in another container", name)
		}
	}
	if own := cmp.Or(d.Rows, &d.Usage); j.Threshold > 0 && own.Objects >= j.Threshold && d.Account != misplacedAccount && d.Account != DecisionAccount {
		fail("large", "%d objects, and the threshold is %d", own.Objects, j.Threshold)
	}
	if names := j.oldContexts(d); j.Threshold > 0 && d.alive() && len(names) > 0 {
		fail("contexts", "finished cleaving contexts remain: %q", names)
	}
	if d.Root == (swift.Path{}) {
		j.checkRoot(d, all, fail)
		return
	}
	if j.Threshold > 0 && d.alive() && d.Own != nil && d.Own.Reported == 0 {
		fail("unreported", "the shard has not recorded a report to its root, and so repeats it")
	}
	if n := countDeleted(rows); j.Threshold > 0 && d.alive() && d.Own != nil && d.Own.Deleted == 0 && d.Own.Tombstones != n {
		fail("usage", "the shard has %d deleted rows, which keep it from shrinking, but reports %d", n, d.Own.Tombstones)
	}
	for _, root := range all[d.Root] {
		ranges := root.liveShards()
		i := slices.IndexFunc(ranges, func(r broker.ShardRange) bool { return r.Path() == d.path() })
		switch {
		case d.Own == nil:
			fail("differs", "the shard has no own range")
		case (i >= 0) != (d.Own.Deleted == 0) || i >= 0 && describeRanges(ranges[i]) != describeRanges(*d.Own):
			fail("differs", "the own range is %s, deleted %d; the root on %s has %s", describeRanges(*d.Own), d.Own.Deleted, root.Device, describeRanges(ranges...))
		}
	}
}

func countDeleted(rows map[string]*Row) (n int64) {
	for _, row := range rows {
		if row.Deleted {
			n++
		}
	}
	return n
}

// contextPrefix is followed by the ID of the retiring file in the header name of a cleaving context.
const contextPrefix = "X-Container-Sysmeta-Shard-Context-"

// cleavingContext is the progress of cleaving one replica's retiring file.
type cleavingContext struct {
	Cursor  string `json:"cursor"`
	Cleaved bool   `json:"cleaving_done"`
	Moved   bool   `json:"misplaced_done"`
	changed swift.Timestamp
}

// cleavingContexts returns the contexts in the database's metadata, by header name.
func (d *Database) cleavingContexts() map[string]cleavingContext {
	var metadata map[string][2]string
	_ = json.Unmarshal([]byte(d.Metadata), &metadata) // compareDatabases reports invalid metadata
	contexts := map[string]cleavingContext{}
	for name, item := range metadata {
		at, err := swift.ParseTimestamp(item[1])
		c := cleavingContext{changed: at}
		if err == nil && strings.HasPrefix(name, contextPrefix) && json.Unmarshal([]byte(item[0]), &c) == nil {
			contexts[name] = c
		}
	}
	return contexts
}

// oldContexts returns the names of the cleaving contexts that were finished more than Late ago.
func (j *healedChecker) oldContexts(d *Database) (names []string) {
	for name, c := range d.cleavingContexts() {
		if c.Cleaved && c.Moved && j.Now.Sub(c.changed.Time()) > j.Late {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// checkRoot checks that the ranges of a root are active, cover each name once, and count its objects.
func (j *healedChecker) checkRoot(d *Database, all map[swift.Path][]*Database, fail func(kind, format string, args ...any)) {
	ranges, covered := d.liveShards(), ""
	if len(ranges) == 0 {
		if d.Own != nil && d.Own.State != broker.ShardActive {
			fail("unfinished", "there are no shards, but the own range is %s", describeRanges(*d.Own))
		}
		return
	}
	for i, r := range ranges {
		switch {
		case r.State != broker.ShardActive || d.Rows == nil || d.Own.State != broker.ShardSharded:
			fail("unfinished", "%s", describeRanges(ranges...))
		case r.Lower != covered || (r.Upper == "") != (i == len(ranges)-1):
			fail("cover", "the ranges have a gap or an overlap: %s", describeRanges(ranges...))
		case all[r.Path()] == nil:
			fail("missing", "no device has the shard %s", r.Name)
		default:
			covered = r.Upper
			continue
		}
		return
	}
	var want Usage
	for _, r := range j.live[policyOf(d.path(), d.Policy)] {
		want.Objects, want.Bytes = want.Objects+1, want.Bytes+r.Size
	}
	if want != d.Usage && !d.isQueue() {
		fail("usage", "the objects add up to %+v, the ranges to %+v: %s", want, d.Usage, describeRanges(ranges...))
	}
}

// ShardProgress records the steps of sharding that the disks have shown. A sharder takes only a few
// in one pass: it creates or deletes a shard range, or cleaves one in its own replica.
type ShardProgress map[shardStep]bool

type shardStep struct {
	name   string // of a shard range or a cleaving context
	cursor string // of the context
	done   bool   // the range is deleted, or the context has reached its last range
}

// Advance records the steps that a scan shows, and reports whether any is new. A sharder that
// repeats a step makes no progress.
func (p ShardProgress) Advance(s *Seen) bool {
	before := len(p)
	for i := range s.Databases {
		d := &s.Databases[i]
		for _, r := range d.Shards {
			p[shardStep{name: r.Name}], p[shardStep{name: r.Name, done: r.Deleted != 0}] = true, true
		}
		// The states of the ranges would not show a replica that cleaves after the others.
		for name, c := range d.cleavingContexts() {
			p[shardStep{name, c.Cursor, c.Cleaved}] = true
		}
	}
	return len(p) > before
}
