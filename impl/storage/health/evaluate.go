package health

import (
	"cmp"
	"encoding/hex"
	"maps"
	"slices"
	"time"

	"apus/impl/policy"
	"apus/impl/ring"
	"apus/impl/swift"
)

// Ring is one of a cluster's rings, together with the status that its devices reported.
type Ring struct {
	Name   string // "object-1"
	Kind   Kind
	Policy int
	EC     *policy.EC // nil for replicated rings
	Ring   *ring.Ring
	Age    time.Duration // of the ring's file
	// Disks holds the status of each device by ring ID. A device that did not respond is
	// absent, or has the reason in Unusable.
	Disks map[int]DeviceStatus
	// Left holds the quarantined hashes that can be restored from their primary devices.
	Left map[string]bool
	// Nodes holds the responses of the nodes, by address.
	Nodes map[string]NodeStatus

	unconfirmed map[uint32]bool // partitions that need a repair according to only one query; see Survey
}

// Primaries returns the primary devices for a hash.
func (r *Ring) Primaries(hash string) []*ring.Device {
	p, ok := partitionOf(r.Ring, hash)
	if !ok {
		return nil
	}
	return r.Ring.Primaries(p)
}

// CanRestore reports whether holders, a subset of a hash's primaries, have enough data to
// restore the item.
func (r *Ring) CanRestore(hash string, holders []*ring.Device) bool {
	if r.EC == nil {
		return len(holders) > 0
	}
	fragments := map[int]bool{}
	for at, d := range r.Primaries(hash) {
		if slices.Contains(holders, d) {
			fragments[r.EC.Index(at)] = true
		}
	}
	return len(fragments) >= r.EC.Data
}

func partitionOf(r *ring.Ring, name string) (p uint32, ok bool) {
	var hash swift.Hash
	if _, err := hex.Decode(hash[:], []byte(name[:min(len(name), 2*len(hash))])); err != nil {
		return 0, false // nodes never report such a name
	}
	return r.Partition(hash), true
}

// Cutoffs holds the earliest acceptable times of the last comparison and the last audit. 0
// accepts any time.
type Cutoffs struct {
	Compared, Audited UnixTime
	// Queued is the earliest acceptable timestamp of an async pending.
	Queued UnixTime
}

// skew is the tolerance, in seconds, that remains after correcting for a node's clock offset.
const skew = 2

// Counts counts items or replicas by state.
type Counts struct {
	Items     int64 `json:"things"`
	Confirmed int64 `json:"confirmed"`
	Missing   int64 `json:"missing"`
	Outdated  int64 `json:"outdated"`
	Damaged   int64 `json:"damaged"`
	Unknown   int64 `json:"not_looked_at"`
}

// Add adds o to t.
func (t *Counts) Add(o Counts) {
	t.Items += o.Items
	t.Confirmed += o.Confirmed
	t.Missing += o.Missing
	t.Outdated += o.Outdated
	t.Damaged += o.Damaged
	t.Unknown += o.Unknown
}

// Problem describes why a device is not healthy.
type Problem struct {
	Region     int    `json:"region"`
	Zone       int    `json:"zone"`
	Node       string `json:"node"`
	Device     string `json:"device"`
	Reason     string `json:"reason"`
	Partitions int64  `json:"partitions"`
	Copies     int64  `json:"copies"`
	// Hashes identifies the affected items, if known.
	Hashes []string `json:"hashes,omitempty"`
	// Cause is set if it is known. Paths are some of the files or directories at fault
	// on the device, and Detail is the text of one error.
	Cause  Cause    `json:"cause,omitempty"`
	Paths  []string `json:"paths,omitempty"`
	Detail string   `json:"detail,omitempty"`
	Remedy string   `json:"remedy,omitempty"`
}

// DeviceReport holds the replica counts of one device in a ring.
type DeviceReport struct {
	Region int    `json:"region"`
	Zone   int    `json:"zone"`
	Node   string `json:"node"`
	Device string `json:"device"`
	Counts
	AsyncPendings AsyncPendings `json:"async_pendings,omitzero"`
}

// Report is the health of one ring. Its counts are of items, not replicas.
type Report struct {
	Ring string `json:"ring"`
	Kind Kind   `json:"kind"`
	// EC means that the replicas are fragments of erasure-coded objects.
	EC      bool `json:"coded"`
	Healthy bool `json:"whole"`
	// Compared and Audited are the times of the oldest checks on which the report is based.
	Compared UnixTime `json:"compared"`
	Audited  UnixTime `json:"read"`
	Counts
	// Lost lists the hashes of quarantined items that have too few intact replicas left.
	Lost     []string       `json:"lost"`
	Devices  []DeviceReport `json:"devices"`
	Problems []Problem      `json:"troubles"`
}

// evaluator holds the state of one call to Evaluate.
type evaluator struct {
	Ring
	since         Cutoffs
	out           Report
	devices       map[int]*DeviceReport
	problems      map[problemKey]*Problem
	lost          map[int]map[uint32][]string // hashes that a device has only in quarantine, by device and partition
	quarantinedOn map[uint32][]*ring.Device   // devices with such hashes, by partition
	identity      map[int]uint32              // of devices, for fingerprints
	assigned      uint32                      // fingerprint of the current partition
	diagnosed     map[problemKey]bool         // problems already reported for the current partition
}

type problemKey struct {
	device int
	reason string
}

// Evaluate reports the health of all partitions of a ring.
func Evaluate(r Ring, since Cutoffs) Report {
	j := &evaluator{
		Ring: r, since: since, out: Report{Ring: r.Name, Kind: r.Kind, EC: r.EC != nil, Lost: []string{}, Devices: []DeviceReport{}, Problems: []Problem{}},
		devices: map[int]*DeviceReport{}, problems: map[problemKey]*Problem{}, lost: map[int]map[uint32][]string{},
		quarantinedOn: map[uint32][]*ring.Device{},
		identity:      map[int]uint32{}, diagnosed: map[problemKey]bool{},
	}
	for _, d := range r.Ring.Devices() {
		j.identity[d.ID] = identity(d)
		j.lost[d.ID] = r.Disks[d.ID].Quarantine.byPartition(r.Ring)
		for p := range j.lost[d.ID] {
			j.quarantinedOn[p] = append(j.quarantinedOn[p], d)
		}
		j.devices[d.ID] = &DeviceReport{Region: d.Region, Zone: d.Zone, Node: d.Addr(), Device: d.Device}
	}
	handoffs := j.handoffs()
	for p := range uint32(r.Ring.Partitions()) {
		j.evaluatePartition(p, handoffs[p])
	}
	for _, d := range r.Ring.Devices() { // even a device without partitions may hold data that others lack
		if why := j.unavailableReason(d); why != "" && j.problems[problemKey{d.ID, why}] == nil {
			j.addProblem(d, why, 0, 0)
		}
		j.checkAsyncPendings(d)
	}
	for _, id := range slices.Sorted(maps.Keys(j.devices)) {
		j.out.Devices = append(j.out.Devices, *j.devices[id])
	}
	for key, t := range j.problems {
		t.explain(r.Disks[key.device])
		slices.Sort(t.Hashes)
		j.out.Problems = append(j.out.Problems, *t)
	}
	slices.SortFunc(j.out.Problems, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(b.Copies, a.Copies), cmp.Compare(b.Partitions, a.Partitions), cmp.Compare(a.Node, b.Node),
			cmp.Compare(a.Device, b.Device), cmp.Compare(a.Reason, b.Reason))
	})
	j.out.Healthy = len(j.out.Problems) == 0
	return j.out
}

// handoffs returns, by partition, the devices that hold data of it without being primaries. It reports
// partitions that a replicator has compared and the ring lacks, because the verdict would not cover them.
func (j *evaluator) handoffs() map[uint32][]*ring.Device {
	out := map[uint32][]*ring.Device{}
	for _, d := range j.Ring.Ring.Devices() {
		s := j.Disks[d.ID].Compared
		if s == nil {
			continue
		}
		for p, e := range s.Entries {
			switch inRing := int64(p) < int64(j.Ring.Ring.Partitions()); {
			case inRing && !slices.Contains(j.Ring.Ring.Primaries(p), d):
				out[p] = append(out[p], d)
			case !inRing && e.Fingerprint != 0: // otherwise it holds links of the next power
				j.addProblem(d, "has a ring with a higher partition power; copy the newest ring to this machine", 1, 0)
			}
		}
	}
	return out
}

// replica is one device's copy of a partition.
type replica struct {
	*ring.Device
	disk      DeviceStatus
	entry     Entry    // from its replicator
	present   bool     // the device has the partition
	audit     Entry    // from its auditor
	lost      []string // hashes that it has only in quarantine
	reason    string
	diagnosis *diagnosis // reported instead of reason if replication has failed
	Counts
}

// evaluatePartition evaluates partition p on its primaries and on the given handoffs.
func (j *evaluator) evaluatePartition(p uint32, handoffs []*ring.Device) {
	var all []*replica
	items := int64(0)
	j.assigned = 0
	clear(j.diagnosed)
	for at, d := range j.Ring.Ring.Primaries(p) {
		j.assigned += j.identity[d.ID] * weight(at, j.EC != nil)
		c := j.replica(d, p)
		all = append(all, c)
		items = max(items, c.entry.Items, c.audit.Items)
	}
	j.assigned = max(j.assigned, 1)
	for _, d := range handoffs {
		items = max(items, j.Disks[d.ID].Compared.Entries[p].Items)
	}
	gone := j.lostItems(p, all)
	items += int64(len(gone))
	j.out.Lost = append(j.out.Lost, gone...)
	for _, c := range all {
		if c.reason == "" {
			c.reason = j.checkComparison(c, all, p)
		}
		if c.reason == "" {
			c.reason = j.checkAudit(c, p)
		}
		attributeMissing(c, all)
	}
	sum := Counts{Missing: int64(len(gone))}
	for _, c := range all {
		c.Missing = max(c.Missing, int64(len(c.lost)))
		j.addReplica(c, items)
		sum.Missing, sum.Outdated = max(sum.Missing, c.Missing), max(sum.Outdated, c.Outdated)
		sum.Damaged, sum.Unknown = sum.Damaged+c.Damaged, max(sum.Unknown, c.Unknown)
	}
	for _, d := range handoffs {
		if why := j.checkHandoff(d, p); why != "" {
			j.reportHandoff(d, p, why, items)
			sum.Unknown = items
		}
	}
	j.out.Add(apportion(items, sum))
}

// apportion distributes a number of items over the states in t, worst state first, so that
// each item is counted once.
func apportion(items int64, t Counts) Counts {
	out, left := Counts{Items: items}, items
	for _, part := range []struct{ to, from *int64 }{
		{&out.Missing, &t.Missing}, {&out.Damaged, &t.Damaged}, {&out.Outdated, &t.Outdated}, {&out.Unknown, &t.Unknown},
	} {
		*part.to = min(left, *part.from)
		left -= *part.to
	}
	out.Confirmed = left
	return out
}

// replica returns a device's reported state of a partition.
func (j *evaluator) replica(d *ring.Device, p uint32) *replica {
	c := &replica{Device: d, reason: j.unavailableReason(d)}
	if c.reason == "" {
		c.disk = j.Disks[d.ID]
		c.entry, c.present = c.disk.Compared.Entries[p]
		c.audit = c.disk.Audited.Entries[p]
		c.Damaged = c.audit.Damaged
		c.lost = j.lost[d.ID][p]
	}
	return c
}

// lostItems returns the quarantined hashes of a partition that cannot be restored from its
// primaries. It reports a problem for each handoff device that has such hashes.
func (j *evaluator) lostItems(p uint32, all []*replica) (gone []string) {
	incomplete := slices.ContainsFunc(all, func(c *replica) bool { return c.reason != "" })
	for _, d := range j.quarantinedOn[p] {
		lost := slices.DeleteFunc(slices.Clone(j.lost[d.ID][p]), func(hash string) bool { return j.Left[hash] })
		if len(lost) == 0 {
			continue
		}
		if !slices.ContainsFunc(all, func(c *replica) bool { return c.Device == d }) {
			j.addProblem(d, "holds quarantined replicas that are missing from their primary devices", 1, int64(len(lost)), lost...)
		}
		if !incomplete { // otherwise an unavailable device may have it
			gone = append(gone, lost...)
		}
	}
	slices.Sort(gone)
	return slices.Compact(gone)
}

// unavailableReason returns why there is no usable status for a device, or "" if there is one.
func (j *evaluator) unavailableReason(d *ring.Device) string {
	disk, ok := j.Disks[d.ID]
	switch {
	case !ok:
		return "did not respond"
	case disk.Unusable != "":
		return disk.Unusable
	case disk.Compared == nil && j.EC != nil:
		return "its reconstructor has recorded no results"
	case disk.Compared == nil:
		return "its replicator has recorded no results"
	case disk.Audited == nil:
		return "its auditor has recorded no results"
	case disk.Quarantine.Incomplete:
		return "its quarantine directory is unreadable or has too many entries; delete those that are not needed"
	}
	return ""
}

// checkedAt returns the time of the record's last information about a partition.
func (s *Record) checkedAt(p uint32) UnixTime {
	if e, ok := s.Entries[p]; ok {
		return e.At
	}
	if s.SavedAt > 0 {
		return s.SavedAt
	}
	return s.ListedAt
}

// byPartition groups the lost hashes by partition.
func (q Quarantine) byPartition(r *ring.Ring) map[uint32][]string {
	out := make(map[uint32][]string, len(q.Lost))
	for _, name := range q.Lost {
		if p, ok := partitionOf(r, name); ok {
			out[p] = append(out[p], name)
		}
	}
	return out
}

// checkComparison returns why the device's replica of a partition is unconfirmed, or "" if it
// is known to be complete or its missing items are known.
func (j *evaluator) checkComparison(c *replica, all []*replica, p uint32) string {
	at := c.disk.Compared.checkedAt(p)
	switch {
	case at == 0:
		return "never compared with the other replicas"
	case at < j.since.Compared:
		return "not compared with the other replicas recently"
	case c.present && !c.entry.Fresh && c.entry.Fingerprint != j.assigned:
		return "not compared since the ring changed"
	}
	j.out.Compared = older(j.out.Compared, at)
	for _, o := range all {
		if o == c || !o.present {
			continue
		}
		if slices.Contains(o.entry.Unknown, c.ID) {
			c.diagnosis = j.diagnose(o.Device, &o.entry, c.Device, p)
			return "replication failed"
		}
		if why := c.checkPeerView(o); why != "" {
			return why
		}
		if c.audit.Gone > 0 && (o.entry.Fresh || o.entry.At < c.audit.Gone+skew) {
			return "not compared since its auditor found an item missing"
		}
	}
	return ""
}

// checkPeerView returns why the findings of peer o about c are stale, or "". It counts the
// items that c certainly lacks.
func (c *replica) checkPeerView(o *replica) string {
	s := c.disk.Compared
	switch {
	case !c.present && !o.entry.Fresh:
		if o.entry.Items > 0 && o.entry.At+skew < s.ListedAt {
			c.Missing = max(c.Missing, o.entry.Items)
		}
	case !c.present: // o's items have not been counted yet
		if o.entry.At < s.Since+skew || o.entry.At+newPartitionGrace < s.ListedAt {
			return "is missing a partition that the other primaries have"
		}
	case o.entry.At == 0: // o itself is unchecked
	case o.entry.Fresh:
		if o.entry.At < s.Since {
			return "not compared since the disk was replaced"
		}
	case o.entry.At < s.Since+skew:
		return "not compared since the disk was replaced"
	case c.entry.Fresh && o.entry.At < c.entry.At:
		return "not compared since it received the partition"
	}
	return ""
}

// newPartitionGrace is the time, in seconds, within which a new partition must appear on all
// its primaries.
const newPartitionGrace = 120

// checkAudit returns why the device's replica lacks a valid audit, or "" if it has one.
func (j *evaluator) checkAudit(c *replica, p uint32) string {
	switch at := c.disk.Audited.checkedAt(p); {
	case at == 0:
		return "never audited"
	case at < j.since.Audited:
		return "not audited recently"
	default:
		j.out.Audited = older(j.out.Audited, at)
	}
	return ""
}

func older(a, b UnixTime) UnixTime {
	if a == 0 {
		return b
	}
	return min(a, b)
}

// attributeMissing attributes the missing and outdated replicas that c's replicator found to
// the devices that lack them. If the replicator did not name these, it picks the devices with
// fewer items, or else all others.
func attributeMissing(c *replica, all []*replica) {
	if c.entry.Missing+c.entry.Outdated == 0 {
		return
	}
	var others, less []*replica
	for _, o := range all {
		switch {
		case o == c:
		case slices.Contains(c.entry.Lacking, o.ID):
			less = append(less, o)
		default:
			others = append(others, o)
		}
	}
	if len(less) == 0 {
		for _, o := range others {
			if o.entry.Items < c.entry.Items {
				less = append(less, o)
			}
		}
	}
	if len(less) == 0 {
		less = others
	}
	for _, o := range less {
		o.Missing, o.Outdated = max(o.Missing, c.entry.Missing), max(o.Outdated, c.entry.Outdated)
	}
}

// addReplica adds a device's replica of a partition to the report.
func (j *evaluator) addReplica(c *replica, items int64) {
	if c.reason != "" {
		c.Unknown = items
	}
	if c.diagnosis != nil {
		j.report(c.diagnosis, items)
	} else if c.reason != "" {
		j.addProblem(c.Device, c.reason, 1, items)
	}
	quarantined := int64(len(c.lost))
	if quarantined > 0 {
		j.addProblem(c.Device, "is missing replicas that were damaged and quarantined", 1, quarantined, c.lost...)
	}
	for _, t := range []struct {
		copies int64
		reason string
	}{
		{c.Missing - quarantined, "is missing replicas"}, {c.Outdated, "has outdated replicas"}, {c.Damaged, "has damaged replicas"},
	} {
		if t.copies > 0 {
			j.addProblem(c.Device, t.reason, 1, t.copies)
		}
	}
	j.devices[c.ID].Add(apportion(items, c.Counts))
}

// checkHandoff returns why a handoff device may hold data that the primaries lack, or "".
func (j *evaluator) checkHandoff(d *ring.Device, p uint32) string {
	s := j.Disks[d.ID].Compared
	switch e := s.Entries[p]; {
	case e.At == 0, e.Fresh, e.At < j.since.Compared, e.Fingerprint != j.assigned:
		return "has a handoff partition that is not reverted yet"
	case e.Missing+e.Outdated > 0, len(e.Unknown) > 0:
		return "cannot revert a handoff partition to its primaries"
	}
	return ""
}

func (j *evaluator) addProblem(d *ring.Device, reason string, partitions, copies int64, hashes ...string) {
	key := problemKey{d.ID, reason}
	t := j.problems[key]
	if t == nil {
		t = &Problem{Region: d.Region, Zone: d.Zone, Node: d.Addr(), Device: d.Device, Reason: reason}
		j.problems[key] = t
	}
	t.Partitions += partitions
	t.Copies += copies
	t.Hashes = append(t.Hashes, hashes...)
}
