package harness

import (
	"fmt"
	"slices"

	"apus/impl/swift"
	"apus/sim/check"
)

// ObjectAbsent is the state of an object that has neither data nor a tombstone.
const ObjectAbsent = "not there"

// DescribeObject returns the state of an existing object as text.
func DescribeObject(etag string, at swift.Timestamp, meta, expires string) string {
	return fmt.Sprintf("%.8s written at %s, meta %q, expires %q", etag, at.Internal(), meta, expires)
}

// DeletedState returns the state of a deleted object as text.
func DeletedState(at swift.Timestamp) string { return "deleted at " + at.Internal() }

// ObjectState describes the newest state among the records of one object.
func ObjectState(records []check.Record) string {
	if len(records) == 0 {
		return ObjectAbsent
	}
	r := slices.MaxFunc(records, func(a, b check.Record) int {
		if c := a.Timestamp.Compare(b.Timestamp); c != 0 {
			return c
		}
		return a.MetaTimestamp.Compare(b.MetaTimestamp)
	})
	switch {
	case r.Damage != "":
		return r.Damage
	case r.Tombstone:
		return DeletedState(r.Timestamp)
	}
	return DescribeObject(r.MD5, r.Timestamp, r.Metadata["X-Object-Meta-A"], r.Metadata["X-Delete-At"])
}
