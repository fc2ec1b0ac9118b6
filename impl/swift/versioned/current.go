package versioned

import "apus/impl/swift"

// Current describes what a bucket holds under a key: a link to a version, a plain object (the null version),
// or neither.
type Current struct {
	Linked, Plain bool
	// Conditional reports that a conditional write has stored the link.
	Conditional bool
	// ID is the version that the link leads to, or the one that a plain object becomes when it is
	// archived. For a tombstone it is the id of the delete marker that may have been written with it.
	ID       swift.Timestamp
	Written  swift.Timestamp // of the PUT or DELETE
	Modified swift.Timestamp // of the last change, including POSTs; zero if unknown
}

// LinksTo reports whether the key is a link to a version.
func (c Current) LinksTo(id swift.Timestamp) bool { return c.Linked && c.ID == id }

// Absent reports whether the key has neither a link nor a plain object.
func (c Current) Absent() bool { return !c.Linked && !c.Plain }
