package replicator

import (
	"context"
	"crypto/md5"
	"encoding/binary"
	"encoding/json"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"apus/impl/host"
	"apus/impl/ring"
)

// Replicas that were in sync and have not changed on any device need no new comparison. So a
// long-running daemon remembers a fingerprint of each such set of replicas, and requests only
// the versions of the replicas on other apus nodes, many at a time. No database is
// opened for that. Every fullPassInterval all databases are replicated anyway, if only to
// reclaim the tombstones that have expired.
const fullPassInterval = time.Hour

// fingerprint is a digest of the versions of all replicas of a database.
type fingerprint [md5.Size]byte

// syncCache holds the state that a daemon carries from pass to pass.
type syncCache struct {
	mu struct {
		sync.Mutex
		prev, next   map[fingerprint]bool // found in sync in the last pass, and in this one
		apusNodes    map[string]bool      // nodes that support "versions", by address
		unresponsive map[string]bool      // nodes that failed to respond in this pass
	}
	fullPass      bool // this pass skips nothing
	sinceFullPass host.Stopwatch
}

func newSyncCache() *syncCache {
	m := &syncCache{fullPass: true, sinceFullPass: host.StartStopwatch()}
	m.mu.next, m.mu.apusNodes, m.mu.unresponsive = map[fingerprint]bool{}, map[string]bool{}, map[string]bool{}
	return m
}

// startNextPass rotates the cache at the end of a pass.
func (m *syncCache) startNextPass() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.prev, m.mu.next = m.mu.next, map[fingerprint]bool{}
	clear(m.mu.unresponsive)
	if m.fullPass = m.sinceFullPass.Elapsed() >= fullPassInterval; m.fullPass {
		m.sinceFullPass = host.StartStopwatch()
	}
}

// markInSync records that a set of replicas was found in sync.
func (m *syncCache) markInSync(f fingerprint) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.next[f] = true
}

// wasInSync reports whether the replicas were in sync in the last pass, and if so carries that
// over to the next.
func (m *syncCache) wasInSync(f fingerprint) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.fullPass || !m.mu.prev[f] {
		return false
	}
	m.mu.next[f] = true
	return true
}

// markApusNode records that a node supports the "versions" call.
func (m *syncCache) markApusNode(addr string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.apusNodes[addr] = true
}

func (m *syncCache) canQuery(addr string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.apusNodes[addr] && !m.mu.unresponsive[addr]
}

func (m *syncCache) markUnresponsive(addr string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.unresponsive[addr] = true
}

// skipUnchanged drops the jobs of a device whose replicas were in sync and have not changed.
func (p *pass) skipUnchanged(ctx context.Context, jobs []job) []job {
	if p.syncCache == nil {
		return jobs
	}
	p.fingerprints(ctx, jobs)
	return slices.DeleteFunc(jobs, func(j job) bool {
		if j.fingerprint == nil || !p.syncCache.wasInSync(*j.fingerprint) {
			return false
		}
		p.tally.skipped(len(p.ring.Primaries(j.part.number)) - 1)
		j.part.done(outcome{held: true})
		return true
	})
}

// fingerprints sets the fingerprint of each job that is on a primary, and whose versions are all known.
func (p *pass) fingerprints(ctx context.Context, jobs []job) {
	sums := map[string][]byte{} // by file
	shared := map[int][]job{}   // by the ID of another primary
	for _, j := range jobs {
		nodes := p.ring.Primaries(j.part.number)
		if !slices.Contains(nodes, j.device) {
			continue
		}
		if v, known, err := p.open(j.file).Version(); err == nil && known {
			sums[j.file] = v[:]
			for _, n := range slices.DeleteFunc(nodes, func(n *ring.Device) bool { return n == j.device }) {
				shared[n.ID] = append(shared[n.ID], j)
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(shared)) {
		versions := p.versions(ctx, p.ring.Slots()[id], shared[id])
		for i, j := range shared[id] {
			if sum, known := sums[j.file]; known && versions != nil && versions[i] != "" {
				sums[j.file] = append(binary.BigEndian.AppendUint32(sum, uint32(id)), versions[i]...)
			} else {
				delete(sums, j.file)
			}
		}
	}
	for i, j := range jobs {
		if sum, known := sums[j.file]; known {
			jobs[i].fingerprint = new(fingerprint(md5.Sum(sum)))
		}
	}
}

// versions requests a node's versions of the databases of some jobs. It returns nil if the node cannot report them.
func (p *pass) versions(ctx context.Context, node *ring.Device, jobs []job) []string {
	addr := node.ReplicationAddr()
	if !p.syncCache.canQuery(addr) {
		return nil
	}
	hashes := make([]string, len(jobs))
	for i, j := range jobs {
		if hashes[i] = strings.TrimSuffix(path.Base(j.file), ".db"); j.part != jobs[0].part {
			hashes[i] = partitionName(j.part.number) + "/" + hashes[i]
		}
	}
	x := &peer{dbTask: &dbTask{pass: p, job: jobs[0], homePart: jobs[0].part.number}, node: node}
	var versions []string
	resp, text, err := x.rpc(ctx, 0, "versions", hashes)
	responded := err == nil && resp.OK() && json.Unmarshal(text, &versions) == nil
	if !responded || len(versions) != len(jobs) {
		p.syncCache.markUnresponsive(addr)
		return nil
	}
	return versions
}
