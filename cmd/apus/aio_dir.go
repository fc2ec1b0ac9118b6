package main

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	mathrand "math/rand/v2"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"apus/impl/host"
	"apus/impl/host/real"
	"apus/impl/tools/layout"
)

// aioState is the cluster state that is stored in DIR/aio.json.
type aioState struct {
	Bind  string `json:"bind"` // of the proxy
	Port  int    `json:"port"`
	Nodes int    `json:"nodes"`
	// Repairs is true if the nodes' configuration files have sections for the repair daemons.
	Repairs bool `json:"repairs"`
}

// endpoint returns the URL at which the proxy is reachable from this machine.
func (s aioState) endpoint() string {
	host := s.Bind
	if ip, err := netip.ParseAddr(host); err == nil && ip.IsUnspecified() {
		host = loopback
	}
	return "http://" + net.JoinHostPort(host, strconv.Itoa(s.Port))
}

func (s aioState) authURL() string { return s.endpoint() + "/auth/v1.0" }

const loopback = "127.0.0.1"

// public reports whether other machines can reach the proxy.
func (s aioState) public() bool {
	ip, err := netip.ParseAddr(s.Bind)
	return s.Bind != "localhost" && (err != nil || !ip.IsLoopback())
}

// nodeIP returns the address on which the storage nodes listen.
func (s aioState) nodeIP() string {
	if s.public() {
		return loopback
	}
	return s.Bind
}

// lockDir locks a cluster's directory against other processes until the returned file is
// closed.
func lockDir(dir string) (*os.File, error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		err = fmt.Errorf("another apus aio is running in %s; stop it or use another directory", dir)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// readState reads aio.json in dir. It returns fs.ErrNotExist if there is no such file.
func readState(dir string) (s aioState, err error) {
	name := filepath.Join(dir, "aio.json")
	text, err := os.ReadFile(name)
	if err != nil {
		return s, err
	}
	if err := json.Unmarshal(text, &s); err != nil {
		return s, fmt.Errorf("%s is corrupt (%w); remove %s to start over", name, err, dir)
	}
	return s, nil
}

// openClusterDir opens the existing cluster in dir, or creates one if dir is empty.
func openClusterDir(dir string, o aioOptions) (aioState, error) {
	name := filepath.Join(dir, "aio.json")
	s, err := readState(dir)
	if err == nil {
		if err := migrateConfigs(dir, s.public()); err != nil || s.Repairs {
			return s, err
		}
		if err := addRepairSections(dir, s.Nodes); err != nil {
			return s, err
		}
		s.Repairs = true
		text, _ := json.Marshal(s)
		return s, replaceFile(name, string(text))
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return s, err
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) > 0 {
		return aioState{}, fmt.Errorf("%s is neither empty nor an existing cluster; use another directory", dir)
	}
	s = aioState{Bind: o.bind, Port: o.port, Nodes: o.nodes, Repairs: true}
	if err := createClusterDir(real.New("aio", slog.New(slog.DiscardHandler)).FS, dir, &s, o); err != nil {
		return s, err
	}
	text, _ := json.Marshal(s)
	return s, os.WriteFile(name, text, 0o644) // written last, so that a partly created DIR is rejected above
}

// This range is below Linux's ephemeral ports. A cluster that restarts on an ephemeral port
// could find it taken by any outgoing connection.
const firstPort, lastPort = 23000, 31999

// freePorts finds n unused ports. Another process may take one before it is used, in which
// case the daemon reports the error.
func freePorts(ip string, n int) ([]int, error) {
	const all = lastPort - firstPort + 1
	from := mathrand.IntN(all)
	var ports []int
	for i := range all {
		port := firstPort + (from+i)%all
		ln, err := net.Listen("tcp", net.JoinHostPort(ip, strconv.Itoa(port)))
		if errors.Is(err, unix.EADDRINUSE) {
			continue
		}
		if err != nil {
			return nil, err
		}
		defer ln.Close()
		if ports = append(ports, port); len(ports) == n {
			return ports, nil
		}
	}
	return nil, fmt.Errorf("cannot find enough free ports on %s: need %d in the range %d to %d", ip, n, firstPort, lastPort)
}

const portsPerNode = 3

// noSegmentRateLimit is the option that disables rate limiting of large object segments.
const noSegmentRateLimit = "rate_limit_segments_per_sec = 0"

func createClusterDir(hfs host.FS, dir string, s *aioState, o aioOptions) error {
	ports, err := freePorts(s.nodeIP(), s.Nodes*portsPerNode)
	if err != nil {
		return err
	}
	if s.Port == 0 {
		free, err := freePorts(s.Bind, 1)
		if err != nil {
			return err
		}
		s.Port = free[0]
	}
	c := aioCluster(dir, *s, o)
	for i := range s.Nodes {
		p, n := ports[i*portsPerNode:], aioNode(dir, i)
		n.IP, n.Region, n.Zone = s.nodeIP(), 1, i+1
		n.Devices, n.Ports = []string{aioDevice(i)}, layout.Ports{Object: p[0], Container: p[1], Account: p[2]}
		c.Nodes = append(c.Nodes, n)
	}
	rings, err := c.Rings()
	if err != nil {
		return err
	}
	var writers errgroup.Group // run concurrently, because each writer waits for the disk many times
	for _, n := range c.Nodes {
		writers.Go(func() error { return c.WriteServers(hfs, n) })
	}
	writers.Go(func() error { return c.WriteProxy(hfs, c.Proxies[0], rings) })
	return writers.Wait()
}

func aioDevice(node int) string { return fmt.Sprintf("d%d", node+1) }

// aioCluster returns the layout of a new cluster, without its nodes.
func aioCluster(dir string, s aioState, o aioOptions) *layout.Cluster {
	etc := filepath.Join(dir, "etc")
	c := &layout.Cluster{
		Replicas: aioReplicas, PartPower: 8, RingSeed: 1, Users: aioUsers(), AccessKeyAccount: sharedAccount,
		HashSuffix: randomText(hex.EncodeToString), FernetKey: randomText(base64.URLEncoding.EncodeToString),
		Cache: true, Public: s.public(), Relocatable: true,
		Policies: o.policies(),
		Proxy:    []string{"allow_account_management = true"},
		Filters: map[string][]string{
			"slo": {noSegmentRateLimit, "max_manifest_segments = 10000", "max_manifest_size = 16777216"}, "dlo": {noSegmentRateLimit},
			"s3api": {"storage_domain = localhost", "max_upload_part_num = 10000", "immutable_parts = true"},
		},
		Daemons: aioDaemons(),
		Proxies: []layout.Proxy{{Name: "proxy1", IP: s.Bind, Port: s.Port, ConfDir: etc, SwiftDir: etc}},
	}
	if len(o.parsedUsers) > 0 {
		c.Users = o.parsedUsers
	}
	if o.encrypt {
		c.Keymaster = []string{"encryption_root_secret = " + randomText(base64.StdEncoding.EncodeToString)}
	}
	if o.region != "" {
		c.Filters["s3api"] = append(c.Filters["s3api"], "location = "+o.region)
	}
	if o.memory {
		enableTestFeatures(c, o.parsedUsers)
	}
	if o.memory && !o.verbose {
		c.Default = []string{"log_level = WARNING"} // the log is standard error
	}
	if o.faults != "" {
		c.HashSuffix = fmt.Sprintf("seed%d", o.seed) // so that the same seed gives the same placement
	}
	return c
}

// enableTestFeatures enables the S3 features that an operator would normally opt in to. An
// in-memory cluster has no configuration file in which to do that.
func enableTestFeatures(c *layout.Cluster, owners []layout.User) {
	account := sharedAccount
	if len(owners) > 0 {
		account = owners[0].Account
	}
	c.Filters["s3api"] = append(c.Filters["s3api"],
		"anonymous_account = AUTH_"+account, "cors_preflight_allow_origin = *", "lifecycle = true")
	c.Daemons["object-expirer"] = append(
		slices.DeleteFunc(c.Daemons["object-expirer"], func(option string) bool { return strings.HasPrefix(option, "s3_parts_") }),
		"s3_lifecycle_interval = 30", "s3_parts_interval = 1", "s3_parts_grace = 3", "s3_parts_sweep_interval = 300", "s3_parts_min_free_percent = 50")
	c.Swift = append(c.Swift, "[swift-constraints]", "max_meta_value_length = 2048")
}

func randomText(encode func([]byte) string) string {
	b := make([]byte, 32)
	_, _ = rand.Read(b) // never fails
	return encode(b)
}

var (
	dirOption    = regexp.MustCompile(`(?m)^(swift_dir|devices|recon_cache_path) = (/.*)$`)
	wildcardBind = regexp.MustCompile(`(?m)^bind_ip = 0\.0\.0\.0$`)
)

// migrateConfigs updates the configuration of a cluster created by an early version. Those
// versions stored absolute paths, so that a copy of the directory used the original's data,
// and exposed more than the proxy to the network.
func migrateConfigs(dir string, public bool) error {
	etc := filepath.Join(dir, "etc")
	proxy, err := os.ReadFile(filepath.Join(etc, "proxy-server.conf"))
	if err != nil {
		return err
	}
	old := ""
	for _, m := range dirOption.FindAllSubmatch(proxy, -1) {
		if string(m[1]) == "swift_dir" && filepath.Base(string(m[2])) == "etc" {
			old = filepath.Dir(string(m[2]))
		}
	}
	if old == "" {
		return nil // the paths are already relative, or were set by the user
	}
	// The proxy's file, which records the old directory, is rewritten after all other files
	// that refer to it.
	return filepath.WalkDir(etc, func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(name, ".conf") {
			return err
		}
		text, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		moved := relativizePaths(string(text), old, dir, filepath.Dir(name))
		if filepath.Dir(name) == etc {
			moved = migrateProxyConfig(moved, public)
		} else {
			moved = wildcardBind.ReplaceAllString(moved, "bind_ip = "+loopback)
		}
		if moved == string(text) {
			return nil
		}
		return replaceFile(name, moved)
	})
}

// migrateProxyConfig brings the proxy configuration of an early version in line with that of a
// new cluster.
func migrateProxyConfig(text string, public bool) string {
	for _, filter := range []string{"slo", "dlo"} {
		use := "use = egg:swift#" + filter + "\n"
		text = strings.Replace(text, use+"\n", use+noSegmentRateLimit+"\n\n", 1)
	}
	if public {
		text = strings.Replace(text, " list_endpoints ", " ", 1)
		text = strings.Replace(text, "allow_open_expired = true\n", "", 1)
	}
	return text
}

// relativizePaths rewrites the paths below old in text, a configuration file in home, to be
// relative to home.
func relativizePaths(text, old, dir, home string) string {
	return dirOption.ReplaceAllStringFunc(text, func(line string) string {
		key, value, _ := strings.Cut(line, " = ")
		rest, ok := strings.CutPrefix(value, old+"/")
		if !ok {
			return line
		}
		return key + " = " + layout.FromHere(home, filepath.Join(dir, rest))
	})
}

// replaceFile atomically replaces the content of a file.
func replaceFile(name, text string) error {
	if err := os.WriteFile(name+".new", []byte(text), 0o600); err != nil {
		return err
	}
	return os.Rename(name+".new", name)
}
