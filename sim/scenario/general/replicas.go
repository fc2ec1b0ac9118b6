package general

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/client/metaupdate"
	"apus/impl/daemon"
	"apus/impl/event"
	"apus/impl/lib/caspaxos"
	"apus/impl/swift"
	"apus/impl/web"
	"apus/sim/check"
	"apus/sim/message"
)

// replicaLog records what single storage servers do, because replication hides their errors from clients.
type replicaLog struct {
	run    *run
	merged atomic.Bool // see checkMergedFiles
	// lostRows holds the paths of the changes with lostRow.
	lostRows sync.Map

	mu sync.Mutex
	// kept holds the writes that nothing has had a reason to remove, and newest their last timestamps.
	kept   []replicaWrite
	newest map[replica]lastWrites
	// moving counts the passes in progress that may move or remove copies, and moves all so far.
	moving, moves map[daemon.Kind]int
	movedAt       time.Duration // the last start or end of a move of objects
	// stamps holds the timestamps of all uploads. A zero one stands for a conditional write.
	stamps    map[swift.Path][]swift.Timestamp
	deletions map[swift.Path][]swift.Timestamp
	reads     map[string][]replicaRead   // by the tag of the client's request
	asked     map[string][]replica       // likewise, including HEADs
	puts      map[string][]replicaWrite  // likewise
	errors    map[string]event.NodeError // likewise
	changes   map[string][]*change       // likewise
	reports   map[string]bool            // the counts of containers that account servers have accepted
	// owed holds the newest update that a container server must receive, and delivered the newest that it has.
	owed, delivered map[rowOnNode]swift.Timestamp
	probed          map[probe]bool // those that were answered
	deciding        int            // passes in progress that send probes
	// expiring holds the row in the expirer's queue that each replica has last been given, and dequeued
	// the timestamps of the writes that have made rows obsolete.
	expiring  map[replica]queueRow
	dequeued  map[string]swift.Timestamp
	lastWrite map[replica]swift.Timestamp // the newest that a request has brought
	changing  map[replica]int             // the requests in progress that may change it
	syncs     int                         // SSYNC requests
}

func newReplicaLog(r *run) *replicaLog {
	return &replicaLog{
		run: r, moving: map[daemon.Kind]int{}, moves: map[daemon.Kind]int{},
		newest: map[replica]lastWrites{}, stamps: map[swift.Path][]swift.Timestamp{},
		deletions: map[swift.Path][]swift.Timestamp{}, reads: map[string][]replicaRead{}, asked: map[string][]replica{},
		puts: map[string][]replicaWrite{}, errors: map[string]event.NodeError{}, changes: map[string][]*change{}, reports: map[string]bool{},
		owed: map[rowOnNode]swift.Timestamp{}, delivered: map[rowOnNode]swift.Timestamp{}, probed: map[probe]bool{},
		expiring: map[replica]queueRow{}, lastWrite: map[replica]swift.Timestamp{}, dequeued: map[string]swift.Timestamp{},
		changing: map[replica]int{},
	}
}

func (l *replicaLog) keptWrites() []replicaWrite {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.kept
}

// uploaded returns the objects that an object server has been sent, in order.
func (l *replicaLog) uploaded() []swift.Path {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.SortedFunc(maps.Keys(l.stamps), comparePaths)
}

func comparePaths(a, b swift.Path) int { return strings.Compare(a.String(), b.String()) }

// replica is an object, a row or a container on one server.
type replica struct {
	node, policy, partition string
	server                  daemon.Kind
	object                  swift.Path
}

// lastWrites holds the timestamps of the last PUT or DELETE of a replica, and of its last POST.
type lastWrites struct{ data, post swift.Timestamp }

// replicaWrite is a write that one server has acknowledged.
type replicaWrite struct {
	replica
	method string
	at     swift.Timestamp
}

// change is a request that may have changed a server.
type change struct {
	replicaWrite
	arrived   time.Duration
	revocable bool         // it is a step of a metadata update, which the proxy may abort
	ownerOnly bool         // it changes a setting that only the owner of the account may
	isEffect  bool         // it is an effect of a record, which may be that of another request
	sendsRow  bool         // it names a container server to update
	status    atomic.Int32 // 0 until the server responds
	slow      atomic.Bool  // the response may have missed post_quorum_timeout
	lostRow   atomic.Bool  // the server has stored the write, but could neither send nor save its row
}

func ownerHeaders() []string {
	return []string{"X-Container-Read", "X-Container-Write", "X-Container-Sync-Key", "X-Container-Meta-Temp-Url-Key", "X-Account-Meta-Temp-Url-Key"}
}

// removal returns the header that removes a setting.
func removal(name string) string { return "X-Remove-" + strings.TrimPrefix(name, "X-") }

func (l *replicaLog) serving(node string, kind daemon.Kind, req *web.Request) func(*web.Response) {
	names := append(strings.SplitN(req.Path, "/", 6), "", "", "", "") // the device and the partition come first
	at, _ := swift.ParseTimestamp(req.Header.Get("X-Timestamp"))      // zero for a read
	w := replicaWrite{method: req.Method, at: at,
		node: node, server: kind, partition: names[2], policy: req.Header.Get(swift.BackendStoragePolicyIndex),
		object: swift.Path{Account: names[3], Container: names[4], Object: names[5]}}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case req.Method == "SSYNC":
		l.syncs++
	case req.Method == "REPLICATE" && kind != daemon.ObjectServer:
		req.Body = mergeDetector{req.Body, &l.merged}
	case kind == daemon.ObjectServer && req.Method == http.MethodPut:
		l.stamps[w.object] = append(l.stamps[w.object], at)
	case kind == daemon.ObjectServer && req.Method == http.MethodDelete:
		l.deletions[w.object] = append(l.deletions[w.object], at)
	case req.Method == caspaxos.MethodAccept:
		l.deletions[w.object] = append(l.deletions[w.object], at)
		l.stamps[w.object] = append(l.stamps[w.object], swift.Timestamp{})
	}
	floor, moves, queued := l.newest[w.replica], l.moves[kind], l.expiring[w.replica]
	c := &change{replicaWrite: w, arrived: l.run.world.Now(), revocable: req.Header.Get(metaupdate.PhaseHeader) != "", sendsRow: req.Header.Get("X-Container-Host") != ""}
	if c.isEffect = req.Header[swift.BackendPrechecked] != nil; w.object.Object == "" {
		c.ownerOnly = slices.ContainsFunc(ownerHeaders(), func(name string) bool {
			return req.Header[name] != nil || req.Header[removal(name)] != nil
		})
	}
	if tag := message.Tag(req.Header.Get("X-Trans-Id")); req.Method != http.MethodGet && req.Method != http.MethodHead {
		l.changes[tag] = append(l.changes[tag], c)
		l.changing[w.replica]++
	}
	begun := l.run.world.Now()
	return func(resp *web.Response) {
		c.status.Store(int32(resp.Status))
		c.slow.Store(l.run.shortPostQuorum && l.run.world.Now()-begun > 15*time.Millisecond)
		if resp.Header.Get(swift.BackendStored) != "" {
			c.lostRow.Store(true)
			l.lostRows.Store(w.object.String(), true)
		}
		if l.run.operator != nil { // the other checks must know when daemons work
			return
		}
		l.noteExpiry(w, req.Header, resp.Status, queued)
		l.checkMajority(w, req.Header, resp.Status)
		l.noteUpdate(c, req.Header, l.run.world.Now()-begun)
		if resp.OK() {
			l.run.checkQueuedUpdate(w, req.Header.Get("X-Trans-Id"), l.run.world.Now()-begun)
		}
		if kind == daemon.ObjectServer && req.Method == http.MethodGet {
			l.noteRead(message.Tag(req.Header.Get("X-Trans-Id")), w.replica, resp)
		}
		if kind == daemon.ObjectServer && (req.Method == http.MethodGet || req.Method == http.MethodHead) {
			l.noteAsked(message.Tag(req.Header.Get("X-Trans-Id")), w.replica)
		}
		if l.served(w, req.Header, resp.Status, moves) && floor != (lastWrites{}) {
			l.run.checkOrder(w, floor, resp)
		}
	}
}

// served records a response. It reports whether no copy has been moved since the request began.
func (l *replicaLog) served(w replicaWrite, h http.Header, status, moves int) (undisturbed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	undisturbed = l.moving[w.server] == 0 && l.moves[w.server] == moves
	stored := map[string]int{http.MethodPut: http.StatusCreated, http.MethodPost: http.StatusAccepted, http.MethodDelete: http.StatusNoContent}
	if w.server == daemon.ObjectServer && status == http.StatusNotFound && h.Get("X-If-Delete-At") == "" {
		stored[http.MethodDelete] = status // the server writes a tombstone even if it responds with 404
	}
	switch {
	case w.server == daemon.AccountServer && w.method == http.MethodPut && w.object.Container != "" && status/100 == 2:
		l.reports[strings.Join([]string{w.object.Account, w.object.Container, h.Get("X-Object-Count"), h.Get("X-Bytes-Used")}, "/")] = true
	case w.server == daemon.AccountServer, w.at.IsZero(), w.object.Object == "" && w.method != http.MethodPut:
	case status == stored[w.method] && undisturbed:
		l.kept = append(l.kept, w)
		if w.server == daemon.ObjectServer {
			l.newest[w.replica] = l.newest[w.replica].with(w, h)
		}
	}
	if w.server == daemon.ObjectServer && w.method == http.MethodPut && (status == http.StatusCreated || status == http.StatusConflict) {
		tag := message.Tag(h.Get("X-Trans-Id"))
		l.puts[tag] = append(l.puts[tag], w)
	}
	return undisturbed
}

func (last lastWrites) with(w replicaWrite, h http.Header) lastWrites {
	switch {
	case w.method != http.MethodPost && w.at.After(last.data):
		last.data = w.at
	case w.method == http.MethodPost && w.at.After(last.post) && h.Get(metaupdate.PhaseHeader) == "":
		last.post = w.at
	}
	return last
}

// replicaRead is the response of an object server to a GET.
type replicaRead struct {
	node    string
	object  swift.Path
	status  int
	at      swift.Timestamp // of the last write, which may be a POST
	data    swift.Timestamp
	durable bool
	// committed is the timestamp of the node's newest durable fragment.
	committed swift.Timestamp
	fragment  string // its index
}

func (l *replicaLog) noteRead(tag string, from replica, resp *web.Response) {
	at, _ := swift.ParseTimestamp(resp.Header.Get(swift.BackendTimestamp)) // zero if it has nothing
	data, _ := swift.ParseTimestamp(resp.Header.Get(swift.BackendDataTimestamp))
	durable := from.policy == "0" || resp.Header.Get(swift.BackendDurableTimestamp) == resp.Header.Get(swift.BackendDataTimestamp)
	committed, _ := swift.ParseTimestamp(resp.Header.Get(swift.BackendDurableTimestamp))
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reads[tag] = append(l.reads[tag], replicaRead{from.node, from.object, resp.Status, at, data, durable, committed, resp.Header.Get("X-Object-Sysmeta-Ec-Frag-Index")})
}

func (l *replicaLog) noteAsked(tag string, from replica) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if tag != "" && !slices.Contains(l.asked[tag], from) {
		l.asked[tag] = append(l.asked[tag], from)
	}
}

// countAsked returns the number of object servers to which a request has sent a GET or HEAD of an object.
func (l *replicaLog) countAsked(tag string, object swift.Path) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(slices.DeleteFunc(slices.Clone(l.asked[tag]), func(r replica) bool { return r.object != object }))
}

// hasRead reports whether a request has sent a GET to the object server on a node.
func (l *replicaLog) hasRead(tag, node string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.reads[tag], func(r replicaRead) bool { return r.node == node })
}

func (l *replicaLog) wasReported(p swift.Path, u check.Usage) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.reports[fmt.Sprintf("%s/%s/%d/%d", p.Account, p.Container, u.Objects, u.Bytes)]
}

func (l *replicaLog) noteError(e event.NodeError) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.errors[message.Tag(e.TxnID)] = e
}

// suspend forgets the writes so far of some kinds of server, by default all, and those until end is called.
func (l *replicaLog) suspend(servers ...daemon.Kind) (end func()) {
	if len(servers) == 0 {
		servers = []daemon.Kind{daemon.ObjectServer, daemon.ContainerServer}
	}
	add := func(n int) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.kept = slices.DeleteFunc(slices.Clone(l.kept), func(w replicaWrite) bool { return slices.Contains(servers, w.server) })
		maps.DeleteFunc(l.newest, func(r replica, _ lastWrites) bool { return slices.Contains(servers, r.server) })
		clear(l.expiring)
		for _, s := range servers {
			l.moving[s] += n
			l.moves[s]++
			if s == daemon.ObjectServer {
				l.movedAt = l.run.world.Now()
			}
		}
	}
	add(1)
	return func() { add(-1) }
}

// movedSince reports whether daemons or faults may have moved objects between nodes since a time.
func (l *replicaLog) movedSince(t time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.moving[daemon.ObjectServer] > 0 || l.movedAt >= t
}
