package keyserver_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	client "apus/impl/client/barbican"
	"apus/impl/host"
	"apus/sim/barbican"
	"apus/sim/keystone"
	"apus/sim/keystone/keystonetest"
)

// cloud has a Barbican in RegionTwo, and in RegionOne an endpoint at which nothing listens.
type cloud struct {
	*keystonetest.World
	barbican *barbican.Server
	user     keystone.User
	options  string // as swift-operator writes them
}

func (c cloud) store(kind, algorithm string, bits int, payload string) string {
	return c.barbican.Store(c.user.ProjectID, client.Secret{Type: kind, Algorithm: algorithm, Bits: bits, Payload: []byte(payload)}, "text/plain")
}

func withBarbican(t *testing.T, test func(*testing.T, cloud)) {
	synctest.Test(t, func(t *testing.T) {
		c := cloud{World: keystonetest.Start(t)}
		c.barbican = barbican.New(c.Network.Process("barbican", "10.0.9.1"), "10.0.9.1:9311", c)
		stop, err := c.barbican.Start()
		require.NoError(t, err)
		defer stop()
		c.AddEndpoint(client.ServiceType, "RegionOne", "http://10.0.9.1:1")
		c.AddEndpoint(client.ServiceType, "RegionTwo", c.barbican.URL())
		c.user = c.AddUser(keystone.User{Name: "swift", Password: password, Project: "service", Roles: []string{"creator"}})
		c.options = "key_id = https://elsewhere.invalid/v1/secrets/" + c.store("symmetric", "aes", 256, first) +
			"\nusername = swift\npassword = " + password + "\nproject_name = service\nauth_endpoint = " + strings.TrimSuffix(c.URL(), "/v3") +
			"\nproject_domain_name = Default\nuser_domain_name = Default\nbarbican_region_name = RegionTwo\n\n"
		test(t, c)
		time.Sleep(2 * time.Second)
		require.Zero(t, c.barbican.Connections())
	})
}

func TestKMSOptions(t *testing.T) {
	withBarbican(t, func(t *testing.T, c cloud) {
		id, secret := c.AddApplicationCredential(c.user, "swift")
		for _, options := range []string{
			"",
			"api_class = barbican\nproject_domain_id = default\nuser_domain_id = default\nproject_id = " + c.user.ProjectID,
			"api_class = castellan.key_manager.barbican_key_manager.BarbicanKeyManager\nreauthenticate = true\nusername =\nuser_id = " + c.user.ID,
			"barbican_region_name = RegionOne\nbarbican_endpoint = " + c.barbican.URL() + "/",
			"password =\napplication_credential_id = " + id + "\napplication_credential_secret = " + secret,
		} {
			secrets, err := load(t, c.Host, "kms_keymaster", c.options+options)
			require.NoError(t, err, options)
			requireSecrets(t, secrets, map[string]string{"": first})
		}
		secrets, err := load(t, c.Host, "kms_keymaster", c.options+"key_id_long = "+c.store("symmetric", "AES", 512, first+second))
		require.NoError(t, err)
		requireSecrets(t, secrets, map[string]string{"": first, "long": first + second})
	})
}

func TestKMSErrors(t *testing.T) {
	withBarbican(t, func(t *testing.T, c cloud) {
		c.AddUser(keystone.User{Name: "nova", Password: password, Project: "service", Roles: []string{"service"}})
		for _, test := range [][2]string{
			{"key_id = " + c.store("opaque", "aes", 256, first), `has type "opaque"`},
			{"key_id = " + c.store("symmetric", "des", 256, first), `algorithm "des"`},
			{"key_id = " + c.store("symmetric", "aes", 255, first), "255 bits; a root secret must be a symmetric AES key of at least 256 bits"},
			{"key_id = " + c.store("symmetric", "aes", 256, first[:31]), "at least 32 bytes, not 31"},
			{"key_id_old = 00000000-0000-4000-8000-ffffffffffff", "key_id_old: cannot get secret"},
			{"key_id = changeme", "must be the UUID or the URL of a Barbican secret"},
			{"username = nova", "access is denied"},
			{"password = hunter2-wrong", "logging in to Keystone as user swift"},
			{"password =", "must be set to log in"},
			{"auth_endpoint =", `auth_endpoint = "": must be Keystone's URL`},
			{"api_class = vault", "must be barbican"},
			{"barbican_endpoint = barbican:9311", "must be Barbican's URL"},
			{"barbican_region_name = RegionThree", "no key-manager endpoint"},
			{"barbican_region_name = RegionOne", "10.0.9.1:1"},
		} {
			_, err := load(t, c.Host, "kms_keymaster", c.options+test[0])
			require.ErrorContains(t, err, test[1], test[0])
		}
	})
}

func TestKMSOutage(t *testing.T) {
	withBarbican(t, func(t *testing.T, c cloud) {
		for _, test := range []struct {
			fault func()
			want  string
		}{
			{func() { c.barbican.SetFailing(true) }, "500 Internal Server Error"},
			{func() { c.barbican.SetDelay(4 * time.Second) }, "deadline exceeded"},
			{func() { c.barbican.SetDown(true) }, "from Barbican"},
			{c.Stop, "logging in to Keystone"},
		} {
			test.fault()
			watch := host.StartStopwatch()
			_, err := load(t, c.Host, "kms_keymaster", c.options+"timeout = 2")
			require.ErrorContains(t, err, test.want)
			require.Less(t, watch.Elapsed(), 3*time.Second)
		}
	})
}
