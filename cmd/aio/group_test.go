package aio

import (
	"bytes"
	"context"
	"net"
	"path/filepath"
	"testing"
	"time"

	"apus/impl/daemon"
	"apus/impl/group"
	"apus/impl/host/real"
	"apus/impl/telemetry/logs"
)

// A proxy becomes ready only after the storage servers in its process.
func TestProxiesStartLast(t *testing.T) {
	dir := newDir(t)
	g := group.New((&logs.Outputs{Console: &bytes.Buffer{}}).Logger("apus"), new(real.Machine))
	h := g.Host("h", "")
	proxy, err := g.Add(h, daemon.ProxyServer, filepath.Join(dir, "etc", "proxy-server.conf"))
	if err != nil {
		t.Fatal(err)
	}
	storage, err := g.Add(h, daemon.ObjectServer, filepath.Join(dir, "etc", "node1", "object-server.conf"))
	if err != nil {
		t.Fatal(err)
	}
	busy, err := net.Listen("tcp", storage.Address())
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	g.Start(ctx)
	select {
	case <-proxy.Ready():
		t.Error("the proxy is ready before the object server")
	case <-time.After(300 * time.Millisecond):
	}
	_ = busy.Close()
	if !g.AwaitReady() {
		t.Error("the daemons have exited")
	}
	stop()
	if err := g.Wait(); err != nil {
		t.Error(err)
	}
}
