package e2e

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// healTimeout is how long an empty node may take to receive all replicas and be reported
// healthy.
const healTimeout = 2 * time.Minute

// TestReplaceNodes replaces all nodes of a cluster one by one, each once "apus health" reports
// the cluster healthy, while clients write, read and delete. No acknowledged write is lost, no
// deleted object reappears, and "apus health" never reports healthy too early.
func TestReplaceNodes(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for many replicator and auditor passes; run by make e2e")
	}
	c := startCluster(t, 3)
	s := login(t, &aio{Auth: "http://" + c.proxy + "/auth/v1.0", User: "test:tester", Key: "testing"})
	s.want(t, 201, "PUT", "/c", "")
	static := map[string]int{} // objects that no longer change, and the status expected from their replicas
	for i := range 120 {
		name := fmt.Sprint("/c/still", i)
		s.want(t, 201, "PUT", name, name)
		if static[name] = 200; i%4 == 0 {
			s.want(t, 204, "DELETE", name, "")
			static[name] = 404
		}
	}
	stop := make(chan struct{})
	var running sync.WaitGroup
	users := make([]*writer, 3)
	for i := range users {
		users[i] = &writer{session: s, prefix: fmt.Sprintf("/c/%d-", i), states: map[string][]string{}}
		running.Go(func() { users[i].work(t, rand.New(rand.NewPCG(1, uint64(i))), stop) })
	}
	c.awaitHealthy(s, static)
	for old := 1; old <= 3; old++ {
		c.replace(old, old+3)
		c.awaitHealthy(s, static)
	}
	close(stop)
	running.Wait()
	live := []string{}
	for name, status := range static {
		if status == 200 {
			live = append(live, name)
		}
	}
	for _, u := range users {
		live = append(live, u.verify(t)...)
	}
	slices.Sort(live)
	eventually(t, "the container lists exactly the live objects", func() bool {
		_, _, listing := s.do(t, "GET", "/c", "", "")
		names := strings.Fields(listing)
		for i := range names {
			names[i] = "/c/" + names[i]
		}
		slices.Sort(names)
		return slices.Equal(names, live)
	})
}

// awaitHealthy waits until "apus health" reports the cluster healthy, then verifies that on every
// replica of the static objects.
func (c *cluster) awaitHealthy(s *session, static map[string]int) {
	c.t.Helper()
	begun := time.Now()
	for {
		healthy, text := c.health()
		if healthy {
			break
		}
		if time.Since(begun) > healTimeout {
			c.t.Fatalf("not healthy after %v:\n%s", healTimeout, text)
		}
		time.Sleep(200 * time.Millisecond)
	}
	c.t.Logf("healthy after %v", time.Since(begun).Round(time.Second))
	r := c.loadRing("object")
	for name, status := range static {
		if bad := c.mismatchedReplicas(r, s, name, status); len(bad) > 0 {
			c.t.Errorf("apus health reports the cluster healthy, but every replica of %s should return %d: %q", name, status, bad)
		}
	}
}

// writer writes, reads and deletes objects that no other client uses.
type writer struct {
	*session
	prefix string
	// states holds the possible states of each object: a body, or deleted. There are several
	// after a request with an indeterminate outcome.
	states map[string][]string
	failed int
}

const deleted = ""

func (u *writer) work(t *testing.T, rng *rand.Rand, stop <-chan struct{}) {
	for i := 0; ; i++ {
		select {
		case <-stop:
			t.Logf("%s: %d requests, %d failed", u.prefix, i, u.failed)
			return
		case <-time.After(20 * time.Millisecond):
		}
		name := fmt.Sprint(u.prefix, rng.IntN(50))
		switch rng.IntN(3) {
		case 0:
			body := strings.Repeat(fmt.Sprint(name, " ", i, "\n"), 1+rng.IntN(2)*9999)
			u.change("PUT", name, body, http.StatusCreated)
		case 1:
			u.change("DELETE", name, deleted, http.StatusNoContent)
		default:
			u.request("GET", name, "") // the response may be stale during replication
		}
	}
}

func (u *writer) change(method, name, to string, status int) {
	if len(u.states[name]) == 0 {
		u.states[name] = []string{deleted}
	}
	got, _ := u.request(method, name, to)
	if got == status || got == http.StatusNotFound { // a 404 also writes a tombstone
		u.states[name] = []string{to}
		return
	}
	u.failed++
	if !slices.Contains(u.states[name], to) {
		u.states[name] = append(u.states[name], to)
	}
}

// request sends a request with X-Newest. Status 0 means that there was no response.
func (u *writer) request(method, name, body string) (status int, text string) {
	req, err := http.NewRequest(method, u.storage+name, strings.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	req.Header.Set("X-Auth-Token", u.token)
	req.Header.Set("X-Newest", "true")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, err.Error()
	}
	return resp.StatusCode, string(b)
}

// verify checks the state of every object and returns the names of those that exist.
func (u *writer) verify(t *testing.T) (live []string) {
	t.Helper()
	for name, states := range u.states {
		status, text := u.request("GET", name, "")
		if status == http.StatusOK {
			live = append(live, name)
		}
		if status == http.StatusNotFound {
			text = deleted
		} else if status != http.StatusOK {
			t.Errorf("%s returned %d", name, status)
			continue
		}
		if !slices.Contains(states, text) {
			t.Errorf("%s is %.40q, should be %.40q", name, text, states)
		}
	}
	return live
}
