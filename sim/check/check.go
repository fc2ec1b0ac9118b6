package check

import (
	"cmp"
	"fmt"
	"slices"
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

// Verdict is the result of one checker.
type Verdict struct {
	Property   string      `json:"property"`
	Checked    int         `json:"checked"`   // items checked: responses, names, rows
	Undecided  int         `json:"undecided"` // how many of those hit the time limit
	Violations []Violation `json:"violations,omitempty"`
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

// describe formats records for a violation message.
func describe(records []*Record) string {
	if len(records) == 0 {
		return "no device holds the object"
	}
	rs := slices.Clone(records)
	slices.SortStableFunc(rs, func(a, b *Record) int { return cmp.Compare(a.Device.String(), b.Device.String()) })
	var out []string
	for _, r := range rs {
		what := "value " + model.ValueOfType(r.Metadata["Content-Type"]).String()
		switch {
		case r.Damage != "":
			what = "damaged: " + r.Damage
		case r.Tombstone:
			what = "tombstone"
		}
		if !r.MetaTimestamp.IsZero() {
			what += ", POST " + r.MetaTimestamp.Normal()
		}
		out = append(out, fmt.Sprintf("%s: %s %s", r.Device, r.Timestamp.Normal(), what))
	}
	return strings.Join(out, "; ")
}

// newestOf returns the newest readable record among all devices, or nil if there is none.
func newestOf(records []*Record) *Record {
	var best *Record
	for _, r := range records {
		if r.Damage == "" && (best == nil || r.Timestamp.After(best.Timestamp) || r.Timestamp == best.Timestamp && r.Tombstone) {
			best = r
		}
	}
	return best
}

func recordsByHash(records []Record) map[swift.Hash][]*Record {
	by := map[swift.Hash][]*Record{}
	for i := range records {
		by[records[i].Hash] = append(by[records[i].Hash], &records[i])
	}
	return by
}
