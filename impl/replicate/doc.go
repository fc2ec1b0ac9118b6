// Package replicate replicates buckets to other S3 stores. It records a task for each write in the change journal, whose
// protocol and terms package journal describes. A destination is one bucket of a target, and the source is the local bucket.
//
// # Tasks
//
// A write opens and closes one task for each destination that selects it (write.go, task.go). A task's row is the only
// record that something is pending. It is removed once the destination has acknowledged, the source has deleted the
// version, or the rules lack the destination. So nothing is written to the source's objects, and the progress follows from
// a listing (progress.go):
//
//   - The rows of a destination sort by the time at which their writes began. Every write that was acknowledged before that
//     of the first closed row has been copied. In a strong policy that is exact, as far as the proxies' clocks agree.
//   - A version has a replication.Mark, which gives the name of its row, and so its x-amz-replication-status.
//   - The existing objects have a scan, whose row has the time zero and gives each key a task with that time (scan.go).
//
// The holder of a target's lease runs a lane for each destination (consumer.go, lanes.go, lane.go). An attempt at a task
// (attempt.go) finds the versions that it is about (source.go), and has package replica copy them. An open row stays in
// its place until its doubt ends. The backlog has no limit.
//
// # Storage format
//
// All of this is format version 14. The row of a task is named "<destination's ID>/<timestamp>/<hash of the key>/<random>",
// and that of a scan "<destination's ID>/<timestamp zero>/scan/<its timestamp>". Its content type is a task in JSON and
// base64, which has no secrets.
package replicate
