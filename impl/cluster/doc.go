// Package cluster describes a managed cluster in one versioned [Document], and derives the files of each node from it.
//
// The operator's commands edit the [Spec], which says what the cluster should be. The reconciler edits the rings,
// one safe step at a time, until they match. Every change is a compare-and-swap on the document's version.
//
//	cluster            the document, its edits, and the configuration files and certificates that follow from it
//	cluster/reconcile  the next step, and the plan of a change; no I/O
//	cluster/consensus  the compare-and-swap, on etcd's raft
//	cluster/agent      the process on each node that installs the document, and runs the reconciler on the leader
//
// A document belongs to one [Lineage], and reaches an agent only through the consensus, or when that agent joins.
//
// The result is ordinary Swift rings and configuration. The servers never contact an agent, so data is served
// whether or not the agents run or have a quorum.
package cluster
