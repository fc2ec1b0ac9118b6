// Package scenario is the registry of the simulations that apus-sim can run. A
// scenario boots a cluster or one storage node, runs clients while it injects
// faults, and then checks the responses, the disks and the open resources.
//
// The scenarios are in the subpackages api, s3, node, repair, daemons and managed,
// which do not import each other. Package harness holds the fixtures that they share.
//
// Many additions need only a new row in a table:
//
//	a proxy feature, with all kinds of aborted request   allFeatures in api/features.go
//	a request to a storage node, at every crash point    node/crash_points_script.go
//	a race between S3 requests                           conformance/s3/race*.go
//	a value that a daemon reports                        daemons/statistics_table.go
//
// The scenario daemon-statistics fails on a reported value that has no row.
package scenario
