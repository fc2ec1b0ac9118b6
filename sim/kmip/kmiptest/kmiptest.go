// Package kmiptest is the contract suite that real and simulated KMIP servers must pass.
package kmiptest

import (
	"bytes"
	"crypto/tls"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/client/kmip"
	"apus/impl/host"
)

// Service is a running server.
type Service struct {
	Net  host.Net
	Addr string
	// Owner has the certificate of the client that owns the objects. Other has that of another
	// client, and Foreign one from a CA that the server does not trust. All trust the server.
	Owner, Other, Foreign *tls.Config
	// AddKey and AddSecretData store an object and return its unique identifier.
	AddKey        func(kmip.Key) string
	AddSecretData func() string
}

// Run checks the server. It has no subtests, so that it can run in a synctest bubble.
func Run(t *testing.T, s Service) {
	dial := func(settings *tls.Config, username string) (*kmip.Conn, error) {
		return kmip.Dial(t.Context(), s.Net, kmip.Config{
			Addrs: []string{s.Addr}, TLS: settings, Username: username, Password: "password", Timeout: 30 * time.Second,
		})
	}
	keys := []kmip.Key{
		{Algorithm: kmip.AES, Bits: 256, Material: bytes.Repeat([]byte{0, 0xff, 7, 0x80}, 8)},
		{Algorithm: kmip.AES, Bits: 128, Material: []byte("0123456789abcdef")},
		{Algorithm: kmip.HMACSHA256, Bits: 160, Material: []byte("needs padding to 24.")},
	}
	var ids []string
	for _, key := range keys {
		ids = append(ids, s.AddKey(key))
	}
	notKey := s.AddSecretData()

	for _, username := range []string{"", "swift"} {
		c, err := dial(s.Owner, username)
		require.NoError(t, err)
		defer c.Close()
		_, err = c.Get(t.Context(), "999999")
		require.ErrorIs(t, err, kmip.ErrNotFound)
		_, err = c.Get(t.Context(), notKey)
		require.ErrorIs(t, err, kmip.ErrNotSymmetric)
		for i, id := range ids {
			got, err := c.Get(t.Context(), id)
			require.NoError(t, err, "a connection survives failed operations")
			require.Equal(t, keys[i], got)
		}
	}

	c, err := dial(s.Other, "")
	require.NoError(t, err)
	defer c.Close()
	_, err = c.Get(t.Context(), ids[0])
	require.ErrorIs(t, err, kmip.ErrDenied)

	anonymous := s.Owner.Clone()
	anonymous.Certificates = nil
	for _, settings := range []*tls.Config{s.Foreign, anonymous} {
		_, err = dial(settings, "")
		require.ErrorContains(t, err, "TLS handshake")
	}
}
