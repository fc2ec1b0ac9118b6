package trial

import (
	"fmt"
	"time"

	"apus/impl/daemon"
)

// internalPipeline is the internal client of the daemons that have one.
const internalPipeline = `[pipeline:main]
pipeline = catch_errors proxy-server
[filter:catch_errors]
use = egg:swift#catch_errors
[app:proxy-server]
use = egg:swift#proxy
account_autocreate = true
`

// Pass runs one pass of each daemon on every node, with the given lines in its section.
func (c *Cluster) Pass(options string, kinds ...daemon.Kind) {
	c.t.Helper()
	for _, kind := range kinds {
		for _, m := range c.Nodes {
			time.Sleep(time.Second)
			m.Once(c.t.Context(), kind, fmt.Sprintf("[%s]\nbind_ip = %s\n%s\n%s", kind, m.IP, options, internalPipeline), nil)
		}
	}
}

// Sharder options for small containers. Split makes shards of two objects from any container with at
// least four. Collapse moves all rows back to the root.
const (
	Split    = "auto_shard = true\nauto_shard_all_containers = true\nshard_container_threshold = 4\nshrink_threshold = 0\nexpansion_limit = 3\n"
	Collapse = "auto_shard = true\nshard_container_threshold = 1000\nmax_shrinking = 100\n"
)
