package manageshardranges

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/db/broker"
	"apus/impl/db/store"
	"apus/impl/host"
	"apus/impl/middleware/filtertest"
	"apus/impl/swift"
	"apus/impl/tools"
	"apus/impl/tools/processes/processestest"
	"apus/sim/disk"
)

const seconds = 1_800_000_000 // the time of the tests

func at(s int64) swift.Timestamp { return swift.NewTimestamp(s*100000, 0) }

type fixture struct {
	*testing.T
	host *host.Host
	db   *store.Container
}

// newFixture creates a container with the objects o0 to o9, which are still in its pending file.
func newFixture(t *testing.T, account string) *fixture {
	clock := filtertest.NewClock(seconds)
	m := disk.NewMachine(clock)
	m.Mount("/", disk.New("d", rand.New(rand.NewPCG(1, 1)), disk.Config{}))
	p := m.Process("tool")
	require.NoError(t, p.MkdirAll("/srv/node/d", 0o755))
	for name, text := range map[string]string{
		"/sharder.conf": "[container-sharder]\nshard_container_threshold = 8\n", "/other.conf": "[other]\n", "/junk.db": "no database",
	} {
		processestest.Write(t, p, name, text)
	}
	f := &fixture{T: t, host: &host.Host{FS: p, Clock: clock, Log: slog.New(slog.DiscardHandler)}}
	cfg := store.DefaultConfig()
	cfg.LogSize = 0
	pool := store.NewPool(f.host, swift.Hasher{}, cfg, nil)
	t.Cleanup(func() { require.NoError(t, pool.Close()) })
	f.db = pool.Container("d", "1", account, "c")
	require.NoError(t, f.db.Create(t.Context(), broker.ContainerInit{PutTimestamp: at(1)}))
	for i := range 10 {
		require.NoError(t, f.db.PutObject(t.Context(), broker.Object{Name: fmt.Sprint("o", i), CreatedAt: at(2).Normal(), Size: 1}))
	}
	return f
}

// parse parses ranges of the form name:lower:upper:state:objects. Names that begin with "new" are
// recent.
func parse(text string) (ranges []broker.ShardRange) {
	for word := range strings.FieldsSeq(text) {
		w := strings.Split(word, ":")
		r := broker.NewShardRange(".shards_a/"+w[0], w[1], w[2], at(1))
		if strings.HasPrefix(w[0], "new") {
			r.Timestamp = at(seconds - 60).Normal()
		}
		r.State = (&record{values: map[string]json.RawMessage{"state": []byte(w[3])}}).state()
		r.ObjectCount = int64(w[4][0] - '0')
		if r.IsCleaving() {
			r.Epoch = new(r.Timestamp)
		}
		ranges = append(ranges, r)
	}
	return ranges
}

// shard gives the container ranges and makes it sharded.
func (f *fixture) shard(text string) {
	own := broker.NewShardRange("a/c", "", "", at(1))
	own.Restart(broker.ShardSharded, at(2))
	require.NoError(f, f.db.MergeShardRanges(f.Context(), append(parse(text), own)))
	require.NoError(f, f.db.BeginSharding(f.Context()))
	file, err := f.db.RetiringFile()
	require.NoError(f, err)
	require.NoError(f, f.host.FS.Remove(file))
}

// stored returns the undeleted ranges, including the own one, as lower:upper:state.
func (f *fixture) stored() string {
	ranges, err := f.db.ShardRanges(f.Context(), broker.ShardFilter{IncludeOwn: true})
	require.NoError(f, err)
	return strings.Join(each(ranges, func(r broker.ShardRange) string {
		require.True(f, r.Epoch != nil || !r.IsCleaving(), "%s has no epoch", r.Name)
		return r.Lower + ":" + r.Upper + ":" + broker.ShardStateName(r.State)
	}), " ")
}

func (f *fixture) run(args, in string) (code int, out, status string) {
	var o, e strings.Builder
	words := strings.Fields(strings.ReplaceAll(args, "DB", f.db.File()))
	code = Run(f.Context(), f.host, words, tools.Std{Dir: "/", In: strings.NewReader(in), Out: &o, Err: &e})
	return code, o.String(), e.String()
}

// step is a command with its input and its expected effects. If stored is empty, the ranges must
// not change.
type step struct {
	args, in     string
	code         int
	text, stored string
}

func (f *fixture) check(steps ...step) {
	for _, s := range steps {
		if s.stored == "" {
			s.stored = f.stored()
		}
		code, out, status := f.run(s.args, s.in)
		require.Equal(f, s.code, code, "%s\n%s%s", s.args, out, status)
		require.Contains(f, status+out, s.text, s.args)
		require.Equal(f, strings.TrimSpace(s.stored), f.stored(), s.args)
	}
}

func TestArguments(t *testing.T) {
	f := newFixture(t, "a")
	for _, s := range []step{
		{args: "--help", text: "find_and_replace [rows_per_shard]"},
		{args: "DB compact -h", text: "--max-expanding N"},
		{args: "DB", code: 2, text: "A sub-command is required."},
		{args: "DB split", code: 2, text: `invalid sub-command "split"`},
		{args: "DB info more", code: 2, text: "unrecognized arguments: more"},
		{args: "DB replace", code: 2, text: "requires the argument input_file"},
		{args: "DB repair -y -n", code: 2, text: "not allowed with"},
		{args: "--skip-commits DB --force-commits info", code: 2, text: "not allowed with"},
		{args: "DB compact --max-shrinking 0", code: 2, text: "must be > 0"},
		{args: "DB repair --min-shard-age -1", code: 2, text: "--min-shard-age"},
		{args: "DB find 0", code: 2, text: "rows_per_shard"},
		{args: "DB find 3 --minimum-shard-size 4", code: 2, text: "minimum_shard_size (4) must be <= rows_per_shard (3)"},
		{args: "DB --config none.conf find", code: 1, text: "Error opening config file none.conf"},
		{args: "DB --config other.conf find", code: 2, text: "no section [container-sharder]"},
		{args: "none.db info", code: 1, text: "Error opening container DB none.db"},
		{args: "junk.db info", code: 1, text: "Error opening container DB junk.db"},
		{args: "DB find", text: "(total object count 0)\n[]\n"},
		{args: "DB find 9", text: "Found 2 ranges"},
		{args: "DB find 9 --min 2", text: "Found 0 ranges"},
		{args: "DB find 1", text: "Found 10 ranges"},
		{args: "--conf sharder.conf DB find", text: "Found 3 ranges"},
		{args: "--conf sharder.conf DB find 5", text: "Found 2 ranges"},
	} {
		f.check(s)
	}
}

func TestSkipCommits(t *testing.T) {
	f := newFixture(t, "a")
	_, out, _ := f.run("DB --skip-commits info", "")
	require.Equal(t, "Sharding enabled = False\nOwn shard range: None\ndb_state = unsharded\nobject_count = 0\nbytes_used = 0\nMetadata:\n", out)
	_, out, _ = f.run("DB info", "")
	require.Contains(t, out, "object_count = 10\n")
}

func TestSplit(t *testing.T) {
	f := newFixture(t, "a")
	_, found, _ := f.run("DB find 6", "")
	require.JSONEq(t, `[{"index":0,"lower":"","upper":"o5","object_count":6},{"index":1,"lower":"o5","upper":"","object_count":4}]`, found)
	const halves = ":o4:found o4::found"
	edit := func(old, text string) string { return strings.Replace(found, old, text, 1) }
	f.check(
		step{args: "DB enable", code: 1, text: "WARNING: invalid shard ranges: ['No shard ranges.'].\nAborting."},
		step{args: "DB compact", code: 1, text: "not yet sharded"},
		step{args: "DB repair", text: "No shards found"},
		step{args: "DB replace none.json", code: 2, text: "Failed to open file none.json"},
		step{"DB replace -", found[1:], 2, "invalid JSON at byte", ""},
		step{"DB replace -", "{}", 2, "must be a JSON list", ""},
		step{"DB replace -", edit("index", "x"), 2, `item 0 has no "index"`, ""},
		step{"DB replace -", edit(`"index": 1`, `"index": 0`), 2, "must be unique", ""},
		step{"DB replace -", edit("6", "-6"), 2, `"object_count" is -6`, ""},
		step{"DB replace -", edit("o5", "o4"), 1, "['o4 != o5']", ""},
		step{"DB replace -", strings.ReplaceAll(found, "o5", ""), 1, "[' != ']", ""},
		step{"DB replace -", strings.ReplaceAll(found, "o5", "é<😀"), 0, "Injected 2 shard ranges.", ":é<😀:found é<😀::found"},
		step{args: "DB show -b -Q --includes %C3%AA", text: "[\n  [\n    \"\\u00e9<\\ud83d\\ude00\",\n    \"\"\n  ]\n]\n"},
		step{args: "DB show", text: `"name": ".shards_a/c-4a8a08f09d37b73795649038408b5f33-1800000000.00000-1"`},
		step{"DB delete", "y\nq\n", 3, "Please make a valid choice.", ""},
		step{"DB find_and_replace 5", "s\n", 3, `"state": "found"`, ""},
		step{"DB delete", "yes\n", 0, "Deleted 2 existing shard ranges.", " "},
		step{args: "DB show", text: "No shard data found."},
		step{args: "DB show -d", text: `"deleted": 1`},
		step{"DB find_and_replace 5 --shards_account_prefix .x_", "", 0, "Use the enable sub-command", halves},
		step{args: "DB show", text: `"name": ".x_a/c-`},
		step{"DB find_and_replace 4 --force --enable --shards_account_prefix .y_", "", 0, "Container moved to state 'sharding' with epoch 18", ":o3:found o3:o7:found o7::found ::sharding"},
		step{args: "DB enable", text: "No action required."},
		step{args: "DB info", text: "X-Container-Sysmeta-Sharding = True"},
	)
	require.NoError(t, f.db.BeginSharding(t.Context()))
	f.check(
		step{args: "DB info", text: `"max_row": 10,`},
		step{args: "DB find 5", text: `"upper": "o4"`},
		step{args: "DB delete", code: 3, text: "this db is in state sharding\n  - 0 existing"},
	)
}

func TestShardContainer(t *testing.T) {
	f := newFixture(t, ".shards_a")
	require.NoError(t, f.db.Update(t.Context(), func(x *broker.ContainerTx) error { return x.SetShardingSysmeta("Quoted-Root", "a/root") }))
	f.check(
		step{args: "DB find_and_replace 5", code: 2, text: "missing own shard range"},
		step{args: "DB compact", code: 1, text: "cannot be compacted"},
		step{args: "DB repair", code: 1, text: "cannot be repaired"},
	)
	require.NoError(t, f.db.MergeShardRanges(t.Context(), parse("c:n:p:shrinking:0")))
	code, out, _ := f.run("DB -v find_and_replace 5 --enable", "")
	require.Equal(t, 1, code)
	require.Contains(t, out, `"lower": "n"`)
	require.Contains(t, out, `"name": ".shards_a/root-4a8a08f09d37b73795649038408b5f33-`)
	require.Contains(t, out, "container in state shrinking (should be active or sharding)")
}

func TestShardedContainer(t *testing.T) {
	const (
		line    = "1::b:active:1 2:b:d:active:1 3:d:f:active:1 4:f::active:1"
		overlap = "1::b:active:1 2:b::active:1 3::d:active:2 4:d::active:1"
		holes   = "1:b:d:active:1 2:f:h:active:1"
		child   = "c-c4ca4238a0b923820dcc509a6f75849b-1-0" // of the range 1
	)
	input := func(text string) string {
		data, err := json.Marshal(each(parse(text), readable))
		require.NoError(t, err)
		return string(data)
	}
	for _, tt := range []struct {
		ranges string
		step
	}{
		{line, step{"DB compact -n", "yes\n", 3, "Total of 2 shard sequences", ""}},
		{line, step{"DB compact", "y\n", 3, "No changes applied", ""}},
		{line, step{"DB compact --max-expanding 1", "yes\n", 0, "Updated 1", ":b:shrinking :d:active d:f:active f::active ::sharded"}},
		{line, step{"DB compact -y --max-shrinking 4", "", 0, "total of 4 rows", ":b:shrinking b:d:shrinking d:f:shrinking ::active f::shrinking"}},
		{line, step{"DB compact -y --shrink-threshold 1", "", 0, "No shards identified", ""}},
		{line, step{"DB compact -y --expansion-limit 1", "", 0, "No shards identified", ""}},
		{overlap, step{"DB compact -y", "", 1, "has overlapping shard ranges", ""}},

		{line, step{"DB repair -y", "", 0, "No repairs necessary.", ""}},
		{overlap, step{"DB -v repair", "", 3, "Donors:\n  '.shards_a/1'\n    objects:         1, tombstones:        -1, lower: ''\n", ""}},
		{overlap, step{"DB repair -y", "", 0, "Updated 2 donor", ":b:shrinking :d:active d::active b::shrinking ::sharded"}},
		{holes, step{"DB repair -y", "", 1, "Found no complete sequence", ""}},
		{overlap + " 5:::sharding:1", step{"DB repair -y", "", 1, "in sharding state", ""}},
		{"1::b:created:1 2:b::active:1", step{"DB repair -y", "", 1, "Isolated cleaved and/or active shard ranges in acceptor path", ""}},
		{"1:::created:1 2:b::active:1", step{"DB repair -y", "", 1, "in donor ranges", ""}},
		{"1:::active:2 " + child + "::b:active:1", step{"DB repair -y", "", 0, "1 donor shards ignored due to parent-child", ""}},
		{"1:::active:2 new::b:active:1", step{"DB repair -y", "", 0, "1 overlapping donor shards ignored due to minimum age", ""}},
		{"new:::active:2 1::b:active:1", step{"DB repair -y", "", 0, "overlapping young acceptors", ""}},
		{"new:::active:2 1::b:active:1", step{"DB repair -y --min-shard-age 59", "", 0, "Updated 1", ":b:shrinking ::active ::sharded"}},

		{line, step{"DB repair --gaps", "", 0, "4 shard ranges with no gaps", ""}},
		{holes, step{"DB repair --gaps -y", "", 0, "gap: 'h' - MaxBound", ":d:active d::active ::sharded"}},
		{holes, step{"DB repair --gaps -y --max-expanding 1", "", 0, "Found 3 gaps", ":d:active f:h:active ::sharded"}},
		{"1::b:created:1", step{"DB repair --gaps -y", "", 0, "cannot fix gap", ""}},

		{line, step{"- analyze", input(overlap), 0, "2 shard ranges being removed", ""}},
		{line, step{"- analyze --json", "[]", 0, "No shards found", ""}},
		{overlap, step{"DB analyze", "", 0, "2 shard ranges being removed", ""}},
		{overlap, step{"DB analyze --db --json", "", 2, "exclude each other", ""}},
		{line, step{"- analyze", input(holes), 1, "Found no complete sequence", ""}},
		{line, step{"DB merge - -n", input("5:c:e:active:1"), 3, "overlaps!", ""}},
		{line, step{"DB merge - -n", input("2:b:d:shrinking:1"), 3, "gaps!", ""}},
		{line, step{"DB merge - -y", input("5:e:c:active:1"), 2, "at least the lower bound", ""}},
		{line, step{"DB merge - -y", input("5:c:e:lost:1"), 2, "the name or number of a state", ""}},
		{line, step{"DB merge - -y", input("5/6:c:e:active:1"), 2, "<account>/<container>", ""}},
		{holes, step{"DB merge - -y", input("3:d:f:40:1"), 0, "Injected 1", "b:d:active d:f:active f:h:active ::sharded"}},
	} {
		t.Run(tt.args, func(t *testing.T) {
			f := newFixture(t, "a")
			f.shard(tt.ranges)
			f.check(tt.step)
		})
	}
}
