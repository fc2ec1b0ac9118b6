package rabbitmq_test

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"apus/impl/client/oslomessaging"
	"apus/impl/host"
	"apus/impl/middleware/filtertest"
	simnet "apus/sim/net"
	"apus/sim/rabbitmq"
	"apus/sim/rabbitmq/rabbitmqtest"
)

// ci/openstack runs the same suite against the real RabbitMQ.
func TestContract(t *testing.T) {
	rabbitmqtest.Contract(t, func(t *testing.T, test func(*testing.T, rabbitmqtest.Service)) {
		synctest.Test(t, func(t *testing.T) {
			network := simnet.New(rand.New(rand.NewPCG(1, 2)), simnet.Config{})
			broker := oslomessaging.Broker{Addr: "10.0.0.1:5672", Username: "swift", Password: "right-password"}
			s := rabbitmq.New(network.Process("rabbitmq", "10.0.0.1"), broker.Addr,
				rabbitmq.Config{Username: broker.Username, Password: broker.Password, VirtualHost: "/"})
			stop, err := s.Start()
			require.NoError(t, err)
			t.Cleanup(stop)
			test(t, rabbitmqtest.Service{
				Host:   &host.Host{Net: network.Process("client", "10.0.0.2"), Clock: filtertest.NewClock(0)},
				Broker: broker, VirtualHost: "/", SetBlocked: s.SetBlocked,
			})
		})
	})
}
