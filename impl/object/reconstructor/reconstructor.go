// Package reconstructor implements the object-reconstructor. It is the object-replicator's
// counterpart for erasure-coded policies, in which each device stores a different fragment.
//
// # Syncing
//
// A primary compares its partition with three partners: its two neighbors in the partition's
// node list, and the node opposite. For each suffix, REPLICATE returns one hash per fragment
// index and one for all other files. The suffix is synced with SSYNC if the two nodes'
// fragments are from different writes, or if their tombstones or metadata updates differ.
//
// A fragment that the partner lacks is rebuilt from as many other nodes as the code requires,
// and streamed with one segment in memory at a time. Only fragments of the same write are
// combined, durable or not, and each is verified against its ETag. A source that fails or is
// corrupt is replaced by another node's. The partly sent fragment is then truncated so that
// the receiver discards it.
//
// If a primary's device is not mounted (507), the handoff that proxies would choose for the
// same fragment takes its place.
//
// # Reverting
//
// Fragments that belong on other nodes, including non-durable ones, are sent to all of those
// nodes. They are removed locally once each node has confirmed in this pass that it has the
// fragment or something newer. Tombstones on a handoff are sent to enough nodes that the rest
// have too few fragments to restore the object. The partition is locked during a revert;
// package replicator explains why.
//
// # Health reporting
//
// Matching the partners proves little: a node that received its fragment after its own pass
// has not yet checked its neighbor for it. The health observer therefore receives only the
// results of surveys, which also query all other nodes of the partition but send them nothing.
// A survey runs whenever data has moved, whenever the set of nodes that lack data has changed
// since the last survey, and periodically.
//
// # Unrecoverable objects
//
// An object cannot be repaired if the queried nodes have too few fragments, but more fragments
// may still appear. It is therefore kept, unless quarantine_threshold is set.
//
// # Objects with too few fragments
//
// The reconstructor logs "Unable to get enough responses", and keeps the fragments. With
// quarantine_threshold = 1, a lone fragment is quarantined if it is older than quarantine_age and
// all other nodes, including handoffs, report that they have none.
package reconstructor

import (
	"apus/impl/config"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/lib/ec"
	"apus/impl/object/repair"
	"apus/impl/policy"
)

// Reconstructor is the object-reconstructor daemon.
type Reconstructor struct {
	*repair.Daemon
	options
	codes   map[int]*ec.Code // by policy
	cycle   int              // counts passes; decides which partitions are surveyed
	surveys surveys
}

// New returns a Reconstructor configured by an [object-reconstructor] section. It does not
// access disks or open connections.
func New(h *host.Host, sw *config.Swift, opts *config.Section, rings repair.Rings, ev *event.Sink) (*Reconstructor, error) {
	cfg := repair.ReadConfig(opts, h, "reconstructor_workers", repair.ReconstructorMessages())
	cfg.Agent, cfg.IsolateRingChanges = "obj-reconstructor", true
	r := &Reconstructor{options: readOptions(opts, h), codes: map[int]*ec.Code{}}
	for _, p := range sw.Policies.All() {
		if p.EC == nil {
			continue
		}
		var err error
		if r.codes[p.Index], err = r.code(p.EC); err != nil {
			return nil, err
		}
	}
	cfg.PolicyType = policy.ErasureCoding
	cfg.SyncOf = func(p *repair.Pass, j *repair.Job) repair.SyncFunc {
		return (&pass{Reconstructor: r, Pass: p}).newPartitionSync(j).syncFully
	}
	r.Daemon = repair.New(h, sw, opts, rings, ev, cfg, r.run)
	return r, nil
}
