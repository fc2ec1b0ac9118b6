// Package layout writes the files that a small cluster needs before its daemons can start:
// directories, swift.conf, a .conf file for each server, and rings. The all-in-one cluster on
// loopback, simulated clusters and container tests all use it, so that they boot from the same
// configuration.
package layout

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"apus/impl/config"
	"apus/impl/config/defaults"
	"apus/impl/host"
	"apus/impl/ring"
	"apus/impl/ring/builder"
	"apus/impl/swift"
)

// Cluster describes a cluster. Its fields may be changed until the files are written.
type Cluster struct {
	Nodes     []Node
	Proxies   []Proxy
	Replicas  int
	PartPower int
	// RingSeed makes the rings reproducible.
	RingSeed uint64
	// HashSuffix is the cluster's secret. It must be the same on every node.
	HashSuffix string
	// FernetKey (32 bytes in URL-safe base64) signs tokens, so that every proxy accepts the
	// tokens of the others. Without it, tokens are stored only in the cache, where proxies of
	// older Swift releases also find them.
	FernetKey string
	// IAMSecret (32 bytes in base64), if set, adds the iam filter.
	IAMSecret string
	Users     []User
	// AccessKeyAccount is the account for S3 access keys that do not name one. If it is empty,
	// there are no such keys.
	AccessKeyAccount string
	// Policies lists the storage policies by index. The first is the default. If it is empty,
	// there is one policy, "gold", with Replicas replicas.
	Policies []Policy
	// Cache adds a process-local cache filter to the proxies. Without it, every request
	// queries the container servers.
	Cache bool
	// Memcached lists memcached servers ("ip:port") that hold a cache shared by all proxies
	// instead.
	Memcached []string
	// Public marks the proxies as exposed to a network. They then reveal neither data
	// locations nor expired objects.
	Public bool
	// Relocatable makes directories in the configuration relative to the configuration file,
	// so that the entire tree can be moved or copied.
	Relocatable bool
	// Keymaster holds the "key = value" lines of keymaster.conf, such as the root secret. If there
	// are any, the proxies and the daemons' internal clients encrypt.
	Keymaster []string
	// KeymasterFilter is the filter that reads those lines; the default is "keymaster".
	KeymasterFilter string
	// AuthFilters, if set, names the filters that take the place of tempauth in the proxies'
	// pipeline. It may include tempauth.
	AuthFilters []string
	// Filters holds extra "key = value" lines for the proxies' filters, by filter name. Of two
	// lines with one key, the later counts.
	Filters map[string][]string
	// Extra "key = value" lines: Proxy, Object, Container and Account for the app sections,
	// Updater for both updaters, ObjectUpdater for the object-updater only, Default for
	// [DEFAULT] in every file, and Swift for swift.conf.
	Proxy, Object, Container, Account, Updater, ObjectUpdater, Default, Swift []string
	// Daemons holds extra lines for the sections of background daemons, by name. If it is nil,
	// only the updaters get sections.
	Daemons map[string][]string
}

// Policy is a storage policy.
type Policy struct {
	Name     string
	Aliases  string // comma-separated
	Replicas int
	// EC, if set, makes the policy erasure-coded. Replicas is then the number of fragments.
	EC *EC
	// Strong makes the policy strongly consistent.
	Strong bool
}

// EC holds the erasure coding parameters of a policy.
type EC struct {
	Type         string // ec_type
	Data, Parity int
	Segment      int64 // bytes that are encoded together
	Duplication  int   // copies of each fragment; 0 means 1
}

// lines returns the erasure coding options for the policy's section.
func (p Policy) lines() []string {
	if p.EC == nil {
		return nil
	}
	return []string{
		"policy_type = erasure_coding", "ec_type = " + p.EC.Type, fmt.Sprintf("ec_num_data_fragments = %d", p.EC.Data),
		fmt.Sprintf("ec_num_parity_fragments = %d", p.EC.Parity), fmt.Sprintf("ec_object_segment_size = %d", p.EC.Segment),
		fmt.Sprintf("ec_duplication_factor = %d", max(p.EC.Duplication, 1)),
	}
}

func (c *Cluster) policies() []Policy {
	if len(c.Policies) > 0 {
		return c.Policies
	}
	return []Policy{{Name: "gold", Replicas: c.Replicas}}
}

// Node is one storage node: an object, a container and an account server
// over the same devices.
type Node struct {
	Name string
	// IP is the node's address in the rings: an IP address, or a host name that the other
	// machines can resolve.
	IP string
	// Bind is the address to listen on, if it differs from IP.
	Bind         string
	Region, Zone int
	Devices      []string
	Ports        Ports
	// ConfDir holds the node's .conf files, SwiftDir swift.conf and the
	// rings, DeviceDir the devices ("/srv/node").
	ConfDir, SwiftDir, DeviceDir string
	// Mounts indicates that the devices are mount points and must be mounted.
	Mounts bool
	// Singletons makes the node run the daemons of which a cluster needs only one.
	Singletons bool
}

// Ports holds the ports of a node's servers.
type Ports struct{ Object, Container, Account int }

// Of returns the port of the given kind of server (see ServerKinds).
func (p Ports) Of(kind string) int {
	switch kind {
	case "account":
		return p.Account
	case "container":
		return p.Container
	}
	return p.Object
}

// DefaultPorts returns Swift's default ports.
func DefaultPorts() Ports { return Ports{Object: 6200, Container: 6201, Account: 6202} }

// Proxy is one proxy server.
type Proxy struct {
	Name              string
	IP                string // to listen on
	Port              int
	ConfDir, SwiftDir string
}

// User is a tempauth user.
type User struct {
	Account, Name, Key string
	Groups             []string
}

// Option returns the line that defines the user in tempauth's section.
func (u User) Option() string {
	name := "user_" + u.Account + "_" + u.Name
	if strings.Count(name, "_") > 2 || strings.ContainsAny(name, "=:") {
		encode := base64.RawStdEncoding.EncodeToString
		name = "user64_" + encode([]byte(u.Account)) + "_" + encode([]byte(u.Name))
	}
	return strings.TrimRight(name+" = "+config.Escape(u.Key+" "+strings.Join(u.Groups, " ")), " ")
}

// TestUsers returns the six users that OpenStack's functional tests expect. The main one is
// test:tester.
func TestUsers() []User {
	return []User{
		{"admin", "admin", "admin", []string{".admin", ".reseller_admin"}},
		{"test", "tester", "testing", []string{".admin"}},
		{"test2", "tester2", "testing2", []string{".admin"}},
		{"test", "tester3", "testing3", nil},
		{"test5", "tester5", "testing5", []string{"service"}},
		{"test6", "tester6", "testing6", []string{".reseller_reader"}},
	}
}

// ringKind is one ring of the cluster.
type ringKind struct {
	name     string
	server   string // the kind of server whose ports the ring lists
	replicas int
}

func (c *Cluster) ringKinds() []ringKind {
	kinds := []ringKind{{"account", "account", c.Replicas}, {"container", "container", c.Replicas}}
	for i, p := range c.policies() {
		name := "object"
		if i > 0 {
			name = fmt.Sprintf("object-%d", i)
		}
		kinds = append(kinds, ringKind{name, "object", p.Replicas})
	}
	return kinds
}

// ringTime returns the fixed time at which rings are built, so that equal clusters have equal
// rings. Any time later than min_part_hours after 1970 works.
func ringTime() time.Time { return time.Unix(1700000000, 0) }

// Rings builds the cluster's rings: "account", "container", "object" and
// "object-1", … for further policies.
func (c *Cluster) Rings() (map[string]*ring.Ring, error) {
	out := map[string]*ring.Ring{}
	for i, kind := range c.ringKinds() {
		b, err := builder.New(ringTime, c.PartPower, float64(kind.replicas), 1)
		if err != nil {
			return nil, err
		}
		for _, n := range c.Nodes {
			port := n.Ports.Of(kind.server)
			for _, d := range n.Devices {
				dev := ring.Device{
					Region: n.Region, Zone: n.Zone, IP: n.IP, Port: port, Device: d, Weight: 100,
					ReplicationIP: n.IP, ReplicationPort: port,
				}
				if _, err := b.AddDevice(dev); err != nil {
					return nil, err
				}
			}
		}
		if _, err := b.Rebalance(builder.SeedNumber(c.RingSeed + uint64(i))); err != nil {
			return nil, err
		}
		if out[kind.name], err = b.Ring(); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// SwiftConf returns the contents of swift.conf.
func (c *Cluster) SwiftConf() string {
	var b iniBuilder
	b.section("swift-hash", "swift_hash_path_suffix = "+c.HashSuffix)
	for i, p := range c.policies() {
		b.section(fmt.Sprintf("storage-policy:%d", i), "name = "+p.Name)
		if p.Aliases != "" {
			b.lines([]string{"aliases = " + p.Aliases})
		}
		if i == 0 {
			b.lines([]string{"default = yes"})
		}
		if p.Strong {
			b.lines([]string{"consistency = strong"})
		}
		b.lines(p.lines())
	}
	b.lines(c.Swift)
	return b.String()
}

// filter is one element of the proxies' pipeline.
type filter struct {
	name    string
	options []string
}

// filters returns the pipeline of one of this cluster's proxies, outermost first. It has the optional filters too,
// each configured not to affect requests that do not use it.
func (c *Cluster) filters(p Proxy) (all []filter) {
	for _, f := range defaults.Filters() {
		switch {
		case c.omits(f.Name):
		case f.Name == "tempauth" && len(c.AuthFilters) > 0:
			for _, name := range c.AuthFilters {
				all = append(all, filter{name: name})
			}
		default:
			all = append(all, filter{f.Name, c.filterOptions(f.Name)})
		}
	}
	return slices.Insert(all, len(all)-1, c.encryptionFilters(p.ConfDir, p.SwiftDir)...)
}

func (c *Cluster) omits(filter string) bool {
	switch filter {
	case "cache":
		return !c.Cache
	case "iam":
		return c.IAMSecret == ""
	case "list_endpoints":
		return c.Public
	}
	return false
}

func (c *Cluster) filterOptions(filter string) []string {
	switch filter {
	case "cache":
		if len(c.Memcached) > 0 {
			return []string{"memcache_servers = " + strings.Join(c.Memcached, ",")}
		}
		return []string{"memcache_backend = local"}
	case "iam":
		return []string{"secrets = " + c.IAMSecret}
	case "etag-quoter":
		return []string{"enable_by_default = false"}
	case "cname_lookup":
		return []string{"storage_domain ="}
	case "domain_remap":
		return []string{"storage_domain = " + StorageDomain}
	case "name_check":
		return []string{"forbidden_chars =", "maximum_length = 4096", "forbidden_regexp ="}
	case "versioned_writes":
		return defaults.For("").In("filter:versioned_writes").Lines()
	}
	return nil
}

const keymasterFile = "keymaster.conf"

func (c *Cluster) keymaster() string { return cmp.Or(c.KeymasterFilter, "keymaster") }

// encryptionFilters returns the filters that encrypt, if any, for a configuration file in home.
func (c *Cluster) encryptionFilters(home, swiftDir string) []filter {
	if len(c.Keymaster) == 0 {
		return nil
	}
	return []filter{
		{c.keymaster(), []string{"keymaster_config_path = " + c.dir(home, path.Join(swiftDir, keymasterFile))}},
		{"encryption", nil},
	}
}

// StorageDomain is the domain under which domain_remap maps host names to accounts and
// containers: "container.account.example.net".
const StorageDomain = "example.net"

// ProxyConf returns the contents of proxy-server.conf.
func (c *Cluster) ProxyConf(p Proxy) string {
	var b iniBuilder
	b.section("DEFAULT", "bind_ip = "+p.IP, fmt.Sprintf("bind_port = %d", p.Port), "swift_dir = "+c.dir(p.ConfDir, p.SwiftDir))
	b.lines(c.Default)
	var names []string
	for _, f := range c.filters(p) {
		names = append(names, f.name)
	}
	b.section("pipeline:main", "pipeline = "+strings.Join(names, " ")+" proxy-server")
	b.section(defaults.ProxySection, "use = egg:swift#proxy")
	b.lines(defaults.For("").In(defaults.ProxySection).Lines())
	if !c.Public {
		b.lines([]string{"allow_open_expired = true"})
	}
	b.lines(c.Proxy)
	seen := map[string]bool{"tempauth": true}
	for _, f := range c.filters(p) {
		if !seen[f.name] {
			seen[f.name] = true
			b.section("filter:"+f.name, "use = "+defaults.Use(f.name))
			b.lines(lastOfEach(f.options, c.Filters[f.name]))
		}
	}
	b.section("filter:tempauth", "use = egg:swift#tempauth",
		"reseller_prefix = AUTH, SERVICE", "SERVICE_require_group = service")
	if c.FernetKey != "" {
		b.lines([]string{"fernet_key_cluster = " + c.FernetKey, "active_fernet_key_id = cluster"})
	}
	if c.AccessKeyAccount != "" {
		b.lines([]string{"access_key_account = " + c.AccessKeyAccount})
	}
	for _, u := range c.Users {
		b.lines([]string{u.Option()})
	}
	return b.String()
}

// ServerConf returns the contents of a storage server's .conf file; kind is "object",
// "container" or "account".
func (c *Cluster) ServerConf(n Node, kind string) string {
	options := c.Object
	switch kind {
	case "container":
		options = c.Container
	case "account":
		options = c.Account
	}
	bind := n.IP
	if n.Bind != "" {
		bind = n.Bind
	}
	var b iniBuilder
	b.section("DEFAULT", "bind_ip = "+bind, fmt.Sprintf("bind_port = %d", n.Ports.Of(kind)),
		"swift_dir = "+c.dir(n.ConfDir, n.SwiftDir), "devices = "+c.dir(n.ConfDir, n.DeviceDir),
		fmt.Sprintf("mount_check = %t", n.Mounts), "recon_cache_path = "+c.dir(n.ConfDir, n.reconDir()))
	b.lines(c.Default)
	b.section("pipeline:main", "pipeline = healthcheck recon "+kind+"-server")
	b.section("filter:healthcheck", "use = egg:swift#healthcheck")
	b.section("filter:recon", "use = egg:swift#recon")
	b.section("app:"+kind+"-server", "use = egg:swift#"+kind)
	b.lines(options)
	return b.String() + c.DaemonSections(n, kind, nil)
}

// dir returns the form of dir to use in a configuration file in the directory home.
func (c *Cluster) dir(home, dir string) string {
	if c.Relocatable {
		return FromHere(home, dir)
	}
	return config.Escape(dir)
}

// FromHere expresses dir relative to %(here)s for a configuration file in the directory home,
// so that both can be moved together.
func FromHere(home, dir string) string {
	up := ""
	for home != "/" && dir != home && !strings.HasPrefix(dir, home+"/") {
		home, up = path.Dir(home), up+"/.."
	}
	return "%(here)s" + up + strings.TrimSuffix("/"+strings.TrimPrefix(strings.TrimPrefix(dir, home), "/"), "/")
}

// reconDir returns the node's recon cache directory.
func (n Node) reconDir() string { return path.Join(n.ConfDir, "recon") }

// iniBuilder builds an INI file.
type iniBuilder struct{ strings.Builder }

func (b *iniBuilder) section(name string, lines ...string) {
	if b.Len() > 0 {
		b.WriteByte('\n')
	}
	fmt.Fprintf(b, "[%s]\n", name)
	b.lines(lines)
}

func (b *iniBuilder) lines(lines []string) {
	for _, l := range lines {
		b.WriteString(l)
		b.WriteByte('\n')
	}
}

// OptionName returns the key of a "key = value" line.
func OptionName(line string) string {
	name, _, _ := strings.Cut(line, "=")
	return strings.TrimSpace(name)
}

// lastOfEach joins lists of "key = value" lines, and drops each line whose key a later one has.
func lastOfEach(lists ...[]string) (lines []string) {
	for _, line := range slices.Concat(lists...) {
		lines = slices.DeleteFunc(lines, func(earlier string) bool { return OptionName(earlier) == OptionName(line) })
		lines = append(lines, line)
	}
	return lines
}

// ServerKinds returns the kinds of storage server on a node.
func ServerKinds() []string { return []string{"account", "container", "object"} }

// WriteNode writes a node's configuration and makes its device directories
// (unless they are mount points, which must exist).
func (c *Cluster) WriteNode(hfs host.FS, n Node, rings map[string]*ring.Ring) error {
	if err := c.WriteSwiftDir(hfs, n.SwiftDir, rings); err != nil {
		return err
	}
	return c.WriteServers(hfs, n)
}

// WriteServers is like WriteNode, but leaves out SwiftDir, for nodes that share one that is
// already written.
func (c *Cluster) WriteServers(hfs host.FS, n Node) error {
	for _, kind := range ServerKinds() {
		if err := writeFile(hfs, path.Join(n.ConfDir, kind+"-server.conf"), c.ServerConf(n, kind)); err != nil {
			return err
		}
	}
	if err := c.WriteInternal(hfs, n); err != nil {
		return err
	}
	if err := hfs.MkdirAll(n.reconDir(), 0o755); err != nil {
		return swift.E("layout.WriteNode", n.Name, swift.Other, err)
	}
	for _, d := range n.Devices {
		if err := hfs.MkdirAll(path.Join(n.DeviceDir, d), 0o755); err != nil {
			return swift.E("layout.WriteNode", n.Name, swift.Other, err)
		}
	}
	return nil
}

// WriteProxy writes a proxy's configuration.
func (c *Cluster) WriteProxy(hfs host.FS, p Proxy, rings map[string]*ring.Ring) error {
	if err := c.WriteSwiftDir(hfs, p.SwiftDir, rings); err != nil {
		return err
	}
	return writeFile(hfs, path.Join(p.ConfDir, "proxy-server.conf"), c.ProxyConf(p))
}

// WriteSwiftDir writes swift.conf, keymaster.conf and the rings, which every machine has.
func (c *Cluster) WriteSwiftDir(hfs host.FS, dir string, rings map[string]*ring.Ring) error {
	if err := writeFile(hfs, path.Join(dir, "swift.conf"), c.SwiftConf()); err != nil {
		return err
	}
	if len(c.Keymaster) > 0 {
		var b iniBuilder
		b.section(c.keymaster(), c.Keymaster...)
		if err := writeFile(hfs, path.Join(dir, keymasterFile), b.String()); err != nil {
			return err
		}
	}
	for _, kind := range c.ringKinds() {
		if err := rings[kind.name].Save(hfs, path.Join(dir, kind.name+".ring.gz")); err != nil {
			return err
		}
	}
	return nil
}

func writeFile(hfs host.FS, name, content string) (err error) {
	defer func() {
		if err != nil {
			err = swift.E("layout.write", name, swift.Other, err)
		}
	}()
	if err := hfs.MkdirAll(path.Dir(name), 0o755); err != nil {
		return err
	}
	f, err := hfs.OpenFile(name, host.ReadWrite|host.Create|host.Truncate, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write([]byte(content))
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	return hfs.SyncDir(path.Dir(name))
}

// Exists reports whether a file exists.
func Exists(hfs host.FS, name string) (bool, error) {
	_, err := hfs.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}
