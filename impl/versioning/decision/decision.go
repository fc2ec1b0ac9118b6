// Package decision holds the rules for the writes to a versioned key in a strongly consistent policy.
//
// [Decide] takes the state of a key and an operation, and returns the response and the effects. It evaluates
// conditions, locks and null versions, and chooses every timestamp. It does no I/O and has no clock or
// randomness. Package record commits its outcome, provided that no other write has committed since the state was read.
//
// An effect is an ordinary Swift write with fixed content. Its timestamp exceeds that of whatever it replaces, so it
// can be repeated, and a proxy that applies it late changes nothing. Effects are applied in order: a version is
// listed before the link leads to it, and deleted after the link has left it.
package decision

import (
	"maps"
	"net/http"
	"reflect"
	"slices"
	"time"

	"apus/impl/swift"
)

// Key is the state of a key after the effects of all earlier writes. Decide calls only the methods that it needs.
type Key interface {
	// Current returns what the bucket has under the key's name: a link, a plain object or neither.
	Current() Object
	// Version returns what the versions container has for an ID.
	Version(id swift.Timestamp) Object
	// Newest returns the newest version or delete marker whose ID is not except. If there is none, Exists is false.
	Newest(except swift.Timestamp) Object
	// Nulls returns the IDs of the null versions in the versions container, first the one that clients see. Only a
	// write that did not use a record can have left several, or one beside a plain object.
	Nulls() []swift.Timestamp
}

// Object describes what is stored under one name.
type Object struct {
	Exists bool
	// ID is that of the version, of the version that a link leads to, or that a plain object gets when it is archived.
	ID swift.Timestamp
	// Written is the timestamp of the PUT or DELETE, and Modified includes POSTs. Both are zero if there was none.
	Written, Modified swift.Timestamp
	// Floor is the timestamp that a write must exceed. It is not before Modified.
	Floor swift.Timestamp

	Linked, Marker, Null bool
	// Unreadable reports that the proxy lacks the keys for its data or metadata.
	Unreadable bool
	// TooLarge reports that it exceeds max_file_size, and so cannot be copied.
	TooLarge bool
	// ETag and Size are those that conditions refer to, and Digest is the MD5 of the stored data.
	ETag, Digest string
	Size         int64
	// Metadata holds the headers that a POST replaces.
	Metadata http.Header
	// Link is the header of a link to this version.
	Link http.Header
}

// plain reports whether the key holds an object of its own, written while versioning was off, rather than a link.
func (o *Object) plain() bool { return o.Exists && !o.Linked }

func (o *Object) linksTo(id swift.Timestamp) bool { return o.Exists && o.Linked && o.ID == id }

// Kind is a kind of operation.
type Kind int

// The operations.
const (
	Put     Kind = iota // makes the staged version current
	Delete              // hides the current object
	Remove              // deletes a version for good
	Restore             // makes a version current
	Update              // changes the metadata of a version
	Rewrite             // changes its sysmeta, such as its ACL
	Repair              // moves a link whose version is gone
	Abandon             // deletes a staged version unless it has been committed
)

// Op is a write to a key.
type Op struct {
	Kind Kind
	// S3 selects Amazon's semantics instead of Swift's. Suspended is the bucket's setting.
	S3, Suspended bool
	// Version selects a version, and Null the null version. With neither, the operation is on the current object.
	Version swift.Timestamp
	Null    bool
	If      Condition
	// Header has the metadata of a new link or of an Update, or the sysmeta of a Rewrite. For an Update it also has
	// the directives of packages metaupdate and objectlock.
	Header http.Header
	// Staged is the version that a Put has stored, and that no listing shows.
	Staged Object

	// Timestamp, if set, is the position of the write among the others. The request may be a repetition.
	Timestamp swift.Timestamp
	// Ordered reports that the caller can choose a later Timestamp if this one is too old. FirstAttempt reports that no
	// earlier attempt of this write has used the Timestamp.
	Ordered, FirstAttempt bool
	// Imported makes a Put or Delete add a version with the ID Timestamp, which is current only if no other is newer.
	Imported bool
	// Replica lets an Imported version take the ID of a deleted version. A replica must keep its ID, and the tombstone
	// may be that of an upload which was staged under the same ID.
	Replica bool

	// Bypass overrides retention in governance mode.
	Bypass bool
	// OnlyPlain reports that the client has no right to change the versions container.
	OnlyPlain bool
}

// Condition holds the preconditions of a write. The zero value always holds.
type Condition struct {
	Match, NoneMatch string // lists of ETags, or "*"
	Size, Modified   string // in bytes, and in Unix seconds
	DeleteAt         string
	// Written is the timestamp that the data must have.
	Written swift.Timestamp
	// Noncurrent requires that the version is not the current one.
	Noncurrent bool
}

// Verdict is the response to an operation.
type Verdict int

// The verdicts. Those after Outdated refuse the operation.
const (
	Done Verdict = iota
	// Absent means that a deletion has found no object. It has effects nevertheless.
	Absent
	// Outdated means that the key has a write with the operation's Timestamp or a later one.
	Outdated

	NotFound
	ConditionFailed
	Locked // Outcome.Err has the reason
	IsMarker
	Forbidden // see Op.OnlyPlain
	TooLarge
	Unreadable
	// Superseded asks the caller to repeat the write with a later Timestamp.
	Superseded
	// ClockBehind means that the last write is dated too far ahead of the clock.
	ClockBehind
	// Taken means that a version has had the ID of an Imported one, or that versioning is suspended.
	Taken
	// CannotCopy is not returned by Decide. Its caller has failed to get the space for a copy, with Outcome.Err.
	CannotCopy
)

// Refuses reports whether the operation changes nothing because of an error.
func (v Verdict) Refuses() bool { return v > Outdated }

// Outcome is the result of an operation.
type Outcome struct {
	Verdict Verdict
	Err     error
	// ID, Null and Marker describe the version that was written or deleted. ID is zero if there is none.
	ID           swift.Timestamp
	Null, Marker bool
	// Current is the ID of the version that a Remove leaves current, or zero.
	Current swift.Timestamp
	// Written is the timestamp of the key's link, plain object or tombstone after the effects. If the verdict is Outdated, it is the operation's.
	Written swift.Timestamp
	Effects []Effect
}

// Action is a kind of effect.
type Action string

// The actions. Their names are part of the storage format.
const (
	Verify   Action = "verify"   // voids the write if a proxy that uses no record has locked the object after At
	List     Action = "list"     // sends the row, above all of a staged version
	Copy     Action = "copy"     // copies the staged version Source
	Archive  Action = "archive"  // copies the plain object, unless it has been replaced by the link or tombstone at Source
	Mark     Action = "mark"     // stores a delete marker
	Link     Action = "link"     // links the key to the version Source
	Post     Action = "post"     // replaces the metadata
	Resave   Action = "resave"   // stores the data with the timestamp Source again, with other sysmeta
	Erase    Action = "erase"    // writes a tombstone
	Discard  Action = "discard"  // writes the tombstone of a staged version, without waiting for a row
	Settings Action = "settings" // sends Method to the bucket

	Unfence        Action = "unfence"         // is like Settings, and removes the fence of a deletion
	DeleteVersions Action = "delete-versions" // deletes the versions container
	DeleteBucket   Action = "delete-bucket"   // deletes the bucket
)

// Effect is one write of a committed operation.
type Effect struct {
	Action Action `json:"action"`
	// Target is the ID of the version that is written, or zero for the key itself.
	Target swift.Timestamp `json:"target,omitzero"`
	Source swift.Timestamp `json:"source,omitzero"`
	At     swift.Timestamp `json:"at"`
	Null   bool            `json:"null,omitempty"`
	Method string          `json:"method,omitempty"`
	Header Header          `json:"header,omitempty"`
}

// HasRow reports whether the effect changes the row of its target.
func (e Effect) HasRow() bool {
	return !slices.Contains([]Action{"", Verify, Discard, Settings, Unfence, DeleteVersions, DeleteBucket}, e.Action)
}

// DeletesContainer reports whether the effect is part of the deletion of a bucket.
func (e Effect) DeletesContainer() bool {
	return e.Action == DeleteVersions || e.Action == DeleteBucket
}

// Equal reports whether two effects are the same, also if one has been decoded from a record.
func (e Effect) Equal(other Effect) bool {
	sameHeader := maps.EqualFunc(e.Header, other.Header, slices.Equal)
	e.Header, other.Header = nil, nil
	return sameHeader && reflect.DeepEqual(e, other)
}

// Copies reports whether the effect stores the data of another object.
func (e Effect) Copies() bool { return e.Action == Copy || e.Action == Archive || e.Action == Resave }

// Decide returns the outcome of an operation that commits at now.
func Decide(k Key, op Op, now time.Time) Outcome {
	p := &plan{Op: op, key: k, cur: k.Current(), now: now}
	rules := [...]func() Verdict{
		Put: p.put, Delete: p.delete, Remove: p.remove, Restore: p.restore, Update: p.update, Rewrite: p.rewrite, Repair: p.repair, Abandon: p.abandon,
	}
	if p.out.Verdict = rules[op.Kind](); p.refusal != Done {
		p.out.Verdict = p.refusal
	}
	if p.out.Verdict.Refuses() {
		p.out.Effects = nil
	}
	p.assertEffects()
	p.out.Written = p.written()
	return p.out
}
