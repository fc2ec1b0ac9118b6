package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"apus/impl/daemon"
	"apus/impl/swift"
	"apus/sim/check"
	"apus/sim/scenario/harness"
)

const (
	reclaimedObjects = 6
	reclaimedShards  = 3
	// reclaimAge lasts for several rounds of the daemons, as it must for them to be correct.
	reclaimAge = 2 * time.Minute
	roundPause = 30 * time.Second
	// maxRounds is enough for each of the steps, of which the longest takes four times reclaimAge.
	maxRounds = 30
)

// reclaimedPath returns the container that reclaim uses. Its name must be quoted in headers.
func reclaimedPath() swift.Path { return swift.Path{Account: "AUTH_test2", Container: "line\nbreak"} }

// remains counts the databases of a container and its shards.
type remains struct {
	roots, shards int
	inUse         int // shards whose range is not deleted
}

// reclaim shards a container automatically, empties and deletes it. Its shards must not shrink while
// they have tombstones, its root must outlast those that are in use, and in the end nothing may remain.
func (s *shardedRun) reclaim(ctx context.Context) error {
	owner, err := s.client.AsUser(ctx, "test2:tester2", "testing2")
	if err != nil {
		return err
	}
	container, replicas := "/"+swift.QuotePath(reclaimedPath().Container), len(s.c.Nodes())
	send := func(method, path string) int {
		status, _, err := owner.Do(ctx, method, path, "", nil)
		s.err = errors.Join(s.err, err)
		return status
	}
	sendAll := func(method string) {
		for i := range reclaimedObjects {
			send(method, fmt.Sprint(container, "/", i))
		}
	}
	send(http.MethodPut, container)
	sendAll(http.MethodPut)
	isSharded := func(r remains) bool { return r.inUse == reclaimedShards*replicas && r.roots == replicas }
	if !s.runUntil(ctx, "sharded", isSharded) {
		return s.err
	}
	sendAll(http.MethodDelete)
	for range 3 { // to report, decide and shrink; without pauses that takes less than reclaimAge
		if r := s.round(ctx); !isSharded(r) {
			s.violate("compacted", "shards with recent tombstones have shrunk; the devices have %+v", r)
		}
	}
	if !s.runUntil(ctx, "deletable", func(remains) bool { return send(http.MethodDelete, container) == http.StatusNoContent }) {
		return s.err
	}
	s.runUntil(ctx, "removed", func(r remains) bool {
		if status := send(http.MethodHead, container); status != http.StatusNotFound {
			s.violate("revived", "HEAD of the deleted container returns %d", status)
		}
		return r == remains{}
	})
	return s.err
}

// runUntil runs rounds of the daemons until the container is in a state, and reports whether it got there.
func (s *shardedRun) runUntil(ctx context.Context, state string, reached func(remains) bool) bool {
	var r remains
	for range maxRounds {
		time.Sleep(roundPause)
		if r = s.round(ctx); s.err != nil || len(s.report.Violations) > 0 {
			return false
		}
		if reached(r) {
			return true
		}
	}
	s.violate("stuck", "the container is not %s after %d passes of the daemons; the devices have %+v", state, maxRounds, r)
	return false
}

// round runs each container daemon once on each node, in random order.
func (s *shardedRun) round(ctx context.Context) (r remains) {
	options := map[string]string{
		"reclaim_age": fmt.Sprint(reclaimAge.Seconds()), "auto_shard": "true", "auto_shard_all_containers": "true", "cleave_batch_size": "10",
		"shard_container_threshold": "4", "minimum_shard_size": "2", "shrink_threshold": "2", "max_shrinking": "10",
	}
	kinds := []daemon.Kind{daemon.ContainerSharder, daemon.ContainerReplicator, daemon.ContainerUpdater}
	s.rng.Shuffle(len(kinds), func(i, j int) { kinds[i], kinds[j] = kinds[j], kinds[i] })
	for _, kind := range kinds {
		s.pass(ctx, kind, options)
	}
	seen, err := harness.ScanDisks(ctx, s.world, s.c, s.c.Snapshot())
	if s.err = errors.Join(s.err, err); err != nil {
		return r
	}
	for _, d := range slices.DeleteFunc(seen.Databases, func(d check.Database) bool { return d.Retiring }) {
		switch {
		case reclaimedPath() == swift.Path{Account: d.Account, Container: d.Container}:
			r.roots++
		case reclaimedPath() == d.Root:
			if r.shards++; d.Own != nil && d.Own.Deleted == 0 {
				r.inUse++
			}
		}
	}
	if s.report.Checks++; r.roots == 0 && r.inUse > 0 {
		s.violate("orphans", "the root has been reclaimed before its shards; the devices have %+v", r)
	}
	return r
}
