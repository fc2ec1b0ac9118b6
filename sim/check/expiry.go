package check

import (
	"fmt"
	"strconv"

	"apus/impl/swift"
)

// QueueAccount is the account in which Swift queues objects that will expire.
const QueueAccount = ".expiring_objects"

// Unqueued reports those of the objects that have an expiry time, but no row for it in the queue of the expirer.
func Unqueued(paths []swift.Path, records []Record, rows []Row, hasher swift.Hasher) (found []Violation) {
	queue := map[string]bool{}
	for p, r := range mergeRows(rows) {
		queue[p.Object] = queue[p.Object] || p.Account == QueueAccount && !r.Deleted
	}
	byHash := recordsByHash(records)
	for _, p := range paths {
		have := byHash[hasher.Hash(p)]
		r := newestOf(have)
		at, err := strconv.ParseInt(deleteAt(r), 10, 64)
		if err != nil || !metadataAgrees(have, r) {
			continue
		}
		if entry := fmt.Sprintf("%010d-%s", at, p.String()[1:]); !queue[entry] {
			found = append(found, Violation{Property: "listings", Kind: "unqueued", Path: p.String(),
				Text: fmt.Sprintf("the object expires at %d but has no row in the expirer queue; %s", at, describe(have))})
		}
	}
	return found
}

// deleteAt returns the X-Delete-At of a live record, or "" if it has none.
func deleteAt(r *Record) string {
	if r == nil || r.Tombstone {
		return ""
	}
	return r.Metadata["X-Delete-At"]
}

// metadataAgrees reports whether all records with the timestamp of r have the same metadata.
func metadataAgrees(records []*Record, r *Record) bool {
	for _, o := range records {
		if o.Damage != "" || o.Timestamp == r.Timestamp && (o.Tombstone != r.Tombstone || o.MetaTimestamp != r.MetaTimestamp) {
			return false
		}
	}
	return true
}
