// Package check checks the properties of a simulation run. There is one file per property.
// Each checker is a function of the history (package model) and, where clients cannot observe
// enough, of the contents of the disks. A checker returns only violations that it can prove.
//
// # What the checkers can conclude
//
// Swift orders the writes to a name by X-Timestamp, which the proxy takes from its wall clock
// when the request arrives. Each node keeps the newest write that it has received. The rules
// below follow from this.
//
// The timestamp of a write lies between its Start and its End, plus or minus the proxy's clock
// error (Facts.Skew). The Last-Modified header of a PUT response narrows the interval: it is
// the timestamp rounded up to a second. The timestamp is known exactly once any read or disk
// shows the value, because each value is written only once. See [Bounds].
//
// A PUT that returned 201 is on a write quorum of disks (Facts.Copies). A PUT that returned
// 202 reached a node with data at least as new. The proxy then stores nothing, so 202
// guarantees only that such data exists somewhere. A DELETE that returned 204 or 404 left
// tombstones on a quorum.
//
// A write with no response, or with a 5xx response, may be on some disks or on none. It may
// appear, disappear and reappear in reads, and is never reported as lost. A write that
// [model.OutcomeOf] classifies as Failed must never be visible.
//
// A plain GET queries replicas one by one and uses the first that has the object. It may
// therefore return any value that was ever stored under the name and has not been destroyed,
// even one that was overwritten or deleted long ago: a replica that was unreachable still has
// it, and no replicator corrects it. X-Newest queries all replicas, but is a linearizable read
// only in the absence of faults. X-Newest does not compare the metadata written by a POST,
// which may always be stale.
//
// An expired object is absent unless the request explicitly opens expired objects, but it
// remains on the disks. Expiry uses the clock of the proxy that serves the request, so the
// same clock error applies as for timestamps.
//
// Once a response has named a version of an object, that version never changes and no client
// deletes it: it stays readable by its ID, regardless of what happens to the object. A read
// through a symlink is a read of its target, because workloads write each symlink once and
// never delete it. A TempURL response omits the metadata, so it is unknown which write its
// timestamp belongs to. A bulk delete is a deletion of each listed name, with the outcome
// given in the response; a deletion that the response does not mention may have happened. A
// copy writes a value with its own ID, whose content is identified by its ETag alone: this
// must be the ETag of a value that may have been at the source before the copy finished.
//
// Legacy versioning makes a copy on every overwrite, so its writes can fail whenever a copy
// can. In stack mode, a DELETE is a PUT of an older value. Such names are not registers, and a
// read may return an older value than before.
//
// A 404 is a stronger statement, because the proxy first queries every primary and as many
// handoffs, and ignores nodes that did not respond. See [NoLie].
//
// # Undecided checks
//
// Deciding linearizability can take arbitrarily long. A check that reaches its time limit
// counts as undecided in the [Report]: it is neither a violation nor a pass.
package check

import (
	"fmt"
	"sort"
	"strings"
	"time"

	"apus/impl/swift"
	"apus/sim/model"
)

// Violation is one violation of a property.
type Violation struct {
	Property string        `json:"property"` // the checker: "integrity", "durability", …
	Kind     string        `json:"kind"`     // which guarantee of the property, e.g. "torn"
	Path     string        `json:"path,omitempty"`
	At       time.Duration `json:"at"` // virtual time at which it was observed
	// Ops are the operations that prove it, by number in the history.
	Ops  []int  `json:"ops,omitempty"`
	Text string `json:"text"`
}

func (v Violation) String() string {
	s := fmt.Sprintf("%s/%s", v.Property, v.Kind)
	if v.Path != "" {
		s += fmt.Sprintf(" %q", v.Path)
	}
	return fmt.Sprintf("%s at %v: %s", s, v.At, v.Text)
}

// violation builds a Violation from an operation and the operations that contradict it.
func violation(property, kind string, o *model.Op, others []*model.Op, format string, args ...any) Violation {
	v := Violation{
		Property: property, Kind: kind, Path: o.Path().String(), At: o.End,
		Ops: []int{o.ID}, Text: fmt.Sprintf(format, args...) + "; " + o.String(),
	}
	for _, p := range others {
		v.Ops = append(v.Ops, p.ID)
		v.Text += "; " + p.String()
	}
	return v
}

// Verdict is the result of one checker.
type Verdict struct {
	Property   string      `json:"property"`
	Checked    int         `json:"checked"`   // items checked: responses, names, rows
	Undecided  int         `json:"undecided"` // how many of those hit the time limit
	Violations []Violation `json:"violations,omitempty"`
}

// Report holds the verdicts of one run.
type Report []Verdict

// Checked returns the total number of items checked.
func (r Report) Checked() (n int) {
	for _, v := range r {
		n += v.Checked
	}
	return n
}

// Undecided returns the total number of items whose check hit a limit.
func (r Report) Undecided() (n int) {
	for _, v := range r {
		n += v.Undecided
	}
	return n
}

// Violations returns all violations, sorted by time.
func (r Report) Violations() []Violation {
	var all []Violation
	for _, v := range r {
		all = append(all, v.Violations...)
	}
	sort.SliceStable(all, func(i, j int) bool { return all[i].At < all[j].At })
	return all
}

func (r Report) String() string {
	var b strings.Builder
	for _, v := range r {
		fmt.Fprintf(&b, "%-18s %6d checked", v.Property, v.Checked)
		if v.Undecided > 0 {
			fmt.Fprintf(&b, ", %d undecided", v.Undecided)
		}
		fmt.Fprintf(&b, ", %d violations\n", len(v.Violations))
	}
	return b.String()
}

// Seen is the content of all storage devices after all faults have healed and all daemons have
// stopped. Its slices are unordered.
type Seen struct {
	// Undecryptable lists the records and rows that are not in the encrypted format.
	Undecryptable []Violation

	Records []Record
	// Rows are the object rows of every replica of every container database, including pending
	// rows that were not yet merged.
	Rows []Row
	// Quarantined are the rows of databases that servers quarantined because of a disk fault,
	// in runs where nothing repairs them.
	Quarantined []Row
	// Databases is optional. Checks that need it are skipped if it is empty.
	Databases []Database
}

// Record is the state of one object on one device: the newest state among the files of its
// hash directory, chosen as Swift does.
type Record struct {
	Device model.Device
	Zone   int
	Dir    string     // the hash directory
	Hash   swift.Hash // its name
	// Timestamp is that of the current .data or .ts file.
	Timestamp swift.Timestamp
	Tombstone bool
	// MetaTimestamp is that of a .meta file newer than the data; else zero.
	MetaTimestamp swift.Timestamp
	// Metadata is the .data file's metadata, overlaid with the .meta file's.
	Metadata map[string]string
	Size     int64  // of the body
	MD5      string // of the body
	// Damage describes why the record is unreadable: missing or torn metadata, or a size or
	// ETag that does not match the body.
	Damage string

	fragments  [][]byte // of an erasure-coded object, until DecodeFragments runs
	ciphertext []byte   // of an encrypted object, until it is decrypted
}

// newest returns the timestamp of the record's last change.
func (r *Record) newest() swift.Timestamp {
	if r.MetaTimestamp.After(r.Timestamp) {
		return r.MetaTimestamp
	}
	return r.Timestamp
}

// Row is one object row of one replica of a container database.
type Row struct {
	Device    model.Device
	Account   string
	Container string
	Root      swift.Path // if the container is a shard
	Name      string
	Timestamp swift.Timestamp // created_at without its deltas
	CreatedAt string          // as stored
	Deleted   bool
	Size      int64
	ETag      string
	Type      string // content_type
	Policy    int
	// StoredETag is ETag before any decryption.
	StoredETag string
	ID         int64 // ROWID
}

// Usage is the object and byte count that a database reports.
type Usage struct{ Objects, Bytes int64 }

// Database is the state of one replica of a container or account database.
type Database struct {
	Device    model.Device
	Account   string
	Container string // empty for an account
	ID        string // replica ID, under which peers record their sync points
	// Put and Delete are the timestamps of the last creation and deletion. Delete is the later
	// one for a deleted container.
	Put, Delete swift.Timestamp
	Created     swift.Timestamp // creation time of this replica
	Policy      int             // of a container
	Metadata    string          // as stored
	Usage       Usage           // as counted by the database
	// Hash is the stored hash of a container's rows, which replicators compare. RowsHash is computed from the rows.
	Hash, RowsHash string
	Containers     int64 // container count of an account
	// Untold is true if this container replica has changes that it has not recorded as
	// reported to its account.
	Untold bool
	// Handoff is true if the ring assigns no replica to this device: the replica was created
	// while a server was down and has not been reverted.
	Handoff bool
	Sharding
	// LastRow is the highest ROWID that the database has assigned. SyncPoints holds, by the ID of another
	// replica, the ROWID up to which this one claims to have its rows.
	LastRow    int64
	SyncPoints map[string]int64
	// Listed are the container rows of an account.
	Listed []ContainerRow
	// Damage describes why the database is unreadable. Account and Container are then unknown.
	Damage string
}

// ContainerRow is one row of one replica of an account database.
type ContainerRow struct {
	Name        string
	Put, Delete swift.Timestamp
	Usage       Usage
	Deleted     bool
}

// alive reports whether the container exists according to this replica.
func (d *Database) alive() bool { return d.Usage.Objects > 0 || d.Put.After(d.Delete) }
