package general

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/swift"
	"apus/sim/check"
	"apus/sim/cluster"
)

// containerUpdateTimeout is how long an object server waits for its container updates before it responds.
const containerUpdateTimeout = time.Second

// rowOnNode is the row of an object in the container server of one node.
type rowOnNode struct {
	node   string
	object swift.Path
}

// noteUpdate records a response that obliges an object server to update container servers, or in which one has
// accepted an update.
func (l *replicaLog) noteUpdate(c *change, h http.Header, took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	raise := func(rows map[rowOnNode]swift.Timestamp, node string, at swift.Timestamp) {
		if row := (rowOnNode{node, c.object}); at.After(rows[row]) {
			rows[row] = at
		}
	}
	switch {
	case c.at.IsZero() || c.object.Object == "" || c.status.Load()/100 != 2 || c.revocable:
	case c.server == daemon.ContainerServer:
		changed, _ := swift.ParseTimestamp(cmp.Or(h.Get("X-Meta-Timestamp"), h.Get("X-Timestamp"))) // a zero one settles nothing
		raise(l.delivered, c.node, changed)
	case took < containerUpdateTimeout && l.run.consistency == eventual: // otherwise a crash may lose an update in progress
		for _, n := range l.run.cluster.Nodes() {
			if strings.Contains(h.Get("X-Container-Host"), n.IP+":") {
				raise(l.owed, n.Name, c.at)
			}
		}
	}
}

// checkQueuedUpdate checks that a power cut would not remove the update that an object server has saved before its response.
func (r *run) checkQueuedUpdate(w replicaWrite, txn string, took time.Duration) {
	writes := w.method == http.MethodPut || w.method == http.MethodPost || w.method == http.MethodDelete // a write-back of the row waits only for a quorum
	if w.server != daemon.ObjectServer || !writes || w.object.Object == "" || took >= containerUpdateTimeout {
		return
	}
	dir, hash := "async_pending", r.cluster.Hasher().Hash(w.object)
	if w.policy != "" && w.policy != "0" {
		dir += "-" + w.policy
	}
	node := slices.IndexFunc(r.cluster.Nodes(), func(n cluster.Node) bool { return n.Name == w.node })
	device, name := r.cluster.Nodes()[node].Devices[0], path.Join(dir, hash.Suffix(), hash.String()+"-"+w.at.Internal())
	update, err := host.ReadFile(r.cluster.Inspect(node), path.Join("/srv/node", device, name), 1<<20)
	if err != nil || r.outages.affects(w.node) || !bytes.Contains(update, []byte(txn)) { // backdated requests can share a timestamp
		return
	}
	if !r.cluster.Device(node, device).KeepsName(name) && !r.failed() {
		r.violate("copies/lost", w.object.String(), "%s has acknowledged the %s of %s, but a power cut would remove its container update %s", w.node, w.method, w.object, name)
	}
}

// droppedUpdates reports the container updates that an object server has neither delivered nor kept in async_pending.
// The container-replicators hide the loss of one, but the updates of all replicas can meet the same fate.
func (r *run) droppedUpdates(seen *check.Seen, queued string) (found []check.Violation) {
	l := r.replicas
	l.mu.Lock()
	defer l.mu.Unlock()
	defer clear(l.owed)
	if r.outages.mayHaveLostData() || r.movesData() && r.phasesEnded > 0 {
		return nil
	}
	byObject := func(a, b rowOnNode) int { return cmp.Or(comparePaths(a.object, b.object), cmp.Compare(a.node, b.node)) }
	for _, row := range slices.SortedFunc(maps.Keys(l.owed), byObject) {
		dropped := l.delivered[row].Ticks() < l.owed[row].Ticks() // a conditional write loses its offset
		old := r.isOlderThanReclaimAge(l.owed[row])               // a deletion of its container may be gone
		if dropped && !old && !strings.Contains(queued, r.cluster.Hasher().Hash(row.object).String()) && neverDeleted(seen, row.object) {
			found = append(found, check.Violation{Property: "healed queues", Kind: "dropped", Path: row.object.String(), Text: fmt.Sprintf(
				"the container server on %s has not received the update with the timestamp %s, and no async_pending has it", row.node, l.owed[row].Internal())})
		}
	}
	return found
}
