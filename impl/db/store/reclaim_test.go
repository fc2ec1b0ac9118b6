package store

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/db/broker"
	"apus/impl/swift"
)

func TestBackdatedRowIsReclaimedByTimeOfDeletion(t *testing.T) {
	c := newContainer(t, newPool(t, nil), "c")
	for name, ts := range map[string]swift.Timestamp{
		"backdated": swift.TombstoneAfter(at(1), at(100).Time()), "plain": at(2), "moved": at(2).WithOffset(0xff),
	} {
		require.NoError(t, c.PutObject(bg, broker.DeletedObject(name, ts, 0)))
	}
	for _, step := range []struct{ age, remaining int64 }{{50, 1}, {100, 1}, {101, 0}} {
		r, err := c.Reclaim(bg, at(step.age), at(0))
		require.NoError(t, err)
		require.Equal(t, step.remaining, r.Remaining, "reclaiming before %d", step.age)
	}
}

func TestTombstonesWaitForContainerSync(t *testing.T) {
	const day = 86400
	c := newContainer(t, newPool(t, nil), "c")
	for _, name := range []string{"sent", "unsent"} {
		require.NoError(t, c.PutObject(bg, broker.DeletedObject(name, swift.TombstoneAfter(at(-100*day), at(2).Time()), 0)))
		require.Empty(t, names(t, c, broker.ListOptions{}))
	}
	meta := broker.Metadata{}
	meta.Set("X-Container-Sync-To", "//realm/cluster/a/c", at(1))
	require.NoError(t, c.Update(bg, func(x *broker.ContainerTx) error {
		return errors.Join(x.UpdateMetadata(meta, swift.DefaultLimits()), x.SetSyncPoints(2, 1))
	}))
	for _, step := range []struct{ age, remaining int64 }{{-at(0).CeilSeconds(), 2}, {50, 1}, {89 * day, 1}, {91 * day, 0}} {
		r, err := c.Reclaim(bg, at(step.age), at(0))
		require.NoError(t, err)
		require.Equal(t, step.remaining, r.Remaining, "reclaiming before %d", step.age)
	}
}

// One worker logs an old row and is killed after the row's tombstone has become reclaimable.
func TestDeletedRowOutlivesLogOfAnotherWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := simDisk(t, 1)
		worker := m.Process("first")
		first, second := bubblePool(t, worker), bubblePool(t, m.Process("second"))
		defer first.Close()
		defer second.Close()
		c := newContainer(t, first, "c")
		viaSecond := second.ContainerFile(c.File())
		require.NoError(t, c.PutObject(bg, object("o", 1)))
		require.NoError(t, viaSecond.PutObject(bg, broker.DeletedObject("o", at(2), 0)))
		time.Sleep(100 * time.Millisecond)
		_, err := viaSecond.Reclaim(bg, at(50), at(0))
		require.NoError(t, err)
		worker.Fence()
		time.Sleep(time.Minute)
		require.Zero(t, info(t, viaSecond).ObjectCount)
		r, err := viaSecond.Reclaim(bg, at(50), at(0))
		require.NoError(t, err)
		require.Equal(t, int64(1), r.Rows)
	})
}
