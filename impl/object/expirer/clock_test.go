package expirer

import (
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/client/backend/backendtest"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/middleware/filtertest"
	"apus/impl/ring"
	"apus/impl/swift"
)

type oneRing struct{ ring *ring.Ring }

func (r oneRing) Ring(string) (*ring.Ring, error) { return r.ring, nil }

func TestMajorityMustConfirmClock(t *testing.T) {
	for _, test := range []struct {
		lags      []time.Duration // of the servers that respond, out of three
		machines  [3]int
		confirmed bool
	}{
		{[]time.Duration{0, time.Minute, time.Hour}, [3]int{1, 2, 3}, true},
		{[]time.Duration{-time.Hour, -time.Hour}, [3]int{1, 2, 3}, true},
		{[]time.Duration{0, time.Hour, time.Hour}, [3]int{1, 2, 3}, false},
		{[]time.Duration{0}, [3]int{1, 2, 3}, false}, // it may be on the expirer's machine
		{nil, [3]int{1, 2, 3}, false},
		{[]time.Duration{0, 0, time.Hour}, [3]int{1, 1, 2}, false},
		{[]time.Duration{0}, [3]int{1, 1, 1}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			clock, network := filtertest.NewClock(1_790_000_000), backendtest.New()
			var devices []*ring.Device
			for id := range 3 {
				devices = append(devices, &ring.Device{ID: id, ReplicationIP: fmt.Sprint("10.0.0.", test.machines[id]), ReplicationPort: 6201 + id, Weight: 1})
			}
			for i, lag := range test.lags {
				defer network.Serve(devices[i].ReplicationAddr(), http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
					w.Header().Set("Date", clock.Now().Add(-lag).UTC().Format(http.TimeFormat))
				}))()
			}
			hasher, err := swift.NewHasher("", "changeme")
			require.NoError(t, err)
			x := &Expirer{
				host: &host.Host{Net: network, Clock: clock}, swift: &config.Swift{Hasher: hasher},
				rings: oneRing{ring.New(devices, 0, [][]uint16{{0}, {1}, {2}})},
			}
			err = x.compareClocks(t.Context())
			require.Equal(t, test.confirmed, err == nil, "%v: %v", test.lags, err)
		})
	}
}
