// Package scenario is the registry of the simulations that apus-sim can run. A
// scenario boots a cluster or one storage node, runs clients while it injects
// faults, and then checks the responses, the disks and the open resources.
//
// The scenarios are in the subpackages api, s3, node, repair, daemons and managed,
// which do not import each other. Package harness holds the fixtures that they share.
package scenario
