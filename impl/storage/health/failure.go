package health

import (
	"errors"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"apus/impl/host"
	"apus/impl/ring"
)

// Cause is why a partition could not be replicated. The values appear in JSON.
type Cause string

// Causes.
const (
	CauseFull        Cause = "full"
	CauseReadOnly    Cause = "read_only"
	CauseDamaged     Cause = "damaged"
	CausePermission  Cause = "permission"
	CauseStray       Cause = "stray"
	CauseUnmounted   Cause = "unmounted"
	CauseUnreachable Cause = "unreachable"
	CauseBusy        Cause = "busy"
	CauseRejected    Cause = "rejected"
	CauseSharding    Cause = "sharding"
	CauseOther       Cause = "other"

	// CauseAsyncPending concerns a device, not a partition.
	CauseAsyncPending Cause = "async_pending"
)

// describe returns a description of the problem and a remedy for the operator.
func (c Cause) describe() (reason, remedy string) {
	switch c {
	case CauseFull:
		return "the device is full", "Free space on it, or add devices or lower its weight and rebalance."
	case CauseReadOnly:
		return "the file system is read-only", "Check the kernel log. Repair and remount the file system, or replace the disk."
	case CauseDamaged:
		return "a directory or file cannot be read",
			"Check the kernel log. Unmount the device and repair the file system (xfs_repair), or replace the disk. Replication restores the objects."
	case CausePermission:
		return "permission is denied for a directory or file", "Give the user that the daemons run as ownership of the path, with read and write access."
	case CauseStray:
		return "a stray file or directory blocks the removal of a handoff partition and cannot be quarantined", "Move it out of the partition."
	case CauseUnmounted:
		return "the device responds 507 Insufficient Storage", "Mount the device, or replace the disk."
	case CauseUnreachable:
		return "the node does not respond to replication requests", "Start its object server, and check the replication network and firewall."
	case CauseBusy:
		return "the device is busy with other replication", "Wait for the next pass. If this persists, raise replication_concurrency."
	case CauseRejected:
		return "the device rejects replicated objects", "Search the log of its object server for \"ssync\". A full or failing disk is the usual cause."
	case CauseSharding:
		return "a container has not finished sharding within container_sharding_timeout",
			"Its rows are not replicated meanwhile. Check that the container-sharder runs on this node, and search its log for the path."
	case CauseAsyncPending:
		return "container updates are queued", "Keep the node running until its object-updater has delivered them. " +
			"Updates for containers that no longer exist are never delivered: /recon/updater/object names them. Delete those files from async_pending."
	}
	return "replication failed", "Read the logs of the replicator and of the server of this device."
}

// Failure is why a replicator could not sync a partition with a device.
type Failure struct {
	// Device is the ring ID of the device at fault, which may be the replicator's own.
	Device int   `json:"device"`
	Cause  Cause `json:"cause"`
	// Path is the file or directory at fault on the replicator's own device.
	Path string `json:"path,omitempty"`
	// Detail is the text of the error.
	Detail string `json:"detail,omitempty"`
}

// Limits on the failures in a Record and in a Problem. A node that is down fails in every
// partition.
const (
	maxDetailed = 100 // failures of one device and cause that keep their path and detail
	maxDetail   = 300 // bytes
	maxPaths    = 10
)

// failuresOf returns the failures of a record by partition, within the limits.
func failuresOf(entries map[uint32]Entry) map[uint32][]Failure {
	out, seen := map[uint32][]Failure{}, map[Failure]int{}
	for _, p := range slices.Sorted(maps.Keys(entries)) {
		for _, f := range entries[p].Failures {
			brief := Failure{Device: f.Device, Cause: f.Cause}
			if seen[brief]++; seen[brief] > maxDetailed {
				f = brief
			}
			f.Detail = f.Detail[:min(len(f.Detail), maxDetail)]
			out[p] = append(out[p], f)
		}
	}
	return out
}

// failure returns the failure that the entry records for a device.
func (e *Entry) failure(d *ring.Device) (Failure, bool) {
	at := slices.IndexFunc(e.Failures, func(f Failure) bool { return f.Device == d.ID })
	if at < 0 {
		return Failure{}, false
	}
	return e.Failures[at], true
}

// diagnosis is the device at fault, and why.
type diagnosis struct {
	device *ring.Device
	Failure
}

// diagnose explains why the replicator of sender, whose entry for partition p is e, could not
// sync it with receiver. A device's own report is more precise than its peers' reports about
// it.
func (j *evaluator) diagnose(sender *ring.Device, e *Entry, receiver *ring.Device, p uint32) *diagnosis {
	if f, ok := e.failure(sender); ok {
		return &diagnosis{sender, f}
	}
	disk := j.Disks[receiver.ID]
	if disk.Compared != nil {
		own := disk.Compared.Entries[p]
		if f, ok := own.failure(receiver); ok {
			return &diagnosis{receiver, f}
		}
	}
	f, ok := e.failure(receiver)
	switch {
	case disk.Full && f.Cause != CauseUnreachable:
		f = Failure{Cause: CauseFull, Path: disk.Path}
	case !ok:
		f = Failure{Cause: CauseOther, Detail: "reported by " + sender.Addr() + "/" + sender.Device}
	}
	return &diagnosis{receiver, f}
}

// report adds a diagnosis of the current partition, which holds the given number of items, to
// the problems. Several replicas may yield the same diagnosis; it is added once.
func (j *evaluator) report(d *diagnosis, items int64) {
	reason, remedy := d.Cause.describe()
	key := problemKey{d.device.ID, reason}
	if j.diagnosed[key] {
		return
	}
	j.diagnosed[key] = true
	j.addProblem(d.device, reason, 1, items)
	t := j.problems[key]
	t.Cause, t.Remedy = d.Cause, remedy
	if d.Cause == CauseFull {
		d.Path = j.Disks[d.device.ID].Path
	}
	if t.Detail == "" {
		t.Detail = d.Detail
	}
	if d.Path != "" && len(t.Paths) < maxPaths && !slices.Contains(t.Paths, d.Path) {
		t.Paths = append(t.Paths, d.Path)
	}
}

// reportHandoff reports a handoff partition that is still on device d, and the failures that
// keep it there.
func (j *evaluator) reportHandoff(d *ring.Device, p uint32, reason string, items int64) {
	e := j.Disks[d.ID].Compared.Entries[p]
	if f, ok := e.failure(d); ok {
		j.report(&diagnosis{d, f}, items)
		return
	}
	j.addProblem(d, reason, 1, items)
	for _, primary := range j.Ring.Ring.Primaries(p) {
		if _, ok := e.failure(primary); ok && j.unavailableReason(primary) == "" {
			j.report(j.diagnose(d, &e, primary, p), items)
		}
	}
}

// explain adds the device's state to a problem that has no cause yet. The daemons of a full
// device, for example, cannot record their comparisons.
func (t *Problem) explain(disk DeviceStatus) {
	switch {
	case t.Cause != "":
		return
	case disk.Refusal != nil:
		t.Reason = "is out of service: " + disk.Refusal.Reason
		t.Cause, t.Paths, t.Remedy = Cause(disk.Refusal.Cause), []string{disk.Refusal.Dir}, disk.Refusal.Remedy
	case disk.Failure != nil:
		t.Cause, t.Paths = disk.Failure.Cause, []string{disk.Failure.Path}
		_, t.Remedy = t.Cause.describe()
	case disk.Full:
		t.Cause, t.Paths = CauseFull, []string{disk.Path}
		t.Detail, t.Remedy = t.Cause.describe()
	case disk.Unusable != "":
		t.Remedy = "Start the node's servers, with recon in their pipelines, and mount the device. If it is gone for good, remove it from the ring."
	default:
		t.Remedy = remedyFor(t.Reason)
	}
}

// remedyFor returns the remedy for a problem of a usable device whose cause is unknown.
func remedyFor(reason string) string {
	for _, r := range [...]struct{ about, remedy string }{
		{"did not respond", "Start the node's servers."},
		{"partition power", "Copy the newest ring to this machine."},
		{"quarantine directory", "Inspect the directory \"quarantined\" on the device."},
		{"quarantined", "Wait for the replicators. If no good copy is left, recover the quarantined files or delete them."},
		{"damaged", "Check the kernel log and the log of the auditor, which could not quarantine them. Repair the file system or replace the disk."},
		{"compared", "Check that the replicators or reconstructors run on all nodes, and wait for their next pass."},
		{"audit", "Check that the node's auditor runs and wait for its next pass, or run it with --once."},
	} {
		if strings.Contains(reason, r.about) {
			return r.remedy
		}
	}
	return "Check that the replicators or reconstructors run on all nodes, and wait for their next pass. If this persists, read their logs."
}

// FileSystemCause classifies an error of a device's file system.
func FileSystemCause(err error) Cause {
	is := func(targets ...error) bool {
		return slices.ContainsFunc(targets, func(t error) bool { return errors.Is(err, t) })
	}
	switch {
	case is(host.ErrNoSpace):
		return CauseFull
	case is(host.ErrReadOnly):
		return CauseReadOnly
	case is(fs.ErrPermission):
		return CausePermission
	case is(host.ErrIO, host.ErrCorrupt, host.ErrNoXattr, host.ErrNotDir):
		return CauseDamaged
	}
	return CauseOther
}
