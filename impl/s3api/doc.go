// Package s3api is the s3api filter, which implements the Amazon S3 API on top of Swift's. A
// request with an S3 signature is translated into sub-requests to the same pipeline; any other
// request passes through.
//
// # Request flow
//
// Package signature parses the signature, package payload verifies the body as it is read, and
// the operation table selects the handler. A request is refused if it has a parameter or header that
// apiOperations does not declare for its operation, or an element that package document does not. An operation sends sub-requests that carry the
// client's signature to the later filters. The auth filter there knows the secret, and so
// authenticates and authorizes the client. Errors are defined in package s3err.
//
// # Structure
//
// A call is one client request: its parsed fields, the helpers that send sub-requests, and the
// translation of Swift's responses. Each group of operations has a handler type, and the logic
// that several groups share has types such as authorizer and uploadManager. Each names its
// dependencies in fields, and newHandlers connects them for one call.
//
// # Storage format
//
// The format is that of Python Swift's s3api, so that both can serve one cluster. A bucket is
// a container, and a key is an object of that name. Sysmeta names begin with S3api- (formerly
// Swift3-). A multipart upload of key to bucket is the empty object "key/uploadID" in the
// container "bucket+segments", and its parts are "key/uploadID/number" there. The result is a
// static large object with the sysmeta S3api-Upload-Id and S3api-Etag (the MD5 of the parts'
// MD5s, "-" and their number), which the container listing receives as the parameter s3_etag.
// Package multipart describes apus's additions.
//
// # Limits of overlapping requests
//
// The creation of a bucket has no single commit point. Nor have its deletion and changes of its settings,
// except in a strong policy (package bucket, and ordered_settings.go). That leaves these
// interleavings. docs/known-issues.md summarizes them for users.
//
//   - Container servers keep the reservation of a CreateBucket in memory for 5 seconds. A request
//     that loses it to another gets 503, but a replica that the other has not reached can accept
//     it, and replication can then spread its settings to the bucket.
//   - An upload that overlaps a successful DeleteBucket and gets 503 can leave its object on disk
//     and its row in async_pending. The row stays there until the bucket is created again, which
//     then has the object. The row restores the bucket if a shard, a Python server or a replica
//     that has missed the deletion accepts it. In an eventually consistent policy it also does
//     unless a container server had refused it before the object server responded. A row that stays
//     replaces any older one of its key there.
//   - A multipart upload can survive DeleteBucket, and is then listed in a new bucket of the same
//     name. That happens if it is created during the deletion, if the bucket is created again
//     during the deletion, or if sub-requests of either request fail.
//   - An upload gets 503, although it may be stored, if most container replicas do not respond in
//     time, because one may be deleting the bucket. It also gets 503 if its bucket is deleted and
//     created again meanwhile, or a slow DeleteBucket holds back its row, unless the bucket lists
//     the key.
//   - A DeleteBucket that takes more than 5 seconds, such as to list many shards, gets 503 if other
//     requests use the bucket meanwhile.
//   - A replica may have accepted a DeleteBucket that got 503. The proxy cancels that deletion
//     unless it has taken effect, which changes the bucket's creation date. If the cancellation
//     fails too, the bucket can vanish when it is next empty. PutBucketVersioning cancels such a
//     deletion first, but cannot if versioning is enabled for the first time while the only replica
//     that has it is down, or if the container servers run Python Swift. The bucket can then vanish
//     with its last current object. Its versions return if you create it again and enable
//     versioning. As in Swift, a container PUT or POST through the Swift API that precedes the
//     cancellation can leave an eventually consistent bucket without its settings.
//   - DeleteBucket returns 503 while the replicas have different settings and cannot exchange them,
//     such as when two of three container servers run Python Swift. It succeeds once they agree.
//   - If DeleteBucket fails after it has deleted the versions container of an empty bucket, and
//     cannot cancel the deletion or create that container again, writes get 503. Repeat
//     DeleteBucket, or PutBucketVersioning while all replicas of the bucket are up.
//   - Without the bucket's record, as in an eventually consistent policy, changes of different
//     settings are not serialized. Suspending versioning and enabling Object Lock at once can both
//     succeed; versioning then stays enabled. If two requests enable Object Lock at once, a
//     multipart upload that begins between them gets NoSuchUpload. Do not change the ACL and the
//     public access block at once: either change can undo the other's effect on a public ACL, or on
//     the copy of any ACL by which Python Swift proxies authorize access to parts.
//   - In an eventually consistent policy, proxies cache bucket settings. They see a change at once
//     if they share memcached, otherwise within a minute. A proxy that does not see versioning
//     enabled yet returns 503 for the deletion of an existing version. If DeleteBucket gets 503 and
//     takes effect only later, a proxy that still has the old settings can create versions in a new
//     bucket of the same name.
//
// Tags, ACLs and locks are metadata that is read and written in separate sub-requests. In a strong
// policy the first item applies only to buckets that have never had versioning, and the next three to none.
//
//   - A change of tags, retention or legal hold that got 503 can stay on a minority of the replicas
//     until the next change. In a bucket with tags or locks, a Swift POST that got 503 can change
//     the metadata without the content type.
//   - While handoff nodes stand in for primaries, concurrent tag changes through two proxies can
//     lose an update. So can a tag change on a null version that is being overwritten (with erasure
//     coding, on only some replicas), and an ACL change if the overwrite comes through the Swift
//     API.
//   - A change of tags, or a Swift POST in a bucket with tags or locks, is dated just after the
//     object that the primaries have. If a newer upload is only on handoff nodes, it replaces that
//     object together with the change.
//   - If an overwrite of a locked null version has failed, the version regains its lock of that
//     time with the next overwrite, even if the lock was released in between.
//   - Object ACLs and s3:ExistingObjectTag conditions are checked by one sub-request, and the
//     object is read by another. If the two see different grants or tags, because of a concurrent
//     change or a stale replica, the request gets 503. This covers reads, the source of a copy, and
//     changes of tags, ACL, retention and legal hold. The next four items are the exceptions.
//   - A write that replaces or deletes the object is not made conditional on its tags.
//   - A change of tags, ACL or lock does not notice a change of the same object's tags or ACL after
//     its own last read.
//   - With s3_acl, tags by which a policy extends a read to a segment or a symlink's target are not
//     compared, unless policies_in_swift_api is set.
//   - A 416 for a dynamic large object is not compared, and can reveal that the object is shorter
//     than the range.
//
// # Conditions on links and large objects
//
// A condition is evaluated on what is stored under the key. The ETag that a read returns therefore
// does not match for a dynamic symlink, a dynamic large object, or a static symlink to a large
// object. Nor does it for a static large object that was written through the Swift API and is a
// version. If-Match: * works for all of them.
//
// x-amz-if-match-last-modified-time is compared with the time at which the key was last written.
// That differs from the displayed time after a POST through the Swift API, and after an older
// version has become current again. The condition then returns 412; use If-Match instead.
//
// # Checksums
//
// If the client sends no checksum, the algorithm is the first of: x-amz-checksum-algorithm of the
// request or of a part's upload; that of a copy's source; CRC64NVME with default_checksum. Only the
// first applies to encrypted parts. A multipart object has a checksum if every part has one with
// that algorithm.
package s3api
