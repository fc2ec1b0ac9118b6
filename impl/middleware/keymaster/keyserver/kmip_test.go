package keyserver_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	client "apus/impl/client/kmip"
	"apus/impl/host"
	"apus/impl/lib/atrest"
	"apus/impl/middleware/filtertest"
	"apus/impl/middleware/keymaster/keyserver"
	"apus/impl/web"
	"apus/sim/keystone/keystonetest"
	"apus/sim/kmip"
	"apus/sim/pki"
)

const kmipOptions = `key_id = 1
host = 10.0.9.1
certfile = /client.crt
keyfile = /client.key
ca_certs = /ca.crt
username = swift
password = hunter2%%

`

// withKMIP runs a test with a server whose certificate names another host. Its objects are, from
// 1: two usable keys, a short key, another algorithm, a key that is shorter than declared, and
// secret data.
func withKMIP(t *testing.T, test func(*testing.T, *host.Host, *kmip.Server)) {
	synctest.Test(t, func(t *testing.T) {
		w, ca := keystonetest.Start(t), pki.NewCA("ca")
		s := kmip.New(w.Network.Process("kmip", "10.0.9.1"), "10.0.9.1:5696", ca.Server("appliance").TLS(ca))
		s.RequirePassword("swift", password+"%")
		s.AddKey("swift", client.Key{Algorithm: client.AES, Bits: 256, Material: []byte(first)})
		s.AddKey("swift", client.Key{Algorithm: client.AES, Bits: 256, Material: []byte(second)})
		s.AddKey("swift", client.Key{Algorithm: client.AES, Bits: 192, Material: []byte(first[:24])})
		s.AddKey("swift", client.Key{Algorithm: client.HMACSHA256, Bits: 256, Material: []byte(first)})
		s.AddKey("swift", client.Key{Algorithm: client.AES, Bits: 256, Material: []byte(first[:24])})
		s.AddSecretData("swift")
		own := ca.Client("swift")
		for name, content := range map[string][]byte{
			"/ca.crt": ca.CertPEM(), "/other.crt": pki.NewCA("other").CertPEM(), "/client.crt": own.CertPEM(), "/client.key": own.KeyPEM(),
			"/client.pem": append(own.KeyPEM(), own.CertPEM()...),
		} {
			require.NoError(t, host.ReplaceFile(w.Host.FS, name, content))
		}
		stop, err := s.Start()
		require.NoError(t, err)
		defer stop()
		test(t, w.Host, s)
		time.Sleep(time.Hour)
		require.Zero(t, s.Connections())
	})
}

func TestKMIPOptions(t *testing.T) {
	withKMIP(t, func(t *testing.T, h *host.Host, _ *kmip.Server) {
		for _, options := range []string{
			"", "host = 10.0.9.9, 10.0.9.1", "certfile = /client.pem\nkeyfile = None", "ca_certs = /other.crt\ncert_reqs = CERT_NONE",
		} {
			secrets, err := load(t, h, "kmip_keymaster", kmipOptions+options)
			require.NoError(t, err, options)
			requireSecrets(t, secrets, map[string]string{"": first})
		}
		secrets, err := load(t, h, "kmip_keymaster", kmipOptions+"key_id_New = 2\nkey_id_alias = 1\nactive_root_secret_id = New")
		require.NoError(t, err)
		require.Equal(t, "New", secrets.Active())
		requireSecrets(t, secrets, map[string]string{"": first, "New": second, "alias": first})
	})
}

func TestKMIPErrors(t *testing.T) {
	withKMIP(t, func(t *testing.T, h *host.Host, _ *kmip.Server) {
		for _, c := range [][2]string{
			{"key_id_old = 3", `key_id_old: key "3" is a 192-bit AES key; a root secret must be a 256-bit AES key`},
			{"key_id = 4", "256-bit HMAC-SHA256 key"},
			{"key_id = 5", "at least 32 bytes, not 24"},
			{"key_id = 6", "not a symmetric key"},
			{"key_id = 7", `cannot get key "7" from the KMIP server 10.0.9.1:5696: the key does not exist`},
			{"key_id =", "must be the identifier of a key"},
			{"active_root_secret_id = new", "must be the ID of a configured root secret"},
			{"password = hunter2-wrong", "access is denied"},
			{"username =", "and password must both be set"},
			{"ca_certs = /other.crt", "unknown authority"},
			{"ca_certs = /missing.crt", "/missing.crt"},
			{"certfile =", "TLS handshake"},
			{"cert_reqs = yes", "must be CERT_REQUIRED"},
			{"host =", "must list the KMIP servers"},
			{"port = 5697", "10.0.9.1:5697"},
			{"timeout = 0", "must be an integer from 1 to 3600"},
		} {
			_, err := load(t, h, "kmip_keymaster", kmipOptions+c[0])
			require.ErrorContains(t, err, c[1], c[0])
		}
	})
}

func TestKMIPOutage(t *testing.T) {
	withKMIP(t, func(t *testing.T, h *host.Host, s *kmip.Server) {
		filter, _ := filtertest.Filter(t, keyserver.KMIP().New, h, kmipOptions, nil)

		s.SetFailing(true)
		_, err := load(t, h, "kmip_keymaster", kmipOptions)
		require.ErrorContains(t, err, "internal error")
		s.SetDelay(time.Minute)
		watch := host.StartStopwatch()
		_, err = load(t, h, "kmip_keymaster", kmipOptions+"timeout = 2")
		require.ErrorContains(t, err, "no response within 2s")
		require.Less(t, watch.Elapsed(), 3*time.Second)
		s.SetDown(true)
		_, err = load(t, h, "kmip_keymaster", kmipOptions)
		require.ErrorContains(t, err, "cannot connect to a KMIP server")

		got := filtertest.Do(filter(web.HandlerFunc(func(ctx filtertest.Context, _ *web.Request) *web.Response {
			requireSecrets(t, atrest.SecretsFrom(ctx), map[string]string{"": first})
			return web.Empty(204)
		})), filtertest.Request("GET", "/v1/a/c/o"))
		require.Equal(t, 204, got.Status, "a filter that has started needs no server")
	})
}
