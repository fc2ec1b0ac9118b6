package repair

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/host/real"
	"apus/impl/policy"
	"apus/impl/ring"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
)

// A link that stays on a handoff would bring the object back after its deletion.
func TestPurgeRemovesLinksOfConcurrentRelinker(t *testing.T) {
	cfg := diskfile.DefaultConfig()
	cfg.Devices.Root, cfg.Devices.MountCheck = t.TempDir(), false
	require.NoError(t, os.Mkdir(filepath.Join(cfg.Devices.Root, "d1"), 0o755))
	disks := diskfile.New(real.New("test", slog.New(slog.DiscardHandler)), swift.Hasher{}, cfg, nil)
	defer disks.Close()
	device, err := disks.Device("d1")
	require.NoError(t, err)
	prepared := ring.New([]*ring.Device{{}}, 1, [][]uint16{{0, 0}}).WithInfo(ring.Info{NextPartPower: 2})
	j, hash := &Job{Device: device, Ring: prepared, Policy: &policy.Policy{}, Part: 1}, swift.Hash{0xc0}
	var purged []uint32
	_, err = j.Purge([]diskfile.RemoteState{{Hash: hash}}, func(partition uint32, _ []diskfile.RemoteState) (int64, error) {
		purged = append(purged, partition)
		return 1, os.MkdirAll(device.ObjectByHash(j.Policy, 3, hash).Dir, 0o755)
	})
	require.NoError(t, err)
	require.Equal(t, []uint32{1, 3}, purged)
}
