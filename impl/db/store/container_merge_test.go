package store

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/db/broker"
	"apus/impl/swift"
)

// A bulk merge gives an account the same counts, hash, policies and rows as merging the rows
// one by one through the triggers.
func TestBulkContainerMergeMatchesSingle(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for round := range uint64(5) {
		m, _ := simDisk(t, round)
		p := simPool(t, m.Process("p"))
		many, single := p.Account("sda", "7", "many"), p.Account("sda", "7", "single")
		for _, a := range []*Account{many, single} {
			require.NoError(t, a.Create(bg, at(0), nil, swift.DefaultLimits()))
		}
		for range 3 {
			var items []broker.Item
			for i := range 60 {
				row, err := broker.ParseItems(fmt.Appendf(nil, `[{"ROWID": %d, "name": "c%d", "put_timestamp": %q, "delete_timestamp": %q,
					"object_count": %d, "bytes_used": %d, "deleted": 0, "storage_policy_index": %d}]`,
					i, r.IntN(70), at(r.Int64N(9)).Internal(), at(r.Int64N(9)).Internal(), r.IntN(3), r.IntN(1000), r.IntN(3)))
				require.NoError(t, err)
				items = append(items, row...)
			}
			require.NoError(t, many.MergeItems(bg, items, ""))
			for _, item := range items {
				require.NoError(t, single.MergeItems(bg, []broker.Item{item}, ""))
			}
		}
		requireSameAccount(t, single, many)
		require.NoError(t, p.Close())
	}
}

// The reports that a lost database has left pending do not undo a deletion that its replacement knows.
func TestReplaceDropsStaleReports(t *testing.T) {
	m, _ := simDisk(t, 1)
	p := simPool(t, m.Process("before"))
	lost, peer := p.Account("sda", "7", "a"), p.Account("sda", "8", "a")
	row := broker.ContainerRow{Name: "c", PutTimestamp: at(1), ObjectCount: 2}
	for _, a := range []*Account{lost, peer} {
		require.NoError(t, a.Create(bg, at(0), nil, swift.DefaultLimits()))
		require.NoError(t, a.PutContainer(bg, row))
		row.DeleteTimestamp, row.ObjectCount = at(2), 0
	}
	_, err := peer.ReplicationInfo(bg) // it merges the pending file
	require.NoError(t, err)
	require.NoError(t, p.Close())
	p = simPool(t, m.Process("after"))
	require.NoError(t, p.host.FS.Remove(lost.File()))
	require.NoError(t, p.host.FS.Rename(peer.File(), "/sda/received"))
	replaced := p.Account("sda", "7", "a")
	require.NoError(t, replaced.Replace(bg, "/sda/received", "remote-id", ""))
	items, err := replaced.ItemsSince(bg, -1, 10)
	require.NoError(t, err)
	require.Len(t, items, 1)
	require.Zero(t, items[0].Container().ObjectCount)
	require.NoError(t, p.Close())
}

func requireSameAccount(t *testing.T, want, got *Account) {
	t.Helper()
	read := func(a *Account) (info broker.AccountInfo, policies []broker.PolicyStat, rows map[string]broker.ContainerRow) {
		require.NoError(t, a.View(bg, func(x *broker.AccountTx) error {
			i, err := x.Info()
			require.NoError(t, err)
			info = broker.AccountInfo{Hash: i.Hash, ContainerCount: i.ContainerCount, ObjectCount: i.ObjectCount, BytesUsed: i.BytesUsed}
			policies, err = x.PolicyStats()
			return err
		}))
		items, err := a.ItemsSince(bg, -1, 1000)
		require.NoError(t, err)
		rows = map[string]broker.ContainerRow{}
		for _, i := range items {
			rows[i.Container().Name] = *i.Container()
		}
		require.Len(t, rows, len(items))
		return info, policies, rows
	}
	wantInfo, wantPolicies, wantRows := read(want)
	info, policies, rows := read(got)
	require.Equal(t, wantInfo, info)
	require.Equal(t, wantPolicies, policies)
	require.Equal(t, wantRows, rows)
}

// BenchmarkMergeAccountItems merges new rows into an account, 10,000 at a time.
func BenchmarkMergeAccountItems(b *testing.B) {
	a := newPool(b, nil).Account("sda", "7", "a")
	require.NoError(b, a.Create(bg, at(0), nil, swift.DefaultLimits()))
	const n = 10_000
	from := 0
	for b.Loop() {
		b.StopTimer()
		items := make([]broker.Item, n)
		for i := range items {
			items[i] = broker.ContainerItem(int64(i), broker.ContainerRow{Name: fmt.Sprintf("container-%08d", (from+i)*7919%1_000_003), PutTimestamp: at(1), ObjectCount: 1})
		}
		from += n
		b.StartTimer()
		require.NoError(b, a.MergeItems(bg, items, "remote"))
	}
	b.ReportMetric(float64(from)/b.Elapsed().Seconds(), "rows/s")
}

// A row from a replica that missed a container's deletion does not resurrect it, whichever row
// comes first. Rows about a re-created container do take effect.
func TestReplicaMissedDeletion(t *testing.T) {
	type row = broker.ContainerRow
	old := row{PutTimestamp: at(1), ObjectCount: 3, BytesUsed: 30, Policy: 1}
	gone := row{PutTimestamp: at(1), DeleteTimestamp: at(5), Deleted: true}
	recreated := row{PutTimestamp: at(7), DeleteTimestamp: at(5), ObjectCount: 2, BytesUsed: 20}
	for _, c := range []struct {
		name                string
		first, second, want row
	}{
		{"old counts come back", gone, old, gone},
		{"the deletion comes later", old, gone, gone},
		{"old counts from before the re-creation", recreated, old, recreated},
		{"re-creation", gone, recreated, recreated},
		{"a deletion before the re-creation", recreated, gone, recreated},
		{"a replica that only saw the re-creation", recreated, row{PutTimestamp: at(7), ObjectCount: 4, BytesUsed: 40},
			row{PutTimestamp: at(7), DeleteTimestamp: at(5), ObjectCount: 4, BytesUsed: 40}},
		{"objects that the deletion missed", gone, row{PutTimestamp: at(1), DeleteTimestamp: at(5), ObjectCount: 1},
			row{PutTimestamp: at(1), DeleteTimestamp: at(5), ObjectCount: 1}},
	} {
		t.Run(c.name, func(t *testing.T) {
			a := newPool(t, nil).Account("sda", "7", "a")
			require.NoError(t, a.Create(bg, at(0), nil, swift.DefaultLimits()))
			for i, r := range []row{c.first, c.second} {
				r.Name = "c"
				require.NoError(t, a.MergeItems(bg, []broker.Item{broker.ContainerItem(int64(i), r)}, "other"))
			}
			items, err := a.ItemsSince(bg, -1, 10)
			require.NoError(t, err)
			c.want.Name = "c"
			require.Equal(t, c.want, *items[0].Container())
		})
	}
}

// A report from the container server itself always takes effect, even if it missed the
// deletion.
func TestContainerReportsAfterDeletion(t *testing.T) {
	a := newPool(t, nil).Account("sda", "7", "a")
	require.NoError(t, a.Create(bg, at(0), nil, swift.DefaultLimits()))
	require.NoError(t, a.PutContainer(bg, broker.ContainerRow{Name: "c", PutTimestamp: at(1), DeleteTimestamp: at(5), Deleted: true}))
	require.NoError(t, a.PutContainer(bg, broker.ContainerRow{Name: "c", PutTimestamp: at(1), ObjectCount: 1}))
	require.NoError(t, a.View(bg, func(x *broker.AccountTx) error {
		i, err := x.Info()
		require.Equal(t, int64(1), i.ObjectCount)
		return err
	}))
}
