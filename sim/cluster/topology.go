package cluster

import (
	"fmt"
	"strings"

	"apus/faults/budget"
)

// Names of machines and devices, by number from 0.
func nodeName(i int) string   { return fmt.Sprintf("node%d", i+1) }
func proxyName(i int) string  { return fmt.Sprintf("proxy%d", i+1) }
func clientName(i int) string { return fmt.Sprintf("client%d", i+1) }
func cacheName(i int) string  { return fmt.Sprintf("memcached%d", i+1) }
func deviceName(i int) string { return fmt.Sprintf("d%d", i+1) }

// farRules is the first rule number of the second of two clusters.
const farRules = 500

// machineName returns the name of a machine, with a prefix that distinguishes the two clusters
// of one simulation.
func (c Config) machineName(name string) string {
	if c.Beside != nil {
		return "far-" + name
	}
	return name
}

// address returns the IP address of the i-th machine of a kind.
func (c Config) address(kind, i int) string {
	site := 0
	if c.Beside != nil {
		site = 1
	}
	return fmt.Sprintf("10.%d.%d.%d", site, kind, i+1)
}

// Topology describes the cluster to the fault budget.
func (c *Cluster) Topology() budget.Topology { return c.cfg.Topology() }

// Topology describes the cluster that New creates from c.
func (c Config) Topology() budget.Topology {
	c.setDefaults()
	var devices []string
	for i := range c.Devices {
		devices = append(devices, deviceName(i))
	}
	var out budget.Topology
	for i := range c.Nodes {
		var processes []string
		for _, k := range c.servers() {
			processes = append(processes, strings.TrimSuffix(string(k), "-server"))
		}
		for _, k := range c.background(i) {
			if !c.Repair.OnDemand {
				processes = append(processes, string(k))
			}
		}
		out = append(out, budget.Node{Name: c.machineName(nodeName(i)), Zone: i + 1, Devices: devices, Processes: processes})
	}
	for i := range c.Proxies {
		n := budget.Node{Name: c.machineName(proxyName(i))}
		if !c.Objects {
			n.Processes = []string{"proxy"}
		}
		out = append(out, n)
	}
	for i := range c.Clients {
		out = append(out, budget.Node{Name: c.machineName(clientName(i)), Client: true})
	}
	for _, s := range c.Services {
		out = append(out, budget.Node{Name: s.Name, Service: true})
	}
	return out
}
