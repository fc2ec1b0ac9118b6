package ssync_test

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/client/nodetls"
	"apus/impl/client/nodetls/nodetlstest"
	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/object/ssync"
)

func TestReceiverHangsInHandshake(t *testing.T) {
	bubble(t, "", func(t *testing.T, w *world) {
		w.from.must("PUT", "o", "x", stamp(1))
		ca, h := nodetlstest.NewCA(), w.from.host
		require.NoError(t, host.ReplaceFile(h.FS, "/node.pem", []byte(ca.PEM())))
		_, err := nodetls.Attach(h, config.NodeTLS{Mode: config.TLSRequire, CA: "/node.pem", Cert: "/node.pem", Key: "/node.pem"})
		require.NoError(t, err)
		ln, err := w.to.host.Net.Listen(to + ":6300")
		require.NoError(t, err)
		defer ln.Close()

		cfg, begun := defaults(t), time.Now()
		_, err = w.send(t.Context(), cfg, func(j *ssync.Job) { j.To.Port = 6300 })
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
		require.InDelta(t, cfg.NodeTimeout.Seconds(), time.Since(begun).Seconds(), 0.1)

		c, err := ln.Accept()
		require.NoError(t, err)
		defer c.Close()
		first := make([]byte, 1)
		_, err = c.Read(first)
		require.NoError(t, err)
		require.EqualValues(t, 0x16, first[0], "the sender must begin a TLS handshake")
	})
}
