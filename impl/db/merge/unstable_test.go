package merge

import (
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/swift"
)

// rowAt returns a row with the timestamps of its data, content type and metadata.
func rowAt(name string, data, ctype, meta int64) Record {
	return Record{Name: []byte(name), Data: swift.NewTimestamp(data, 0), Type: swift.NewTimestamp(ctype, 0), Meta: swift.NewTimestamp(meta, 0)}
}

func TestUnstable(t *testing.T) {
	type pages = []Page
	var (
		a1, a2, b1, c1 = rowAt("a", 1, 1, 1), rowAt("a", 2, 2, 2), rowAt("b", 1, 1, 1), rowAt("c", 1, 1, 1)
		posted         = rowAt("a", 1, 1, 3)
		retyped        = rowAt("a", 1, 3, 3)
		deleted        = Page{Runs: []Run{{Tombstones: []Record{a2}}}}
		twoFiles       = Page{Runs: []Run{{Objects: []Record{a1}}, {Objects: []Record{a1}}}}
	)
	with := func(rows ...Record) Page { return Page{Runs: []Run{{Objects: rows}}} }
	onlyA := func(database, replica int) Rows { return Rows{database, replica, []string{"a"}} }
	for name, c := range map[string]struct {
		databases []pages
		span      Span
		want      []Rows
	}{
		"no rows":                        {databases: []pages{{{}, {}}}},
		"on a quorum":                    {databases: []pages{{with(a1), {}, with(a1)}}},
		"an old row on a minority":       {databases: []pages{{with(a1), with(a2), with(a2)}}},
		"on a minority":                  {databases: []pages{{{}, with(a1), {}}}, want: []Rows{onlyA(0, 1)}},
		"a newer row on a minority":      {databases: []pages{{with(a1), with(a1), with(a2)}}, want: []Rows{onlyA(0, 2)}},
		"only the newest is named":       {databases: []pages{{with(a1), with(a2)}}, want: []Rows{onlyA(0, 1)}},
		"a tombstone on a minority":      {databases: []pages{{with(a1), deleted, with(a1)}}, want: []Rows{onlyA(0, 1)}},
		"a tombstone on a quorum":        {databases: []pages{{with(a1), deleted, deleted}}},
		"newer metadata":                 {databases: []pages{{with(a1), with(posted)}}, want: []Rows{onlyA(0, 1)}},
		"a newer content type":           {databases: []pages{{with(posted), with(retyped)}}, want: []Rows{onlyA(0, 1)}},
		"each is newest in some respect": {databases: []pages{{with(a2), with(posted)}}, want: []Rows{onlyA(0, 0), onlyA(0, 1)}},
		"two files are one replica":      {databases: []pages{{twoFiles, {}}}, want: []Rows{onlyA(0, 0)}},
		"on a quorum of the shard":       {databases: []pages{{with(a1), {}}, {with(a1), with(a1)}}},
		"superseded in the shard":        {databases: []pages{{with(a1), with(a1)}, {with(a2), {}}}, want: []Rows{onlyA(1, 0)}},
		"a minority of each database":    {databases: []pages{{with(a1), {}}, {{}, with(a1)}}, want: []Rows{onlyA(0, 0)}},
		"grouped by replica": {
			databases: []pages{{with(a1, c1), with(b1)}},
			want:      []Rows{{0, 0, []string{"a", "c"}}, {0, 1, []string{"b"}}},
		},
		"outside the span": {databases: []pages{{with(a1, b1, c1), {}}}, span: Span{"b", "c"}, want: []Rows{{0, 0, []string{"b"}}}},
	} {
		var databases []Replicas
		for _, p := range c.databases {
			databases = append(databases, Replicas{p, func(replicas []int) bool { return len(replicas) >= 2 }})
		}
		require.Equal(t, c.want, Unstable(databases, c.span), name)
	}
}

// The caller decides which replicas are voters, so it must receive their indexes.
func TestUnstableAsksWhichReplicasAreQuorum(t *testing.T) {
	page := Page{Runs: []Run{{Objects: []Record{rowAt("a", 1, 1, 1)}}}}
	got := Unstable([]Replicas{{[]Page{page, {}, page}, func(replicas []int) bool {
		require.Equal(t, []int{0, 2}, replicas)
		return false
	}}}, Span{})
	require.Equal(t, []Rows{{0, 0, []string{"a"}}}, got)
}
