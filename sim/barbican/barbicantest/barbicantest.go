// Package barbicantest is the contract suite that real and simulated Barbican servers must pass.
package barbicantest

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/client/barbican"
	"apus/impl/host"
	"apus/sim/keystone"
	"apus/sim/keystone/keystonetest"
)

// Store stores a secret, whose payload may be nil, in its owner's project and returns its ID.
type Store func(owner keystone.User, secret barbican.Secret, contentType string) string

// Run checks the Barbican that the catalog of identity lists for a region. It has no subtests, so
// that it can run in a synctest bubble.
func Run(t *testing.T, h *host.Host, identity keystonetest.Service, region string, store Store) {
	const binary = "application/octet-stream"
	ctx := t.Context()
	owner := identity.AddUser(keystone.User{Name: "barbican-owner", Roles: []string{"creator"}})
	session := keystonetest.Client(t, h, owner.Options(identity.URL()))
	endpoint, err := session.Endpoint(ctx, barbican.ServiceType, region, "public")
	require.NoError(t, err)

	key := barbican.Secret{Type: "symmetric", Algorithm: "aes", Bits: 256, Payload: bytes.Repeat([]byte{0, 0xff, '\n', 0x80}, 8)}
	for _, c := range []struct {
		secret      barbican.Secret
		contentType string
	}{
		{key, binary},
		{barbican.Secret{Type: "symmetric", Algorithm: "AES", Bits: 512, Payload: []byte("shorter than declared")}, binary},
		{barbican.Secret{Type: "symmetric", Algorithm: "aes", Bits: 256, Payload: []byte("YmFzZTY0IHN0YXlzIGVuY29kZWQ= é")}, "text/plain"},
		{barbican.Secret{Type: "opaque", Payload: []byte("no algorithm")}, binary},
	} {
		got, err := barbican.Get(ctx, session, endpoint, store(owner, c.secret, c.contentType))
		require.NoError(t, err)
		require.Equal(t, c.secret, got)
	}

	id := store(owner, key, binary)
	for _, suffix := range []string{"/", "/v1", "/v1/"} {
		got, err := barbican.Get(ctx, session, endpoint+suffix, id)
		require.NoError(t, err)
		require.Equal(t, key, got)
	}
	for _, user := range []keystone.User{
		{Name: "barbican-unprivileged", Project: owner.Project, Roles: []string{"service"}},
		{Name: "barbican-stranger", Roles: []string{"creator"}},
	} {
		_, err = barbican.Get(ctx, keystonetest.Client(t, h, identity.AddUser(user).Options(identity.URL())), endpoint, id)
		require.ErrorIs(t, err, barbican.ErrDenied, user.Name)
	}
	key.Payload = nil
	for _, missing := range []string{"00000000-0000-4000-8000-ffffffffffff", store(owner, key, binary)} {
		_, err = barbican.Get(ctx, session, endpoint, missing)
		require.ErrorIs(t, err, barbican.ErrNotFound)
	}
}
