// Package daemons is the table of Swift's servers and background daemons. The commands, swift-init, generated
// configurations, systemd units and fault plans derive their lists from it.
package daemons

import "strings"

// Daemon is a server or a background daemon.
type Daemon struct {
	Name string // Swift's command without "swift-", such as "object-auditor"
	// Home is the daemon whose configuration file has this daemon's section.
	Home string
}

// All returns the daemons, those of storage nodes first. A node starts them in this order,
// so reordering them changes simulations.
func All() []Daemon {
	const account, container, object = "account-server", "container-server", "object-server"
	return []Daemon{
		{Name: account, Home: account},
		{Name: "account-replicator", Home: account},
		{Name: "account-auditor", Home: account},
		{Name: "account-reaper", Home: account},
		{Name: container, Home: container},
		{Name: "container-replicator", Home: container},
		{Name: "container-updater", Home: container},
		{Name: "container-auditor", Home: container},
		{Name: "container-sync", Home: container},
		{Name: "container-sharder", Home: container},
		{Name: "container-reconciler", Home: "container-reconciler"},
		{Name: object, Home: object},
		{Name: "object-replicator", Home: object},
		{Name: "object-reconstructor", Home: object},
		{Name: "object-updater", Home: object},
		{Name: "object-auditor", Home: object},
		{Name: "object-expirer", Home: object},
		{Name: "proxy-server", Home: "proxy-server"},
	}
}

// Names returns the names of the daemons for which match is true.
func Names(match func(Daemon) bool) []string {
	var names []string
	for _, d := range All() {
		if match(d) {
			names = append(names, d.Name)
		}
	}
	return names
}

// IsServer reports whether d serves requests.
func (d Daemon) IsServer() bool { return strings.HasSuffix(d.Name, "-server") }

// IsBackground reports whether d is a background daemon.
func (d Daemon) IsBackground() bool { return !d.IsServer() }

// Service returns "account", "container", "object" or "proxy".
func (d Daemon) Service() string {
	service, _, _ := strings.Cut(d.Name, "-")
	return service
}
