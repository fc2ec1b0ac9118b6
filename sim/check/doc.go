// Package check checks the properties of a simulation run. There is one file per property.
// Each checker is a function of the history (package model) and, where clients cannot observe
// enough, of the contents of the disks. A checker returns only violations that it can prove.
//
// # What the checkers can conclude
//
// Swift orders the writes to a name by X-Timestamp, which the proxy takes from its wall clock
// when the request arrives. Each node keeps the newest write that it has received. The rules
// below follow from this.
//
// The timestamp of a write lies between its Start and its End, plus or minus the proxy's clock
// error (Facts.Skew). The Last-Modified header of a PUT response narrows the interval: it is
// the timestamp rounded up to a second. The timestamp is known exactly once any read or disk
// shows the value, because each value is written only once. See [Bounds].
//
// A PUT that returned 201 is on a write quorum of disks (Facts.Copies). A PUT that returned
// 202 reached a node with data at least as new. The proxy then stores nothing, so 202
// guarantees only that such data exists somewhere. A DELETE that returned 204 or 404 left
// tombstones on a quorum.
//
// A write with no response, or with a 5xx response, may be on some disks or on none. It may
// appear, disappear and reappear in reads, and is never reported as lost. A write that
// [model.OutcomeOf] classifies as Failed must never be visible.
//
// A plain GET queries replicas one by one and uses the first that has the object. It may
// therefore return any value that was ever stored under the name and has not been destroyed,
// even one that was overwritten or deleted long ago: a replica that was unreachable still has
// it, and no replicator corrects it. X-Newest queries all replicas, but is a linearizable read
// only in the absence of faults. X-Newest does not compare the metadata written by a POST,
// which may always be stale.
//
// An expired object is absent unless the request explicitly opens expired objects, but it
// remains on the disks. Expiry uses the clock of the proxy that serves the request, so the
// same clock error applies as for timestamps.
//
// Once a response has named a version of an object, that version never changes and no client
// deletes it: it stays readable by its ID, regardless of what happens to the object. A read
// through a symlink is a read of its target, because workloads write each symlink once and
// never delete it. A TempURL response omits the metadata, so it is unknown which write its
// timestamp belongs to. A bulk delete is a deletion of each listed name, with the outcome
// given in the response; a deletion that the response does not mention may have happened. A
// copy writes a value with its own ID, whose content is identified by its ETag alone: this
// must be the ETag of a value that may have been at the source before the copy finished.
//
// Legacy versioning makes a copy on every overwrite, so its writes can fail whenever a copy
// can. In stack mode, a DELETE is a PUT of an older value. Such names are not registers, and a
// read may return an older value than before.
//
// A 404 is a stronger statement, because the proxy first queries every primary and as many
// handoffs, and ignores nodes that did not respond. See [NoLie].
//
// # Undecided checks
//
// Deciding linearizability can take arbitrarily long. A check that reaches its time limit
// counts as undecided in the [Report]: it is neither a violation nor a pass.
//
// # Properties
//
// A violation is named property/kind. Some of these are checked by package harness.
// Package general lists its own, such as model, copies and strong.
//
//   - assertion: The invariants that impl asserts hold.
//   - integrity: A response contains exactly one written value: no mixture, and no truncated body
//     that appears complete.
//   - no-lie: Status codes are correct: no 404 for an object that exists, no 201 for an incomplete
//     upload.
//   - durability: Every acknowledged write is intact on the disks, including named and archived
//     versions.
//   - listing, fresh-listing, listings: Listings honour their parameters and eventually show
//     exactly the existing objects. The expirer's queue has every expiring object.
//   - newest: While no fault is active, an X-Newest read returns the last acknowledged write.
//   - liveness: While no fault is active, requests complete in time and without 5xx.
//   - available: Faults within the budget cause no 5xx, and full disks remain readable.
//   - access: With Keystone, only a current credential with the right gives access, and a valid one
//     is never refused.
//   - notifications: After the faults, each request causes one Ceilometer notification.
//   - linearizable: Without faults, each object is a linearizable register.
//   - object-node, container-node, database-node: The objects, listing rows and containers of one
//     storage node are linearizable across crashes.
//   - replicas: Each replica of a container database has every write made while no fault was
//     active.
//   - usage: Object counts, byte totals and account listings match the stored data.
//   - suffix hashes, reclaim: REPLICATE returns the hashes of the files on disk, and old tombstones
//     are reclaimed.
//   - healed objects, healed databases and others: After faults and clients stop, every replica is
//     intact, current and on its primary device. Listings and totals are correct on each replica,
//     and queues are empty.
//   - deletions: Deleted objects do not reappear. The expirer deletes nothing early, and no object
//     that was overwritten.
//   - plaintext: With encryption, no body, user metadata or MD5 of a body is ever written to a
//     device.
//   - encryption: Every object and row decrypts with a separate implementation of Swift's format.
//   - rotation: An old root secret becomes removable, and then no file, row or queued update needs
//     it.
//   - relink: A partition power increase finishes, and leaves no file in another partition.
//   - log/panic, log/secret, drain: No daemon logs a panic or a root secret, and every daemon shuts
//     down when requested.
//   - no leak: All connections, files, bodies and goroutines are released.
//
// # Adding a checker
//
//  1. In a new file, write a function that takes the history, and the disk contents if needed, and
//     returns violations. Its comment states the property and why Swift's design guarantees it.
//     Report only what the history proves: a request with an unknown outcome may or may not have
//     taken effect.
//  2. Test it with a small history that violates the property, and with one that almost does.
//  3. Call it from judge.go.
//  4. Add a planted bug (sim/mutant) that it detects. Then run make sim: no seed may fail.
//
// If a checker rejects correct behaviour, find the rule of Swift that it overlooks, and add that
// rule to the checker and its comment. Do not simply weaken the checker until it passes.
package check
