// Package versioning implements object versioning. Every PUT and DELETE in a container with
// X-Versions-Enabled creates a version with its own id, which can be listed, read, deleted and
// made current again.
//
// Package versioned defines how versions are stored. Package listing builds the listings. Package bucket enables
// versioning and deletes buckets. Below, c is a container with versioning.
//
// # Two protocols
//
// Filter.serveKey chooses one of two protocols for each request to a key. Neither calls the other.
//
//   - strongRequest, in the files strong*.go, commits each write in the key's record.
//   - eventualRequest, in the files eventual*.go, writes the version and the link one after the other. It serves
//     every key that has no record.
//
// The other files hold what both need: the reads of a key, which follow the same links in either protocol, and the
// headers of versions and links. These are the methods of objectRequest.
//
// Apart from serveKey, the strong protocol is entered in these places: postVersion and whileUnversioned from
// serveObject, keyReader.Finisher from listings, and [Collector] and [Finisher] from daemons.
//
// # S3
//
// Requests with web.Meta.S3Versioning get Amazon's semantics on the same storage: deleting the
// current version makes the next one current, the null version keeps its id and a
// DELETE with versioning suspended writes a null delete marker (null.go), and listings page as
// ListObjectVersions does (package listing).
//
// # Authorization
//
// Current objects are subject to the ACLs of c as usual. The versions container has no ACL, so
// only the account's owner may read or delete a version by its ID. As in Swift, restoring one needs only the write ACL of c.
//
// # Strong policies
//
// If both c and its versions container are in a strongly consistent policy, every write commits in the key's
// record (strong*.go). Package decision has the rules, and package record the protocol and its storage format.
// [Collector] cleans up after it. With versioning suspended, the staged version is copied to the
// plain object.
//
//   - A write can get 503 if versioning is first enabled during it, and an upload also if the bucket's
//     Object Lock changes.
//   - Proxies of earlier releases use no record, so the limits below apply while any of them serves c.
//
// # Limits in eventually consistent policies
//
// Without a record, a key is spread over a link, versions and rows, and has no single commit point. That
// leaves these interleavings, which docs/known-issues.md summarizes for users.
//
//   - A version without a link is listed as the latest, beside the current one, until the key is
//     written again or a day has passed. Its write may be in progress, or may have failed.
//   - An upload that is in progress when versioning is enabled can be overwritten by a later write
//     without becoming a version.
//   - A container update that is still queued in async_pending appears in no listing. If that
//     happens to a version on a majority of container replicas, deleting its successor makes an
//     older version current instead, or none. A replica also queues updates if it was down when the
//     container was created, until the container-replicator has run. DeleteBucket does not see such
//     an object either. A row that is merely slow is seen if it arrives before the deletion begins.
//   - If a version is stored only on handoff nodes that the proxy cannot reach, deleting its
//     successor also makes an older version current.
//   - A DELETE that got 503 can leave a null delete marker whose row is in async_pending. If the
//     key gets another null version and that is deleted before the row arrives, the marker appears
//     in its place. So can a null version that a failed write has archived, if the write that
//     replaces it gets 503 too, comes through the Swift API, cannot read the object that it
//     replaces, or reaches no replica of the archived copy.
//   - While versioning is suspended, a restore through the Swift API (PUT ?version-id=) replaces an
//     object that is uploaded between its last read of the key and its write. If it restores the
//     null version, which that upload deletes, at least one of the requests fails and the key can
//     be left with neither object.
//   - While versioning is suspended, deleting a delete marker that is older than reclaim_age
//     restores the object with a timestamp of an hour ago. It can then replace a concurrent upload
//     that has taken longer, or lose to a failed DELETE of that hour. Keep reclaim_age above one
//     hour.
//   - The deletion of the current version by ID is dated after the last Swift POST to its key, and
//     so outranks an upload that began before that POST.
//   - With versioning enabled, such an upload becomes current, unless a deletion through the Swift
//     API gets 503 halfway.
//   - While versioning is suspended, such a PutObject or copy gets 503 and must be repeated. So
//     does one whose object is tagged or deleted by ID before the response.
//   - While versioning is suspended, such an upload through the Swift API can be lost, as in Swift.
//     So can a multipart upload, if the POST arrives between the first attempt to complete it and
//     the one that succeeds.
//   - If a delete marker is deleted before its DELETE has finished, and that request then cannot
//     read the marker's replicas, the key stays hidden although its versions exist.
//   - A DELETE that fails or crashes can leave its null delete marker. If the DELETE was
//     conditional, the marker hides an archived null version only if the condition held, and only
//     until the key's next write. Otherwise it does so once the object is deleted or overwritten.
//   - A conditional DELETE that got 503 can leave a marker that has not taken effect. If the key
//     already had a current marker, listings show the new one as the latest, but deleting the
//     earlier one still restores the object.
//   - A conditional deletion by ID deletes the version before it makes the next one current. In
//     between, or after a crash, the Swift API and Python proxies return 404 for the key. An S3
//     read repairs it.
//   - If the object is newer than the proxy's clock, a conditional write waits for up to a second,
//     or else takes an ID just after the object's timestamp. CompleteMultipartUpload cannot change
//     its ID. It gets 409 instead of waiting, and with more skew its version is current but listed
//     as the older one.
package versioning
