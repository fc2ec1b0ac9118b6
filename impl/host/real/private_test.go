package real_test

import (
	"errors"
	"net"
	"net/netip"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/host/real"
)

// Each Machine has its own ports on the private address.
func TestPrivateAddress(t *testing.T) {
	const addr = "127.0.0.9:6200"
	newNet := func() host.Net {
		return (&real.Machine{Private: netip.MustParseAddrPort(addr).Addr()}).Host("h", nil).Net
	}
	one, other := newNet(), newNet()
	l, err := one.Listen(addr)
	require.NoError(t, err)
	defer l.Close()
	require.Equal(t, addr, l.Addr().String())
	_, err = one.Listen(addr)
	require.ErrorIs(t, err, host.ErrAddrInUse)

	closed, err := other.Listen(addr)
	require.NoError(t, err)
	require.NoError(t, closed.Close())
	_, err = closed.Accept()
	require.ErrorIs(t, err, net.ErrClosed)
	_, err = other.Dial(t.Context(), addr)
	require.ErrorIs(t, err, syscall.ECONNREFUSED)

	client, err := one.Dial(t.Context(), addr)
	require.NoError(t, err)
	server, err := l.Accept()
	require.NoError(t, err)
	require.Equal(t, client.LocalAddr(), server.RemoteAddr())
	require.NoError(t, errors.Join(client.Close(), server.Close()))
}
