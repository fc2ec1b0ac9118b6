package cluster

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"

	"apus/impl/config"
)

// DefaultDir is the directory of a node's files.
const DefaultDir = "/etc/swift"

// The ports of an agent.
const (
	AgentPort = 6203
	JoinPort  = 6204
)

// Names of configuration files.
const (
	SwiftConf      = "swift.conf"
	proxyConf      = "proxy-server.conf"
	reconcilerConf = "container-reconciler.conf"
	expirerConf    = "object-expirer.conf"
)

// isStorageConf reports whether a file is that of a storage server.
func isStorageConf(name string) bool {
	return strings.HasSuffix(name, "-server.conf") && name != proxyConf
}

// Swift interprets swift.conf.
func (s *Spec) Swift() (*config.Swift, error) {
	f, err := config.Parse(s.Files[SwiftConf], SwiftConf)
	if err != nil {
		return nil, err
	}
	return config.ReadSwift(f)
}

// Port returns the port of a server, such as "object" or "proxy", on the nodes that get their files from the spec.
func (s *Spec) Port(server string) int {
	port := defaultPort(server)
	if f, err := config.Parse(s.Files[server+"-server.conf"], server); err == nil {
		return int(f.Section("DEFAULT").Int("bind_port", int64(port), 1, 65535))
	}
	return port
}

// Ports returns the ports of all servers, and that of the console if there is one.
func (s *Spec) Ports() []int {
	ports := []int{s.Port("object"), s.Port("container"), s.Port("account")}
	for _, l := range ProxyListeners(s.Files[proxyConf]) {
		ports = append(ports, l.Port)
	}
	return ports
}

// Listener is an address on which a proxy listens. An empty IP stands for all addresses of the machine.
type Listener struct {
	Server string // "proxy" or "console"
	IP     string
	Port   int
}

const consoleSection = "console"

// ProxyListeners returns the addresses in the text of a proxy-server.conf, beginning with the proxy's own.
func ProxyListeners(text string) []Listener {
	f, err := config.Parse(text, proxyConf)
	if err != nil || text == "" {
		return nil
	}
	own := f.Section("DEFAULT")
	all := []Listener{{"proxy", own.String("bind_ip", ""), int(own.Int("bind_port", int64(defaultPort("proxy")), 1, 65535))}}
	ip, portText, _ := net.SplitHostPort(f.Section(consoleSection).String("address", "")) // the proxy reports an invalid one
	if port, err := strconv.ParseUint(portText, 10, 16); err == nil && port != 0 {
		all = append(all, Listener{consoleSection, ip, int(port)})
	}
	return all
}

// ProxyAddr returns an address at which a node reaches its own proxy.
func (s *Spec) ProxyAddr(n *Node) string {
	ip := n.IP
	if bound := s.proxyIP(); bound.IsLoopback() && !isLoopback(ip) {
		ip = bound.String()
	}
	return net.JoinHostPort(ip, strconv.Itoa(s.Port("proxy")))
}

// proxyIP returns the proxies' bind_ip. It is invalid if that is not an IP address.
func (s *Spec) proxyIP() (ip netip.Addr) {
	if f, err := config.Parse(s.Files[proxyConf], proxyConf); err == nil {
		text := cmp.Or(f.Section("DEFAULT").String("bind_ip", ""), "::")
		if text == "localhost" {
			text = "127.0.0.1"
		}
		ip, _ = netip.ParseAddr(text)
	}
	return ip
}

// checkProxyAddr returns an error unless every machine can listen where the proxies' file says.
func (s *Spec) checkProxyAddr() error {
	f, err := config.Parse(s.Files[proxyConf], proxyConf)
	if err != nil {
		return err
	}
	text := f.Section("DEFAULT").String("bind_port", "8080")
	taken := []int{s.Port("object"), s.Port("container"), s.Port("account"), AgentPort, JoinPort}
	if port, _ := strconv.Atoi(s.defaultOption(proxyConf, metricsPortOption)); port > 0 {
		taken = append(taken, port)
	}
	if port, _ := strconv.Atoi(text); port < 1 || port > 65535 || slices.Contains(taken, port) {
		return fmt.Errorf("the proxies cannot use the port %q; choose one from 1 to 65535 except %v", text, taken)
	} else if ip := s.proxyIP(); !ip.IsUnspecified() && !ip.IsLoopback() {
		return fmt.Errorf("bind_ip in %s is an address on which not every machine can listen; remove the option", proxyConf)
	}
	taken = append(taken, s.Port("proxy"))
	for _, l := range ProxyListeners(s.Files[proxyConf]) {
		if l.Server == consoleSection && slices.Contains(taken, l.Port) {
			return fmt.Errorf("the console cannot share the port %d with another server; give it a port other than %v", l.Port, taken)
		}
	}
	return nil
}

// HasTLS reports whether the proxies have a certificate.
func (s *Spec) HasTLS() bool {
	cert, _ := s.CertificateFiles()
	return cert != ""
}

// AdminKey returns the key of the first user, or "" if that has been removed.
func (s *Spec) AdminKey() string {
	if f, err := config.Parse(s.Files[proxyConf], proxyConf); err == nil {
		if words := strings.Fields(f.Section(authSection).String(adminOption, "")); len(words) > 0 {
			return words[0]
		}
	}
	return ""
}

// Notice begins every file that an agent maintains.
const Notice = "# The agent of \"apus cluster\" replaces this file. Change it with \"apus cluster set\".\n"

// Render returns the configuration files of a node that keeps them in dir.
func (s *Spec) Render(n *Node, dir string) map[string]string {
	files := map[string]string{}
	if n.OwnConfig {
		return files
	}
	singletons := s.runsSingletons(n)
	for name, text := range s.Files {
		f := parseINI(text)
		switch {
		case isStorageConf(name) && n.Root == "", (name == reconcilerConf || name == expirerConf) && !singletons:
			continue
		case isStorageConf(name):
			f = f.set("DEFAULT", "bind_ip", n.IP).set("DEFAULT", "devices", n.Root).set("DEFAULT", "mount_check", strconv.FormatBool(!n.Directories))
			if !singletons {
				f = f.without("object-expirer")
			}
		case name == proxyConf:
			f = s.renderProxy(f, n, dir)
		}
		if start, _ := f.section("pipeline:main"); start >= 0 && dir != DefaultDir {
			f = f.set("DEFAULT", "swift_dir", dir).set("DEFAULT", "recon_cache_path", path.Join(dir, "recon"))
		}
		if files[name] = f.String(); !s.Released {
			files[name] = Notice + files[name]
		}
	}
	return files
}

// renderProxy sets the options of proxy-server.conf that differ between nodes.
func (s *Spec) renderProxy(f ini, n *Node, dir string) ini {
	if s.Certificate != "" {
		f = f.set("DEFAULT", "cert_file", path.Join(dir, CertificateFile))
	}
	if !isLoopback(n.IP) {
		return f
	}
	for _, l := range ProxyListeners(f.String()) { // several nodes share the machine
		if l.Server == consoleSection && l.IP == "" {
			f = f.set(consoleSection, "address", net.JoinHostPort(n.IP, strconv.Itoa(l.Port)))
		}
	}
	return f.set("DEFAULT", "bind_ip", n.IP)
}

func isLoopback(ip string) bool {
	addr, err := netip.ParseAddr(ip)
	return err == nil && addr.IsLoopback()
}

// Digest identifies the configuration of a node, whatever its directory.
func (s *Spec) Digest(n *Node) string {
	files, sum := s.Render(n, DefaultDir), sha256.New()
	for _, name := range slices.Sorted(maps.Keys(files)) {
		fmt.Fprintf(sum, "%q%q", name, strings.TrimPrefix(files[name], Notice))
	}
	return hex.EncodeToString(sum.Sum(nil)[:16])
}

// Outdated returns the members whose configuration has changed, and which may not load it yet.
func (s *Spec) Outdated() (nodes []*Node) {
	for i := range s.Nodes {
		if n := &s.Nodes[i]; n.ID != 0 && !n.OwnConfig && n.Config != s.Digest(n) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// runsSingletons reports whether a node runs the object-expirer and the container-reconciler, of which a cluster needs one each.
func (s *Spec) runsSingletons(n *Node) bool {
	i := slices.IndexFunc(s.Nodes, func(o Node) bool { return o.ID != 0 && !o.OwnConfig && !o.Out && o.Stores() })
	return i >= 0 && s.Nodes[i].Name == n.Name
}

// FileNames returns the names of the configuration files, sorted.
func (s *Spec) FileNames() []string { return slices.Sorted(maps.Keys(s.Files)) }

// Members returns the content of the file that lists the keys of the nodes; see package nodetls.
func (s *Spec) Members() string {
	var b strings.Builder
	for _, n := range s.Nodes {
		if n.Key != "" && !n.Fenced {
			b.WriteString(n.Key + " " + n.Name + " " + n.IP + "\n")
		}
	}
	return b.String()
}
