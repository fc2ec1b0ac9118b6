package daemon_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/client/nodetls/nodetlstest"
	"apus/impl/daemon"
	"apus/impl/host"
)

func TestRsyncIsRefusedIfTLSIsRequired(t *testing.T) {
	const conf = "/etc/swift/object-server.conf"
	ca := nodetlstest.NewCA()
	for _, c := range []struct {
		mode, method string
		refused      bool
	}{{"require", "rsync", true}, {"require", "ssync", false}, {"connect", "rsync", false}} {
		h, _ := machine(t, map[string]string{
			conf: "[object-replicator]\nsync_method = " + c.method, "/etc/swift/tls/ca.pem": ca.CertPEM, "/etc/swift/tls/node.pem": ca.PEM(),
		})
		common := "[swift-hash]\nswift_hash_path_suffix = x\n[node-tls]\nmode = " + c.mode
		require.NoError(t, host.ReplaceFile(h.FS, "/etc/swift/swift.conf", []byte(common)))
		if _, err := daemon.New(h, daemon.ObjectReplicator, conf, nil); c.refused {
			require.ErrorContains(t, err, "rsync bypasses TLS")
		} else {
			require.NoError(t, err, c)
		}
	}
}
