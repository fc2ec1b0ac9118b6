package general

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/impl/event"
	"apus/impl/swift"
	"apus/impl/web"
	"apus/sim/check"
	"apus/sim/model"
	"apus/sim/reference"
	"apus/sim/scenario/harness"
)

// checkOrder reports a response of an object server that ignores a write which it had acknowledged before.
// A fragment is exempt: the next one may never be committed.
func (r *run) checkOrder(w replicaWrite, last lastWrites, resp *web.Response) {
	floor := last.data
	if w.policy != "0" || r.outages.mayHaveLostDataOn(w.node) || r.isOlderThanReclaimAge(floor) {
		return
	}
	if resp.Status == http.StatusNotFound && r.outages.unmounted(w.node) { // as in Swift, if that happened after the mount check
		return
	}
	has, _ := swift.ParseTimestamp(cmp.Or(resp.Header.Get(swift.BackendDataTimestamp), resp.Header.Get(swift.BackendTimestamp))) // zero if it has nothing
	changed, _ := swift.ParseTimestamp(resp.Header.Get(swift.BackendTimestamp))
	reads := w.method == http.MethodGet || w.method == http.MethodHead
	switch {
	case reads && (resp.Status == http.StatusOK || resp.Status == http.StatusNotFound) && has.Before(floor):
	case reads && resp.Status == http.StatusOK && changed.Before(last.post):
		floor, has = last.post, changed
	case w.method == http.MethodPut && resp.Status == http.StatusCreated && w.at.Before(floor):
		has = w.at
	default:
		return
	}
	r.violate("copies/order", w.object.String(), "%s has acknowledged a write of %q with the timestamp %s, but responds to a %s with %d and the timestamp %s",
		w.node, w.object, floor.Internal(), w.method, resp.Status, has.Internal())
}

// invented reports objects with a timestamp that no upload has had.
func (l *replicaLog) invented(seen *check.Seen) (found []check.Violation) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, rec := range seen.Records {
		p, err := swift.ParsePath(rec.Metadata["name"])
		if stamps := l.stamps[p]; err == nil && !rec.Tombstone && !slices.Contains(stamps, rec.Timestamp) && !slices.Contains(stamps, swift.Timestamp{}) {
			found = append(found, check.Violation{Property: "copies", Kind: "invented", Path: p.String(), Text: fmt.Sprintf(
				"%s has data with the timestamp %s, which no upload has had", rec.Device, rec.Timestamp.Internal())})
		}
	}
	for _, p := range slices.SortedFunc(maps.Keys(l.deletions), comparePaths) {
		source, mirrored := p, false
		source.Container, mirrored = strings.CutSuffix(p.Container, "-mirror")
		if i := slices.IndexFunc(l.deletions[p], func(at swift.Timestamp) bool { return !slices.Contains(l.deletions[source], at) }); mirrored && i >= 0 {
			found = append(found, check.Violation{Property: "copies", Kind: "invented", Path: p.String(), Text: fmt.Sprintf(
				"container sync has sent a deletion with the timestamp %s, which no deletion of the source has had", l.deletions[p][i].Internal())})
		}
	}
	return found
}

// checkAcknowledged reports a write that an object server has acknowledged and no longer has.
func (r *run) checkAcknowledged(ctx context.Context) {
	if r.faulted && r.outages.health(r.world.Now()) == reference.Healthy {
		r.faulted = false
		if err := errors.Join(r.checkRows(ctx), r.checkHashes(ctx, false)); err != nil {
			r.violate("error", "", "reading the disks: %v", err)
		}
	}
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

// checkRows reports a container or a row that a container server has acknowledged and no longer has.
func (r *run) checkRows(ctx context.Context) error {
	kept := r.replicas.keptWrites()
	seen, err := harness.ScanDisks(ctx, r.world, r.cluster, r.cluster.Snapshot())
	if err != nil {
		return err
	}
	r.report.Checks++
	has := map[replica]swift.Timestamp{}
	add := func(node string, p swift.Path, at swift.Timestamp) {
		if key := (replica{node: node, object: p}); at.After(has[key]) {
			has[key] = at
		}
	}
	for _, d := range seen.Databases {
		if d.Damage != "" && !r.outages.mayHaveLostData() {
			r.violate("copies/lost", d.Device.String(), "a crash has corrupted a database: %s", d.Damage)
		}
		add(d.Device.Node, swift.Path{Account: d.Account, Container: d.Container}, d.Put)
	}
	for _, row := range seen.Rows {
		add(row.Device.Node, swift.Path{Account: row.Account, Container: row.Container, Object: row.Name}, row.Timestamp)
	}
	for _, w := range kept {
		if w.server == daemon.ContainerServer && has[replica{node: w.node, object: w.object}].Before(w.at) && !r.failed() {
			r.violate("copies/lost", w.object.String(), "the container server on %s has acknowledged %s %q with the timestamp %s, but no longer has it", w.node, w.method, w.object, w.at.Internal())
		}
	}
	return nil
}

// checkTorn reports an object that a server has acknowledged, and whose content a power cut has damaged.
func (r *run) checkTorn(ctx context.Context) error {
	if r.outages.hasHad("disk-rot", "disk-lost-write", "disk-misdirect", "disk-writeback", "disk-dropout") {
		return nil
	}
	kept := r.replicas.keptWrites()
	seen, err := harness.ScanDisks(ctx, r.world, r.cluster, r.cluster.Snapshot())
	if err != nil {
		return err
	}
	r.report.Checks++
	for _, rec := range seen.Records {
		acknowledged := func(w replicaWrite) bool {
			return w.server == daemon.ObjectServer && w.node == rec.Device.Node && w.at == rec.Timestamp && r.cluster.Hasher().Hash(w.object) == rec.Hash
		}
		torn := rec.Damage != "" && !strings.HasPrefix(rec.Damage, "too few fragments") // a failed write can have too few
		if torn && slices.ContainsFunc(kept, acknowledged) && !r.failed() {
			r.violate("copies/lost", rec.Dir, "%s has acknowledged the write in %s, but a power cut has damaged it: %s", rec.Device, rec.Dir, rec.Damage)
		}
	}
	return nil
}

// findLost returns a write that a node without a fault lacks, and the files of its object.
func (r *run) findLost() (*replicaWrite, []file) {
	kept := r.replicas.keptWrites()
	files := r.findFiles()
	for _, w := range kept {
		if w.server != daemon.ObjectServer {
			continue
		}
		dir := strings.TrimSuffix("objects-"+w.policy, "-0")
		covers := func(f file) bool {
			at, _, ext := splitName(f.name)
			return f.node == w.node && at >= w.at.Normal() && (ext != ".meta" || w.method == http.MethodPost)
		}
		all := files[path.Join(dir, r.cluster.Hasher().Hash(w.object).String())]
		if !slices.ContainsFunc(all, covers) && !r.outages.affects(w.node) && !r.isOlderThanReclaimAge(w.at) {
			return &w, all
		}
	}
	return nil, nil
}

// checkTombstones reports a deletion whose reclaim_age has begun before the request. A node that misses it could restore the object.
func (e *exchange) checkTombstones(changes []*change) {
	const maxSkew = 10 * time.Second
	r := e.bucket.run
	begun := r.endpoint.Now().Add(e.begun - r.world.Now())
	for _, c := range changes {
		if c.isEffect && e.bucket.failedWrite { // its reclaim_age has begun with the request that committed it
			continue
		}
		if early := begun.Sub(c.at.DeletedAt().Time()); c.method == http.MethodDelete && c.server == daemon.ObjectServer && early > maxSkew && !r.failed() {
			r.violate("reclaim/early", c.object.String(), "%s: %v has written the tombstone %s, which will be reclaimed %v early", e.bucket.Name, e.records[0], c.at.Internal(), early)
		}
	}
}

// checkReplicas checks what the object servers did for a request that has been classified.
func (e *exchange) checkReplicas(alone bool) {
	r, rec, tag := e.bucket.run, e.records[0], e.tag()
	r.replicas.mu.Lock()
	puts, reads, changes := r.replicas.puts[tag], r.replicas.reads[tag], r.replicas.changes[tag]
	blame, blamed := r.replicas.errors[tag]
	r.replicas.mu.Unlock()
	e.checkTombstones(changes)
	e.checkAbsence(rec, reads)
	if alone && r.outages.deliverResponses(e.begun) {
		e.checkSelection(rec, reads)
	}
	if alone {
		e.checkRefusal(rec, changes)
	}
	if rec.Health == reference.Healthy && !e.faulted() && alone {
		e.checkBucketDeletion(rec)
	}
	blamed = blamed && !slices.ContainsFunc(r.outages.since(r.convergedAt-abandonedTime), breaksConnections) // which leave dead connections in the pools
	blamed = blamed && !(strings.HasPrefix(blame.Reason, "500") && r.hasReportedWritebackError(blame.Node, e.begun))
	if blamed && rec.Health == reference.Healthy && (!rec.Interrupted || rec.Abandoned) && (!rec.Delayed || rec.Abandoned && rec.Kind.Reads()) && alone {
		e.bucket.violate("nodes/blamed", "during %v, the proxy counted an error against %s, although no node had a fault: %s", rec, blame.Node, blame.Reason)
	}
	if !alone || rec.IfMatch+rec.IfNoneMatch != "" {
		return
	}
	uploads := rec.Kind == reference.Put || rec.Kind == reference.UploadPart
	if uploads && e.bucket.generator.cfg.Coded && e.faulted() && len(puts) > 0 && !r.replicas.movedSince(e.begun) {
		r.checkFragments(e.bucket, puts[len(puts)-1], r.outages.health(e.begun) == reference.Healthy)
	}
	if !rec.Result.OK() {
		return
	}
	if !uploads {
		e.checkQuorum(rec)
		return
	}
	// A slow replica can store the copy in the archive, which has another storage policy, after the object.
	puts = slices.DeleteFunc(slices.Clone(puts), func(w replicaWrite) bool { return strings.HasSuffix(w.object.Container, "-archive") })
	puts = inOrderOfFirstCopies(puts)
	copies, quorum := map[swift.Path]int{}, swift.WriteQuorum(replicas)
	if e.bucket.generator.cfg.Coded {
		quorum = (r.code.Data + 1) * r.code.Duplication
	}
	for _, w := range puts {
		if e.bucket.owns(w.object.Container) && w.at.Ticks() == puts[len(puts)-1].at.Ticks() { // the object, or the version and its link
			copies[w.object]++
		}
	}
	for _, c := range changes { // a proxy can learn by a later read that these have stored an effect
		if c.isEffect && c.lostRow.Load() && copies[c.object] > 0 {
			copies[c.object]++
		}
	}
	if counts := slices.Collect(maps.Values(copies)); len(puts) == 0 || len(counts) > 0 && slices.Min(counts) < quorum {
		e.bucket.violate("copies/few", "%v, although the numbers of copies are %v", rec, copies)
	}
	if len(puts) > 0 {
		e.checkRowSenders(rec, puts[len(puts)-1], changes, quorum)
	}
}

// inOrderOfFirstCopies moves each write next to the first copy of it. A slow disk can store a version after the others have stored its link.
func inOrderOfFirstCopies(puts []replicaWrite) []replicaWrite {
	first := func(w replicaWrite) int {
		return slices.IndexFunc(puts, func(o replicaWrite) bool { return o.object == w.object && o.at == w.at })
	}
	return slices.SortedStableFunc(slices.Values(puts), func(a, b replicaWrite) int { return first(a) - first(b) })
}

// checkRowSenders reports an upload of which some quorum of object servers would send too few container updates.
func (e *exchange) checkRowSenders(rec *reference.Record, last replicaWrite, changes []*change, quorum int) {
	var silent []string
	for _, c := range changes {
		if c.server == daemon.ObjectServer && c.method == http.MethodPut && c.object == last.object && c.at == last.at && c.acknowledged() && !c.sendsRow {
			silent = append(silent, c.node)
		}
	}
	if quorum-len(silent) < swift.WriteQuorum(replicas) && e.bucket.owns(last.object.Container) {
		e.bucket.violate("copies/few", "%v needs %d nodes, and %v have stored it without a container update to send", rec, quorum, silent)
	}
}

// checkQuorum reports a successful write that no quorum of servers has accepted for any of its objects, or for its bucket.
func (e *exchange) checkQuorum(rec *reference.Record) {
	r, cfg := e.bucket.run, e.bucket.generator.cfg
	server, quorum := daemon.ObjectServer, swift.WriteQuorum(replicas)
	switch rec.Kind {
	case reference.CreateBucket, reference.DeleteBucket, reference.PutSetting:
		server = daemon.ContainerServer
	case reference.Copy, reference.PutSLO, reference.PutDLO, reference.PutSymlink, reference.Delete, reference.Post, reference.Restore,
		reference.PutTags, reference.PutACL, reference.PutRetention, reference.PutHold:
		if cfg.Coded {
			quorum = swift.WriteQuorum(r.policies[1].Replicas)
		}
	default: // a repeated completion or abort only cleans up, as far as it can
		return
	}
	r.replicas.mu.Lock()
	changes := r.replicas.changes[e.tag()]
	r.replicas.mu.Unlock()
	nodes, most := map[swift.Path][]string{}, 0
	for _, c := range changes {
		accepted := (c.acknowledged() || c.status.Load() == http.StatusConflict) && !e.mayBelongToFailure(c.object)
		if c.server == server && e.bucket.owns(c.object.Container) && accepted && !slices.Contains(nodes[c.object], c.node) {
			nodes[c.object] = append(nodes[c.object], c.node)
			most = max(most, len(nodes[c.object]))
		}
	}
	// Other requests may find that there is nothing to change.
	stores := slices.Contains([]reference.Kind{reference.Copy, reference.PutSLO, reference.PutDLO, reference.PutSymlink}, rec.Kind)
	if (most > 0 || stores) && most < quorum {
		e.bucket.violate("copies/few", "%v, although only these nodes have accepted it: %v", rec, nodes)
	}
}

// mayBelongToFailure reports whether an object is a key for which a bulk request has failed, or a version of it.
func (e *exchange) mayBelongToFailure(p swift.Path) bool {
	key, _, _ := strings.Cut(strings.TrimPrefix(p.Object, swift.Reserved), swift.Reserved)
	return slices.ContainsFunc(e.records, func(rec *reference.Record) bool { return rec.Key == key && !rec.Result.OK() })
}

// checkBucketDeletion reports a container server that has accepted a deletion which a majority has refused. It has
// removed the settings, and replication spreads that.
func (e *exchange) checkBucketDeletion(rec *reference.Record) {
	r := e.bucket.run
	r.replicas.mu.Lock()
	changes := r.replicas.changes[e.tag()]
	r.replicas.mu.Unlock()
	statuses := map[int32]int{}
	for _, c := range changes {
		if c.method == http.MethodDelete && c.server == daemon.ContainerServer && c.object.Container == e.bucket.Name && c.object.Object == "" {
			statuses[c.status.Load()]++
		}
	}
	if statuses[http.StatusNoContent] > 0 && statuses[http.StatusConflict] > replicas/2 {
		e.bucket.violate("copies/lost", "during %v a replica has deleted the container, although a majority has objects", rec)
	}
}

// checkFragments reports an upload that has given one fragment to too many nodes. Proxies with different
// rings may do that, and so may a repetition with the same timestamp. If all nodes are healthy, it also reports
// one that was committed with too few fragments, whatever its response: that destroys the previous object.
func (r *run) checkFragments(b *bucket, w replicaWrite, healthy bool) {
	if w.policy == "0" || r.outages.hasHad("ring-change") {
		return
	}
	holders, committed, undone := map[string][]string{}, false, false
	for _, f := range r.findFiles()[path.Join("objects-"+w.policy, r.cluster.Hasher().Hash(w.object).String())] {
		at, index, ext := splitName(f.name)
		if undone = undone || at > w.at.Internal() && ext == ".ts"; at != w.at.Internal() || ext != ".data" {
			continue
		}
		if committed = committed || strings.HasSuffix(f.name, "#d.data"); !slices.Contains(holders[index], f.node) {
			holders[index] = append(holders[index], f.node)
		}
		if len(holders[index]) > r.code.Duplication {
			b.violate("copies/few", "%v have all got fragment %s of %q", holders[index], index, w.object)
		}
	}
	if healthy && committed && !undone && len(holders) < r.code.Data {
		b.violate("copies/few", "an upload of %q was committed although its only fragments are %v", w.object, holders)
	}
}

// checkQuarantine reports a quarantine in a run whose disks have not failed.
func (r *run) checkQuarantine(node string, e event.Quarantine) {
	r.replicas.suspend()()
	r.lostVoter.Store(true)
	if !r.outages.mayHaveLostData() && !r.outages.hasHad("power-cut") {
		r.violate("copies/quarantined", node, "%s has quarantined %+v, although no disk has failed", node, e)
	}
}

// checkNoResync reports object replicators that send data in a cluster that has converged.
func (r *run) checkNoResync(ctx context.Context) {
	if r.lostVoter.Load() { // conditional writes have voters in every policy, and SSYNC catches one up
		r.updateVoters(ctx, 2)
	}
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

// onlyHandoffs reports whether no primary has stored an upload of a request.
func (r *run) onlyHandoffs(tag string) bool {
	r.replicas.mu.Lock()
	defer r.replicas.mu.Unlock()
	return !slices.ContainsFunc(r.replicas.puts[tag], func(w replicaWrite) bool {
		primaries := harness.Placement(r.cluster)(strings.TrimSuffix("object-"+w.policy, "-0"), r.cluster.Hasher().Hash(w.object))
		return slices.ContainsFunc(primaries, func(d model.Device) bool { return d.Node == w.node })
	})
}

// hasReportedWritebackError reports whether a disk of the server at an address has returned a writeback error since
// a time. As on Linux, a file reports one at its next sync, which may come long after the fault.
func (r *run) hasReportedWritebackError(address string, since time.Duration) bool {
	for i, n := range r.cluster.Nodes() {
		if strings.HasPrefix(address, n.IP+":") {
			return slices.ContainsFunc(n.Devices, func(device string) bool {
				d := r.cluster.Device(i, device)
				return d != nil && d.ReportedErrorWithin(r.world.Now()-since)
			})
		}
	}
	return false
}
