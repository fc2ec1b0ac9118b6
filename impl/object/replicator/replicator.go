// Package replicator implements the object-replicator, which copies a node's objects to the
// other devices that should have them.
//
// # Passes
//
// A pass visits the partitions of every local device and replicated policy, in random order.
// For a primary partition, it compares the local suffix hashes with those that the other
// primaries return for REPLICATE, and pushes the suffixes that differ. Replication only pushes
// and never pulls. A primary whose device is not mounted (507) is replaced by a handoff. In
// each remote region, one device receives the objects and replicates them further.
//
// A partition that is in sync costs one request per primary, carrying a sum of all hashes, and
// a check of two files' modification times on each side (see diskfile.Device.HashSum). Python
// Swift servers respond with all hashes. In every tenth pass, staggered by partition, the
// suffix directories are also listed, to find those that were added or removed without a hash
// update, and some are searched for links of another partition power.
//
// # Handoffs
//
// A partition that the ring assigns to other devices is reverted to all of them, in batches of
// suffixes. An object is removed locally once every primary (or handoff_delete of them) has
// confirmed in this pass that it has the object or a newer version. SSYNC provides this
// confirmation per object. Objects that arrived in the meantime, or are newer than the
// confirmed version, remain for the next pass.
//
// During a revert the partition is locked against incoming replication. Otherwise two nodes
// with different rings, each considering the other a primary, could both revert the partition
// and both remove it.
//
// # Transport
//
// sync_method defaults to ssync, whereas Swift's default is rsync. Every Swift object server
// accepts SSYNC in its default configuration, SSYNC needs no rsync daemon or rsync user, and
// the receiver confirms each object after making it durable. With rsync, entire files go to
// the other node's rsync daemon, which does not fsync them; an apus object server does so on
// the REPLICATE that follows. Even with rsync, handoffs are removed only after SSYNC has
// confirmed them.
//
// # Concurrent senders
//
// When a primary loses its disk, all other primaries notice. The receiver accepts one SSYNC
// per partition at a time, and each exchange starts by checking which objects are missing, so
// the second sender has nothing to send. A sender that finds the receiver busy retries the
// partition at the end of the pass.
package replicator

import (
	"math/rand/v2"

	"apus/impl/config"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/object/repair"
	"apus/impl/policy"
)

// Replicator is the object-replicator daemon.
type Replicator struct {
	*repair.Daemon
	options
	cycle   int // counts passes; decides which partitions are listed
	aborted int // consecutive passes that handoffs_first has ended early
}

// Stats and Report hold the results of a pass.
type (
	Stats  = repair.Stats
	Report = repair.Report
)

// New returns a Replicator configured by an [object-replicator] section. It does not access
// disks or open connections.
func New(h *host.Host, sw *config.Swift, opts *config.Section, rings repair.Rings, ev *event.Sink) (*Replicator, error) {
	cfg := repair.ReadConfig(opts, h, "replicator_workers", repair.ReplicatorMessages())
	cfg.Agent = "object-replicator"
	r := &Replicator{options: readOptions(opts, h, sw.NodeTLS.Mode), cycle: rand.IntN(listEvery)}
	cfg.PolicyType = policy.Replication
	cfg.SyncOf = func(p *repair.Pass, j *repair.Job) repair.SyncFunc {
		return (&update{pass: &pass{Replicator: r, Pass: p}, Job: j, stats: &repair.Counters{}}).syncFully
	}
	r.Daemon = repair.New(h, sw, opts, rings, ev, cfg, r.run)
	return r, nil
}
