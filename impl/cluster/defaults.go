package cluster

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"strings"
	"time"

	"apus/impl/config/defaults"
	"apus/impl/lib/caspaxos"
	"apus/impl/swift/daemons"
)

// Defaults of a new cluster.
const (
	DefaultPartPower    = 12
	DefaultReplicas     = 3
	DefaultStepInterval = 2 * time.Minute
	// AdminAccount and AdminUser are those of the first user.
	AdminAccount = "admin"
	AdminUser    = "admin"
)

// NewSpec returns the spec of a cluster without machines: one replicated policy, which is strong if it can be, both APIs, all daemons, metrics and mutual TLS.
func NewSpec(partPower, replicas int, adminKey string, now time.Time) (Spec, error) {
	ca, err := NewAuthority(now)
	s := Spec{CA: ca, MinNodes: replicas, WeightPerGiB: 1, StepInterval: DefaultStepInterval, RepairAfter: DefaultRepairAfter, Files: map[string]string{
		SwiftConf: defaultSwiftConf(), proxyConf: defaultProxy(adminKey),
		"internal-client.conf": internalPipeline("symlink"), reconcilerConf: defaultReconciler(),
	}}
	for _, server := range []string{"account", "container", "object"} {
		s.Files[server+"-server.conf"] = defaultServer(server)
		s.Rings = append(s.Rings, Ring{Name: server, PartPower: partPower, Replicas: replicas})
	}
	if replicas >= caspaxos.MinGroup {
		s.SetStrong()
	}
	s.SetMetricsPort(DefaultMetricsPort)
	return s, err
}

const swiftConf = `[swift-hash]
swift_hash_path_suffix = %s

[node-tls]
mode = require
members_file = tls/members

[storage-policy:0]
name = replicated
default = yes
`

func defaultSwiftConf() string {
	return parseINI(fmt.Sprintf(swiftConf, rand.Text()) + "\n" + section(defaults.ConstraintsSection)).String()
}

// section returns a section with the options of a new store after the given lines.
func section(name string, lines ...string) string {
	if name == "filter:cache" { // a managed cluster runs no memcached
		lines = append(lines, "memcache_backend = local")
	}
	lines = append(lines, defaults.For(AdminAccount).In(name).Lines()...)
	return strings.Join(append([]string{"[" + name + "]"}, lines...), "\n") + "\n\n"
}

// pipeline returns the sections of a server's pipeline.
func pipeline(server string, filters ...string) string {
	text := section("pipeline:main", "pipeline = "+strings.Join(filters, " ")+" "+server+"-server")
	text += section("app:"+server+"-server", "use = egg:swift#"+server)
	for _, name := range filters {
		if !strings.Contains(text, "[filter:"+name+"]") {
			text += section("filter:"+name, "use = "+defaults.Use(name))
		}
	}
	return text
}

func defaultProxy(adminKey string) string {
	f := parseINI(section("DEFAULT", "bind_port = 8080") + pipeline("proxy", defaults.Pipeline()...))
	// Fernet tokens are valid on every proxy, without memcached.
	f = f.set(authSection, "fernet_key_first", randomKey(base64.URLEncoding)).set(authSection, "active_fernet_key_id", "first")
	f = f.set(authSection, "access_key_account", AdminAccount).set(authSection, adminOption, adminKey+" .admin .reseller_admin")
	return f.set("filter:iam", "secrets", randomKey(base64.StdEncoding)).String()
}

// The section and the option that define the first user.
const (
	authSection = "filter:tempauth"
	adminOption = "user_" + AdminAccount + "_" + AdminUser
)

func randomKey(e *base64.Encoding) string {
	key := make([]byte, 32)
	_, _ = rand.Read(key) // it never fails
	return e.EncodeToString(key)
}

func internalPipeline(extra ...string) string {
	f := parseINI(pipeline("proxy", append([]string{"catch_errors", "proxy-logging", "cache"}, extra...)...))
	return f.set("app:proxy-server", "allow_account_management", "true").String()
}

func defaultReconciler() string {
	return section("DEFAULT") + section("container-reconciler") + internalPipeline()
}

func defaultServer(server string) string {
	text := section("DEFAULT", fmt.Sprint("bind_port = ", defaultPort(server))) + pipeline(server, "healthcheck", "recon")
	text = parseINI(text).set("filter:healthcheck", "check_storage", "").String() + "\n" // only a proxy has that option
	for _, name := range daemons.Names(func(d daemons.Daemon) bool { return d.IsBackground() && d.Home == server+"-server" }) {
		text += section(name)
	}
	return parseINI(text).String()
}

func defaultPort(server string) int {
	return map[string]int{"object": 6200, "container": 6201, "account": 6202, "proxy": 8080}[server]
}
