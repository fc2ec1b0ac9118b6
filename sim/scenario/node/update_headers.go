package node

import (
	"fmt"
	"net/http"

	"apus/impl/swift"
	"apus/sim/check"
	"apus/sim/cluster"
	"apus/sim/model"
)

// updateHeaders adds the headers with which a proxy directs the updates of the object's
// container and of the expirer's queue.
func updateHeaders(c *cluster.Cluster, h http.Header, o *model.NodeOp) {
	node := c.Nodes()[0]
	partition := func(account, container string) string {
		p := swift.Path{Account: account, Container: container}
		return fmt.Sprint(c.Ring("container").Partition(c.Hasher().Hash(p)))
	}
	h.Set("X-Container-Host", node.IP+":6201")
	h.Set("X-Container-Device", node.Devices[0])
	h.Set("X-Container-Partition", partition(nodeAccount, nodeContainer))
	if o.DeleteAt == 0 {
		return
	}
	queue := queueContainer(c, string(o.Name), o.DeleteAt)
	h.Set("X-Delete-At-Container", queue)
	h.Set("X-Delete-At-Host", node.IP+":6201")
	h.Set("X-Delete-At-Device", node.Devices[0])
	h.Set("X-Delete-At-Partition", partition(check.QueueAccount, queue))
}

// queueContainer returns the queue container for an expiry time: the start of the day minus
// the object's hash modulo 100. This spreads a day's rows over 100 containers.
func queueContainer(c *cluster.Cluster, object string, at int64) string {
	const day, spread = 86400, 100
	hash := c.Hasher().Hash(swift.Path{Account: nodeAccount, Container: nodeContainer, Object: object})
	shard := int64(0)
	for _, b := range hash {
		shard = (shard<<8 + int64(b)) % spread
	}
	return fmt.Sprintf("%010d", max(at/day*day-shard, 0))
}
