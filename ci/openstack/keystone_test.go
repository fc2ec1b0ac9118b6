package openstack

import (
	"testing"

	"apus/impl/host"
	"apus/sim/keystone/keystonetest"
)

func TestKeystoneContract(t *testing.T) {
	Require(t)
	keystonetest.Contract(t, func(t *testing.T, test func(*testing.T, keystonetest.Service, *host.Host)) {
		test(t, SharedKeystone(t), Host())
	})
}
