// Package health determines whether every replica on a node's devices is present, current and
// readable.
//
// It sends no requests itself. Replicators learn which replicas other nodes have, auditors
// read the local ones, and both report their findings for each partition to an [Observer]. A
// partition that has not been checked is unknown, never healthy.
//
// # Definition of healthy
//
// A cluster is healthy as of time T if every device to which a ring assigns partitions
// responds, and for each of these partitions:
//
//   - since T, the device's replicator has compared it with all the other current
//     primaries, and no replica remained missing or outdated;
//   - since T, its auditor has read it and found nothing damaged;
//   - other nodes' findings about the device date from after the device was installed,
//     after it received the partition, and after its auditor last found an item missing;
//   - everything that the device has quarantined has been restored or superseded;
//
// and if no handoff device holds data of the partition that has not been reverted, and no
// drained device holds async pendings.
//
// Writes after T are not covered; their writers counted the replicas. A device that was seen
// without a partition needs no check of it, but lacks everything that other devices hold in
// it. An item that lost all its replicas without being quarantined is not detected; only
// listings show it.
//
// For an erasure-coded object, a device's replica is the fragment that belongs there, and the
// reconstructor takes the place of the replicator. An object whose fragments were all on the
// wrong devices is evaluated from the pass after they have moved. A fragment may count as
// present before its node has learned that the write was confirmed, because it is readable
// anyway.
//
// Replicas alone do not show that clients are served. [Cluster.Findings] also requires that all
// primaries vote where there are voters, and that the nodes and proxies have the same rings.
package health

import (
	"time"

	"apus/impl/ring"
)

// Kind is the type of item that a partition holds.
type Kind string

// Kinds.
const (
	Accounts   Kind = "account"
	Containers Kind = "container"
	Objects    Kind = "object"
)

// Location identifies a partition on a device, the unit in which replicas are checked.
type Location struct {
	Kind      Kind
	Policy    int // for objects only
	Device    string
	Partition uint32
}

// Comparison is the result of a replicator's comparison of a partition with the other
// primaries.
type Comparison struct {
	Location
	// At is when the comparison began. Later writes are not covered.
	At time.Time
	// Ring is the ring that was used. A comparison under an older ring does not apply to the
	// current devices.
	Ring *ring.Ring
	// EC means that each device holds a different fragment, according to its position among
	// the primaries.
	EC bool
	// Items is the number of objects or databases in the partition.
	Items int64
	// Missing and Outdated count replicas that another device lacks or has in an older state,
	// and did not accept in this pass.
	Missing, Outdated int64
	// Lacking optionally lists the ring IDs of the devices that need these replicas.
	Lacking []int
	// Unknown lists the ring IDs of the devices that did not respond.
	Unknown []int
	// Failures holds the causes, where known.
	Failures []Failure
	// Handoff means that the ring assigns the partition to other devices, to which it is being
	// reverted.
	Handoff bool
	// Gone means that the partition is now empty on this device.
	Gone bool
}

// AuditResult is the result of an auditor's scan of a partition.
type AuditResult struct {
	Location
	At time.Time // when the scan began
	// Items counts the intact items. Damaged counts unreadable or corrupt items that are still
	// in place. Quarantined items are in neither count.
	Items, Damaged int64
	// Gone means that an item has disappeared without a server removing it.
	Gone bool
	// Partial means that some items were not checked. Only Damaged is recorded then, and the
	// partition does not count as audited.
	Partial bool
}

// Observer receives the findings of daemons. Its methods never block on disk I/O.
type Observer interface {
	Compared(Comparison)
	Audited(AuditResult)
}
