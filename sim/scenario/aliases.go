package scenario

import (
	"context"

	"apus/impl/host"
	"apus/impl/swift"
	"apus/sim/check"
	"apus/sim/engine"
	"apus/sim/model"
	"apus/sim/scenario/api"
	"apus/sim/scenario/backend"
	"apus/sim/scenario/daemons"
	"apus/sim/scenario/harness"
	"apus/sim/scenario/node"
	"apus/sim/scenario/repair"
	"apus/sim/scenario/s3"
)

// This file keeps exported names of this package available by forwarding them to the
// subpackages that define and document them.

// Names of the artifacts and options of a run. See package harness.
const (
	PlanArtifact     = harness.PlanArtifact
	ScriptArtifact   = harness.ScriptArtifact
	HistoryArtifact  = harness.HistoryArtifact
	NodeArtifact     = harness.NodeArtifact
	TimelineArtifact = harness.TimelineArtifact
	TraceArtifact    = harness.TraceArtifact
	PicturesArtifact = harness.PicturesArtifact
	PlanOption       = harness.PlanOption
	ScriptOption     = harness.ScriptOption
	ProfileOption    = harness.ProfileOption
	DrawOption       = harness.DrawOption
	DrawOnly         = harness.DrawOnly
)

// FaultsOption is [backend.FaultsOption].
const FaultsOption = backend.FaultsOption

// BoundarySlices is [harness.BoundarySlices].
const BoundarySlices = harness.BoundarySlices

// Ground is [harness.Ground].
type Ground = harness.Ground

// Databases calls [harness.Databases].
func Databases(ctx context.Context, h *host.Host, hasher swift.Hasher, device model.Device, dir string, seen *check.Seen) error {
	return harness.Databases(ctx, h, hasher, device, dir, seen)
}

// EarlyEnds calls [api.EarlyEnds].
func EarlyEnds(ctx context.Context, n host.Net, base string, after func(name string) error) error {
	return api.EarlyEnds(ctx, n, base, after)
}

// Absence runs the scenario node-outages, which is a preset of [General].
func Absence(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return Registry()["node-outages"].Run(ctx, w)
}

// Beside runs the scenario shared-databases, which is a preset of [General].
func Beside(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return Registry()["shared-databases"].Run(ctx, w)
}

// Between runs the scenario writes-during-repair, which is a preset of [General].
func Between(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return Registry()["writes-during-repair"].Run(ctx, w)
}

// Boundary calls [node.Boundary].
func Boundary(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return node.Boundary(ctx, w)
}

// Cached calls [api.Memcache].
func Cached(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return api.Memcache(ctx, w)
}

// Coded runs the scenario lost-fragments, which is a preset of [General].
func Coded(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return Registry()["lost-fragments"].Run(ctx, w)
}

// Conformance calls [api.Conformance].
func Conformance(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return api.Conformance(ctx, w)
}

// Contended runs the scenario conditional-writes, which is a preset of [General].
func Contended(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return Registry()["conditional-writes"].Run(ctx, w)
}

// Copies runs the scenario divergent-replicas, which is a preset of [General].
func Copies(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return Registry()["divergent-replicas"].Run(ctx, w)
}

// Costs calls [daemons.Costs].
func Costs(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return daemons.Costs(ctx, w)
}

// Features runs the scenario aborted-requests, which is a preset of [General].
func Features(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return Registry()["aborted-requests"].Run(ctx, w)
}

// Figures runs the scenario daemon-statistics, which is a preset of [General].
func Figures(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return Registry()["daemon-statistics"].Run(ctx, w)
}

// Filled runs the scenario full-disks, which is a preset of [General].
func Filled(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return Registry()["full-disks"].Run(ctx, w)
}

// Founding calls [api.AbortedDownloads].
func Founding(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return api.AbortedDownloads(ctx, w)
}

// Handover runs the scenario conflicting-rings, which is a preset of [General].
func Handover(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return Registry()["conflicting-rings"].Run(ctx, w)
}

// Heal calls [harness.Heal].
func Heal(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return harness.Heal(ctx, w)
}

// Idle calls [daemons.Idle].
func Idle(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return daemons.Idle(ctx, w)
}

// Large calls [repair.LargeCluster].
func Large(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return repair.LargeCluster(ctx, w)
}

// Lifecycle runs the scenario lifecycle, which is a preset of [General].
func Lifecycle(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return Registry()["lifecycle"].Run(ctx, w)
}

// Meetings runs the scenario overlapping-requests, which is a preset of [General].
func Meetings(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return Registry()["overlapping-requests"].Run(ctx, w)
}

// Minority runs the scenario majority-down, which is a preset of [General].
func Minority(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return Registry()["majority-down"].Run(ctx, w)
}

// Missed runs the scenario missed-writes, which is a preset of [General].
func Missed(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return Registry()["missed-writes"].Run(ctx, w)
}

// Moves runs the scenario expirer-and-reaper, which is a preset of [General].
func Moves(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return Registry()["expirer-and-reaper"].Run(ctx, w)
}

// Node runs the scenario node-crashes, which is a preset of [General].
func Node(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return Registry()["node-crashes"].Run(ctx, w)
}

// Obeyed runs the scenario daemon-options, which is a preset of [General].
func Obeyed(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return Registry()["daemon-options"].Run(ctx, w)
}

// Planned calls [repair.Rebalance].
func Planned(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return repair.Rebalance(ctx, w)
}

// Races calls [s3.Races].
func Races(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return s3.Races(ctx, w)
}

// Random calls [harness.Random].
func Random(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return harness.Random(ctx, w)
}

// Refused runs the scenario rejected-requests, which is a preset of [General].
func Refused(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return Registry()["rejected-requests"].Run(ctx, w)
}

// Register calls [harness.Register].
func Register(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return harness.Register(ctx, w)
}

// Repairs runs the scenario power-cuts, which is a preset of [General].
func Repairs(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return Registry()["power-cuts"].Run(ctx, w)
}

// S3 calls [s3.S3].
func S3(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return s3.S3(ctx, w)
}

// Servers calls [node.Servers].
func Servers(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return node.Servers(ctx, w)
}

// Settled runs the scenario misplaced-objects, which is a preset of [General].
func Settled(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return Registry()["misplaced-objects"].Run(ctx, w)
}

// Sharded runs the scenario sharded, which is a preset of [General].
func Sharded(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return Registry()["sharded"].Run(ctx, w)
}

// Sync runs the scenario container-sync, which is a preset of [General].
func Sync(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return Registry()["container-sync"].Run(ctx, w)
}

// Updates runs the scenario failed-updates, which is a preset of [General].
func Updates(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return Registry()["failed-updates"].Run(ctx, w)
}

// Uploads runs the scenario multipart-uploads, which is a preset of [General].
func Uploads(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return Registry()["multipart-uploads"].Run(ctx, w)
}

// Verdict runs the scenario health-report, which is a preset of [General].
func Verdict(ctx context.Context, w *engine.World) (*engine.Report, error) {
	return Registry()["health-report"].Run(ctx, w)
}
