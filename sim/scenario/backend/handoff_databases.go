package backend

import (
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"slices"

	"apus/impl/daemon"
	"apus/impl/db/broker"
	"apus/impl/db/store"
	"apus/impl/web"
	"apus/sim/scenario/harness"
)

// containerReplica identifies the database of a container on one node.
type containerReplica struct{ node, hash string }

// observeComparison records that a container server has sent a replicator the state of its replica.
func (r *run) observeComparison(node string, kind daemon.Kind, req *web.Request, resp *web.Response) {
	if kind == daemon.ContainerServer && req.Method == "REPLICATE" && resp.Status == http.StatusOK {
		r.compared.Store(containerReplica{node, path.Base(req.Path)}, true)
	}
}

// watchHandoffDatabases precedes a pass of the container-replicator on the round's node. check reports a database that the
// pass has removed without a response from every primary. The repair would hide that.
func (rd *round) watchHandoffDatabases() (check func()) {
	if rd.rings != sameRings || rd.subject.runsSharder() || rd.crashing.Load() {
		return func() {}
	}
	rd.compared.Clear()
	device := rd.cluster.Device(rd.node, "d1")
	held := slices.DeleteFunc(slices.Clone(rd.containers), func(c *container) bool { return !rd.hasDatabase(c, rd.node) })
	return func() {
		for _, c := range held {
			// A power cut replaces the device, and may remove a database whose creation was not acknowledged.
			if rd.hasDatabase(c, rd.node) || rd.crashing.Load() || rd.dropouts > 0 || rd.cluster.Device(rd.node, "d1") != device {
				continue
			}
			for _, node := range rd.primaries("container", c.path) {
				_, responded := rd.compared.Load(containerReplica{rd.name(node), rd.cluster.Hasher().Hash(c.path).String()})
				if rd.report.Checks++; !responded && !rd.failed() {
					rd.violate("copies/removed", nil, "%s has removed its database of %q, although the primary %s has not confirmed a copy", rd.name(rd.node), c.path, rd.name(node))
				}
			}
		}
	}
}

// hasDatabase reports whether a node has a database of a container, including one that is hidden for removal.
func (r *run) hasDatabase(c *container, node int) bool {
	partition, _ := harness.Locate(r.cluster, "container", c.path)
	hash := r.cluster.Hasher().Hash(c.path)
	dir := path.Join(harness.FirstDevicePath, broker.ContainersDir, fmt.Sprint(partition), hash.Suffix(), hash.String())
	files, _ := r.cluster.Inspect(node).ReadDir(dir) // the directory may not exist
	return slices.ContainsFunc(files, func(f fs.DirEntry) bool { return path.Ext(f.Name()) == ".db" || store.IsHidden(f.Name()) })
}
