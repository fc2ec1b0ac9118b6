// Package keystonetest has the contract suite that both the simulated and the real Keystone must
// pass, and starts the simulated one for unit tests.
package keystonetest

import (
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	api "apus/impl/client/keystone"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/host/memory"
	"apus/sim/keystone"
	simnet "apus/sim/net"
)

// Service is a running Keystone and its administrator. See [keystone.Server] for the methods.
type Service interface {
	URL() string
	AddUser(keystone.User) keystone.User
	IssueToken(u keystone.User, lifetime time.Duration) string
	Revoke(token string)
	AddEC2Credential(keystone.User) (accessKey, secret string)
	DeleteEC2Credential(u keystone.User, accessKey string)
	AddApplicationCredential(u keystone.User, name string, rules ...api.AccessRule) (id, secret string)
	AddEndpoint(serviceType, region, url string)
}

// World is a simulated network with a running Keystone.
type World struct {
	*keystone.Server
	Network *simnet.Network
	// Host is another machine on the network, with an empty file system.
	Host *host.Host
}

type clock struct{}

func (clock) Now() time.Time { return time.Now() }

// Start creates a World, usually in a synctest bubble. Keystone stops when the test ends.
func Start(t testing.TB) *World {
	t.Helper()
	network := simnet.New(rand.New(rand.NewPCG(1, 2)), simnet.Config{})
	server := keystone.New(network.Process("keystone", "10.0.0.5"), clock{}, "10.0.0.5:5000")
	require.NoError(t, server.Start())
	t.Cleanup(server.Stop)
	return &World{server, network, &host.Host{
		Name: "proxy", Net: network.Process("proxy", "10.0.0.1"), Clock: clock{},
		FS: memory.New(1<<20, clock{}), Log: slog.New(slog.DiscardHandler),
	}}
}

// Client returns a client with the options of a configuration section. It is closed when the test
// ends.
func Client(t testing.TB, h *host.Host, options string) *api.Client {
	t.Helper()
	file, err := config.Parse("[keystone]\n"+options, "test.conf")
	require.NoError(t, err)
	cfg := api.ReadConfig(file.Section("keystone"), "internal")
	require.NoError(t, file.Err())
	client, err := api.New(h, cfg)
	require.NoError(t, err)
	t.Cleanup(func() { client.Close(t.Context()) })
	return client
}

// ApplicationOptions returns the lines of a configuration section that log in with an application
// credential.
func ApplicationOptions(authURL, id, secret string) string {
	return "auth_type = v3applicationcredential\nauth_url = " + authURL +
		"\napplication_credential_id = " + id + "\napplication_credential_secret = " + secret + "\n"
}

// LogIn returns a token for the options of a configuration section.
func LogIn(t testing.TB, h *host.Host, options string) string {
	t.Helper()
	session, err := Client(t, h, options).Session(t.Context())
	require.NoError(t, err)
	return session.ID
}
