package node

import (
	"context"
	"fmt"
	"net/http"

	"apus/impl/swift"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
	"apus/sim/workload"
)

// makeAccount creates the test account directly on the node, for the container-updater.
func makeAccount(ctx context.Context, c *cluster.Cluster) error {
	return create(ctx, c, "account", ":6202", swift.Path{Account: workload.NodeAccount})
}

// makeContainer creates the test container directly on the node.
func makeContainer(ctx context.Context, c *cluster.Cluster) error {
	return create(ctx, c, "container", ":6201", swift.Path{Account: workload.NodeAccount, Container: workload.NodeContainer})
}

func create(ctx context.Context, c *cluster.Cluster, ring, port string, path swift.Path) error {
	node := c.Nodes()[0]
	url := fmt.Sprintf("http://%s%s/%s/%d%s", node.IP, port, node.Devices[0], c.Ring(ring).Partition(c.Hasher().Hash(path)), path)
	req, err := http.NewRequestWithContext(ctx, http.MethodPut, url, nil)
	if err != nil {
		return err
	}
	req.Header.Set("X-Timestamp", swift.TimestampOf(engine.Epoch).Normal())
	req.Header.Set("X-Backend-Storage-Policy-Index", "0")
	resp, err := harness.BackendClient(c).Do(req)
	if err != nil {
		return err
	}
	if err := resp.Body.Close(); err != nil {
		return err
	}
	if resp.StatusCode != http.StatusCreated {
		return fmt.Errorf("PUT %s returned %s", url, resp.Status)
	}
	return nil
}
