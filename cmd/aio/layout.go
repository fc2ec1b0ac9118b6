package aio

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"path"
	"slices"

	"golang.org/x/sync/errgroup"

	"apus/impl/host"
	"apus/impl/policy"
	"apus/impl/tools/layout"
)

const (
	proxyName = "proxy1"
	proxyConf = "proxy-server.conf"
	// ecType is an erasure code that is valid for any fragment counts and uses SIMD instructions.
	ecType = "isa_l_rs_cauchy"
	// noSegmentRateLimit is the option that disables rate limiting of large object segments.
	noSegmentRateLimit = "rate_limit_segments_per_sec = 0"
	// anyIssuer lets every account add OIDC providers.
	anyIssuer = "oidc_issuers = *"
)

func nodeName(i int) string   { return fmt.Sprintf("node%d", i+1) }
func deviceName(i int) string { return fmt.Sprintf("d%d", i+1) }

// root returns the cluster's directory, on disk or in memory.
func (c *Config) root() string { return cmp.Or(c.Dir, "/apus") }

// etc returns the path of a configuration file.
func (c *Config) etc(name string) string { return path.Join(c.root(), "etc", name) }

// plan completes c with defaults, and returns the layout of a new cluster.
func (c *Config) plan() (*layout.Cluster, error) {
	c.setDefaults()
	if _, err := c.faultPlayer(); err != nil { // before the number of nodes is recorded
		return nil, err
	}
	ip, ports, err := c.assignAddresses()
	if err != nil {
		return nil, err
	}
	l := c.layout()
	for i := range c.Nodes {
		p, n := ports[i*portsPerNode:], nodeLayout(c.root(), i)
		n.IP, n.Region, n.Zone = ip, 1, i+1
		n.Devices, n.Ports = []string{deviceName(i)}, layout.Ports{Object: p[0], Container: p[1], Account: p[2]}
		l.Nodes = append(l.Nodes, n)
	}
	return l, nil
}

// writeLayout writes the files of a new cluster.
func writeLayout(hfs host.FS, l *layout.Cluster) error {
	rings, err := l.Rings()
	if err != nil {
		return err
	}
	var writers errgroup.Group // run concurrently, because each writer waits for the disk many times
	for _, n := range l.Nodes {
		writers.Go(func() error { return l.WriteServers(hfs, n) })
	}
	writers.Go(func() error { return l.WriteProxy(hfs, l.Proxies[0], rings) })
	return writers.Wait()
}

// replicas returns the number of replicas in a policy without erasure coding.
func (c *Config) replicas() int { return min(cmp.Or(c.Nodes, defaultNodes), 3) }

// partPower returns the partition power of a new cluster. One node has nothing to balance, and each
// partition costs it files and a share of every background pass.
func (c *Config) partPower() int {
	if c.Nodes == 1 {
		return 2
	}
	return 8
}

// layout returns the layout of a new cluster, without its nodes.
func (c *Config) layout() *layout.Cluster {
	l := &layout.Cluster{
		Replicas: c.replicas(), PartPower: c.partPower(), RingSeed: 1, Users: c.tempauthUsers(), AccessKeyAccount: sharedAccount,
		HashSuffix: randomText(hex.EncodeToString), FernetKey: randomText(base64.URLEncoding.EncodeToString),
		IAMSecret: randomText(base64.StdEncoding.EncodeToString), Cache: true, Public: isPublic(c.Bind), Relocatable: true,
		Policies: c.policies(),
		// Without error limiting, the proxy uses a node as soon as it has restarted.
		Proxy: []string{"allow_account_management = true", "error_suppression_interval = 0"},
		Filters: map[string][]string{
			"iam": {anyIssuer},
			"slo": {noSegmentRateLimit, "max_manifest_segments = 10000", "max_manifest_size = 16777216"}, "dlo": {noSegmentRateLimit},
			"s3api": append(c.s3Options(), "max_upload_part_num = 10000", "immutable_parts = true", "round_up_last_modified = false", "default_checksum = true"),
		},
		// Amazon allows 2 KB of metadata in any shape. The Authorization header lists every name.
		Swift: []string{
			"[swift-constraints]", "max_meta_name_length = 2048", "max_meta_value_length = 2048", "max_meta_count = 1024", "max_header_size = 16384",
		},
		Daemons: daemonOptions(),
		Proxies: []layout.Proxy{{Name: proxyName, IP: c.Bind, Port: c.Port, ConfDir: c.etc(""), SwiftDir: c.etc("")}},
	}
	if c.Encrypt {
		l.Keymaster = []string{"encryption_root_secret = " + randomText(base64.StdEncoding.EncodeToString)}
	}
	if c.Faults != "" || c.Seed != 0 {
		l.HashSuffix = fmt.Sprintf("seed%d", c.Seed) // so that the same seed gives the same placement
	}
	if c.Faults == "" { // a fault plan stalls nodes so that they time out
		waitForBusyNodes(l)
	}
	if c.Nodes == 1 { // deleting then frees space within a minute
		l.Object, l.Daemons["object-replicator"] = append(l.Object, "pack_tombstones = true"), []string{"interval = 15", "log_level = NOTICE"}
	}
	expirer := l.Daemons["object-expirer"]
	if c.managed() {
		expirer = append(expirer, "s3_lifecycle_interval = 30")
	}
	l.Daemons["object-expirer"] = append(expirer, c.collectorOptions()...)
	if c.Dir == "" { // no tool can reach a database to enable sharding
		l.Daemons["container-sharder"] = []string{"interval = 1800", "log_level = NOTICE"}
	}
	if c.managed() && !c.Verbose {
		l.Default = []string{"log_level = WARNING"}
	}
	return l
}

// collectorOptions returns the options of the object-expirer that free unused parts, and the records of versioned keys.
func (c *Config) collectorOptions() []string {
	switch {
	case c.Dir == "": // memory is scarce
		return []string{"s3_parts_interval = 1", "s3_parts_grace = 3", "s3_parts_sweep_interval = 300", "s3_parts_min_free_percent = 50", "versioning_interval = 15"}
	case c.Nodes == 1: // there is no replication to wait for
		return []string{"s3_parts_interval = 10", "s3_parts_grace = 25", "s3_parts_sweep_interval = 3600", "versioning_interval = 15"}
	}
	return []string{"s3_parts_interval = 10", "s3_parts_grace = 30", "s3_parts_sweep_interval = 3600", "versioning_interval = 30"}
}

// waitForBusyNodes makes servers wait for each other. The default timeouts let a cluster continue
// without a failed machine, at the price of stale listings. In one process a slow node is only as
// busy as all the others, and a stopped one refuses connections at once.
func waitForBusyNodes(l *layout.Cluster) {
	timeouts := []string{"conn_timeout = 60", "node_timeout = 60"}
	l.Proxy = slices.Concat(l.Proxy, timeouts, []string{"post_quorum_timeout = 60"})
	l.Object = slices.Concat(timeouts, []string{"container_update_timeout = 60"})
	l.Container = timeouts
}

// policies returns the storage policies of a new cluster.
func (c *Config) policies() []layout.Policy {
	gold := layout.Policy{Name: "gold", Replicas: c.replicas(), Strong: c.Consistency == Strong}
	if data, parity, ok := c.fragments(); ok {
		gold.Replicas, gold.EC = data+parity, &layout.EC{Type: ecType, Data: data, Parity: parity, Segment: policy.DefaultSegment}
	}
	return []layout.Policy{gold, {Name: "silver", Replicas: min(c.Nodes, 2)}, {Name: "bronze", Aliases: "copper", Replicas: c.replicas()}}
}

// storedSize returns the space that an object of the given length takes across all nodes,
// excluding headers.
func (c *Config) storedSize(length uint64) uint64 {
	data, parity, ok := c.fragments()
	if !ok {
		return uint64(c.replicas()) * length
	}
	return (length + uint64(data) - 1) / uint64(data) * uint64(data+parity)
}

// daemonOptions returns the background daemons' options for a small cluster on one machine.
// Damage and deletions are handled promptly, without reading the disks constantly or logging
// every pass.
func daemonOptions() map[string][]string {
	every := func(seconds int, more ...string) []string {
		return append([]string{fmt.Sprintf("interval = %d", seconds), "log_level = NOTICE"}, more...)
	}
	return map[string][]string{
		"account-replicator": every(30), "container-replicator": every(30), "object-replicator": every(60), "object-reconstructor": every(60),
		"account-auditor": every(1800), "container-auditor": every(1800), "object-auditor": every(1800),
		"account-reaper": every(60), "container-sync": every(60), "container-sharder": every(30), "container-reconciler": every(60),
		"container-updater": every(15), // the expirer finds a new queue once its account lists it
		"object-expirer":    every(30, "dequeue_from_legacy = true"),
	}
}

// nodeLayout returns the directories of node i. The first node runs the daemons of which a
// cluster needs only one.
func nodeLayout(dir string, i int) layout.Node {
	name, etc := nodeName(i), path.Join(dir, "etc")
	return layout.Node{
		Name: name, ConfDir: path.Join(etc, name), SwiftDir: etc, DeviceDir: path.Join(dir, "srv", name), Singletons: i == 0,
	}
}

func randomText(encode func([]byte) string) string {
	b := make([]byte, 32)
	_, _ = rand.Read(b) // never fails
	return encode(b)
}
