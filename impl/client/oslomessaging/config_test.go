package oslomessaging

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/client/tlsconfig"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/host/memory"
	"apus/impl/middleware/filtertest"
)

// read reads a filter's section. files are name, content pairs.
func read(t *testing.T, options string, files ...string) (Config, error) {
	fs := memory.New(1<<20, filtertest.NewClock(0))
	require.NoError(t, fs.MkdirAll("/etc/swift/conf.d", 0o755))
	for i := 0; i < len(files); i += 2 {
		require.NoError(t, host.ReplaceFile(fs, files[i], []byte(files[i+1])))
	}
	file, err := config.Parse("[filter:ceilometer]\n"+options, "proxy-server.conf")
	require.NoError(t, err)
	cfg, err := ReadConfig(fs, file.Section("filter:ceilometer"))
	return cfg, file.Join(err)
}

func TestURL(t *testing.T) {
	for _, c := range []struct {
		url, vhost string
		brokers    []Broker
	}{
		{"", "/", []Broker{{"localhost:5672", "guest", "guest"}}},
		{"rabbit://u:p@h:5671/", "/", []Broker{{"h:5671", "u", "p"}}},
		{"kombu://u:p@h//swift?ssl=0", "/swift", []Broker{{"h:5672", "u", "p"}}},
		{"rabbit://u%40x:a%2Fb%2c%3F+:@c@h:/%2Fv", "/v", []Broker{{"h:5672", "u@x", "a/b,?+:@c"}}},
		{"rabbit://u:p@[::1]:1,v:q@[::2],h,/swift", "swift", []Broker{{"[::1]:1", "u", "p"}, {"[::2]:5672", "v", "q"}, {"h:5672", "v", "q"}}},
	} {
		cfg, err := read(t, "url = "+c.url)
		require.NoError(t, err, c.url)
		require.Equal(t, Config{Driver: "messagingv2", Exchange: "swift", Topic: "notifications", VirtualHost: c.vhost, Brokers: c.brokers}, cfg, c.url)
	}
}

func TestInvalidOptions(t *testing.T) {
	for _, c := range [][2]string{
		{"url = kafka://u:hunter2@h/", "must begin with rabbit://"},
		{"url = u:hunter2@h", "must begin with rabbit://"},
		{"url = rabbit://u:hunter2", "percent-encoded"},
		{"url = rabbit://u:hunter2@h:65536/", "percent-encoded"},
		{"url = rabbit://u:12/hunter2@h/", "percent-encoded"},
		{"url = rabbit://u:12,x:hunter2@h/", "percent-encoded"},
		{"url = rabbit://u:hunter2@h/?%zz", "percent-encoded"},
		{"url = rabbit://u:hunter2@h/?ssl=maybe", `ssl = "maybe" must be true or false`},
		{"url = rabbit://u:hunter2@h/?rabbit_quorum_queue=1&rabbit_ha_queues=1", "choose one"},
		{"url = rabbit://u:hunter2@h/?rabbit_quorum_queue=1&rabbit_quorum_delivery_limit=-1", "must be an integer"},
		{"driver = routing", "must be messagingv2, messaging, log or noop"},
		{"topic =", "must be a name"},
		{"control_exchange = " + strings.Repeat("x", 251), "must be a name"},
		{"extra_config_files = /missing.conf", "/missing.conf"},
		{"extra_config_files = /bad.conf", "transport_url must have the form"},
	} {
		_, err := read(t, c[0], "/bad.conf", "[oslo_messaging_notifications]\ntransport_url = rabbit://u:hunter2")
		require.ErrorContains(t, err, c[1], c[0])
		require.NotContains(t, err.Error(), "hunter2")
	}
	_, err := read(t, "driver = log\nurl = kafka://h/")
	require.NoError(t, err, "the driver log needs no transport")
}

func TestRabbitOptions(t *testing.T) {
	const group = "[oslo_messaging_rabbit]\n"
	cfg, err := read(t, "url = rabbit://h/?ssl=1&ssl_version=TLSv1_2&ssl_ca_file=&ssl_cert_file=/url.crt\n"+
		"extra_config_files = /a.conf, /b.conf\nextra_config_dirs = /etc/swift/conf.d\n"+group+"ssl_ca_file = /own.crt\nssl_key_file = /own.key",
		"/a.conf", group+"ssl_cert_file = /a.crt\nssl_key_file = /a.key\nrabbit_quorum_queue = False\nrabbit_quorum_delivery_limit = 1",
		"/b.conf", group+`kombu_ssl_keyfile = "/b.key"`+"\nrabbit_quorum_queue = True\nssl_enforce_hostname_verification = false",
		"/etc/swift/conf.d/c.conf", group+"rabbit_quorum_delivery_limit = 3\nrabbit_login_method = EXTERNAL")
	require.NoError(t, err)
	require.Equal(t, tlsconfig.Files{CA: "/own.crt", Cert: "/url.crt", Key: "/b.key"}, cfg.TLSFiles)
	require.True(t, cfg.TLS && cfg.IgnoreHostName && cfg.CertificateLogin && cfg.Durable)
	require.Equal(t, map[string]any{"x-queue-type": "quorum", "x-delivery-limit": int64(3)}, cfg.QueueArguments)

	cfg, err = read(t, "", "/etc/swift/swift.conf",
		group+"rabbit_ha_queues = yes\namqp_auto_delete = on\n[oslo_messaging_notifications]\ntransport_url = rabbit://u:p@h/v")
	require.NoError(t, err)
	require.Equal(t, []any{"v", false, true, map[string]any{"x-ha-policy": "all"}}, []any{cfg.VirtualHost, cfg.Durable, cfg.AutoDelete, cfg.QueueArguments})
}

// Whatever a password contains, no part of it ends up in a field that is logged. The exception
// is a comma after an at sign, which is the syntax for several hosts.
func FuzzPassword(f *testing.F) {
	for _, password := range []string{"plain", "1/x", "1?x", "1#x", "1,x:y", "a@b/c", "a@b", "%", "[1]"} {
		f.Add(password)
	}
	f.Fuzz(func(t *testing.T, password string) {
		u, err := parseURL("rabbit://user:" + password + "@host:1/vhost")
		if _, afterAt, _ := strings.Cut(password, "@"); err != nil || strings.Contains(afterAt, ",") {
			return
		}
		require.Len(t, u.brokers, 1)
		require.Equal(t, []string{"user", "host:1", "vhost"}, []string{u.brokers[0].Username, u.brokers[0].Addr, u.virtualHost})
	})
}
