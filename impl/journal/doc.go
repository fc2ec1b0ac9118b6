// Package journal is the change journal: durable queues that record the writes to buckets for targets outside the
// cluster. A target is a webhook, a message broker or an S3 store that an administrator has registered (targets.go,
// admin.go). Each target has one queue (queue.go), which is a container of rows; see package rows.
//
// The journal does not interpret the value of a row. Package notify writes and consumes the rows of event notifications,
// and package replicate those of bucket replication. The filter in middleware/journaling calls both for each write.
//
// # Protocol
//
//  1. Before a write stores anything, the filter stores an open row, which holds the intention.
//  2. After the write, the filter replaces that by a closed row, which holds the result. It removes the row if the write
//     was refused, and leaves it open if the outcome is unknown.
//  3. Each proxy has a [Runner] for each target (supervisor.go, runner.go). The one that holds the lease of the queue
//     (lease.go) runs the target's [Consumer], which passes the closed rows on to the target and then removes them.
//  4. An old open row is a doubt. The consumer reads the key from a majority to learn whether the write has taken effect
//     (doubt.go, objects.go).
//
// The lease only avoids repeats. It passes to another proxy if that reaches the target and its holder does not
// (takeover.go). A target that is slow or down keeps only its own queue waiting.
//
// # Storage format
//
// All of this is format version 14, except that version 15 adds Stalled and Unreachable to a [Status].
//
// A target is the record "target/<name>" of package directory, with a [Target] in its document. The account ".events"
// has its queue, the container "target-<name>", and its [Status], the unlisted object "status/<name>". The container
// "listeners" is the queue of notify's listeners.
//
// The row of an event is named "<timestamp>/<random>". A doubt moves to "later/<timestamp of the next look>/<random>",
// and an event that is set aside to "retry/<timestamp>/<random>". Package replicate names its own rows.
package journal
