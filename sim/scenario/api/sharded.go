package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"apus/impl/swift"
	"apus/sim/cluster"
	"apus/sim/engine"
	"apus/sim/scenario/harness"
)

const (
	shardedNames   = 60
	shardedShards  = 5
	shardedQueries = 60
	shardedEpoch   = "_1700000009.00000.db" // suffix of the second database file of a sharded container
)

// Sharded uses three containers with the same object names: one is unsharded, one is sharded,
// and in one sharding has stopped halfway. No sharder runs. All three receive the same writes,
// some of which are left in the roots, and are listed with prefixes, delimiters, markers,
// limits and in reverse, before and after replication. The listings must be equal. The dark
// data watcher must keep every object, and then the account reaper must delete them all.
func Sharded(ctx context.Context, w *engine.World) (*engine.Report, error) {
	c, err := cluster.New(w, cluster.Config{Nodes: 3, Clients: 1, PartPower: 2, Tune: harness.Tune})
	if err != nil {
		return nil, err
	}
	s := &shardedRun{rng: w.Stream("sharded"), report: &engine.Report{}}
	s.backendSetup = &backendSetup{ctx: ctx, world: w, c: c}
	if err = c.Start(ctx); err == nil {
		s.client, err = harness.Dial(ctx, c, 0)
	}
	for _, step := range []func(context.Context) error{
		s.fill, s.shard, s.checkDeleteRejected, s.compare, s.write, s.compare, s.audit, s.replicate, s.compare, s.reap,
	} {
		if err == nil && !s.deleted {
			err = step(ctx)
		}
	}
	if err != nil {
		return nil, errors.Join(err, c.Stop())
	}
	s.report.Violations = append(s.report.Violations, harness.Shutdown(c)...)
	s.report.VirtualTime = w.Elapsed()
	return s.report, nil
}

// shardedRun is the state of Sharded.
type shardedRun struct {
	*backendSetup
	rng     *rand.Rand
	client  *harness.Client
	report  *engine.Report
	names   []string // sorted
	deleted bool     // a container was wrongly deleted, which ends the run
	stored  []string // names that have object files, and are not deleted
}

// randomName returns a name from a small alphabet, so that many names share a prefix.
func (s *shardedRun) randomName() string {
	letters := []string{"a", "b", "c", "/", "/", "é", " ", "%"}
	out := letters[s.rng.IntN(3)]
	for range s.rng.IntN(6) {
		out += letters[s.rng.IntN(len(letters))]
	}
	return out
}

// fill generates the names, creates the containers and adds the rows to the unsharded one.
func (s *shardedRun) fill(ctx context.Context) error {
	for range shardedNames {
		s.names = append(s.names, s.randomName())
	}
	slices.Sort(s.names)
	s.names = slices.Compact(s.names)
	for _, container := range shardedContainers() {
		if _, err := s.client.Expect(ctx, http.StatusCreated, http.MethodPut, "/"+container, "", harness.Header{"X-Container-Meta-A": "stays"}); err != nil {
			return err
		}
	}
	s.base = swift.NewTimestamp(s.c.Host(0).Clock.Now().Unix()*swift.TicksPerSecond, 0)
	for _, name := range s.names {
		s.putRow("whole", cluster.Account, name)
	}
	return s.err
}

// putRow sends the update for an object to the container servers.
func (s *shardedRun) putRow(container, account, name string) {
	s.send(http.MethodPut, "container", swift.Path{Account: account, Container: container, Object: name}, harness.MergeHeaders(harness.PolicyHeader(0, s.ago(10)), harness.Header{
		"X-Size": "1", "X-Content-Type": "text/plain", "X-Etag": "d41d8cd98f00b204e9800998ecf8427e",
	}))
}

// checkDeleteRejected tries to delete the sharded containers, which are not empty. Nothing may
// change. The servers of a root that has a nonzero object count must reject the DELETE
// themselves.
func (s *shardedRun) checkDeleteRejected(ctx context.Context) error {
	if s.send(http.MethodDelete, "container", shardedPath("parting", ""), harness.PolicyHeader(0, s.ago(-1))); s.err == nil {
		s.violate("refused", "the servers of a non-empty container accepted its DELETE")
	}
	s.err = nil
	for _, container := range []string{"/parted", "/parting"} {
		deleted, _, err := s.client.Do(ctx, http.MethodDelete, container, "", nil)
		if err != nil {
			return err
		}
		resp, err := s.client.Send(ctx, http.MethodHead, s.client.Account+container, "", nil)
		if err != nil {
			return err
		}
		_ = resp.Body.Close() // a HEAD response has no body
		if s.report.Checks++; deleted != http.StatusConflict || resp.Header.Get("X-Container-Meta-A") != "stays" {
			s.violate("refused", "DELETE of the non-empty container %s returned %d, and then HEAD returned %s with metadata %q",
				container, deleted, resp.Status, resp.Header.Get("X-Container-Meta-A"))
			s.deleted = true
		}
	}
	return nil
}

func (s *shardedRun) violate(check, format string, args ...any) {
	s.report.Violations = append(s.report.Violations, engine.Violation{Check: "sharded/" + check, Message: fmt.Sprintf(format, args...)})
}

// compare lists all containers, once page by page and then at random.
func (s *shardedRun) compare(ctx context.Context) error {
	for _, reverse := range []string{"", "true"} {
		q := url.Values{"limit": {"7"}, "reverse": {reverse}}
		for page := 0; page <= len(s.names)/7; page++ {
			last, err := s.compareListings(ctx, q)
			if err != nil {
				return err
			}
			q.Set("marker", last)
		}
	}
	for range shardedQueries {
		q := s.query()
		if !s.world.Part("?" + q.Encode()) {
			continue
		}
		if _, err := s.compareListings(ctx, q); err != nil {
			return err
		}
	}
	return nil
}

func (s *shardedRun) query() url.Values {
	q := url.Values{}
	some := func(key string, values ...string) {
		if s.rng.IntN(2) == 0 {
			q.Set(key, values[s.rng.IntN(len(values))])
		}
	}
	name := []rune(s.names[s.rng.IntN(len(s.names))])
	some("prefix", string(name[:s.rng.IntN(len(name)+1)]), s.randomName(), "a", "b/")
	some("delimiter", "/", "/", "a", "b/", "é")
	some("marker", s.names[s.rng.IntN(len(s.names))], s.randomName())
	some("end_marker", s.names[s.rng.IntN(len(s.names))], s.randomName())
	some("reverse", "true")
	some("limit", strconv.Itoa(1+s.rng.IntN(20)))
	return q
}

// compareListings lists all containers with one query, reports any difference and returns the
// last entry.
func (s *shardedRun) compareListings(ctx context.Context, q url.Values) (last string, err error) {
	q.Set("format", "json")
	var lists [3][]string
	for i, container := range shardedContainers() {
		text, err := s.client.Expect(ctx, http.StatusOK, http.MethodGet, "/"+container+"?"+q.Encode(), "", nil)
		if err != nil {
			return "", err
		}
		var rows []struct{ Name, Subdir string }
		if err := json.Unmarshal(text, &rows); err != nil {
			return "", fmt.Errorf("%s?%s: %w", container, q.Encode(), err)
		}
		for _, r := range rows {
			lists[i] = append(lists[i], r.Name+r.Subdir)
		}
		s.report.Requests++
	}
	for i, container := range shardedContainers() {
		if s.report.Checks++; !slices.Equal(lists[0], lists[i]) {
			s.violate("listing", "%s?%s lists %q, but the unsharded container lists %q", container, q.Encode(), lists[i], lists[0])
		}
	}
	if len(lists[0]) > 0 {
		last = lists[0][len(lists[0])-1]
	}
	return last, nil
}
