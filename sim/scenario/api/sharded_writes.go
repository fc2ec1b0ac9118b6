package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"time"

	"apus/impl/daemon"
	"apus/impl/swift"
	"apus/sim/cluster"
	"apus/sim/scenario/harness"
)

const shardedWrites = 40

// write puts and deletes the same objects in all containers: first through the proxy, whose updates must go
// to the shards, and then also with updates that go to the roots.
func (s *shardedRun) write(ctx context.Context) error {
	inRoot := map[string]bool{}
	for i := range shardedWrites {
		if i == shardedWrites/4 {
			s.expectNoRows(ctx, "routing", shardedPath("parted", ""), "after writes through the proxy")
		}
		name := s.randomName() + "."
		if s.rng.IntN(3) > 0 {
			name = s.names[s.rng.IntN(len(s.names))]
		}
		method := []string{http.MethodPut, http.MethodDelete}[s.rng.IntN(2)]
		toRoot := i >= shardedWrites/4 && s.rng.IntN(3) > 0
		// replicate lets reclaim_age pass first, so a tombstone in a shard would not outlast a row in the root.
		toRoot = toRoot || method == http.MethodDelete && inRoot[name]
		inRoot[name] = inRoot[name] || toRoot
		for _, container := range shardedContainers() {
			s.writeOne(ctx, method, shardedPath(container, name), toRoot)
		}
		s.stored = slices.DeleteFunc(s.stored, func(n string) bool { return n == name })
		if method == http.MethodPut {
			s.stored, s.names = append(s.stored, name), append(s.names, name)
		}
		time.Sleep(time.Second) // longer than the clock skew
	}
	slices.Sort(s.names)
	s.names = slices.Compact(s.names)
	return s.err
}

func (s *shardedRun) writeOne(ctx context.Context, method string, object swift.Path, toRoot bool) {
	if toRoot {
		h := harness.PolicyHeader(0, swift.TimestampOf(s.c.Host(0).Clock.Now()))
		s.send(method, "object", object, harness.MergeHeaders(h, harness.Header{"Content-Type": "text/plain"}))
		s.send(method, "container", object, harness.MergeHeaders(h, harness.Header{"X-Size": "0", "X-Content-Type": "text/plain", "X-Etag": swift.EmptyMD5}))
		return
	}
	status, _, err := s.client.Do(ctx, method, swift.QuotePath("/"+object.Container+"/"+object.Object), "", nil)
	if err == nil && status/100 != 2 && (method != http.MethodDelete || status != http.StatusNotFound) {
		err = fmt.Errorf("%s %s responds %d", method, object, status)
	}
	s.err = errors.Join(s.err, err)
}

// get reads a container or an object from each of its servers, which are all three nodes.
func (s *shardedRun) get(ctx context.Context, p swift.Path, visit func(resp *http.Response, body []byte)) {
	kind := map[bool]string{false: "container", true: "object"}[p.IsObject()]
	part := s.c.Ring(kind).Partition(s.c.Hasher().Hash(p))
	for _, dev := range s.c.Ring(kind).Primaries(part) {
		url := fmt.Sprintf("http://%s/%s/%d%s?format=json", dev.Addr(), dev.Device, part, swift.QuotePath(p.String()))
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		var resp *http.Response
		if err == nil {
			resp, err = harness.BackendClient(s.c).Do(req)
		}
		if err != nil {
			s.err = errors.Join(s.err, err)
			return
		}
		body, err := io.ReadAll(resp.Body)
		s.err = errors.Join(s.err, err, resp.Body.Close())
		s.report.Checks++
		visit(resp, body)
	}
}

// expectNoRows checks that no replica of a container lists an object itself.
func (s *shardedRun) expectNoRows(ctx context.Context, check string, container swift.Path, when string) {
	s.get(ctx, container, func(resp *http.Response, body []byte) {
		if string(body) != "[]" {
			s.violate(check, "%s a replica of %s responds %s with %.200s", when, container, resp.Status, body)
		}
	})
}

// expectObjects checks the status of each replica of the stored objects.
func (s *shardedRun) expectObjects(ctx context.Context, check string, status int) {
	for _, container := range shardedContainers() {
		for _, name := range s.stored {
			s.get(ctx, shardedPath(container, name), func(resp *http.Response, _ []byte) {
				if resp.StatusCode != status {
					s.violate(check, "a replica of %s/%s responds %s, not %d", container, name, resp.Status, status)
				}
			})
		}
	}
}

// pass runs a daemon once on each node.
func (s *shardedRun) pass(ctx context.Context, kind daemon.Kind, options map[string]string) {
	time.Sleep(3 * time.Second)
	for node := range s.c.Nodes() {
		s.err = errors.Join(s.err, s.c.OnceWith(ctx, node, kind, options, nil))
	}
}

// audit runs the dark data watcher while rows are still in the roots.
func (s *shardedRun) audit(ctx context.Context) error {
	s.pass(ctx, daemon.ObjectAuditor, map[string]string{"watchers": "swift#dark_data", "action": "delete", "grace_age": "1"})
	s.expectObjects(ctx, "dark-data", http.StatusOK)
	return s.err
}

// replicate runs the container-replicators with a reclaim_age that all tombstones have
// exceeded. Afterwards the sharded root must have no rows and must report the object count of
// its shards.
func (s *shardedRun) replicate(ctx context.Context) error {
	for range 2 { // a shard may be processed before the root
		s.pass(ctx, daemon.ContainerReplicator, map[string]string{"reclaim_age": "1"})
	}
	s.expectNoRows(ctx, "moved", shardedPath("parted", ""), "after replication")
	text, err := s.client.Expect(ctx, http.StatusOK, http.MethodGet, "/whole?format=json", "", nil)
	var rows []json.RawMessage
	if err == nil {
		err = json.Unmarshal(text, &rows)
	}
	s.get(ctx, shardedPath("parted", ""), func(resp *http.Response, _ []byte) {
		if count := resp.Header.Get("X-Container-Object-Count"); count != strconv.Itoa(len(rows)) {
			s.violate("usage", "the root reports %s objects, but the container has %d", count, len(rows))
		}
	})
	return errors.Join(err, s.err)
}

// reap deletes the account. The reapers must delete all objects, and the sharded container once its shards
// have reported that they are empty.
func (s *shardedRun) reap(ctx context.Context) error {
	s.stored = append(s.stored, "in the root")
	s.writeOne(ctx, http.MethodPut, shardedPath("parted", "in the root"), true)
	s.send(http.MethodDelete, "account", swift.Path{Account: cluster.Account}, harness.PolicyHeader(0, swift.TimestampOf(s.c.Host(0).Clock.Now())))
	s.pass(ctx, daemon.AccountReaper, nil)
	s.expectObjects(ctx, "reaped", http.StatusNotFound)
	s.pass(ctx, daemon.ContainerReplicator, nil)
	s.pass(ctx, daemon.AccountReaper, nil)
	s.get(ctx, shardedPath("parted", ""), func(resp *http.Response, _ []byte) {
		if resp.StatusCode != http.StatusNotFound {
			s.violate("reaped", "a replica of the root responds %s", resp.Status)
		}
	})
	return s.err
}
