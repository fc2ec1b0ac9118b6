package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/db/broker"
)

func TestBookkeepingKeepsTheVersion(t *testing.T) {
	points := func(n int64) []broker.SyncPoint { return []broker.SyncPoint{{RemoteID: "peer", SyncPoint: n}} }
	for _, c := range []struct {
		name  string
		write func(*Container) error
		keeps bool
	}{
		{"a sync point", func(c *Container) error { return c.MergeSyncs(bg, points(2), true) }, true},
		{"the reconciler's sync point", func(c *Container) error { return c.SetReconcilerSync(bg, 3) }, true},
		{"a sync point that merges a pending row", func(c *Container) error {
			require.NoError(t, c.PutObject(bg, object("new", 9)))
			return c.MergeSyncs(bg, points(2), true)
		}, false},
		{"a sync point after other changes", func(c *Container) error {
			set(t, c, "K", "new", 9)
			return c.MergeSyncs(bg, points(2), true)
		}, false},
		{"a report that becomes due", func(c *Container) error {
			return c.Update(bg, func(x *broker.ContainerTx) error { return x.SetReported(&broker.ContainerInfo{ObjectCount: 7}) })
		}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			m, _ := simDisk(t, 1)
			version := func() (v broker.Version) {
				onDisk(t, m.Process("daemon"), func(p *Pool) {
					var known bool
					var err error
					v, known, err = container(p).Version()
					require.NoError(t, err)
					require.True(t, known)
				})
				return v
			}
			onDisk(t, m.Process("server"), func(p *Pool) { require.NoError(t, seed(t, p).MergeSyncs(bg, points(0), true)) })
			before := version()
			onDisk(t, m.Process("server"), func(p *Pool) {
				require.NoError(t, container(p).MergeSyncs(bg, points(1), true))
				require.NoError(t, c.write(container(p)))
			})
			require.Equal(t, c.keeps, version() == before)
		})
	}
}
