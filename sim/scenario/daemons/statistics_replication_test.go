package daemons

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"apus/impl/swift"
	"apus/sim/model"
	"apus/sim/scenario/harness"
)

// policyPart is a partition of a storage policy.
type policyPart struct{ dir, number string }

// suffixes returns the suffixes of each object partition on a node, with a summary of their
// content.
func (s *diskSnapshot) suffixes(node string) map[policyPart]map[string]string {
	all := map[policyPart]map[string]string{}
	for _, p := range s.partitions[node] {
		all[p] = map[string]string{}
	}
	for _, r := range s.Records {
		if r.Device.Node != node {
			continue
		}
		parts := strings.Split(r.Dir, "/") // "", srv, node, d1, objects, 7, abc, …
		p := policyPart{parts[4], parts[5]}
		all[p][parts[6]] += r.Hash.String() + r.Timestamp.Internal() + r.MetaTimestamp.Internal() + " "
	}
	return all
}

// replication is the work that an object-replicator is expected to do.
type replication struct {
	partitions, handoffs, removed int
	inSync, outOfSync, failed     int // peer devices of the partitions: in sync, out of sync, down
	tried                         int // peers to which data was sent
	suffixes, differing, hashable int
	failures                      map[string]map[string]int // by address and device
}

func (w *passRecord) replication() (r replication) {
	own, later := w.before.suffixes(w.node), w.after.suffixes(w.node)
	others := map[string]map[policyPart]map[string]string{}
	for _, n := range w.f.c.Nodes() {
		others[n.Name] = w.before.suffixes(n.Name)
	}
	r.failures = map[string]map[string]int{}
	for p, suffixes := range own {
		r.partitions++
		r.hashable += 2 * len(suffixes)
		homes := w.f.primaries(p)
		handoff := !slices.ContainsFunc(homes, func(d model.Device) bool { return d.Node == w.node })
		if handoff {
			r.handoffs++
			if later[p] == nil {
				r.removed++
			}
		} else {
			r.suffixes += len(suffixes)
		}
		for _, d := range homes {
			if d.Node == w.node {
				continue
			}
			if handoff && len(suffixes) > 0 {
				r.tried++
			}
			if w.f.nodeDown[d.Node] {
				r.failed++
				w.f.countFailure(r.failures, d)
				continue
			}
			differing := 0
			for name, content := range suffixes {
				if !handoff && others[d.Node][p][name] != content {
					differing++
				}
			}
			if r.differing += differing; differing > 0 || handoff {
				r.outOfSync++
			} else {
				r.inSync++
			}
			if differing > 0 {
				r.tried++
			}
		}
	}
	return r
}

// countFailure counts an unreachable device in the form in which replicators report it.
func (f *statsRun) countFailure(failures map[string]map[string]int, d model.Device) {
	for _, n := range f.c.Nodes() {
		if n.Name != d.Node {
			continue
		}
		if failures[n.IP] == nil {
			failures[n.IP] = map[string]int{}
		}
		failures[n.IP][d.Disk]++
	}
}

func failedNodes(w *passRecord) []any {
	return unless(w.replication().failed == 0, asJSON(w.replication().failures))
}

// databaseWork is the work that a database replicator is expected to do.
type databaseWork struct {
	attempted, removed      int
	devices, failed         int
	absent, same, differing int // among the devices that are up
	failures                map[string]map[string]int
}

func (w *passRecord) databaseWork(container bool) (r databaseWork) {
	r.failures = map[string]map[string]int{}
	content := map[string]string{} // by node and path
	key := func(node, account, container string) string { return node + "/" + account + "/" + container }
	for _, row := range w.before.Rows {
		content[key(row.Device.Node, row.Account, row.Container)] += fmt.Sprint(row.Name, row.Timestamp.Internal(), row.Deleted, "\n")
	}
	here, later := map[string]bool{}, map[string]bool{}
	for _, d := range w.before.Databases {
		k := key(d.Device.Node, d.Account, d.Container)
		here[k] = true
		if d.Container == "" {
			content[k] = fmt.Sprint(d.Listed)
		}
	}
	for _, d := range w.after.Databases {
		later[key(d.Device.Node, d.Account, d.Container)] = true
	}
	for _, d := range w.before.Databases {
		if d.Device.Node != w.node || d.Damage != "" || (d.Container != "") != container {
			continue
		}
		r.attempted++
		own, p := key(w.node, d.Account, d.Container), swift.Path{Account: d.Account, Container: d.Container}
		if !later[own] {
			r.removed++
		}
		for _, home := range harness.Placement(w.f.c)(harness.RingFor(p), w.f.c.Hasher().Hash(p)) {
			other := key(home.Node, d.Account, d.Container)
			if home.Node == w.node {
				continue
			}
			r.devices++
			switch {
			case w.f.nodeDown[home.Node]:
				r.failed++
				w.f.countFailure(r.failures, home)
			case !here[other]:
				r.absent++
			case content[own] == content[other]:
				r.same++
			default:
				r.differing++
			}
		}
	}
	return r
}

func failedDatabases(container bool) func(*passRecord) []any {
	return func(w *passRecord) []any {
		r := w.databaseWork(container)
		return unless(r.failed == 0, asJSON(r.failures))
	}
}

// primaries returns the primary devices of an object partition.
func (f *statsRun) primaries(p policyPart) (at []model.Device) {
	ring := f.c.Ring(strings.Replace(p.dir, "objects", "object", 1))
	number, _ := strconv.ParseUint(p.number, 10, 32)
	for _, d := range ring.Primaries(uint32(number)) {
		for _, n := range f.c.Nodes() {
			if n.IP == d.IP {
				at = append(at, model.Device{Node: n.Name, Disk: d.Device})
			}
		}
	}
	return at
}
