package reconcile

import (
	"fmt"
	"slices"

	"apus/impl/cluster"
)

// reloadZone lets the nodes of one zone load their new configuration, provided that no other zone is doing so. During a reload
// two processes serve a disk, and they do not share the locks that order the writes of one key. A configuration that does
// not work also stops there, until it is corrected.
func reloadZone(next *cluster.Document, reports map[string]Report) (what string, err error) {
	type zone struct{ region, zone int }
	zoneOf := func(n *cluster.Node) zone { return zone{n.Region, n.Zone} }
	outdated := next.Outdated()
	for _, n := range outdated {
		if r := reports[n.Name]; r.Stopped || r.Reloading { // it needs no turn, and the change may be what repairs it
			n.Config = next.Digest(n)
			return "give " + n.Name + " its new configuration", nil
		}
	}
	var busy []*cluster.Node
	for i := range next.Nodes {
		if r, responds := reports[next.Nodes[i].Name]; responds && (r.Reloading || r.Stopped || r.Version != next.Version-1) {
			busy = append(busy, &next.Nodes[i])
		}
	}
	turn := zoneOf(slices.Concat(busy, outdated)[0])
	elsewhere := func(n *cluster.Node) bool { return zoneOf(n) != turn }
	if outdated = slices.DeleteFunc(outdated, elsewhere); len(outdated) == 0 || slices.ContainsFunc(busy, elsewhere) {
		return "", waitf("%s has not loaded its configuration yet", busy[0].Name)
	}
	for _, n := range outdated {
		n.Config = next.Digest(n)
	}
	return fmt.Sprintf("reload the servers in zone r%dz%d", turn.region, turn.zone), nil
}
