package mutate

// Equal is the former name of [Equivalent].
//
// Deprecated: Use [Equivalent].
type Equal = Equivalent

// Equals is the former name of [Equivalents].
//
// Deprecated: Use [Equivalents].
func Equals() []Equivalent { return Equivalents() }

// Draw is the former name of [Sample].
//
// Deprecated: Use [Sample].
func Draw(all []*Mutant, n int, seed uint64) []*Mutant { return Sample(all, n, seed) }

// Packages lists the core packages of the storage servers and the proxy.
//
// Deprecated: Use [Linked], which includes every package that the simulator runs.
var Packages = []string{
	"impl/account", "impl/account/reaper",
	"impl/client/backend", "impl/lib/caspaxos",
	"impl/db/broker", "impl/db/server", "impl/db/sqlitevfs", "impl/db/store",
	"impl/container", "impl/container/reconciler", "impl/container/syncer", "impl/container/syncstore",
	"impl/container/updater",
	"impl/db/auditor", "impl/db/replicatorrpc", "impl/db/replicator",
	"impl/storage/diskfile",
	"impl/object/expirer", "impl/queue/expiry",
	"impl/lib/groupcommit", "impl/db/misplaced",
	"impl/object", "impl/object/auditor", "impl/object/reconstructor", "impl/object/repair",
	"impl/object/replicator", "impl/object/updater",
	"impl/proxy", "impl/proxy/fanout", "impl/proxy/fragments",
	"impl/storage/redolog", "impl/object/ssync",
}
