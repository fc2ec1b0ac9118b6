package store

import (
	"slices"

	"apus/impl/assert"
	"apus/impl/db/broker"
	"apus/impl/swift"
)

// checkLocked must precede every change of the files in d.dir that other processes can see.
func (d *db) checkLocked() error {
	return assert.Check(d.dirLocked.Load(), "the files of a database change only under its directory's lock")
}

// encodeRow appends the entry of a row for the pending file.
func (d *db) encodeRow(buf []byte, r broker.Row) []byte {
	text := appendEntry(buf, r.Fields())
	if assert.Thorough() {
		parsed, err := d.parseEntry(text[len(buf)+1:])
		assert.That(err == nil && slices.Equal(parsed.Fields(), r.Fields()), "a pending entry parses as the row that was written", r, parsed, err)
	}
	return text
}

// checkReclaimed verifies the last state of a database that is about to be removed without asking its peers.
func checkReclaimed(info *broker.ReplicationInfo, before swift.Timestamp) error {
	put, _ := swift.ParseTimestamp(info.PutTimestamp) // an invalid one counts as zero
	del, _ := swift.ParseTimestamp(info.DeleteTimestamp)
	return assert.Check(info.Count <= 0 && put.Before(del) && del.Before(before), "a reclaimed database is empty and was deleted before reclaim_age", info)
}
