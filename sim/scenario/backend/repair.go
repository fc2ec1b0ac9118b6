package backend

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"apus/impl/daemon"
	"apus/impl/host"
	"apus/impl/swift"
	"apus/impl/web"
	"apus/sim/check"
	"apus/sim/scenario/harness"
)

const (
	// maxRepairs limits the passes of each daemon in which the replicas must come to agree. The count
	// begins again whenever sharding makes progress, up to maxShardingPasses in all.
	maxRepairs        = 10
	maxShardingPasses = 60
)

// repair runs the daemons until the disks show a healthy cluster, and compares them with the model.
func (r *run) repair(ctx context.Context) (*check.Seen, error) {
	r.note(nil, "the daemons repair the cluster")
	r.advances = 0
	r.forgetMovable()
	if err := harness.CheckSampledHashes(ctx, r.world, r.cluster, r.report, r.reclaimableSuffixes()...); err != nil {
		return nil, err
	}
	last, progress := maxRepairs, check.ShardProgress{}
	for pass := 1; !r.failed(); pass++ {
		r.sweep(ctx, r.subject.repairers...)
		seen, problems, err := r.inspect(ctx)
		if err != nil {
			return nil, err
		}
		if progress.Advance(seen) {
			last = min(pass+maxRepairs, maxShardingPasses)
		}
		if len(problems) == 0 || pass == last {
			for _, it := range r.items {
				it.repaired = len(it.writes)
			}
			r.compare(seen)
			if r.addProblems(problems); len(problems) > 0 && r.subject.runsSharder() {
				r.saveShards(seen)
			}
			return seen, nil
		}
		if slices.ContainsFunc(problems, func(v check.Violation) bool { return v.Property == "healed objects" && v.Kind == "damaged" }) {
			r.sweep(ctx, daemon.ObjectAuditor)
		}
		r.cluster.AdvanceClocks(10 * time.Minute) // a fragment that is not committed stays for commit_window
	}
	return nil, nil
}

// saveShards adds the shard ranges of all replicas to the results.
func (r *run) saveShards(seen *check.Seen) {
	r.report.Artifacts["shards.txt"] = []byte(check.ShardTable(seen) + "\n")
}

// sweep runs a pass of some daemons on one node after another.
func (r *run) sweep(ctx context.Context, kinds ...daemon.Kind) {
	var nodes []int
	for node := range r.cluster.Nodes() {
		nodes = append(nodes, node)
	}
	r.sweepOn(ctx, nodes, kinds...)
}

func (r *run) sweepOn(ctx context.Context, nodes []int, kinds ...daemon.Kind) {
	for _, kind := range kinds {
		for _, node := range nodes {
			if err := r.pass(ctx, node, kind, nil, func(*host.Host, func()) {}); err != nil { // the checks of the disks show whether it matters
				r.note(nil, "the %s on %s fails: %.200v", kind, r.name(node), err)
			}
		}
	}
}

// inspect returns the contents of the disks, and the ways in which they differ from those of a repaired cluster.
func (r *run) inspect(ctx context.Context) (*check.Seen, []check.Violation, error) {
	seen, err := harness.ScanDisks(ctx, r.world, r.cluster, r.cluster.Snapshot())
	if err != nil {
		return nil, nil, err
	}
	r.report.Checks += int64(len(seen.Records) + len(seen.Databases))
	completed := *seen
	if !r.subject.hasDatabases() { // they exist only for the proxy, and no daemon repairs them
		completed.Databases, completed.Rows = nil, nil
	}
	completed.Records = append(slices.Clip(seen.Records), r.objectsOfRows()...)
	problems := append(check.CompetingRanges(seen), check.Healed(&check.Healing{
		Seen: &completed, Place: harness.Placement(r.cluster), Hasher: r.cluster.Hasher(), Now: r.cluster.Host(0).Clock.Now(),
		ReclaimAge: harness.HealReclaimAge, Reported: r.wasReported, Threshold: math.MaxInt64,
	})...)
	if !r.subject.hasDatabases() {
		problems = slices.DeleteFunc(problems, func(v check.Violation) bool { return v.Kind == "orphan" })
	}
	problems = slices.Concat(r.unpropagated(seen), problems, r.strayFragments())
	queued, err := harness.AsyncPendings(r.cluster)
	if first, _, _ := strings.Cut(queued, "\n"); first != "" {
		problems = append(problems, check.Violation{Property: "healed queues", Kind: "undelivered", Text: "a container update is still queued: " + first})
	}
	return seen, problems, err
}

// strayFragments reports the files on handoffs that check.Healed ignores, because a newer write supersedes them. They would outlast its tombstone.
func (r *run) strayFragments() (found []check.Violation) {
	for _, it := range r.items {
		for node := range r.cluster.Nodes() {
			if !it.isCoded() || slices.Contains(r.primaries(it.ring(), it.path), node) {
				continue
			}
			for _, f := range r.filesOf(it, node) {
				found = append(found, check.Violation{Property: "healed objects", Kind: "handoff", Path: it.path.String(), Text: fmt.Sprintf("the handoff %s still has %s", r.name(node), f.Name())})
			}
		}
	}
	return found
}

// objectsOfRows makes up the objects that the row items stand for.
func (r *run) objectsOfRows() (records []check.Record) {
	for _, it := range r.items {
		s, hash := it.state(), r.cluster.Hasher().Hash(it.path)
		if it.kind != rowItem || !s.exists() {
			continue
		}
		for _, d := range harness.Placement(r.cluster)("object", hash) {
			records = append(records, check.Record{
				Device: d, Dir: "objects/partition/suffix/hash", Hash: hash, Timestamp: s.data.at, Size: int64(len(s.data.body)), MD5: harness.ETagOf(s.data.body),
				Metadata: map[string]string{"name": it.path.String(), "Content-Type": s.contentType.contentType},
			})
		}
	}
	return records
}

// addProblems reports what a check of the disks has found.
func (r *run) addProblems(problems []check.Violation) {
	for _, p := range problems[:min(len(problems), 3)] {
		var it *item
		if i := slices.IndexFunc(r.items, func(it *item) bool { return it.kind != metadataItem && it.path.String() == p.Path }); i >= 0 {
			it = r.items[i]
		} else {
			p.Text = fmt.Sprintf("%q: %s", p.Path, p.Text)
		}
		r.violate(p.Property+"/"+p.Kind, it, "%s", p.Text)
	}
}

// accountRow is the counts of a container that its replicas report to the account.
type accountRow struct{ container, objects, bytes string }

// observeReport records the counts that an account server has accepted.
func (r *run) observeReport(node string, kind daemon.Kind, req *web.Request, resp *web.Response) {
	names := strings.SplitN(req.Path, "/", 4) // the device and the partition come first
	row := accountRow{"/" + names[len(names)-1], req.Header.Get("X-Object-Count"), req.Header.Get("X-Bytes-Used")}
	r.mu.Lock()
	defer r.mu.Unlock()
	if kind == daemon.AccountServer && req.Method == http.MethodPut && resp.OK() && !slices.Contains(r.reports[row], node) {
		r.reports[row] = append(r.reports[row], node)
	}
}

// wasReported reports whether a majority of the account's replicas has accepted some counts. They have no timestamp, so
// the replica that has missed them can restore older ones.
func (r *run) wasReported(p swift.Path, u check.Usage) bool {
	return len(r.reports[accountRow{p.String(), fmt.Sprint(u.Objects), fmt.Sprint(u.Bytes)}]) >= 2
}
