// Package scenario is the registry of the simulations that apus-sim can run. A
// scenario boots a cluster or one storage node, runs clients while it injects
// faults, and then checks the responses, the disks and the open resources.
//
// Most scenarios are presets of package general. The others are in the subpackages access, api, s3, node, repair and
// daemons, which do not import each other. Package harness holds the fixtures that they share.
//
// Many additions need only a new row in a table:
//
//	a proxy feature, with all kinds of aborted request   allFeatures in api/features_test.go
//	a request to a storage node, at every crash point    node/crash_points_script.go
//	a race between S3 requests                           conformance/s3/race*.go
//
// # Options
//
// An invalid value stops the command with exit code 2. So does a match or parts option that selects
// nothing, except in default, mix and targeted. The flag --for sets the virtual duration of idle,
// and that of a fault plan, which is at most an hour.
//
// # Adding a scenario
//
//  1. Write a func(context.Context, *engine.World) (*engine.Report, error) in the subpackage that
//     fits. Return violations in the report. Return an error only if the run could not be
//     performed.
//  2. Take all randomness from World.Stream(name), so that one part of a run can change without
//     affecting the others. Use package time for waiting; it is virtual.
//  3. Make it shrinkable. Guard each optional step with World.Part(name).
//  4. Add it to [Registry], with a description and its options. Add it to targeted in mix.go if
//     make sim should run it.
//  5. Add a planted bug (sim/mutant) that only this scenario detects.
package scenario
