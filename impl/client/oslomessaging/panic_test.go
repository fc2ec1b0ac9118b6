package oslomessaging

import (
	"bytes"
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/middleware/filtertest"
)

// panickingOutput panics in its first send.
type panickingOutput struct{ sends, sent, closes int }

func (o *panickingOutput) send(_ context.Context, messages [][]byte) ([][]byte, error) {
	if o.sends++; o.sends == 1 {
		panic(panics.Injected)
	}
	o.sent += len(messages)
	return nil, nil
}

func (o *panickingOutput) close() { o.closes++ }

func TestPanicsDoNotEndTheNotifier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		h := &host.Host{Clock: filtertest.NewClock(1_800_000_000), Log: slog.New(slog.NewTextHandler(&log, nil))}
		n, err := New(h, nil, Config{Driver: DriverLog, QueueSize: 10})
		require.NoError(t, err)
		out := &panickingOutput{}
		n.out = out
		require.NoError(t, n.Start(t.Context()))
		for _, payload := range []func() any{func() any { panic(panics.Injected) }, func() any { return 1 }} {
			n.Notify("test", payload)
			time.Sleep(time.Second)
		}
		n.Stop(t.Context())
		require.Equal(t, panickingOutput{sends: 2, sent: 1, closes: 2}, *out)
		require.Contains(t, log.String(), "panic in encoding a notification")
		require.Contains(t, log.String(), "panic in sending notifications")
	})
}
