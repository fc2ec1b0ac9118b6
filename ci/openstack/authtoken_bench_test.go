package openstack

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/ci/bench/load"
	"apus/ci/harness"
	"apus/impl/daemon"
	"apus/impl/host/real"
	"apus/impl/tools/layout"
	"apus/sim/keystone"
)

// startAuthProxies runs a storage node and two proxies in this process, and returns the proxies'
// addresses. They differ only in that the second has authtoken and keystoneauth instead of tempauth.
func startAuthProxies(t testing.TB, authtokenOptions string) (withTempauth, withKeystone string) {
	dir := t.TempDir()
	node := layout.Node{
		Name: "node", IP: "127.0.0.1", Region: 1, Zone: 1, Devices: []string{"d"}, ConfDir: dir, SwiftDir: dir, DeviceDir: filepath.Join(dir, "node"),
		Ports: layout.Ports{Object: harness.Port(t), Container: harness.Port(t), Account: harness.Port(t)},
	}
	c := layout.Cluster{Nodes: []layout.Node{node}, Replicas: 1, PartPower: 4, HashSuffix: "secret", Users: layout.TestUsers(), Cache: true}
	rings, err := c.Rings()
	require.NoError(t, err)
	require.NoError(t, c.WriteNode(Host().FS, node, rings))
	start := func(kind daemon.Kind, text string) string {
		conf := filepath.Join(dir, "started.conf")
		require.NoError(t, os.WriteFile(conf, []byte(text), 0o600))
		d, err := daemon.New(real.New(string(kind), slog.New(slog.DiscardHandler)), kind, conf, nil)
		require.NoError(t, err)
		done := make(chan error, 1)
		go func() { done <- d.Run(t.Context()) }()
		select {
		case <-d.Ready():
		case err := <-done:
			t.Fatal(err)
		}
		t.Cleanup(func() { require.NoError(t, <-done) })
		return d.Address()
	}
	for _, kind := range layout.ServerKinds() {
		start(daemon.Kind(kind+"-server"), c.ServerConf(node, kind))
	}
	proxyConf := func() string {
		return c.ProxyConf(layout.Proxy{IP: "127.0.0.1", Port: harness.Port(t), ConfDir: dir, SwiftDir: dir})
	}
	return start(daemon.ProxyServer, proxyConf()),
		start(daemon.ProxyServer, strings.Replace(proxyConf(), " s3api tempauth ", " authtoken s3api keystoneauth ", 1)+
			"[filter:keystoneauth]\nuse = egg:swift#keystoneauth\n"+
			"[filter:authtoken]\npaste.filter_factory = keystonemiddleware.auth_token:filter_factory\n"+
			"delay_auth_decision = true\ncache = swift.cache\n"+authtokenOptions)
}

// BenchmarkCachedToken compares GETs of 4 KiB with a cached Keystone token and with a tempauth
// token, which is also cached in the process. It alternates between the two, so that the load of
// the machine affects both alike, and compares the median latencies.
func BenchmarkCachedToken(b *testing.B) {
	k := SharedKeystone(b)
	user := k.AddUser(keystone.User{Name: "benchmark", Roles: []string{"swiftoperator", "member"}})
	withTempauth, withKeystone := startAuthProxies(b, k.AddUser(keystone.User{Name: "benchmark-swift", Roles: []string{"service"}}).Options(k.URL()))
	tempauth, err := load.Login("http://"+withTempauth+"/auth/v1.0", "test:tester", "testing")
	require.NoError(b, err)
	var gets [2]func() time.Duration
	for i, e := range []*load.Endpoint{tempauth, {Host: withKeystone, Base: "/v1/AUTH_" + user.ProjectID, Token: k.IssueToken(user, time.Hour)}} {
		require.NoError(b, e.Create(b.Context(), "c", nil))
		require.NoError(b, e.Create(b.Context(), "c/o", make([]byte, 4096)))
		conn, err := net.Dial("tcp", e.Host)
		require.NoError(b, err)
		defer conn.Close()
		request, rd := fmt.Appendf(nil, "GET %s/c/o HTTP/1.1\r\nHost: %s\r\nX-Auth-Token: %s\r\n\r\n", e.Base, e.Host, e.Token), bufio.NewReader(conn)
		gets[i] = func() time.Duration {
			start := time.Now()
			_, _ = conn.Write(request) // a failure shows in the response
			resp, err := http.ReadResponse(rd, nil)
			if err != nil || resp.StatusCode != http.StatusOK {
				b.Fatal(resp, err)
			}
			_, _ = io.Copy(io.Discard, resp.Body)
			return time.Since(start)
		}
	}
	var took [2][]time.Duration
	for b.Loop() {
		for i, get := range gets {
			took[i] = append(took[i], get())
		}
	}
	median := func(i int) float64 { slices.Sort(took[i]); return float64(took[i][len(took[i])/2]) }
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(median(0), "tempauth-ns")
	b.ReportMetric(median(1), "keystone-ns")
	b.ReportMetric(100*(median(1)/median(0)-1), "%-more")
}
