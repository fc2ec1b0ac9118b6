package general

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"apus/impl/daemon"
	"apus/impl/event"
	"apus/impl/swift"
	"apus/impl/web"
	"apus/sim/check"
	"apus/sim/message"
	"apus/sim/reference"
	"apus/sim/scenario/harness"
)

// replicaLog records what single object servers do, because replication hides their errors from clients.
type replicaLog struct {
	mu sync.Mutex
	// kept holds the writes that nothing has had a reason to remove.
	kept []replicaWrite
	// moving counts the passes in progress that may move or remove copies.
	moving  int
	puts    map[string][]replicaWrite  // by the tag of the client's request
	errors  map[string]event.NodeError // likewise
	reports map[string]bool            // the counts of containers that account servers have accepted
	syncs   int                        // SSYNC requests
}

// replicaWrite is a write that one object server has acknowledged.
type replicaWrite struct {
	node, method, policy string
	object               swift.Path
	at                   swift.Timestamp
}

func (l *replicaLog) served(node string, kind daemon.Kind, req *web.Request, status int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if req.Method == "SSYNC" {
		l.syncs++
	}
	names := strings.SplitN(req.Path, "/", 6) // the device and the partition come first
	if kind == daemon.AccountServer && req.Method == http.MethodPut && len(names) == 5 && status/100 == 2 {
		l.reports[strings.Join([]string{names[3], names[4], req.Header.Get("X-Object-Count"), req.Header.Get("X-Bytes-Used")}, "/")] = true
	}
	at, err := swift.ParseTimestamp(req.Header.Get("X-Timestamp"))
	if kind != daemon.ObjectServer || len(names) < 6 || err != nil {
		return
	}
	w := replicaWrite{
		node: node, method: req.Method, policy: req.Header.Get("X-Backend-Storage-Policy-Index"),
		object: swift.Path{Account: names[3], Container: names[4], Object: names[5]}, at: at,
	}
	if tag := message.Tag(req.Header.Get("X-Trans-Id")); req.Method == http.MethodPut && (status == http.StatusCreated || status == http.StatusConflict) {
		l.puts[tag] = append(l.puts[tag], w)
	}
	stored := map[string]int{http.MethodPut: http.StatusCreated, http.MethodPost: http.StatusAccepted, http.MethodDelete: http.StatusNoContent}
	if status == stored[req.Method] && l.moving == 0 {
		l.kept = append(l.kept, w)
	}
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

// suspend forgets the writes so far, and those until end is called.
func (l *replicaLog) suspend() (end func()) {
	add := func(n int) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.kept, l.moving = nil, l.moving+n
	}
	add(1)
	return func() { add(-1) }
}

// checkAcknowledged reports a write that an object server has acknowledged and no longer has.
func (r *run) checkAcknowledged(ctx context.Context) {
	w, files := r.findLost()
	if w != nil { // a server replays its log when a request first uses a device that has come back
		for _, n := range r.cluster.Nodes() {
			_ = harness.BackendRequest(ctx, r.cluster, http.MethodHead, "http://"+n.IP+":6200/"+n.Devices[0]+"/0/a/c/o", nil) // it gets 404
		}
		time.Sleep(harness.DeviceRecoveryTimeout)
		w, files = r.findLost()
	}
	if r.report.Checks++; w != nil {
		r.violate("copies/lost", w.object.String(), "%s has acknowledged %s %q with the timestamp %s, but the files are %v", w.node, w.method, w.object, w.at.Internal(), files)
	}
}

// findLost returns a write that a node without a fault lacks, and the files of its object.
func (r *run) findLost() (*replicaWrite, []file) {
	r.replicas.mu.Lock()
	kept := r.replicas.kept
	r.replicas.mu.Unlock()
	files := r.findFiles()
	for _, w := range kept {
		dir := strings.TrimSuffix("objects-"+w.policy, "-0")
		covers := func(f file) bool {
			at, _, ext := splitName(f.name)
			return f.node == w.node && at >= w.at.Normal() && (ext != ".meta" || w.method == http.MethodPost)
		}
		all := files[path.Join(dir, r.cluster.Hasher().Hash(w.object).String())]
		if !slices.ContainsFunc(all, covers) && !r.outages.affects(w.node) && !r.reclaimable(copies{newest: w.at.Internal(), tombstone: true}) {
			return &w, all
		}
	}
	return nil, nil
}

// checkReplicas checks what the object servers did for a request that has been classified.
func (e *exchange) checkReplicas(alone bool) {
	r, rec, tag := e.bucket.run, e.records[0], e.bucket.tag(e.Op)
	r.replicas.mu.Lock()
	puts := r.replicas.puts[tag]
	blame, blamed := r.replicas.errors[tag]
	r.replicas.mu.Unlock()
	blamed = blamed && !r.outages.hasHad("power-cut", "net-", "partition") // which leave dead connections in the pools
	if blamed && rec.Health == reference.Healthy && (!rec.Interrupted || rec.Abandoned) && (!rec.Delayed || rec.Abandoned && rec.Kind.Reads()) && alone {
		r.violate("nodes/blamed", e.bucket.Name, "%s: during %v the proxy counted an error against %s, although no node had a fault: %s", e.bucket.Name, rec, blame.Node, blame.Reason)
	}
	if rec.Kind != reference.Put && rec.Kind != reference.UploadPart || !rec.Result.OK() || !alone || rec.IfMatch+rec.IfNoneMatch != "" {
		return
	}
	copies, quorum := map[swift.Path]int{}, swift.WriteQuorum(replicas)
	if e.bucket.generator.cfg.Coded {
		quorum = codedQuorum
	}
	for _, w := range puts {
		if e.bucket.owns(w.object.Container) && w.at.Ticks() == puts[len(puts)-1].at.Ticks() { // the object, or the version and its link
			copies[w.object]++
		}
	}
	if counts := slices.Collect(maps.Values(copies)); len(puts) == 0 || len(counts) > 0 && slices.Min(counts) < quorum {
		r.violate("copies/few", e.bucket.Name, "%s: %v, although the numbers of copies are %v", e.bucket.Name, rec, copies)
	}
}

// checkQuarantine reports a quarantine in a run whose disks have not failed.
func (r *run) checkQuarantine(node string, e event.Quarantine) {
	r.replicas.suspend()()
	r.lostVoter.Store(true)
	if !r.outages.hasHad("disk-eio", "disk-rot", "disk-lost-write", "disk-writeback", "disk-dropout", "database-rot", "power-cut") {
		r.violate("copies/quarantined", node, "%s has quarantined %+v, although no disk has failed", node, e)
	}
}

// checkNoResync reports object replicators that send data in a cluster that has converged.
func (r *run) checkNoResync(ctx context.Context) {
	count := func() int {
		r.replicas.mu.Lock()
		defer r.replicas.mu.Unlock()
		return r.replicas.syncs
	}
	kinds := r.objectRepairers()
	for _, files := range r.findFiles() {
		if slices.ContainsFunc(files, func(f file) bool { return strings.Contains(f.name, "#") && !strings.HasSuffix(f.name, "#d.data") }) {
			kinds = kinds[:1] // a fragment that was never committed changes a suffix hash until it is reclaimed
		}
	}
	for _, kind := range kinds {
		before := count()
		r.checkedSweep(ctx, sweep{kind: kind})
		if r.report.Checks++; count() > before {
			r.violate("copies/resent", "", "the replicas agree, but a pass of each %s made %d SSYNC requests", kind, count()-before)
		}
	}
}
