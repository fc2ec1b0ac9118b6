package general

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/impl/event"
	"apus/impl/host"
	"apus/impl/tools/layout"
	"apus/sim/cluster"
	"apus/sim/disk"
	simnet "apus/sim/net"
	"apus/sim/reference"
	"apus/sim/scenario/harness"
)

// partsGrace is the time for which the part collector keeps unused parts.
const partsGrace = time.Hour

const maxNodes = 9

// syncRealm is the realm of container sync, whose only cluster is the simulated one.
const syncRealm = "realm"

func (r *run) clusterConfig() cluster.Config {
	switch r.deployment {
	case singleNode:
		return r.singleNodeConfig()
	case managedCluster:
		return r.managedConfig()
	}
	return r.manualConfig()
}

// manualConfig draws the topology, the storage policies and the options of the run.
func (r *run) manualConfig() cluster.Config {
	w, rng := r.world, r.world.Stream("cluster")
	r.model = reference.Config{MinPartSize: minPartSize, ImmutableParts: rng.IntN(4) > 0, S3ACL: r.s3ACL}
	if r.mode == calm && !r.small && w.Stream("mutable parts").IntN(3) == 0 { // they can be replaced during a completion
		r.model.ImmutableParts = false
	}
	_, r.model.Keystone = r.task.(revocation)
	r.model.DefaultChecksum = pick(w.Stream("checksum"), "", reference.CRC64NVME)
	r.policies = []layout.Policy{{Name: "gold", Replicas: replicas, Strong: r.consistency != eventual}}
	if r.consistency == skewed {
		r.model.Skew = skew
	}
	nodes := replicas + 1
	_, shards := r.task.(*sharding)
	_, conflict := r.task.(*policyConflict)
	needsCode := r.consistency == mixed || conflict || r.onlyCoded || r.codeName != ""
	likesCode := rng.IntN(2) == 0 || r.consistency == strong && !shards
	if r.small { // erasure coding doubles the cost of a case
		likesCode = r.world.Stratified("erasure coding", 4) == 0
	}
	if needsCode || likesCode {
		coded := layout.Policy{Name: "coded", Strong: r.onlyStrong(), EC: r.drawCode(rng)}
		coded.Replicas = (r.code.Data + r.code.Parity) * r.code.Duplication
		r.policies, nodes = append(r.policies, coded), coded.Replicas+1
	}
	if r.small {
		nodes = max(nodes, r.cases.nodes())
	}
	if w.Stratified("listing limit", 4) == 0 && !r.cases.continuous { // its clients read one page
		r.listingLimit = 4
	}
	cfg := cluster.Config{
		Nodes: min(nodes+rng.IntN(3)/2, maxNodes), Proxies: proxies, Clients: 1, Memcacheds: r.memcacheds(), PartPower: 2, UpdaterInterval: harness.Century,
		Net: simnet.Config{Buffer: netBuffer}, Group: r.scheduler.Install, Tune: r.tune, Clocks: r.separateTicks,
		Repair: cluster.Repair{Interval: harness.Century, OnDemand: true, Options: harness.DaemonOptionVariants(w)},
		Files:  map[string]string{"container-sync-realms.conf": "[" + syncRealm + "]\nkey = key of the realm\ncluster_here = http://10.0.1.1:8080/v1/\n"},
		Disk:   disk.Config{NoUnnamed: rng.IntN(4) == 0, Written: r.checkPlaintext},
		Events: func(machine string) *event.Sink {
			if !strings.HasPrefix(machine, "proxy") {
				return &event.Sink{Quarantine: func(e event.Quarantine) { r.checkQuarantine(machine, e) }}
			}
			return &event.Sink{ErrorLimit: r.noteErrorLimit, NodeError: r.replicas.noteError}
		},
	}
	options := cfg.Repair.Options
	options[daemon.ObjectExpirer] = append(options[daemon.ObjectExpirer], fmt.Sprint("s3_parts_grace = ", partsGrace.Seconds()), "versioning_interval = 1")
	options[daemon.ContainerSync] = append(options[daemon.ContainerSync], harness.SyncHostsOption)
	for _, kind := range []daemon.Kind{daemon.AccountReplicator, daemon.ContainerReplicator} {
		if !slices.Contains(options[kind], "per_diff = 2") && w.Stream("batches").IntN(3) == 0 {
			options[kind] = append(options[kind], "per_diff = 5")
		}
	}
	r.shortPostQuorum = slices.Contains(options["proxy"], harness.ShortPostQuorumTimeout)
	if r.handoffCopies = replicas; slices.Contains(options[daemon.ObjectReplicator], "handoff_delete = 2") {
		r.handoffCopies = 2
	}
	if n := rng.IntN(4); n == 0 || n == 1 && !r.small { // its timers cost a tenth of the time
		cfg.Disk.Latency = harness.SSDLatency
	}
	r.blockChecksums = true
	if w.Stratified("small attributes", 6) == 0 && !r.plan.destroysData() { // like ext4, but so tight that ordinary metadata is affected
		cfg.Disk.XattrLimit = 150 + rng.IntN(300)
		r.blockChecksums = false
	}
	if r.small { // a repair visits every partition
		cfg.PartPower = 1
	}
	return r.task.configure(cfg)
}

// drawCode draws the erasure code, unless an option names it.
func (r *run) drawCode(rng *rand.Rand) *layout.EC {
	if r.codeName == "" && r.consistency == eventual && rng.IntN(2) == 0 { // all quorums of 2+2 are equal
		r.codeName = pick(r.world.Stream("code"), "3+2", "3+2", "2+4", "2x2+2")
	}
	r.code = codes[cmp.Or(r.codeName, "2+2")]
	r.code.Type, r.code.Segment = "isa_l_rs_vand", ecSegmentSize
	return &r.code
}

// codes holds the erasure codes by the value of CodeOption. With 2+4, two write quorums need not overlap.
var codes = map[string]layout.EC{
	"2+2":   {Data: 2, Parity: 2, Duplication: 1},
	"3+2":   {Data: 3, Parity: 2, Duplication: 1},
	"2+4":   {Data: 2, Parity: 4, Duplication: 1},
	"2x2+2": {Data: 2, Parity: 2, Duplication: 2},
}

func (r *run) tune(l *layout.Cluster) {
	harness.Tune(l)
	harness.SetReclaimAge(l, harness.HealReclaimAge)
	harness.VaryOptions(r.world, l)
	// The model assumes that a write to a healthy cluster is listed when it is acknowledged.
	l.Object = slices.DeleteFunc(l.Object, func(line string) bool { return strings.HasPrefix(line, "container_update_timeout") })
	_, corrupts := r.task.(*diskLoss)
	n := r.world.Stream("block checksums").IntN(5)
	if (n == 0 || n == 1 && (corrupts || r.rotSpreads)) && !slices.Contains(l.Object, harness.NoBlockChecksums) { // as on a node that Swift has filled
		l.Object = append(l.Object, harness.NoBlockChecksums)
	}
	if n <= 1 && r.rotSpreads && !corrupts { // a daemon that reads a corrupt copy must notice that itself
		l.Object = append(l.Object, "etag_validate_pct = 0")
	}
	if r.plan.destroysData() { // the clients do not wait for the auditors
		l.Object = slices.DeleteFunc(l.Object, func(line string) bool { return line == harness.NoBlockChecksums || line == "etag_validate_pct = 0" })
	}
	r.blockChecksums = r.blockChecksums && !slices.Contains(l.Object, harness.NoBlockChecksums)
	l.Default = append(l.Default, "shunt_inbound_x_timestamp = no") // for container sync without realms
	rng := r.world.Stream("layout")
	for _, variant := range []func(*layout.Cluster){harness.DisableInlinePut, harness.DisableRedoLog, harness.UseTwoRegions} {
		if rng.IntN(3) == 0 {
			variant(l)
		}
	}
	r.twoRegions = l.Nodes[len(l.Nodes)-1].Region != l.Nodes[0].Region
	if !r.twoRegions && r.world.Stream("ordered reads").IntN(3) > 0 {
		r.orderReads(l)
	}
	// With a low limit, the faults of sub-requests soon make the proxies skip nodes.
	setOption(l.Proxy, "error_suppression_limit", pick(rng, 1, 1, 10, 1000, 1000))
	if r.small { // Swift's defaults, which no request may have to wait for
		setOption(l.Proxy, "error_suppression_interval", 60)
		setOption(l.Proxy, "node_timeout", 10)
		setOption(l.Proxy, "recoverable_node_timeout", 10)
	}
	if r.small && rng.IntN(4) > 0 { // the timeline has the same facts
		for _, options := range []*[]string{&l.Object, &l.Container, &l.Account} {
			*options = append(*options, "log_requests = false")
		}
	}
	r.varySizes(l)
	for _, options := range []*[]string{&l.Object, &l.Container, &l.Account} {
		*options = append(*options, fmt.Sprint("fallocate_reserve = ", reserve))
	}
	l.Proxy = append(l.Proxy, "allow_account_management = true")
	l.Container = append(l.Container, harness.SyncHostsOption)
	l.Policies = r.policies
	if r.hasIAM() {
		l.IAMSecret = base64.StdEncoding.EncodeToString([]byte("the filter's secret has 32 bytes"))
	}
	l.Filters = map[string][]string{"s3api": append(clientOptions(),
		fmt.Sprint("immutable_parts = ", r.model.ImmutableParts), fmt.Sprint("s3_acl = ", r.s3ACL), fmt.Sprint("default_checksum = ", r.model.DefaultChecksum != ""),
	)}
	if r.cases.applies { // a public bucket is otherwise public only in the account of anonymous_account
		l.Filters["s3api"] = append(l.Filters["s3api"], "policies_in_swift_api = true")
	}
	addUsers(l)
}

// clientOptions returns the options of s3api that the clients need in every deployment.
func clientOptions() []string {
	return []string{fmt.Sprint("min_segment_size = ", minPartSize), "anonymous_account = " + cluster.Account, "lifecycle = true"}
}

// addUsers adds the users who are limited to some buckets.
func addUsers(l *layout.Cluster) {
	l.AccessKeyAccount = "test"
	limited := layout.User{Account: "test", Name: "limited", Key: "limited"}
	for _, name := range limitedBuckets() {
		limited.Groups = append(limited.Groups, ".bucket="+name)
	}
	excluded := layout.User{Account: "test", Name: "excluded", Key: "excluded", Groups: []string{".bucket=bucket"}} // a prefix of all names
	l.Users = append(l.Users, limited, excluded)
}

// setOption changes an option that some lines of configuration have.
func setOption(lines []string, name string, value int) {
	lines[slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, name+" =") })] = fmt.Sprint(name, " = ", value)
}

// varySizes sets some limits so low that a short run reaches them.
func (r *run) varySizes(l *layout.Cluster) {
	if r.listingLimit > 0 {
		l.Swift = append(l.Swift, "[swift-constraints]", fmt.Sprint("container_listing_limit = ", r.listingLimit))
	}
	if r.world.Stratified("open databases", 8) == 0 {
		l.Container = append(l.Container, "open_databases = 3")
	}
	if r.world.Stratified("databases without a log", 6) == 0 {
		l.Container, l.Account = append(l.Container, "redo_log_mb = 0"), append(l.Account, "redo_log_mb = 0")
	}
	if r.world.Stratified("extra fragments", 4) == 0 {
		l.Proxy = append(l.Proxy, "concurrent_ec_extra_requests = 1")
	}
}

// limitedBuckets returns the buckets of the limited user.
func limitedBuckets() (names []string) {
	for n := range maxCases {
		names = append(names, fmt.Sprint("bucket", n+1))
	}
	return names
}

// postQuorumTimeout returns how long the proxies wait for the last nodes.
func (r *run) postQuorumTimeout() time.Duration {
	if r.shortPostQuorum {
		return 20 * time.Millisecond
	}
	return 500 * time.Millisecond
}

// separateTicks keeps two proxies from choosing the same timestamp, which docs/known-issues.md names as a limit
// of the format. Their clocks advance in steps, and half a step apart.
func (r *run) separateTicks(machine string, c host.Clock) host.Clock {
	offset, ok := map[string]time.Duration{"proxy1": 0, "proxy2": clockStep / 2}[machine]
	if !ok {
		return c
	}
	if machine == "proxy2" {
		return steppedClock{c, offset, r.model.Skew}
	}
	return steppedClock{c, offset, 0}
}

const clockStep = 80 * time.Microsecond

type steppedClock struct {
	host.Clock
	offset, lead time.Duration
}

func (c steppedClock) Now() time.Time {
	return c.Clock.Now().Add(-c.offset).Truncate(clockStep).Add(c.offset + c.lead)
}

// memcacheds returns the number of memcached servers. Without one, the proxies cache nothing.
// Every request then takes three times as many sub-requests, so few runs go without.
func (r *run) memcacheds() int {
	if r.plan != nil && r.mode != calm { // a proxy that cannot reach the server leaves old settings in it
		return 0
	}
	return min(1, r.world.Stream("memcached").IntN(6))
}
