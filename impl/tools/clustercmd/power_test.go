package clustercmd

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/cluster"
	"apus/impl/host"
	"apus/impl/object/relinker"
)

func TestSetPartitionPower(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		b := s.found(3)[0]
		b.refused("set-partition-power --yes 2", "cannot be decreased to 2")
		b.refused("set-partition-power --yes 21", "up to 20")
		b.refused("set-partition-power --yes high", "not a whole number")
		b.refused("set-partition-power --yes 4 --policy container", "only object rings")
		b.refused("set-partition-power 4", "not confirmed")
		require.Contains(t, b.run("set-partition-power --dry-run 5"), "from 8 to 32 partitions in 2 increases")
		require.NotContains(t, b.run("status"), "Partition power")

		b.run("set-partition-power --yes 5 --policy Replicated")
		require.Contains(t, b.run("status"), "Partition power: the object ring has 3, and the target is 5")
		require.Contains(t, b.run("export /rescue"), "apus cluster set-partition-power 5 --policy replicated")
		b.run("set-partition-power --yes 3")
		require.NotContains(t, b.run("status"), "Partition power")

		old := b.document()
		old.Format = 1
		require.NotRegexp(t, `"(relink|missed)"`, string(old.Encode())) // format 1 has neither field
		_, _, err := old.SetPartPower("", 4)
		require.ErrorContains(t, err, "format 1")
	})
}

// An adoption continues an increase. The agent orders the relinker once the document says so, and not during a pause.
func TestIncreaseIsAdoptedAndOrdered(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		b := s.found(3)[0]
		b.run("export /rescue")
		prepared, err := cluster.Builder{File: b.read("/rescue/object.builder")}.Open(time.Now())
		require.NoError(t, err)
		prepared.PrepareIncrease()
		file, err := prepared.Encode()
		require.NoError(t, err)
		require.NoError(t, host.ReplaceFile(b.fs, "/rescue/object.builder", file))
		b.run("reset --force --keep-files")
		r, err := prepared.Ring()
		require.NoError(t, err)
		require.NoError(t, r.Save(b.fs, cluster.DefaultDir+"/object.ring.gz"))
		b.run("adopt --replace-config /rescue" + b.place())
		b.start()
		time.Sleep(10 * time.Second)
		require.Contains(t, b.run("status"), "has 3, and the target is 4; the disks relink: 0 %")

		hasOrders := func() bool {
			time.Sleep(time.Second)
			_, err := b.fs.Stat(cluster.DefaultDir + "/" + relinker.OrdersFile)
			return err == nil
		}
		require.False(t, hasOrders())
		c := b.client()
		defer c.Close()
		_, err = c.Update(t.Context(), "order", func(next *cluster.Document) error {
			next.Builders["object"] = cluster.Builder{File: file, Relink: true}
			return nil
		})
		require.NoError(t, err)
		require.True(t, hasOrders())
		b.run("pause")
		require.False(t, hasOrders())
		b.run("resume")
		require.True(t, hasOrders())
	})
}
