// Package interop verifies against Debian's Python Swift that rings, builder files, the
// on-disk format and the backend protocol are compatible: each implementation reads, serves,
// audits and updates the data that the other writes, and servers of both work in one cluster.
//
// "make interop" installs the dependencies and runs the tests; plain "go test" skips them.
// With -short, it runs only those that do not call skipIfShort.
//
// # Tests
//
//   - TestRings: Each implementation reads, validates and rebalances the other's rings and builder
//     files. Every partition has the same primaries and handoffs, in the same order.
//   - TestExchange: The storage servers return the same responses, and write the same rows,
//     attributes and async pendings. Each serves the other's data.
//   - TestAudits, TestHashes: Neither side's auditors quarantine the other's data, Swift's info
//     tools read apus's files, and suffix hashes agree.
//   - TestSsync, TestObjectReplicators, TestDatabaseReplicators, TestContainerSync: Replication and
//     container sync produce the same files and rows for every combination of sender and receiver.
//   - TestPendingUpdates: Each updater delivers the other implementation's async pendings.
//   - TestSharedDatabase, TestKilledWriter, TestHotJournal: Processes of both implementations share
//     a database without losing rows, also after kill -9. apus preflight reads a database with a
//     hot journal without changing it.
//   - TestShardedBySwift: apus updates and lists containers that Swift's sharder has sharded fully
//     or partly. The sharder can then finish, and both proxies return the same listing.
//   - TestCommands, TestInit, TestInitTakesOver: The command-line tools, including swift-init, have
//     the same output and effect. apus's swift-init stops servers that Swift's started.
//   - TestTakeover: During a node-by-node migration with one rollback, clients of either proxy get
//     no incorrect response and no data is lost. Both sides' auditors and apus health agree at the
//     end. make takeover runs the long version, whose baseline is logged but not checked.
//   - TestErasureCodes, TestLegacyChecksums, TestDamagedHeaders, TestGoldenFragments: impl/lib/ec
//     and PyECLib produce identical fragments for every ec_type, and each decodes and reconstructs
//     from the other's.
//   - TestErasureCodedClusters, TestObjectReconstructors: Each proxy reads the other's
//     erasure-coded objects, and both reconstructors restore the same fragments.
//   - TestEncryption: Each proxy reads what the other has encrypted, with two root secrets and on
//     both kinds of storage node. No plaintext reaches a disk.
//   - TestStaleReads: The consistency checker finds stale reads in Python Swift after a node has
//     missed writes.
//   - TestSwitchConsistency: A policy with data can be made strongly consistent and eventually
//     consistent again. Python Swift then reads, lists and changes the old and the new data.
//   - TestReferenceModel: The simulator's reference model predicts the responses of Python Swift.
//   - TestFilterHost: Python filters run in apus-filter-host in front of an apus proxy.
//   - TestS3: A multipart upload started through one implementation's proxy can be completed
//     through the other's.
//   - TestMixedClusters: A cluster with both kinds of storage node passes every conformance case
//     through either proxy; -short runs only a sample. That sample, one case per feature,
//     resource and verb, also runs with each proxy over the other's nodes, and on Python Swift
//     alone as a control. Skipped cases are printed with reasons.
//
// Accepted differences are documented where the tests ignore them: Normalized in
// conformance/servers/response.go, ci/interop/dump.py, commandCases in ci/interop/commands_test.go,
// and expectedSkip in ci/interop/mixed_test.go for cases that may be skipped. Non-ASCII header
// names are not tested, because the tests' HTTP client cannot send them.
package interop
