package kmip_test

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	client "apus/impl/client/kmip"
	"apus/sim/kmip"
	"apus/sim/kmip/kmiptest"
	simnet "apus/sim/net"
	"apus/sim/pki"
)

func TestContract(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := simnet.New(rand.New(rand.NewPCG(1, 2)), simnet.Config{})
		ca := pki.NewCA("ca")
		s := kmip.New(network.Process("kmip", "10.0.0.1"), "10.0.0.1:5696", ca.Server("10.0.0.1").TLS(ca))
		stop, err := s.Start()
		require.NoError(t, err)
		defer stop()
		kmiptest.Run(t, kmiptest.Service{
			Net: network.Process("client", "10.0.0.2"), Addr: "10.0.0.1:5696",
			Owner: ca.Client("swift").TLS(ca), Other: ca.Client("nova").TLS(ca), Foreign: pki.NewCA("ca").Client("swift").TLS(ca),
			AddKey:        func(key client.Key) string { return s.AddKey("swift", key) },
			AddSecretData: func() string { return s.AddSecretData("swift") },
		})
	})
}
