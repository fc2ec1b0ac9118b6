package general

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/impl/swift"
	"apus/sim/check"
	"apus/sim/scenario/harness"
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

// droppedUpdates reports the container updates that an object server has neither delivered nor kept in async_pending.
// The container-replicators hide the loss of one, but the updates of all replicas can meet the same fate.
func (r *run) droppedUpdates(seen *check.Seen, queued string) (found []check.Violation) {
	l := r.replicas
	l.mu.Lock()
	defer l.mu.Unlock()
	defer clear(l.owed)
	if r.outages.mayHaveLostData() || r.skipped >= harness.HealReclaimAge || r.movesData() && (r.phasesEnded > 0 || r.mode == exhaustive) {
		return nil
	}
	byObject := func(a, b rowOnNode) int { return cmp.Or(comparePaths(a.object, b.object), cmp.Compare(a.node, b.node)) }
	for _, row := range slices.SortedFunc(maps.Keys(l.owed), byObject) {
		dropped := l.delivered[row].Ticks() < l.owed[row].Ticks() // a conditional write loses its offset
		if dropped && !strings.Contains(queued, r.cluster.Hasher().Hash(row.object).String()) && neverDeleted(seen, row.object) {
			found = append(found, check.Violation{Property: "healed queues", Kind: "dropped", Path: row.object.String(), Text: fmt.Sprintf(
				"the container server on %s has not received the update with the timestamp %s, and no async_pending has it", row.node, l.owed[row].Internal())})
		}
	}
	return found
}
