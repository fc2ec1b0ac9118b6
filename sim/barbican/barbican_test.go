package barbican_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	client "apus/impl/client/barbican"
	"apus/sim/barbican"
	"apus/sim/barbican/barbicantest"
	"apus/sim/keystone"
	"apus/sim/keystone/keystonetest"
)

// ci/openstack runs the same suite against the real Barbican.
func TestContract(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := keystonetest.Start(t)
		s := barbican.New(w.Network.Process("barbican", "10.0.9.1"), "10.0.9.1:9311", w)
		stop, err := s.Start()
		require.NoError(t, err)
		defer stop()
		w.AddEndpoint(client.ServiceType, keystone.Region, s.URL())
		barbicantest.Run(t, w.Host, w, keystone.Region, func(owner keystone.User, secret client.Secret, contentType string) string {
			return s.Store(owner.ProjectID, secret, contentType)
		})
	})
}
