package daemon

import (
	"slices"

	"apus/impl/policy"
	"apus/impl/swift/daemons"
)

// Kind names a daemon as Swift's commands do, without "swift-".
type Kind string

// Kinds of daemon.
const (
	ProxyServer         Kind = "proxy-server"
	AccountServer       Kind = "account-server"
	AccountReplicator   Kind = "account-replicator"
	AccountAuditor      Kind = "account-auditor"
	AccountReaper       Kind = "account-reaper"
	ContainerServer     Kind = "container-server"
	ContainerReplicator Kind = "container-replicator"
	ContainerUpdater    Kind = "container-updater"
	ContainerAuditor    Kind = "container-auditor"
	ContainerSync       Kind = "container-sync"
	ContainerSharder    Kind = "container-sharder"
	ContainerReconciler Kind = "container-reconciler"
	ObjectServer        Kind = "object-server"
	ObjectReplicator    Kind = "object-replicator"
	ObjectReconstructor Kind = "object-reconstructor"
	ObjectUpdater       Kind = "object-updater"
	ObjectAuditor       Kind = "object-auditor"
	ObjectExpirer       Kind = "object-expirer"
)

// builder returns the constructor of a daemon, or nil for an unknown kind.
func (k Kind) builder() builder {
	switch k {
	case AccountServer, ContainerServer, ObjectServer, ProxyServer:
		return buildServer
	case AccountReplicator:
		return buildAccountReplicator
	case AccountAuditor:
		return buildAccountAuditor
	case AccountReaper:
		return buildAccountReaper
	case ContainerReplicator:
		return buildContainerReplicator
	case ContainerUpdater:
		return buildContainerUpdater
	case ContainerAuditor:
		return buildContainerAuditor
	case ContainerSync:
		return buildContainerSync
	case ContainerSharder:
		return buildContainerSharder
	case ContainerReconciler:
		return buildContainerReconciler
	case ObjectReplicator:
		return buildObjectReplicator
	case ObjectReconstructor:
		return buildObjectReconstructor
	case ObjectUpdater:
		return buildObjectUpdater
	case ObjectAuditor:
		return buildObjectAuditor
	case ObjectExpirer:
		return buildObjectExpirer
	}
	return nil
}

// Kinds lists all daemons, storage daemons first.
func Kinds() []Kind {
	var kinds []Kind
	for _, d := range daemons.All() {
		kinds = append(kinds, Kind(d.Name))
	}
	return kinds
}

// Home returns the server whose configuration file contains the daemon's section.
func (k Kind) Home() Kind {
	for _, d := range daemons.All() {
		if Kind(d.Name) == k {
			return Kind(d.Home)
		}
	}
	return k
}

// Server returns the server of the daemon's service, such as the container server for the
// container-reconciler.
func (k Kind) Server() Kind { return Kind(daemons.Daemon{Name: string(k)}.Service() + "-server") }

// IsServer reports whether k serves requests, as opposed to being a background daemon.
func (k Kind) IsServer() bool { return daemons.Daemon{Name: string(k)}.IsServer() }

// Rings returns the names of the rings without which k does no work.
func (k Kind) Rings(policies *policy.Set) []string {
	var objects []string
	for _, p := range policies.All() {
		objects = append(objects, p.RingName())
	}
	switch {
	case !k.HasDevices():
		return append([]string{"account", "container"}, objects...)
	case k == ObjectUpdater:
		return []string{"container"}
	case k == ContainerUpdater, k.Server() == AccountServer:
		return []string{"account"}
	case k.Server() == ContainerServer:
		return []string{"container"}
	}
	return objects
}

// HasDevices reports whether k works on the node's devices. The other daemons reach objects
// only through a proxy.
func (k Kind) HasDevices() bool { return k != ProxyServer && !slices.Contains(OwnFiles(), k) }

// sections returns the daemon sections that may share a file with k's.
func (k Kind) sections() (names []string) {
	if !k.IsServer() { // other misspelt sections are reported by their daemon or by the server
		return []string{string(k)}
	}
	names = daemons.Names(func(d daemons.Daemon) bool { return d.IsBackground() && Kind(d.Home) == k })
	if k == ObjectServer {
		names = append(names, "object-relinker")
	}
	return names
}
