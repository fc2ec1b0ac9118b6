package clustercmd

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOneDiskWarnsUntilItHasGrown(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		b := s.add()
		require.Contains(t, b.run("init --machines 1 --part-power 3 /srv/node/a"+b.place()), "only one copy")
		b.start()
		time.Sleep(10 * time.Second)
		require.True(t, b.document().Built())
		require.Contains(t, b.run("config swift"), "consistency = strong")
		require.Contains(t, b.run("status --verbose"), "apus cluster set-replicas 3")
		require.Contains(t, b.run("replace --yes s1:a"), "no second replica")
		b.refused("set-replicas --yes 3", "needs 3 disks")
		b.refused("set-replicas --yes three", "not a whole number")

		s.add().join(b)
		s.add().join(b)
		b.run("set-replicas --yes 3")
		require.Contains(t, b.run("status --verbose"), "still getting its replicas")
	})
}
