package layout

import (
	"fmt"
	"math/bits"
	"slices"

	"apus/impl/config/defaults"
)

const (
	// NoSegmentRateLimit is the option that disables rate limiting of large object segments.
	NoSegmentRateLimit = "rate_limit_segments_per_sec = 0"
	// AnyIssuer is the option that lets every account add OIDC providers.
	AnyIssuer = "oidc_issuers = *"
)

// AllInOne describes a cluster that runs in one process, as those of "apus aio" and of the container image do.
// The simulator takes the options of its single node from here too.
type AllInOne struct {
	Nodes int
	// Account is that of the first user.
	Account  string
	Strong   bool // the storage policy is strongly consistent
	InMemory bool
	Faults   bool // a fault plan stalls nodes so that they time out
}

// Replicas returns the number of replicas in a policy without erasure coding.
func (a AllInOne) Replicas() int { return min(a.Nodes, 3) }

// PartPower returns the partition power. The cluster never grows, so four partitions for each node suffice.
// Each further one would cost files, voters and a share of every background pass.
func (a AllInOne) PartPower() int {
	const partitionsPerNode, maxPower = 4, 8
	return min(bits.Len(uint(a.Nodes*partitionsPerNode-1)), maxPower)
}

// Omitted returns the names of the default options that do not suit such a cluster. Its proxy is behind no
// load balancer, and a health check must not restart a container because a test has stopped its nodes.
func (a AllInOne) Omitted() []string { return []string{"check_storage"} }

func (a AllInOne) defaults(section string) []string {
	return defaults.For(a.Account).Without(a.Omitted()...).In(section).Lines()
}

// Configure sets the storage policy of a cluster, and the options of its servers, filters and daemons.
func (a AllInOne) Configure(l *Cluster) {
	l.Replicas, l.PartPower, l.Cache, l.Daemons = a.Replicas(), a.PartPower(), true, a.Daemons()
	l.Policies = []Policy{{Name: "gold", Replicas: l.Replicas, Strong: a.Strong}}
	l.Swift = append([]string{"[" + defaults.ConstraintsSection + "]"}, a.defaults(defaults.ConstraintsSection)...)
	// Without error limiting, the proxy uses a node as soon as it has restarted.
	l.Proxy = []string{"allow_account_management = true", "error_suppression_interval = 0"}
	own := map[string][]string{"iam": {AnyIssuer}, "slo": {NoSegmentRateLimit}, "dlo": {NoSegmentRateLimit}}
	l.Filters = map[string][]string{}
	for _, name := range defaults.Pipeline() {
		l.Filters[name] = append(a.defaults("filter:"+name), own[name]...)
	}
	if !a.Faults {
		waitForBusyNodes(l)
	}
	if a.Nodes == 1 { // deleting then frees space within a minute
		l.Object, l.Daemons["object-replicator"] = append(l.Object, "pack_tombstones = true"), every(15)
	}
}

// SetBallast sets the option ballast_mb of all storage servers.
func (c *Cluster) SetBallast(megabytes int) {
	option := fmt.Sprint("ballast_mb = ", megabytes)
	for _, options := range []*[]string{&c.Object, &c.Container, &c.Account} {
		*options = append(slices.Clip(*options), option)
	}
}

// waitForBusyNodes makes servers wait for each other. The default timeouts let a cluster continue
// without a failed machine, at the price of stale listings. In one process a slow node is only as
// busy as all the others, and a stopped one refuses connections at once.
func waitForBusyNodes(l *Cluster) {
	timeouts := []string{"conn_timeout = 60", "node_timeout = 60"}
	l.Proxy = slices.Concat(l.Proxy, timeouts, []string{"post_quorum_timeout = 60"})
	l.Object = slices.Concat(timeouts, []string{"container_update_timeout = 60"})
	l.Container = timeouts
}

// Daemons returns the options of the background daemons. Damage and deletions are handled promptly,
// without reading the disks constantly or logging every pass.
func (a AllInOne) Daemons() map[string][]string {
	options := map[string][]string{
		"account-replicator": every(30), "container-replicator": every(30), "object-replicator": every(60), "object-reconstructor": every(60),
		"account-auditor": every(1800), "container-auditor": every(1800), "object-auditor": every(1800),
		"account-reaper": every(60), "container-sync": every(60), "container-sharder": every(30), "container-reconciler": every(60),
		"container-updater": every(15), // the expirer finds a new queue once its account lists it
		"object-updater":    every(15), // one node has no other replica of a row
	}
	options[expirer] = lastOfEach(a.defaults(expirer), every(30), []string{"s3_lifecycle_interval = 30"}, a.collectorOptions())
	if a.InMemory { // no tool can reach a database to enable sharding
		options["container-sharder"] = every(1800)
	}
	return options
}

func every(seconds int) []string {
	return []string{fmt.Sprintf("interval = %d", seconds), "log_level = NOTICE"}
}

// collectorOptions returns the options of the object-expirer that free unused parts, and the records of versioned keys.
func (a AllInOne) collectorOptions() []string {
	switch {
	case a.InMemory: // memory is scarce
		return []string{"s3_parts_interval = 1", "s3_parts_grace = 3", "s3_parts_sweep_interval = 300", "s3_parts_min_free_percent = 50", "versioning_interval = 15"}
	case a.Nodes == 1: // there is no replication to wait for
		return []string{"s3_parts_interval = 5", "s3_parts_grace = 25", "s3_parts_sweep_interval = 3600", "versioning_interval = 15"}
	}
	return []string{"s3_parts_interval = 10", "s3_parts_grace = 30", "s3_parts_sweep_interval = 3600", "versioning_interval = 30"}
}
