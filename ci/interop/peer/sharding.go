package peer

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"apus/ci/harness"
)

// sharderClient is the pipeline of the sharder's internal client. It has no cache.
const sharderClient = `
[pipeline:main]
pipeline = catch_errors proxy-server
[filter:catch_errors]
use = egg:swift#catch_errors
[app:proxy-server]
use = egg:swift#proxy
account_autocreate = true
allow_account_management = true
`

// ConfigureSharding writes each node's SharderConf, with extra "key = value" lines for the
// container-sharder, and starts the rsync daemon through which Python Swift exchanges databases.
func (c *Cluster) ConfigureSharding(ctx context.Context, sharder ...string) error {
	port, err := harness.ReservePort()
	if err != nil {
		return err
	}
	addr, modules := net.JoinHostPort("127.0.0.1", strconv.Itoa(port)), map[string]string{}
	module := "rsync_module = rsync://" + addr + "/zone{zone}"
	for i, n := range c.Layout.Nodes {
		modules[fmt.Sprint("zone", n.Zone)] = n.DeviceDir
		client := filepath.Join(n.SwiftDir, "sharder-client.conf")
		if err := os.WriteFile(client, []byte("[DEFAULT]\nswift_dir = "+n.SwiftDir+sharderClient), 0o600); err != nil {
			return err
		}
		lines := append([]string{
			c.Layout.ServerConf(n, "container"), "[container-replicator]", module,
			"[container-sharder]", module, "internal_client_conf_path = " + client,
		}, sharder...)
		if err := os.WriteFile(c.SharderConf(i), []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
			return err
		}
	}
	d, err := Rsyncd(ctx, c.log("rsyncd"), addr, modules)
	if err == nil {
		c.daemons = append(c.daemons, d)
	}
	return err
}

// SharderConf returns the file that configures the container-sharder and the container-replicator
// of a node. It is outside the node's directory, so that "apus node" does not run them.
func (c *Cluster) SharderConf(node int) string {
	n := c.Layout.Nodes[node]
	return filepath.Join(n.SwiftDir, n.Name+"-sharder.conf")
}

// StartSharding starts the daemon name with a node's SharderConf. Down stops it.
func (c *Cluster) StartSharding(node int, m Implementation, name string) (*harness.Process, error) {
	n := c.Layout.Nodes[node]
	d, err := c.bin.Start(m, name, n.SwiftDir, c.SharderConf(node), c.log(n.Name+"-"+name))
	if err == nil {
		c.daemons = append(c.daemons, d)
	}
	return d, err
}

// PIDs returns the IDs of all processes of the cluster.
func (c *Cluster) PIDs() (all []int) {
	for _, d := range c.daemons {
		all = append(all, d.PIDs()...)
	}
	return all
}
