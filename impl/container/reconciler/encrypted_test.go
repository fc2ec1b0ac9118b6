package reconciler_test

import (
	"strings"
	"testing"
	"time"

	"apus/impl/daemon"
)

// Encrypted objects move as they are stored, whether or not the reconciler has the filters. Its
// root secret is not even the proxy's.
func TestEncryptedObjects(t *testing.T) {
	encrypting := func(conf, letter string) string {
		return strings.Replace(conf, " proxy-server\n", " keymaster encryption proxy-server\n", 1) + "[filter:encryption]\nuse = egg:swift#encryption\n" +
			"[filter:keymaster]\nuse = egg:swift#keymaster\nencryption_root_secret = " + strings.Repeat(letter, 44) + "\n"
	}
	for _, reconcilerConf := range []string{conf, encrypting(conf, "b")} {
		withCluster(t, func(r *fixture) {
			const name = "/etc/swift/proxy-server.conf"
			r.Proxy.Stop(daemon.ProxyServer)
			r.Proxy.Write(name, encrypting(r.Proxy.Read(name), "a"))
			r.Proxy.Start(daemon.ProxyServer)
			var etag string
			r.split(func() {}, func() {
				etag = r.Must("PUT", container+"/o", "plaintext").Header.Get("Etag")
				time.Sleep(time.Second)
				r.Must("POST", container+"/o", "", "X-Object-Meta-Color", "bright")
			})
			r.replicate()
			ciphertext := r.copies("o", 1)
			r.Proxy.Once(r.t.Context(), daemon.ContainerReconciler, reconcilerConf, nil)
			r.replicate()
			r.expect("moved copies", r.copies("o", 0), ciphertext)
			r.expect("copies left", len(r.copies("o", 1)), 0)
			got := r.Must("GET", container+"/o", "", "If-Match", etag)
			r.expect("object", got.Body+" "+got.Header.Get("X-Object-Meta-Color"), "plaintext bright")
			r.expect("listed ETag", strings.Contains(r.Must("GET", container+"?format=json", "").Body, etag), true)
		})
	}
}
