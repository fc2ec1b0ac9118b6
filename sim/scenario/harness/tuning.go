package harness

import (
	"fmt"
	"slices"
	"time"

	"apus/impl/tools/layout"
	"apus/sim/disk"
	"apus/sim/engine"
)

// DisableInlinePut makes proxies wait for 100 Continue from the object servers before they
// send any body, as they do for large ones.
func DisableInlinePut(l *layout.Cluster) { l.Proxy = append(l.Proxy, "inline_put_size = 0") }

// smallLog makes the write-ahead log checkpoint often.
const smallLog = "redo_log_mb = 1"

// DisableRedoLog turns off the write-ahead log of object servers that were configured by
// [Tune], so that they sync small writes individually, like large ones.
func DisableRedoLog(l *layout.Cluster) {
	l.Object[slices.Index(l.Object, smallLog)] = "redo_log_mb = 0"
}

// nearNodes is the number of storage nodes in the proxies' region when there are two regions.
const nearNodes = 2

// UseTwoRegions moves all but the first two nodes to a second region. Proxies read local
// replicas first, and replicators send each object to a remote region only once.
func UseTwoRegions(l *layout.Cluster) {
	for i := nearNodes; i < len(l.Nodes); i++ {
		l.Nodes[i].Region = 2
	}
	l.Proxy = append(l.Proxy, "sorting_method = affinity", "read_affinity = r1=100")
}

// NodeTimeout is the proxy's recoverable_node_timeout: how long it waits for a node before it
// tries another.
const NodeTimeout = 3 * time.Second

// AccountSuppressionOption sets how long updaters skip an account after an update to it has
// failed.
const AccountSuppressionOption = "account_suppression_time = 5"

// ReclaimAgeOption returns the configuration line that sets reclaim_age.
func ReclaimAgeOption(age time.Duration) string {
	return fmt.Sprintf("reclaim_age = %d", int(age.Seconds()))
}

// Tune sets the options in which simulated clusters differ from production. Timeouts and
// retention times are shorter, so that a minute of virtual time holds many faults and their
// consequences.
func Tune(l *layout.Cluster) {
	l.Proxy = append(l.Proxy,
		"node_timeout = 5", fmt.Sprintf("recoverable_node_timeout = %g", NodeTimeout.Seconds()), "conn_timeout = 0.5",
		"error_suppression_interval = 5", "error_suppression_limit = 10",
	)
	l.Object = append(l.Object, ReclaimAgeOption(ReclaimAge),
		"conn_timeout = 0.5", "node_timeout = 3", smallLog)
	l.Container = append(l.Container, "conn_timeout = 0.5", "node_timeout = 3")
	l.Default = append(l.Default, "client_timeout = 12", AccountSuppressionOption)
}

// SyncHostsOption lets containers be synced to the proxies of the same cluster.
const SyncHostsOption = "allowed_sync_hosts = 10.0.1.1"

// Century is an interval so long that a daemon practically never runs.
const Century = 100 * 365 * 24 * time.Hour

// SSDLatency is the latency of a simulated SSD.
var SSDLatency = disk.Latency{
	Read: 100 * time.Microsecond, Write: 50 * time.Microsecond, Sync: time.Millisecond,
	Meta: 20 * time.Microsecond, Tail: 200 * time.Microsecond,
}

// SyncKey is the key that synced containers share.
const SyncKey = "secret"

// partSize is the minimum size of every part of a multipart upload but the last. Amazon's 5
// MiB would not test anything more.
const partSize = 100_000

// TuneSmallParts is like Tune, but also allows small parts in S3 multipart uploads.
func TuneSmallParts(l *layout.Cluster) {
	Tune(l)
	l.Filters = map[string][]string{"s3api": {fmt.Sprint("min_segment_size = ", partSize), "cors_preflight_allow_origin = *"}}
}

// HealReclaimAge is a reclaim_age that is longer than any run that does not advance the clocks.
const HealReclaimAge = 7 * 24 * time.Hour

// SetReclaimAge changes the reclaim_age of servers that were configured by [Tune].
func SetReclaimAge(l *layout.Cluster, age time.Duration) {
	line := ReclaimAgeOption(age)
	l.Object[slices.Index(l.Object, ReclaimAgeOption(ReclaimAge))] = line
	l.Account, l.Container = append(l.Account, line), append(l.Container, line)
}

// ReplicatedPolicies returns one or two storage policies without erasure coding.
func ReplicatedPolicies(w *engine.World) []layout.Policy {
	list := []layout.Policy{{Name: "gold", Replicas: 3}, {Name: "silver", Replicas: 3}}
	return list[:1+w.Stream("policies").IntN(2)]
}

// PolicyNames returns the names of the policies.
func PolicyNames(list []layout.Policy) (names []string) {
	for _, p := range list {
		names = append(names, p.Name)
	}
	return names
}
