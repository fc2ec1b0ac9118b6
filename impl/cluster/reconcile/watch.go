package reconcile

import (
	"time"

	"apus/impl/cluster"
)

// Watch remembers for how long machines and disks have been down, or up. It is the leader's own, so a new leader waits afresh.
// The zero value knows of none.
type Watch struct {
	now    time.Duration
	phases map[string]phase // by the text of a cluster.Selection
}

type phase struct {
	down  bool
	since time.Duration
}

// Observe takes note of the agents' reports. now is the reading of a monotonic clock.
func (w *Watch) Observe(s *cluster.Spec, reports map[string]Report, now time.Duration) {
	before := w.phases
	w.now, w.phases = now, map[string]phase{}
	note := func(sel cluster.Selection, down bool) {
		p, known := before[sel.String()]
		if !known || p.down != down {
			p = phase{down, now}
		}
		w.phases[sel.String()] = p
	}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		r, responds := reports[n.Name]
		note(cluster.Selection{Node: n}, !responds)
		for j, d := range n.Disks {
			note(cluster.Selection{Node: n, Disk: &n.Disks[j]}, !responds || r.Disks[d.Name].Problem != "")
		}
	}
}

// downFor reports whether a machine or disk is down, and for how long.
func (w *Watch) downFor(sel cluster.Selection) (time.Duration, bool) {
	p := w.phases[sel.String()]
	return w.now - p.since, p.down
}

// upFor reports whether a machine or disk is up, and has been so for a time.
func (w *Watch) upFor(sel cluster.Selection, least time.Duration) bool {
	p, known := w.phases[sel.String()]
	return known && !p.down && w.now-p.since >= least
}
