package message

import (
	"context"
	"net/http"
	"testing"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/web"

	"github.com/stretchr/testify/require"
)

// send passes a request with a tag through the scheduler to a server that calls serve, and reports whether it succeeded.
func send(s *Scheduler, tag, node string, kind daemon.Kind, method string, serve func()) bool {
	var g daemon.Group
	s.Install(&g)
	req := web.NewRequest(method, "/"+node+"/0/a/c/o")
	req.Header.Set("X-Trans-Id", "tx1-2-"+tag)
	server := web.HandlerFunc(func(context.Context, *web.Request) *web.Response { serve(); return web.Empty(http.StatusOK) })
	resp := g.Front(&host.Host{Name: node}, kind, server).Serve(context.Background(), req)
	resp.Discard()
	return resp.OK()
}

// A client's request makes three fan-outs to three servers. The first and the last are equal.
func TestFaultsAtServers(t *testing.T) {
	for _, c := range []struct {
		faults         []Fault
		failed, served string // one digit for each fan-out
	}{
		{nil, "000", "333"},
		{[]Fault{{Index: 0, Replicas: 1, Effect: Fail}}, "100", "233"},
		{[]Fault{{Index: 2, Replicas: 2, Effect: Fail}}, "002", "331"},
		{[]Fault{{Index: 1, Replicas: All, Effect: FailAfter}}, "030", "333"},
		{[]Fault{{Index: 1, Replicas: All, Effect: Fail, Extent: Rest}}, "033", "300"},
		{[]Fault{{Replicas: All, Effect: Fail, Extent: Repeats}}, "303", "030"},
		{[]Fault{{Index: 3, Replicas: All, Effect: Fail}}, "000", "333"},
		{[]Fault{{Index: 0, Effect: Fail}}, "000", "333"},
		{[]Fault{{Index: 1, Replicas: 2, Effect: Fail, Extent: Rest}}, "022", "311"},
		{[]Fault{Miss(1, "")}, "010", "323"},
		{[]Fault{Miss(All, daemon.ContainerServer)}, "000", "333"},
		{[]Fault{{Replicas: AllButOne, Effect: FailLate}}, "020", "333"},
		{[]Fault{{Replicas: All, Effect: Fail, Extent: Rest, Spared: "node2"}}, "222", "111"},
		{[]Fault{{Replicas: 1, Effect: Fail}, {Index: 2, Replicas: 2, Effect: FailAfter}}, "102", "233"},
	} {
		var s Scheduler
		request := s.Add("tag", c.faults...)
		failed, served := []byte("000"), []byte("000")
		for i, method := range []string{http.MethodHead, http.MethodPut, http.MethodHead} {
			for _, node := range []string{"node1", "node2", "node3"} {
				if !send(&s, "tag", node, daemon.ObjectServer, method, func() { served[i]++ }) {
					failed[i]++
				}
			}
		}
		require.Equal(t, []string{c.failed, c.served}, []string{string(failed), string(served)}, c.faults)
		require.Equal(t, c.failed != "000", len(request.Hits()) > 0, c.faults)
		require.Equal(t, 3, request.FanOuts())
	}
}

func TestNoiseSparesClientsAndOtherServers(t *testing.T) {
	var s Scheduler
	s.Add("tag")
	succeeds := func(kind daemon.Kind, tag string) bool {
		return send(&s, tag, "node1", kind, http.MethodPut, func() {})
	}
	end := s.SetNoise(Noise{Server: daemon.AccountServer, OneIn: 1, Effect: Fail})
	require.False(t, succeeds(daemon.AccountServer, "daemon"))
	require.True(t, succeeds(daemon.AccountServer, "tag"))
	require.True(t, succeeds(daemon.ObjectServer, "daemon"))
	require.Equal(t, 1, end())
	require.True(t, succeeds(daemon.AccountServer, "daemon"))
}
