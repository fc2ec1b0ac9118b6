package general

import (
	"fmt"
	"slices"
	"strings"

	"apus/impl/daemon"
	"apus/impl/swift"
	"apus/impl/web"
	"apus/sim/cluster"
	"apus/sim/disk"
)

// stallDisk stalls the n-th operation of a storage server on the directory of a request's account, container or object.
// It implements message.Scheduler.StallDisk.
func (r *run) stallDisk(machine string, kind daemon.Kind, req *web.Request, n int) (stalled <-chan struct{}, resume func()) {
	names := append(strings.SplitN(req.Path, "/", 6)[3:], "", "", "") // after the device and the partition; a VOTE has none
	item := map[daemon.Kind]swift.Path{
		daemon.AccountServer:   {Account: names[0]},
		daemon.ContainerServer: {Account: names[0], Container: names[1]},
		daemon.ObjectServer:    {Account: names[0], Container: names[1], Object: names[2]},
	}[kind]
	node := slices.IndexFunc(r.cluster.Nodes(), func(n cluster.Node) bool { return n.Name == machine })
	d, id := r.cluster.Device(node, strings.SplitN(req.Path, "/", 3)[1]), fmt.Sprint("stall ", r.stalls.Add(1))
	if d == nil { // it has been destroyed
		return nil, func() {}
	}
	process := string(kind)
	if r.operator != nil {
		process = string(cluster.NodeUnit)
	}
	fired := make(chan struct{}, 1)
	d.SetRule(id, disk.Rule{
		Path: "**/" + r.cluster.Hasher().Hash(item).String() + "**", Process: "*/" + process + "*", Skip: n - 1, Count: 1, Stall: true, Notify: fired,
	})
	return fired, func() { d.ClearRule(id) }
}
