package keystone_test

import (
	"testing"
	"testing/synctest"

	"apus/impl/host"
	"apus/sim/keystone/keystonetest"
)

// ci/openstack runs the same suite against the real Keystone.
func TestContract(t *testing.T) {
	keystonetest.Contract(t, func(t *testing.T, test func(*testing.T, keystonetest.Service, *host.Host)) {
		synctest.Test(t, func(t *testing.T) {
			w := keystonetest.Start(t)
			test(t, w, w.Host)
		})
	})
}
