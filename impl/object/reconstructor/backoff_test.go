package reconstructor_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"apus/sim/disk"
	simnet "apus/sim/net"
)

// moveDevice makes the ring's device id the given device of the node.
func (n *node) moveDevice(id int, name string) {
	d := n.c.ring.Devices()[id]
	d.IP, d.ReplicationIP, d.Device = n.ip, n.ip, name
}

// A device that fails does not keep a handoff from reverting to another device of the same node.
func TestFailedDeviceOfHealthyNode(t *testing.T) {
	for _, fault := range []string{"unmounted", "hung"} {
		t.Run(fault, func(t *testing.T) {
			bubble(t, 1, func(t *testing.T, c *cluster) {
				name, n, handoff := c.objectNames(1)[0], c.nodes[2], c.nodes[6]
				n.moveDevice(0, "d0")
				n.moveDevice(1, "d2") // unmounted in both cases
				for i := range 3 {
					handoff.put(name, 1, text(name, 100), i, "X-Backend-Ssync-Frag-Index", fmt.Sprint(i))
				}
				if fault == "hung" {
					d := disk.New("d0", rand.New(rand.NewPCG(1, 1)), disk.Config{})
					n.machine.Mount("/srv/node/d0", d)
					d.SetRule("hang", disk.Rule{Delay: time.Minute, Count: 1})
					defer time.Sleep(time.Minute)
				}
				c.net.SetRule("slow", simnet.Rule{Kind: simnet.Throttle, To: n.ip, Bandwidth: 10_000})
				handoff.pass("http_timeout = 10")
				if got := n.files(name); got != "1#2#d.data" {
					t.Errorf("the healthy device has %q: %q", got, handoff.logged)
				}
			})
		})
	}
}

// A node that hangs costs two timeouts, not one per device.
func TestHungNode(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *cluster) {
		name, n, handoff := c.objectNames(1)[0], c.nodes[0], c.nodes[6]
		for i := range primaries {
			n.moveDevice(i, fmt.Sprint("d", i))
			handoff.put(name, 1, text(name, 100), i, "X-Backend-Ssync-Frag-Index", fmt.Sprint(i))
		}
		n.stop()
		defer n.serve()
		ln, err := n.host("hung").Net.Listen(n.ip + ":6200") // connections succeed, but nothing reads them
		must(t, err)
		defer ln.Close()
		start := time.Now()
		handoff.pass("node_timeout = 60")
		if took := time.Since(start); took < time.Minute || took > 125*time.Second {
			t.Errorf("the pass took %v", took)
		}
	})
}
