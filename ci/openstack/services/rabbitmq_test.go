package services

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/ci/harness"
	"apus/ci/interop/peer"
	"apus/ci/openstack"
	"apus/impl/client/oslomessaging"
	"apus/impl/config"
	"apus/sim/pki"
	"apus/sim/rabbitmq/rabbitmqtest"
)

const rabbitConf = `listeners.tcp.1 = %s
listeners.ssl.1 = %s
ssl_options.cacertfile = %[3]s/ca.crt
ssl_options.certfile = %[3]s/server.crt
ssl_options.keyfile = %[3]s/server.key
ssl_options.verify = verify_peer
ssl_options.fail_if_no_peer_cert = true
default_user = swift
default_pass = %s
default_vhost = /swift
log.console = true
log.file = false
`

type rabbit struct {
	rabbitmqtest.Service
	*harness.Process
	dir, tlsAddr string
}

// startRabbitMQ starts a node with its own Erlang port mapper. All their ports are on loopback.
func startRabbitMQ(t *testing.T) *rabbit {
	openstack.Require(t)
	port, epmd, distribution, cookie := freePort(t), freePort(t), freePort(t), rand.Text()
	r := &rabbit{dir: t.TempDir(), tlsAddr: "127.0.0.1:" + freePort(t),
		Host: openstack.Host(), VirtualHost: "/swift",
		Broker: oslomessaging.Broker{Addr: "127.0.0.1:" + port, Username: "swift", Password: "broker:pass@word,1"},
		SetBlocked: func(blocked bool) {
			watermark := map[bool]string{true: "0.0", false: "0.4"}[blocked]
			command(t, "/usr/lib/erlang/bin/erl_call", "-address", "127.0.0.1:"+distribution, "-c", cookie,
				"-a", "vm_memory_monitor set_vm_memory_high_watermark ["+watermark+"]")
		}}
	ca := pki.NewCA("ca")
	for name, id := range map[string]*pki.Identity{"ca": ca, "server": ca.Server("127.0.0.1"), "client": ca.Client("swift")} {
		writeFile(t, r.dir, name+".crt", id.CertPEM())
		writeFile(t, r.dir, name+".key", id.KeyPEM())
	}
	writeFile(t, r.dir, ".erlang.cookie", []byte(cookie))
	writeFile(t, r.dir, "rabbitmq.conf", fmt.Appendf(nil, rabbitConf, r.Broker.Addr, r.tlsAddr, r.dir, r.Broker.Password))
	mapper, server := peer.RabbitMQ(r.dir, epmd, distribution)
	harness.Serve(t, "127.0.0.1:"+epmd, mapper...)
	r.Process = harness.Serve(t, "127.0.0.1:"+port, server...)
	return r
}

// url returns a transport URL in the form that OpenStack-Ansible writes.
func (r *rabbit) url(query string, addrs ...string) string {
	for i, addr := range addrs {
		addrs[i] = r.Broker.Username + ":" + url.QueryEscape(r.Broker.Password) + "@" + addr
	}
	return "rabbit://" + strings.Join(addrs, ",") + "/" + r.VirtualHost + "?" + query
}

// consume receives notifications with oslo.messaging.
func consume(t *testing.T, url, exchange, topic string, count int) (messages []map[string]any) {
	for line := range strings.Lines(command(t, python(t, "consume.py", url, exchange, topic, fmt.Sprint(count))...)) {
		var m map[string]any
		require.NoError(t, json.Unmarshal([]byte(line), &m))
		messages = append(messages, m)
	}
	return messages
}

func TestRabbitMQ(t *testing.T) {
	r := startRabbitMQ(t)
	t.Run("contract", func(t *testing.T) {
		rabbitmqtest.Contract(t, func(t *testing.T, test func(*testing.T, rabbitmqtest.Service)) { test(t, r.Service) })
	})
	t.Run("oslo.messaging", func(t *testing.T) { testConsumers(t, r) })
	t.Run("ceilometer", func(t *testing.T) { testCeilometer(t, r) })
}

// oslo.messaging consumes with the options with which apus has published. It would refuse an
// exchange or a queue with other properties than its own.
func testConsumers(t *testing.T, r *rabbit) {
	for name, url := range map[string]string{
		"mirrored": r.url("rabbit_ha_queues=true&amqp_durable_queues=true", "127.0.0.1:"+freePort(t), r.Broker.Addr),
		"quorum-tls": r.url(fmt.Sprintf("rabbit_quorum_queue=true&rabbit_quorum_delivery_limit=3&ssl=1&ssl_version=TLSv1_2&"+
			"ssl_ca_file=%[1]s/ca.crt&ssl_cert_file=%[1]s/client.crt&ssl_key_file=%[1]s/client.key", r.dir), r.tlsAddr),
	} {
		file, err := config.Parse(fmt.Sprintf("[test]\nswift_dir = %s\nurl = %s\ncontrol_exchange = %s\ntopic = %[3]s", r.dir, url, name), "test.conf")
		require.NoError(t, err)
		cfg, err := oslomessaging.ReadConfig(r.Host.FS, file.Section("test"))
		require.NoError(t, file.Join(err))
		cfg.QueueSize = 1
		sender := rabbitmqtest.Start(t, r.Host, cfg)
		sender.Send("payload")
		sender.Await(t, "sent", 1)
		require.Equal(t, "payload", consume(t, url, name, name, 1)[0]["payload"])
	}
}
