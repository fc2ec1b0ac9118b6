package daemon_test

import (
	"bytes"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"apus/impl/daemon"
	"apus/impl/swift"
	"apus/impl/tools"
	"apus/impl/tools/healthreport"
	"apus/impl/tools/layout"
	"apus/impl/tools/preflight"
	"apus/impl/tools/recon"
	"apus/sim/trial"
)

// useHostNames puts the nodes' names into the rings and into bind_ip.
func useHostNames(l *layout.Cluster) {
	l.PartPower = 2
	l.Default = append(l.Default, "interval = 20")
	for i := range l.Nodes {
		l.Nodes[i].IP = l.Nodes[i].Name
	}
}

func storageServers() []daemon.Kind {
	return []daemon.Kind{daemon.AccountServer, daemon.ContainerServer, daemon.ObjectServer}
}

func repairDaemons() []daemon.Kind {
	return []daemon.Kind{
		daemon.AccountReplicator, daemon.ContainerReplicator, daemon.ObjectReplicator,
		daemon.AccountAuditor, daemon.ContainerAuditor, daemon.ObjectAuditor,
	}
}

func runTool(t *testing.T, m *trial.Machine, tool tools.Tool, args ...string) (code int, output string) {
	var b bytes.Buffer
	code = tool(t.Context(), m.Host("tool"), args, tools.Std{Dir: "/", Out: &b, Err: &b})
	return code, b.String()
}

// A node returns with another address, and its name resolves only after its daemons have
// started. The other machines are not restarted.
func TestNodeChangesAddress(t *testing.T) {
	trial.Run(t, 3, useHostNames, func(t *testing.T, c *trial.Cluster) {
		moved := c.Nodes[2]
		for _, m := range c.Nodes {
			m.Start(repairDaemons()...)
		}
		time.Sleep(time.Minute)
		moved.Stop(daemon.Kinds()...)
		c.Resolve(moved.Name, "")
		c.Must("PUT", "/v1/a/c", "")
		c.Must("PUT", "/v1/a/c/missed", "body")
		code, out := runTool(t, c.Proxy, healthreport.Run)
		require.Equal(t, 1, code)
		require.Contains(t, out, "lookup node3: no such host")

		moved.IP = "10.0.0.33"
		moved.Start(repairDaemons()...)
		time.Sleep(time.Minute)
		time.AfterFunc(20*time.Second, func() { c.Resolve(moved.Name, moved.IP) })
		moved.Start(storageServers()...)
		code, out = runTool(t, c.Proxy, healthreport.Run, "--wait", "5m")
		require.Zero(t, code, out)

		c.Must("PUT", "/v1/a/c/new", "body")
		time.Sleep(time.Second)
		for _, name := range []string{"missed", "new"} {
			require.Equal(t, http.StatusOK, c.Direct(moved, "object", "GET", swift.Path{Account: "a", Container: "c", Object: name}).Status, name)
		}
		_, out = runTool(t, c.Proxy, recon.Run, "--md5")
		require.Contains(t, out, "3/3 hosts matched, 0 error[s]")

		const conf = "/etc/swift/object-server.conf"
		moved.Write(conf, strings.Replace(moved.Read(conf), "bind_ip = "+moved.Name, "bind_ip = "+moved.IP, 1))
		_, out = runTool(t, moved, preflight.Run, "/etc/swift")
		require.NotContains(t, out, "no device in")
		c.Resolve(moved.Name, "")
		_, out = runTool(t, moved, preflight.Run, "/etc/swift")
		require.Contains(t, out, "no device in object.ring.gz has the address 10.0.0.33:6200 (cannot resolve node3")
	})
}

func TestReconstructorAndReaperFindNamedDevices(t *testing.T) {
	tune := func(l *layout.Cluster) {
		useHostNames(l)
		l.Policies = []layout.Policy{{Name: "ec", Replicas: 4, EC: &layout.EC{Type: "isa_l_rs_cauchy", Data: 2, Parity: 2, Segment: 4096}}}
	}
	trial.Run(t, 4, tune, func(t *testing.T, c *trial.Cluster) {
		object, late := swift.Path{Account: "a", Container: "c", Object: "o"}, c.Nodes[3]
		everywhere := func(kind daemon.Kind) {
			for _, m := range c.Nodes {
				m.Once(t.Context(), kind, "["+string(kind)+"]\nbind_ip = "+m.IP+"\n", nil)
			}
		}
		c.Must("PUT", "/v1/a/c", "")
		late.Stop(daemon.ObjectServer)
		c.Must("PUT", "/v1/a/c/o", "body")
		late.Start(daemon.ObjectServer)
		require.Equal(t, http.StatusNotFound, c.Direct(late, "object", "HEAD", object).Status)
		everywhere(daemon.ObjectReconstructor)
		require.Equal(t, http.StatusOK, c.Direct(late, "object", "HEAD", object).Status)

		c.Must("DELETE", "/v1/a", "")
		time.Sleep(time.Minute)
		everywhere(daemon.AccountReaper)
		require.Equal(t, http.StatusNotFound, c.Direct(late, "object", "HEAD", object).Status)
	})
}

func TestServersPerPortWaitsForItsName(t *testing.T) {
	trial.Run(t, 1, useHostNames, func(t *testing.T, c *trial.Cluster) {
		const conf = "/etc/swift/object-server.conf"
		m := c.Nodes[0]
		c.Must("PUT", "/v1/a/c", "")
		m.Stop(daemon.ObjectServer)
		m.Write(conf, "[DEFAULT]\nservers_per_port = 1\nbind_ip = "+m.IP+"\n[pipeline:main]\npipeline = object-server\n[app:object-server]\nuse = egg:swift#object\n")
		c.Resolve(m.Name, "")
		m.Start(daemon.ObjectServer)
		time.Sleep(time.Minute)
		c.Resolve(m.Name, m.IP)
		time.Sleep(20 * time.Second)
		c.Must("PUT", "/v1/a/c/o", "body")

		c.Resolve(m.Name, "")
		time.Sleep(time.Minute)
		got := c.Direct(m, "object", "GET", swift.Path{Account: "a", Container: "c", Object: "o"})
		require.Equal(t, "body", got.Body, "the port must stay open while the name is missing")
	})
}
