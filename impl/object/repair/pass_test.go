package repair

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/object/ssync"
	"apus/impl/ring"
)

func TestDeferredJobsSendToEachDeviceInTurn(t *testing.T) {
	device := func(name string) *ring.Device { return &ring.Device{ReplicationIP: "10.0.0.1", Device: name} }
	p := &Pass{}
	done, err := p.awaitTurn(t.Context(), device("d1"))
	require.NoError(t, err)
	_, err = p.awaitTurn(t.Context(), device("d2"))
	require.NoError(t, err, "another device")

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = p.Send(ended, &Job{Deferred: true}, device("d1"), ssync.Job{})
	require.ErrorIs(t, err, context.Canceled)

	done()
	_, err = p.awaitTurn(t.Context(), device("d1"))
	require.NoError(t, err)
}
