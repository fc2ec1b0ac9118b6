package legacy_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/middleware"
	"apus/impl/middleware/filtertest"
	"apus/impl/middleware/versionedwrites"
	"apus/impl/policy"
	"apus/impl/swift"
)

func TestStrongContainerRestoresOnlyFromStrongArchive(t *testing.T) {
	filtertest.TrackBodies(t)
	policies, err := policy.NewSet([]policy.Policy{{Name: "gold", Default: true}, {Index: 1, Name: "strong", Strong: true}})
	require.NoError(t, err)
	file, err := config.Parse("[filter]\nallow_versioned_writes = true", "test.conf")
	require.NoError(t, err)
	filter, err := versionedwrites.New(&middleware.Env{
		Host: &host.Host{Clock: filtertest.NewClock(1_000_000_000)}, Info: middleware.NewCapabilities(),
		Swift: &config.Swift{Limits: swift.DefaultLimits(), Policies: policies},
	}, file.Section("filter"))
	require.NoError(t, err)
	for _, c := range []struct {
		policy, archivePolicy string
		status                int
		current               string
	}{{"0", "0", 204, "one"}, {"0", "1", 204, "one"}, {"1", "1", 204, "one"}, {"1", "0", 409, "two"}} {
		w := newUntrackedFixture(t, "stack")
		w.h = filter(w.Store)
		w.Set("c", swift.BackendStoragePolicyIndex, c.policy)
		w.Set("arch", swift.BackendStoragePolicyIndex, c.archivePolicy)
		w.do(201, "PUT", "c/o", "one")
		w.do(201, "PUT", "c/o", "two")
		w.do(c.status, "DELETE", "c/o", "")
		w.want("c", c.current)
	}
}
