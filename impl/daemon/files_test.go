package daemon_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/config"
	"apus/impl/daemon"
)

func TestFiles(t *testing.T) {
	for name, tt := range map[string]struct{ existing, want []string }{
		"one":       {[]string{"object-server.conf", "object-server.conf.orig", "object.ring.gz"}, []string{"object-server.conf"}},
		"none":      {[]string{"swift.conf", "object-expirer.conf"}, nil},
		"saio":      {[]string{"object-server/2.conf", "object-server/1.conf", "object-server/notes"}, []string{"object-server/1.conf", "object-server/2.conf"}},
		"both":      {[]string{"object-server.conf", "object-server/1.conf"}, []string{"object-server.conf", "object-server/1.conf"}},
		"directory": {[]string{"object-server.conf.d/1.conf", "object-server.conf.d/2.conf"}, []string{"object-server.conf.d"}},
		"directories": {
			[]string{"object-server/1.conf.d/a.conf", "object-server/2.conf.d/a.conf", "object-server/x/3.conf", "object-server/4.conf"},
			[]string{"object-server/1.conf.d", "object-server/2.conf.d", "object-server/4.conf"},
		},
		"deep":    {[]string{"object-server/x/y/1.conf"}, []string{"object-server/x/y/1.conf"}},
		"another": {[]string{"object-server-fast.conf"}, []string{"object-server-fast.conf"}},
	} {
		t.Run(name, func(t *testing.T) {
			files, want := map[string]string{}, []string(nil)
			for _, f := range tt.existing {
				files["/etc/swift/"+f] = ""
			}
			for _, f := range tt.want {
				want = append(want, "/etc/swift/"+f)
			}
			h, _ := machine(t, files)
			got, err := daemon.Files(h.FS, "/etc/swift", daemon.ObjectServer)
			require.NoError(t, err)
			require.Equal(t, want, got)
		})
	}
	h, _ := machine(t, map[string]string{})
	_, err := daemon.Files(h.FS, "/etc/absent", daemon.ObjectServer)
	require.ErrorContains(t, err, "/etc/absent")
}

// Files of other programs in a server's directory are not taken for servers.
func TestGuests(t *testing.T) {
	const client = "[pipeline:main]\npipeline = egg:acme#theirs proxy-server\n[app:proxy-server]\nuse = egg:swift#proxy\n"
	files := map[string]string{
		"/etc/swift/container-server.conf":                      client, // a mistake, which the server reports
		"/etc/swift/container-server/1.conf":                    "[pipeline:main]\npipeline = egg:swift#container\n[container-reconciler]\n",
		"/etc/swift/container-server/damaged.conf":              "no section",
		"/etc/swift/container-server/no-pipeline.conf":          "[container-updater]\n",
		"/etc/swift/container-server/container-reconciler.conf": client + "[container-reconciler]\n",
		"/etc/swift/container-server/internal-client.conf":      client,
		"/etc/swift/object-server/object-expirer.conf":          "[object-expirer]\n",
		"/etc/swift/object-expirer.conf":                        "[object-expirer]\n",
		"/etc/swift/proxy-server/proxy-server.conf":             client,
		"/etc/swift/proxy-server/internal-client.conf":          client,
		"/etc/swift/proxy-server/keymaster.conf":                "[kms_keymaster]\n",
	}
	h, _ := machine(t, files)
	for kind, want := range map[daemon.Kind]string{
		daemon.ContainerServer:     "container-server.conf container-server/1.conf container-server/damaged.conf container-server/no-pipeline.conf",
		daemon.ContainerReconciler: "container-server/container-reconciler.conf",
		daemon.ObjectServer:        "",
		daemon.ObjectExpirer:       "object-server/object-expirer.conf",
		daemon.ProxyServer:         "proxy-server/proxy-server.conf",
	} {
		got, err := daemon.Files(h.FS, "/etc/swift", kind)
		require.NoError(t, err)
		require.Equal(t, want, strings.ReplaceAll(strings.Join(got, " "), "/etc/swift/", ""), kind)
	}
}

func TestThirdPartyDaemons(t *testing.T) {
	f, err := config.Parse("[app:object-server]\n[object-server]\n[object-updater]\n[object-relinker]\n[container-sharder]\n[object-indexer]\n[filter:a-b]\n[other-thing]\n", "x.conf")
	require.NoError(t, err)
	require.Equal(t, []string{"object-indexer"}, daemon.ThirdParty(f))
}
