package daemon

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"apus/impl/config"
	"apus/impl/host"
	"apus/impl/middleware/filtertest"
)

// The daemons of a process that have the same prometheus_port never compete for it, in whichever order they are built.
func TestAddressesOfMetrics(t *testing.T) {
	const proxy, storage = "prometheus_port = 1\n", "prometheus_port = 1\nbind_ip = 10.0.0.1\n"
	for _, tt := range []struct {
		name, clusterIP string
		sections, want  []string
	}{
		{"a proxy alone", "10.0.0.1", []string{proxy}, []string{"0.0.0.0:1"}},
		{"one port", "", []string{proxy, storage, storage}, []string{"10.0.0.1:1"}},
		{"one port, and IPv6", "", []string{proxy + "bind_ip = ::", storage}, []string{"10.0.0.1:1"}},
		{"two ports", "10.0.0.1", []string{"prometheus_port = 2", storage}, []string{"0.0.0.0:2", "10.0.0.1:1"}},
		{"two nodes", "", []string{proxy + "bind_ip = 10.0.0.2", storage}, []string{"10.0.0.1:1", "10.0.0.2:1"}},
		{"all addresses by choice", "", []string{proxy + "prometheus_bind_ip = 0.0.0.0", proxy, storage}, []string{"0.0.0.0:1"}},
		{"the cluster's address", "10.0.0.1", []string{proxy + "prometheus_bind_ip = cluster"}, []string{"10.0.0.1:1"}},
		{"no longer in a cluster", "", []string{proxy + "prometheus_bind_ip = cluster", storage}, []string{"10.0.0.1:1"}},
	} {
		for range 2 {
			g, h := &Group{ClusterIP: tt.clusterIP}, &host.Host{Clock: filtertest.NewClock(1), Log: slog.New(slog.DiscardHandler)}
			for _, text := range tt.sections {
				file, err := config.Parse("[own]\n"+text, "test.conf")
				require.NoError(t, err)
				g.instrument(h, file.Section("own"), ProxyServer, &config.Swift{}, nil)
			}
			var got []string
			for _, e := range g.endpoints {
				got = append(got, e.at.addr())
			}
			assert.ElementsMatch(t, tt.want, got, tt.name)
			slices.Reverse(tt.sections)
		}
	}
}
