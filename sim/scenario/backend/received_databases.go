package backend

import (
	"net/http"
	"path"
	"slices"

	"apus/impl/daemon"
	"apus/impl/db/broker"
	"apus/impl/web"
	"apus/sim/cluster"
)

// checkReceivedDatabase reports a database file that a server has received from a replicator and renamed into place without
// syncing it. A power cut seldom shows that, because the next transaction syncs the file.
func (r *run) checkReceivedDatabase(machine string, kind daemon.Kind, req *web.Request, resp *web.Response) {
	const hashLength, suffixLength = 32, 3
	if req.Method != "REPLICATE" || resp.Status != http.StatusNoContent {
		return
	}
	dir := map[daemon.Kind]string{daemon.AccountServer: broker.AccountsDir, daemon.ContainerServer: broker.ContainersDir}[kind]
	partition, name := path.Base(path.Dir(req.Path)), path.Base(req.Path)
	if dir == "" || len(name) < hashLength {
		return
	}
	device := r.cluster.Device(slices.IndexFunc(r.cluster.Nodes(), func(n cluster.Node) bool { return n.Name == machine }), "d1")
	if device == nil {
		return
	}
	file := path.Join(dir, partition, name[hashLength-suffixLength:hashLength], name[:hashLength], name+".db")
	if size, exists := device.DurableSize(file); exists && size == 0 {
		r.violate("copies/lost", nil, "%s has acknowledged the database %s, but a power cut would leave it empty", machine, file)
	}
}
