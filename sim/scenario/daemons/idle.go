package daemons

import (
	"context"
	"fmt"
	"time"

	"apus/impl/daemon"
	"apus/sim/cluster"
	"apus/sim/disk"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

// idleInterval is the time between passes of the daemons.
const idleInterval = 5 * time.Minute

// The budget of a daemon for a pass with nothing to do: twice the highest measured cost.
const (
	idleDials = 16
	idleCalls = 350
	idleBytes = 7 << 10 // each for bytes read, written and sent
)

// Idle runs a cluster without clients for an hour, or for World.For. All daemons must use
// almost no resources.
func Idle(ctx context.Context, w *engine.World) (*engine.Report, error) {
	only := []daemon.Kind{} // nil would mean all daemons
	for _, k := range daemon.Kinds() {
		if !k.IsServer() && w.Part(string(k)) {
			only = append(only, k)
		}
	}
	length := time.Hour
	if w.For > 0 {
		length = w.For
	}
	cfg, r := cluster.Config{UpdaterInterval: idleInterval, Repair: cluster.Repair{Interval: idleInterval, Only: only}}, &engine.Report{}
	return harness.RunCluster(ctx, w, cfg, r, func(c *cluster.Cluster) error {
		time.Sleep(length)
		passes := int64(length/idleInterval) + 1
		for _, s := range c.Spent() {
			r.Checks++
			calls := s.Disk.Calls(^disk.OpSet(0))
			if s.Net.Dials > idleDials*passes || calls > idleCalls*passes || max(s.Net.Sent, s.Disk.Read, s.Disk.Written) > idleBytes*passes {
				r.Violations = append(r.Violations, engine.Violation{Check: "idle", Message: fmt.Sprintf(
					"in %v without client requests, %s on %s opened %d connections, made %d disk calls, sent %d bytes, read %d and wrote %d",
					length, s.Kind, s.Machine, s.Net.Dials, calls, s.Net.Sent, s.Disk.Read, s.Disk.Written)})
			}
		}
		return nil
	})
}
