package reconcile

import (
	"slices"
	"strings"

	"apus/impl/cluster"
)

// AddDefaults returns the successor of an Idle document that lacks default options, and what it changes. It returns nil
// during a rolling upgrade, in which no further reload should occur, and while the reconciler is paused.
func AddDefaults(d *cluster.Document, o Observation) (next *cluster.Document, what string) {
	isAwaited := func(n cluster.Node) bool { return !n.Out && !o.Reports[n.Name].KnowsDefaults }
	if d.Paused || d.Released || slices.ContainsFunc(d.Nodes, isAwaited) {
		return nil, ""
	}
	next = edited(d)
	return next, "add the default options " + strings.Join(next.AddMissingDefaults(), ", ")
}
