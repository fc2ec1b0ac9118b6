package message

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/web"

	"github.com/stretchr/testify/require"
)

// A client's request makes three fan-outs to three servers. The first and the last are equal.
func TestFaultsAtServers(t *testing.T) {
	for _, c := range []struct {
		fault          Fault
		failed, served string // one digit for each fan-out
	}{
		{Fault{Index: 0, Replicas: 1, Effect: Fail}, "100", "233"},
		{Fault{Index: 2, Replicas: 2, Effect: Fail}, "002", "331"},
		{Fault{Index: 1, Replicas: All, Effect: FailAfter}, "030", "333"},
		{Fault{Index: 1, Replicas: All, Effect: FailAll}, "033", "300"},
		{Fault{Index: 3, Replicas: All, Effect: Fail}, "000", "333"},
		{Fault{Index: 0, Effect: Fail}, "000", "333"},
		{Fault{Index: 1, Replicas: 2, Effect: Miss}, "022", "311"},
		{Fault{Replicas: All, Effect: SpareLate}, "020", "333"},
		{Fault{Replicas: 1, Effect: Miss, Machine: "node3"}, "111", "222"},
		{Fault{Replicas: 1, Effect: Fail, Machine: "node4"}, "000", "333"},
		{Fault{Replicas: All, Effect: Miss, Spared: "node2"}, "222", "111"},
		{Fault{Replicas: All, Effect: Spare, Spared: "node4"}, "300", "033"},
		{Fault{Replicas: All, Effect: FailAll, Server: daemon.ContainerServer}, "000", "333"},
	} {
		var in Injector
		var g daemon.Group
		in.Install(&g)
		trap := in.Set("tag", &c.fault)
		failed, served := []byte("000"), []byte("000")
		for i, method := range []string{http.MethodHead, http.MethodPut, http.MethodHead} {
			server := web.HandlerFunc(func(context.Context, *web.Request) *web.Response { served[i]++; return web.Empty(http.StatusOK) })
			for _, node := range []string{"node1", "node2", "node3"} {
				req := web.NewRequest(method, "/"+node+"/0/a/c/o")
				req.Header.Set("X-Trans-Id", "tx1-2-tag")
				resp := g.Front(&host.Host{Name: node}, daemon.ObjectServer, server).Serve(t.Context(), req)
				if resp.Discard(); !resp.OK() {
					failed[i]++
				}
			}
		}
		require.Equal(t, []string{c.failed, c.served}, []string{string(failed), string(served)}, c.fault)
		require.Equal(t, c.failed != "000", trap.Target() != "", c.fault)
	}
}

func TestNoiseSparesClientsAndOtherServers(t *testing.T) {
	var in Injector
	var g daemon.Group
	in.Install(&g)
	in.Set("tag", nil)
	succeeds := func(kind daemon.Kind, txn string) bool {
		req := web.NewRequest(http.MethodPut, "/d1/0/a/c")
		req.Header.Set("X-Trans-Id", txn)
		server := web.HandlerFunc(func(context.Context, *web.Request) *web.Response { return web.Empty(http.StatusOK) })
		resp := g.Front(&host.Host{}, kind, server).Serve(t.Context(), req)
		resp.Discard()
		return resp.OK()
	}
	end := in.SetNoise(Noise{Server: daemon.AccountServer, OneIn: 1, Effect: Fail})
	require.False(t, succeeds(daemon.AccountServer, "tx1-2"))
	require.True(t, succeeds(daemon.AccountServer, "tx1-2-tag"))
	require.True(t, succeeds(daemon.ObjectServer, "tx1-2"))
	require.Equal(t, 1, end())
	require.True(t, succeeds(daemon.AccountServer, "tx1-2"))
}

// The server stands for one whose request takes two disk operations.
func TestHoldAtDisk(t *testing.T) {
	for _, c := range []struct {
		name    string
		at      int
		release bool
		held    time.Duration
	}{
		{"until the release", 2, true, time.Millisecond},
		{"until the limit", 1, false, DiskHold},
		{"at an operation that never comes", 3, false, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			stalled, resumed := make(chan struct{}, 1), make(chan struct{})
			in := Injector{StallDisk: func(_ string, _ daemon.Kind, _ *web.Request, n int) (<-chan struct{}, func()) {
				require.Equal(t, c.at, n)
				return stalled, func() { close(resumed) }
			}}
			var g daemon.Group
			in.Install(&g)
			trap := in.Set("tag", &Fault{Effect: Hold, Replicas: 1, AtDisk: c.at})
			server := web.HandlerFunc(func(context.Context, *web.Request) *web.Response {
				require.False(t, isClosed(trap.Fired()), "the rivals must wait for the disk operation")
				if c.at <= 2 {
					stalled <- struct{}{}
					<-resumed
				}
				return web.Empty(http.StatusOK)
			})
			if c.release {
				time.AfterFunc(time.Millisecond, trap.Release)
			}
			req, begun := web.NewRequest(http.MethodPut, "/d1/0/a/c"), time.Now()
			req.Header.Set("X-Trans-Id", "tx1-2-tag")
			g.Front(&host.Host{}, daemon.ContainerServer, server).Serve(t.Context(), req).Discard()
			<-resumed // the rule is cleared in every case
			require.Equal(t, c.held, time.Since(begun), c.name)
			require.Equal(t, c.held > 0, isClosed(trap.Fired()), c.name)
		})
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
