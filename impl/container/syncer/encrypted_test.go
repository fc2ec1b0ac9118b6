package syncer_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/daemon"
)

// Encrypted objects wait until the daemon's pipeline can decrypt them.
func TestEncryptedObjects(t *testing.T) {
	encrypting := func(conf string) string {
		return strings.Replace(conf, " proxy-server\n", " keymaster encryption proxy-server\n", 1) + "[filter:encryption]\nuse = egg:swift#encryption\n" +
			"[filter:keymaster]\nuse = egg:swift#keymaster\nencryption_root_secret = " + strings.Repeat("a", 44) + "\n"
	}
	withCluster(t, "//us/here/AUTH_test/to%20%C3%A9", func(r *fixture) {
		r.Must("PUT", from+"/posted", "not encrypted")
		r.Proxy.Stop(daemon.ProxyServer)
		time.Sleep(time.Minute) // the client drops its idle connections
		r.Proxy.Write("/etc/swift/proxy-server.conf", encrypting(proxyConf))
		r.Proxy.Start(daemon.ProxyServer)
		r.Must("POST", from+"/posted", "", "X-Object-Meta-Color", "blue")
		r.Must("PUT", from+"/o", "plaintext", "X-Object-Meta-Color", "blue")
		r.pass(nil)
		r.pass(nil)
		require.Empty(r.t, r.list(to))

		for _, m := range r.Nodes {
			m.Once(r.t.Context(), daemon.ContainerSync, "[container-sync]\nbind_ip = "+m.IP+"\n"+encrypting(internalConf), nil)
		}
		r.checkSynced(2)
		for name, body := range map[string]string{"/o": "plaintext", "/posted": "not encrypted"} {
			got := r.Must("GET", to+name, "")
			require.Equal(r.t, []string{body, "blue"}, []string{got.Body, got.Header.Get("X-Object-Meta-Color")})
		}
	})
}
