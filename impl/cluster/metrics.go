package cluster

import (
	"slices"
	"strconv"

	"apus/impl/config"
)

// DefaultMetricsPort is the prometheus_port of a new cluster.
const DefaultMetricsPort = 9620

const metricsPortOption = "prometheus_port"

// configuresDaemons reports whether daemons run with a file, as opposed to reading it for their clients.
func configuresDaemons(name string) bool {
	return isStorageConf(name) || name == proxyConf || name == reconcilerConf || name == expirerConf
}

// SetMetricsPort makes all daemons of each machine export their metrics on one port of the machine's address. Port 0 turns them off.
func (s *Spec) SetMetricsPort(port int) {
	for name, text := range s.Files {
		if !configuresDaemons(name) {
			continue
		}
		f := parseINI(text).set("DEFAULT", metricsPortOption, strconv.Itoa(port))
		if !isStorageConf(name) && s.defaultOption(name, "prometheus_bind_ip") == "" { // Render gives the others a bind_ip
			f = f.set("DEFAULT", "prometheus_bind_ip", config.ClusterAddress)
		}
		s.Files[name] = f.String()
	}
}

// defaultOption returns the value of an option in [DEFAULT] of a file, or "".
func (s *Spec) defaultOption(file, key string) string {
	f, err := config.Parse(s.Files[file], file)
	if err != nil {
		return ""
	}
	return f.Section("DEFAULT").String(key, "")
}

// MetricsPorts returns the ports on which a node that gets its files from the spec exports metrics, sorted.
func (s *Spec) MetricsPorts(n *Node) (ports []int) {
	for name := range s.Render(n, DefaultDir) {
		if port, _ := strconv.Atoi(s.defaultOption(name, metricsPortOption)); port > 0 && configuresDaemons(name) {
			ports = append(ports, port)
		}
	}
	slices.Sort(ports)
	return slices.Compact(ports)
}

// LacksMetrics reports whether metrics are off, and the operator has not chosen that with port 0.
func (s *Spec) LacksMetrics() bool {
	isManaged := slices.ContainsFunc(s.Nodes, func(n Node) bool { return !n.OwnConfig })
	hasChosen := slices.ContainsFunc(s.FileNames(), func(name string) bool { return s.defaultOption(name, metricsPortOption) != "" })
	return isManaged && !hasChosen && !s.Released
}
