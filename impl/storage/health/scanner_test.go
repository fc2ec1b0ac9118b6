package health

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
)

func TestHungDeviceIsScannedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Scanner
		h, thawed, begun := &host.Host{}, make(chan struct{}), time.Now()
		works := func() *DeviceStatus { return &DeviceStatus{} }
		require.NotEmpty(t, s.unlessHung(h, "a", func() *DeviceStatus { <-thawed; return works() }).Unusable)
		require.NotEmpty(t, s.unlessHung(h, "a", works).Unusable)
		require.Empty(t, s.unlessHung(h, "b", works).Unusable)
		require.Equal(t, scanTimeout, time.Since(begun))

		close(thawed)
		synctest.Wait()
		require.Empty(t, s.unlessHung(h, "a", works).Unusable)
	})
}
