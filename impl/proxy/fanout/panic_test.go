package fanout

import (
	"bytes"
	"context"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"apus/impl/lib/panics"
	"apus/impl/ring"
)

func TestPanicCountsAsNoResponse(t *testing.T) {
	var out bytes.Buffer
	f := New(nil, Config{Log: slog.New(slog.NewTextHandler(&out, nil))}, nil)
	s := newAttempts[Result](t.Context(), f, "GET")
	s.start(&Node{Device: &ring.Device{}}, func(context.Context, *Node) *Result { panic(panics.Injected) })
	require.Nil(t, s.take(<-s.arrivals))
	require.Contains(t, out.String(), "panic in a request to a node")
}
