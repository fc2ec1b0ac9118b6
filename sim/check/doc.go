// Package check checks what clients cannot see: the contents of the disks, and the history of a single storage node. There
// is one file per property. A checker returns only violations that it can prove. Package reference checks the responses
// of the proxies.
//
// [Scan] reads the objects on a disk without the code that wrote them. It has its own implementation of Swift's
// encryption, and decodes erasure-coded objects.
//
// # Undecided checks
//
// Deciding linearizability can take arbitrarily long. A check that reaches its time limit
// counts as undecided in the [Verdict]: it is neither a violation nor a pass.
//
// # Properties
//
// A violation is named property/kind. Some of these are checked by package harness.
// Package general lists its own, such as model, copies and strong.
//
//   - assertion: The invariants that impl asserts hold.
//   - healed objects, healed databases and others: After faults and clients stop, every replica is
//     intact, current and on its primary device. Listings and totals are correct on each replica,
//     and queues are empty.
//   - listings: The expirer's queue has every expiring object.
//   - shards: The shard ranges of a container do not overlap, and no row is lost while it is split or shrunk.
//   - usage: The object counts and byte totals of each database match its rows.
//   - suffix hashes, reclaim: REPLICATE returns the hashes of the files on disk, and old tombstones
//     are reclaimed.
//   - object-node, container-node, database-node: The objects, listing rows and containers of one
//     storage node are linearizable across crashes.
//   - plaintext: With encryption, no body, user metadata or MD5 of a body is written to a device.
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
//  1. In a new file, write a function that takes the disk contents ([Seen]) and returns violations. Its comment states
//     the property and why Swift's design guarantees it.
//  2. Test it with small disk contents that violate the property, and with some that almost do.
//  3. Call it from the method inspect of package general, which runs after each pass of a repair.
//  4. Add a planted bug (sim/mutant) that it detects. Then run make sim: no seed may fail.
//
// If a checker rejects correct behaviour, find the rule of Swift that it overlooks, and add that
// rule to the checker and its comment. Do not simply weaken the checker until it passes.
package check
