// Package journal sends S3 event notifications, and replicates buckets. Its filter is the outermost layer of versioned_writes, and so sees each
// write of either API once. The object-expirer's pipelines have it too.
//
// # Promises
//
//   - A write to a bucket with a matching rule is acknowledged only after its event is on a write quorum of the primaries
//     of a queue, which is a majority of three replicas. The event stays there until its target has acknowledged it. It can
//     arrive more than once, and out of order.
//   - An event describes only what has been stored.
//   - In a strong policy, a rule applies to every write that ends after the rule was acknowledged.
//   - In a strong policy, a write that takes effect gives an event even if it is not acknowledged, unless another write
//     has replaced it, or it has begun before the rule. Sequencers have the order of the writes, so the highest is that of the key's last.
//
// # Protocol
//
// Each target has one queue (package rows). A write has one row in it for each rule that it may match:
//
//  1. When the write is authorized and its body complete, the proxy app calls web.Request.BeforeWrite. That stores an
//     open row, which holds the intention.
//  2. After the write, the filter replaces the row by a done row, which holds the event. If the write was refused it removes
//     the row, and if the outcome is unknown it leaves it. It also reads the rules again, for those that were added meanwhile.
//  3. One proxy holds the lease of the queue (lease.go). It sends the done rows, and then removes them. It sets aside those that a
//     working target does not take, and retries them separately (courier.go).
//  4. An old open row is a doubt. That proxy reads the key from a majority, and reports the write only if it finds it (doubt.go). It
//     looks again until several reads have reached all primaries, because a write on a minority can take effect late.
//
// The lease only avoids repeats. It passes to another proxy if that reaches the target and its holder does not (takeover.go).
// A target that is slow or down keeps only its own queue waiting, until that reaches the target's limit and the writes that would add
// to it get 503.
//
// A client of ListenBucketNotification makes its proxy a temporary destination of the bucket (listen.go).
//
// # Replication
//
// The queue of an S3 store holds tasks, which a write opens and closes as in steps 1 and 2 (task_write.go). A task's row is the only record
// that something is pending. It is removed once the destination has acknowledged, the source has deleted the version, or the rules
// lack the destination. So nothing is written to the source's objects, and the progress follows from a listing (progress.go):
//
//   - The rows of a destination sort by the time at which their writes began. Every write that was acknowledged before that of the
//     first done row has been copied. In a strong policy that is exact, as far as the proxies' clocks agree.
//   - A version has a replication.Mark, which gives the name of its row, and so its x-amz-replication-status.
//   - The existing objects have a scan, whose row has the time zero and gives each key a task with that time.
//
// The holder of the lease runs a lane for each destination (replicator.go, lane.go). A lane finds the versions that a task is about
// (source.go), and has package replica copy them. An open row stays in its place, and ends like a doubt. The backlog has no limit.
//
// # Storage format
//
// All of this is format version 14, except that version 15 adds Stalled and Unreachable to a [Status].
// The rules of a bucket are its sysmeta Notification, a percent-encoded JSON list of
// notification.Rule in chunks. Its sysmeta Notification-Listener-<proxy> is the time until which that proxy has listeners. An object
// that is written under a rule has the sysmeta Event-Token, by which step 4 recognizes it.
//
// A target is the record "target/<name>" of package directory, with a [Target] in its document. The account ".events" has its
// queue, the container "target-<name>", and its [Status], the unlisted object "status/<name>".
//
// A row is named "<timestamp>/<random>". A doubt moves to "later/<timestamp of the next look>/<random>", and an event that is
// set aside to "retry/<timestamp>/<random>". The rows of the container "listeners" have the prefix "<proxy>/". The content type
// of a row is an entry in JSON and base64. It is sealed like IAM's records, unless its writer has no iam filter and thus no secrets.
// Such an entry has no ETag and no metadata.
//
// The row of a task is named "<destination's ID>/<timestamp>/<hash of the key>/<random>", and that of a scan
// "<destination's ID>/<timestamp zero>/scan/<its timestamp>". Its content type is a task in JSON and base64, which has no secrets.
package journal
