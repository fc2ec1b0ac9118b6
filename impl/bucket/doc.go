// Package bucket serves the requests that concern a bucket as a whole. It is part of the versioned_writes filter,
// and precedes package versioning, which serves the bucket's keys.
//
//   - fence.go is the outermost layer. It orders every write to a strongly consistent bucket before or after the
//     bucket's deletion, which is in strong_deletion.go.
//   - deletion.go deletes an eventually consistent bucket together with its versions container.
//   - settings.go orders the changes of settings that depend on each other.
//   - versioning.go enables and suspends versioning, and creates the versions container.
//   - import.go refuses the writes of clients while a bucket is being imported.
//
// In a strong policy, deletions and ordered changes of settings commit in the bucket's record. Package record has
// that protocol.
//
// # Enabling versioning in a strong policy
//
// Writes to an unversioned bucket have no record, so enabling versioning must exclude them by other
// means. The proxy first sets the sysmeta Versions-Pending, and waits until every lease on the old
// settings has expired. It then enables versioning and clears the mark. An unversioned write checks
// the settings between its first phase and its commit, and again afterwards. It trusts no lease while
// the mark is set. If it finds versioning enabled, it gets 503.
//
// # Bucket settings
//
// Some settings constrain each other: ACLs, the bucket policy, the public access block, ownership,
// versioning and Object Lock. In a strong policy, a change of one commits in the bucket's record,
// provided that none has changed since the request read them. Its only effect is the container POST
// or PUT. Otherwise s3api checks the request again, and after 8 attempts responds with 409.
//
// # Deleting a bucket in a strong policy
//
// The invariant: a write is acknowledged only if every deletion of its bucket that can still commit will list its row.
//
// A deletion is a transaction on the bucket's record. After it has read the record, it sets the fence, the sysmeta
// Deletion-Pending. It waits until every lease on the old settings has expired, and then lists the bucket and its
// versions. If both are empty, it commits their DELETEs. These have fixed timestamps and container servers do not
// refuse them, so they can be repeated, and cannot harm a later bucket of the name. Only a commit in the same record
// removes the fence.
//
// A write reads the settings once a quorum has its row, and finds one of three things:
//
//   - No fence. A deletion that has listed the bucket earlier has lost its fence to a commit, so its swap fails. Any
//     other lists the row.
//   - The fence. The write commits its removal, with the same result. If a deletion has committed first, the write
//     finishes that.
//   - No bucket, or one with a later delete timestamp. The write gets 503. If there is no bucket, it deletes its
//     object.
//
// Writes of objects and settings also check before they begin, so the next one finishes or cancels an interrupted
// deletion.
//
// In Swift, a row brings a deleted container back. A committed DELETE therefore leaves its timestamp in the sysmeta
// Deletion-Committed. A container that exists although that is its last PUT or DELETE is a remnant. By the invariant
// none of its objects has been acknowledged, and the next request to the container deletes them.
//
// A pipeline without this filter ignores the fence. For its sake a deletion reserves the container (package merge) from
// its listing on, and a remnant is restored if it has an object that is dated more than a minute after the deletion, or
// at any time after one that was interrupted.
//
// A sharded remnant gets 503 until its shards have reported that they are empty.
//
// Objects do not name their bucket's generation. An upload that has failed, and whose row no listing has shown, can
// thus appear in the next bucket of the name.
package bucket
