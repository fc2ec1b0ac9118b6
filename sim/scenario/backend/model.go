package backend

import (
	"fmt"
	"net/http"
	"slices"

	"apus/impl/swift"
	"apus/sim/scenario/harness"
)

// container is a container that exists for the whole run.
type container struct {
	path    swift.Path
	policy  int
	created swift.Timestamp
	targets int // the containers to which it has been synced, of which only the last still is
}

// itemKind is what the writes of an item change.
type itemKind string

const (
	objectItem    itemKind = "object" // which has no row
	listedItem    itemKind = "listed object"
	quorumItem    itemKind = "object of a quorum" // which is listed; see sendToQuorum
	rowItem       itemKind = "row"                // which has no object
	metadataItem  itemKind = "metadata"           // one key of an account or a container
	containerItem itemKind = "container"          // its existence and its storage policy
)

// item is a register whose writes are ordered by their timestamps.
type item struct {
	kind      itemKind
	path      swift.Path
	key       string     // of a metadata item
	container *container // nil for a container item and for an account's metadata
	writes    []*write   // by timestamp
	repaired  int        // the number of writes at the last repair
	corrupt   bool       // some copies have been damaged
	// mayHaveMoved reports that a reconciler has begun a pass since the last PUT.
	mayHaveMoved bool
	// cleared holds the PUTs of a container whose metadata a DELETE has removed.
	cleared []*write
	// floor holds the newest PUT or DELETE that each primary has acknowledged.
	floor map[int]swift.Timestamp
}

func (it *item) String() string {
	if it.kind == metadataItem {
		return fmt.Sprintf("%s of %q", it.key, it.path)
	}
	return fmt.Sprintf("the %s %q", it.kind, it.path)
}

func (it *item) isObject() bool { return it.kind == objectItem || it.kind == listedItem }
func (it *item) isCoded() bool  { return it.isObject() && it.container.policy == coded }

// ring returns the name of the ring that places the item.
func (it *item) ring() string {
	switch {
	case it.isObject():
		return harness.ObjectRing(it.container.policy)
	case it.path.Container == "":
		return "account"
	}
	return "container"
}

// outcome is what is known about the effect of a write.
type outcome int

const (
	noEffect outcome = iota // it has not been sent, or was refused
	unknown
	acknowledged
)

// write is a PUT, POST or DELETE. The removal of a metadata item counts as a DELETE, and any other change as a PUT.
type write struct {
	method       string
	at           swift.Timestamp
	body         string
	contentType  string // empty if a POST keeps it
	value        string // of the metadata
	policy       int    // of a container, or in which a quorum item is written
	node         int    // to which it was first sent
	ifAbsent     bool   // a PUT with If-None-Match: *
	toRoot       bool   // its row is not redirected to a shard
	toAllOfShard bool   // its row goes to all primaries of the shard to which it is redirected
	onHandoffs   bool   // they count towards its quorum
	duringPass   bool
	late         bool // it is sent after newer ones
	outcome      outcome
	outcomes     map[int]outcome // by node
}

func (w *write) String() string { return w.method + " " + w.at.Internal() }

// state holds the writes from which an item has its content, its content type and its metadata. They are nil if it has never been written.
type state struct{ data, contentType, metadata *write }

func (s state) exists() bool { return s.data != nil && s.data.method == http.MethodPut }

// state returns the state that the acknowledged writes give the item.
func (it *item) state() (s state) {
	for _, w := range it.writes {
		switch {
		case w.outcome != acknowledged:
		case w.method != http.MethodPost:
			s = state{w, w, w}
		case s.exists() && w.contentType != "":
			s.contentType, s.metadata = w, w
		case s.exists():
			s.metadata = w
		}
	}
	return s
}

func (r *run) stateOf(it *item) state {
	r.mu.Lock()
	defer r.mu.Unlock()
	return it.state()
}

// inDoubt reports whether the state depends on a write with an unknown outcome.
func (it *item) inDoubt() bool {
	for _, w := range slices.Backward(it.writes) {
		if w.outcome == unknown || w.outcome == acknowledged && w.method != http.MethodPost {
			return w.outcome == unknown
		}
	}
	return false
}

// takesPost reports whether a POST has a certain effect. As in Swift, a late tombstone discards newer metadata, also if
// another replica has newer data, and so does the quarantine of the data.
func (it *item) takesPost() bool {
	earlier := it.writes
	if n := len(earlier) - 1; n >= 0 && earlier[n].late { // a POST overtakes it, and has no effect if it is a DELETE
		earlier = earlier[:n]
	}
	return it.state().exists() && !it.corrupt && !slices.ContainsFunc(earlier, func(w *write) bool { return w.method == http.MethodDelete })
}

// takesWrites is false for an object with a corrupt fragment. As in Swift, its quarantine would take those of newer writes with it.
func (it *item) takesWrites() bool { return !it.corrupt || !it.isCoded() }

// policy returns the storage policy in which a container must end up, if the rules name one whatever the order of replication.
// Without a DELETE that is the policy of the only PUT. Otherwise each replica that took the last PUT must have taken a DELETE just before,
// and not during a pass: as in Swift, a replicator compares the policies and merges the timestamps in separate steps.
func (it *item) policy() (index int, certain bool) {
	writes := slices.DeleteFunc(slices.Clone(it.writes), func(w *write) bool { return w.outcome == noEffect })
	if len(writes) == 0 || !it.state().exists() {
		return 0, false
	}
	last := writes[len(writes)-1]
	if len(writes) == 1 {
		return last.policy, true
	}
	before := writes[len(writes)-2]
	for node, put := range last.outcomes {
		if put != noEffect && before.outcomes[node] != acknowledged {
			return last.policy, false
		}
	}
	return last.policy, before.method == http.MethodDelete && !before.duringPass && !last.duringPass
}
