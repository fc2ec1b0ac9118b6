package access

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/impl/tools/layout"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

const (
	// secret is 32 bytes in base64.
	secret = "MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE="
	// partsGrace is the time for which the part collector keeps unused parts.
	partsGrace = time.Hour
)

// deployment is the configuration of the proxy.
type deployment struct {
	filters         []string // between the cache and the last logger
	s3ACL           bool
	policiesInSwift bool
	strong          bool
	immutableParts  bool
}

func (d deployment) String() string {
	return fmt.Sprintf("s3_acl=%t policies_in_swift_api=%t strong=%t immutable_parts=%t pipeline=%q",
		d.s3ACL, d.policiesInSwift, d.strong, d.immutableParts, strings.Join(d.filters, " "))
}

func (d deployment) has(filters ...string) bool {
	return !slices.ContainsFunc(filters, func(name string) bool { return !slices.Contains(d.filters, name) })
}

func drawDeployment(w *engine.World) deployment {
	rng := w.Stream("deployment")
	return deployment{
		filters: drawFilters(rng), s3ACL: w.Stratified("s3_acl", 3) == 0, policiesInSwift: w.Stratified("policies in Swift", 2) == 0,
		strong: w.Stratified("strong", 2) == 0, immutableParts: rng.IntN(2) == 0,
	}
}

// drawFilters returns the filters in an order that the proxy accepts, often without some of them.
func drawFilters(rng *rand.Rand) []string {
	beforeAuth := shuffled(rng, "bulk", "tempurl", "formpost", "container_sync", "s3api")
	afterAuth := slices.Concat(
		shuffled(rng, "staticweb", "copy", "container-quotas", "account-quotas"), shuffled(rng, "slo", "dlo"),
		[]string{"versioned_writes", "symlink"},
	)
	if oneIn(rng, 3) {
		afterAuth = append(afterAuth, "keymaster", "encryption")
	}
	if oneIn(rng, 4) {
		beforeAuth = slices.DeleteFunc(beforeAuth, func(name string) bool { return name == "bulk" })
		afterAuth = slices.Insert(afterAuth, 0, "bulk")
	}
	early := 0
	if oneIn(rng, 4) { // the proxy moves these behind the auth filters
		early = rng.IntN(len(afterAuth))
	}
	filters := slices.Concat(beforeAuth, afterAuth[:early], []string{"tempauth", "iam"}, afterAuth[early:])
	optional := []string{"bulk", "tempurl", "formpost", "container_sync", "staticweb", "container-quotas", "account-quotas"}
	if oneIn(rng, 2) {
		filters = slices.DeleteFunc(filters, func(name string) bool { return slices.Contains(optional, name) && oneIn(rng, 5) })
	}
	return filters
}

var pipelineLine = regexp.MustCompile(`(?m)^pipeline = .*$`)

// config returns the smallest cluster, because only the proxy is under test.
func (d deployment) config() cluster.Config {
	files := map[string]string{}
	tune := func(l *layout.Cluster) {
		l.Cache, l.IAMSecret = true, secret
		l.FernetKey = secret // tokens then outlast a restart of the proxy
		l.Policies = []layout.Policy{{Name: "gold", Replicas: 1, Strong: d.strong}}
		l.Filters = map[string][]string{"s3api": {
			"min_segment_size = 1", "anonymous_account = " + cluster.Account, "lifecycle = true", fmt.Sprint("s3_acl = ", d.s3ACL),
			fmt.Sprint("policies_in_swift_api = ", d.policiesInSwift), fmt.Sprint("immutable_parts = ", d.immutableParts),
		}}
		if d.has("encryption") {
			l.Keymaster = []string{"encryption_root_secret = " + secret}
		}
		l.Default = append(l.Default, "log_requests = false")
		l.Proxy = append(l.Proxy, "error_suppression_limit = 1000000") // the only node must stay in use after faults
		for _, option := range []string{"recheck_account_existence", "recheck_container_existence"} {
			l.Proxy = append(l.Proxy, fmt.Sprint(option, " = ", revocationTime.Seconds()))
		}
		l.Container = append(l.Container, harness.SyncHostsOption)
		pipeline := "pipeline = catch_errors gatekeeper cache listing_formats " + strings.Join(d.filters, " ") + " proxy-server"
		files["proxy-server.conf"] = pipelineLine.ReplaceAllString(l.ProxyConf(l.Proxies[0]), pipeline)
	}
	expirer := map[daemon.Kind][]string{daemon.ObjectExpirer: {fmt.Sprint("s3_parts_grace = ", partsGrace.Seconds())}}
	return cluster.Config{
		Nodes: 1, Replicas: 1, Clients: 1, PartPower: 1, UpdaterInterval: harness.Century, Tune: tune, Files: files,
		Repair: cluster.Repair{Interval: harness.Century, OnDemand: true, Options: expirer},
	}
}

func pick[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

func oneIn(rng *rand.Rand, n int) bool { return rng.IntN(n) == 0 }

func shuffled(rng *rand.Rand, names ...string) []string {
	rng.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	return names
}
