// Package tenants provides clients that use a cluster while its nodes stop and start. They
// track the expected state of everything that they store, and report incorrect responses, lost
// writes and deleted objects that reappear.
package tenants

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"
)

// Tenant is a client that uses one node's proxy, on objects that no other client uses. Every
// response must be correct while that node is up.
type Tenant struct {
	t        testing.TB
	endpoint *Endpoint
	login    func() *Session
	session  *Session
	prefix   string
	// states holds the possible states of each object: deleted, or a body and metadata. There
	// are several after an unacknowledged write.
	states map[string][]string
	// fullyReplicated marks the objects that were written while all nodes were up.
	fullyReplicated map[string]bool
	// versions holds the bodies of acknowledged versions, by object and version ID.
	versions map[string]map[string]string
	// writes are the latest PUT, POST and DELETE requests for each path, oldest first.
	writes map[string][]exchange

	requests, unserved int
}

// New returns a tenant whose object names begin with prefix. It calls login when it has no
// session that is known to be valid; login may return nil.
func New(t testing.TB, endpoint *Endpoint, prefix string, login func() *Session) *Tenant {
	return &Tenant{
		t: t, endpoint: endpoint, login: login, prefix: prefix,
		states: map[string][]string{}, fullyReplicated: map[string]bool{}, versions: map[string]map[string]string{},
		writes: map[string][]exchange{},
	}
}

const objectsPerContainer = 12 // in each of the two containers

// deleted is the state of an object that does not exist.
const deleted = ""

// state returns the state of an existing object.
func state(body, meta string) string { return body + "\n" + meta }

// brief formats the last 30 bytes of each state, for messages.
func brief(states ...string) string {
	var out []string
	for _, s := range states {
		out = append(out, s[max(0, len(s)-30):])
	}
	return fmt.Sprintf("%q", out)
}

// Run sends random requests until stop is closed. It needs the containers /c and, with
// versioning enabled, /v.
func (w *Tenant) Run(rng *rand.Rand, stop <-chan struct{}) {
	for i := 0; ; i++ {
		select {
		case <-stop:
			w.t.Logf("%s: %d requests, %d while its node was down", w.prefix, w.requests, w.unserved)
			return
		case <-time.After(20 * time.Millisecond):
		}
		container := []string{"/c/", "/v/"}[rng.IntN(2)]
		name := fmt.Sprint(container, w.prefix, rng.IntN(objectsPerContainer))
		switch n := rng.IntN(12); {
		case n < 4:
			w.put(name, strings.Repeat(fmt.Sprint(name, " ", i, "."), 1+rng.IntN(2)*9999))
		case n < 6:
			w.remove(name)
		case n < 8 && container == "/c/": // on a versioned object, the metadata would be set on the symlink
			w.post(name, fmt.Sprint("meta", i))
		case n < 11:
			w.read(name, true)
		default:
			w.request("GET", container[:2]+"?prefix="+w.prefix, "", "", 200, 204)
		}
	}
}

// request sends a request. The response must have one of the statuses in want, unless the node
// is down.
func (w *Tenant) request(method, path, headers, body string, want ...int) (int, http.Header, string) {
	before, outages := w.endpoint.changes.Load(), w.endpoint.Outages.count()
	if w.session == nil && before%2 == 0 {
		w.session = w.login() // the proxy keeps tokens only in memory
	}
	if w.session == nil {
		return 0, nil, ""
	}
	w.requests++
	status, header, text, err := w.session.Try(method, path, headers, body)
	x := w.record(method, path, status, header)
	if err == nil && slices.Contains(want, status) {
		return status, header, text
	}
	// Python Swift does not resume an X-Newest download whose object server stops.
	cutOff := w.endpoint.Python && strings.Contains(headers, "X-Newest") && errors.Is(err, io.ErrUnexpectedEOF) &&
		(outages%2 == 1 || outages != w.endpoint.Outages.count())
	if w.endpoint.changes.Load() == before && before%2 == 0 && !cutOff {
		w.t.Errorf("%s %s returned %d, want %d: %v %.200s%s", method, path, status, want, err, text, w.evidence(x))
	}
	w.unserved++
	w.session = nil
	return 0, nil, ""
}

func (w *Tenant) possibleStates(name string) []string {
	if len(w.states[name]) == 0 {
		w.states[name] = []string{deleted}
	}
	return w.states[name]
}

// recordWrite records the states that an object may have after a write. If the write was not
// acknowledged, the previous states remain possible.
func (w *Tenant) recordWrite(name string, acknowledged bool, states ...string) {
	if !acknowledged {
		states = append(states, w.possibleStates(name)...)
	}
	slices.Sort(states)
	w.states[name] = slices.Compact(states)
}

func (w *Tenant) put(name, body string) {
	before := w.endpoint.Outages.stablePeriod()
	status, header, _ := w.request("PUT", name, "X-Object-Meta-A: new", body, 201)
	w.recordWrite(name, status == 201, state(body, "new"))
	w.fullyReplicated[name] = status == 201 && before >= 0 && w.endpoint.Outages.stablePeriod() == before
	w.recordVersion(name, header, body)
}

// remove deletes an object. It may get a 404 if most of the responding nodes missed the
// object, but still writes a tombstone.
func (w *Tenant) remove(name string) {
	status, header, _ := w.request("DELETE", name, "", "", 204, 404)
	w.recordWrite(name, status != 0, deleted)
	w.fullyReplicated[name] = false
	w.recordVersion(name, header, deleted)
}

// post changes an object's metadata. It needs a majority of the replicas, so it may fail if
// one node missed the object and another is down.
func (w *Tenant) post(name, meta string) {
	if slices.Equal(w.possibleStates(name), []string{deleted}) {
		return
	}
	var next []string
	for _, s := range w.possibleStates(name) {
		if body, _, exists := strings.Cut(s, "\n"); exists {
			s = state(body, meta)
		}
		next = append(next, s)
	}
	want := []int{202}
	if !w.fullyReplicated[name] {
		want = append(want, 404, 503)
	}
	status, _, _ := w.request("POST", name, "X-Object-Meta-A: "+meta, "", want...)
	w.recordWrite(name, status == 202, next...)
}

func (w *Tenant) recordVersion(name string, header http.Header, body string) {
	id := header.Get("X-Object-Version-Id")
	if !strings.HasPrefix(name, "/v/") || id == "" {
		return
	}
	if w.versions[name] == nil {
		w.versions[name] = map[string]string{}
	}
	w.versions[name][id] = body
}

// read reads an object with X-Newest, checks its state and returns it. Older versions return
// the newest data, but not always the newest metadata.
func (w *Tenant) read(name string, nodesRestart bool) string {
	status, header, body := w.request("GET", name, "X-Newest: true", "", 200, 404)
	got := deleted
	if status == 200 {
		got = state(body, header.Get("X-Object-Meta-A"))
	}
	matches := func(may string) bool {
		discarded := nodesRestart && w.endpoint.Python && may == deleted && w.isDiscardedResponse(name, body)
		return got == may || discarded || w.endpoint.Older.Load() && got != deleted && strings.HasPrefix(may, body+"\n")
	}
	if may := w.possibleStates(name); status != 0 && !slices.ContainsFunc(may, matches) {
		w.t.Errorf("%s is %s, should be %s%s", name, brief(got), brief(may...), w.evidence(newExchange("GET", name, status, header)))
	}
	return got
}

// isDiscardedResponse reports whether a body is the one that [Endpoint.Python] describes: none for a
// plain object, and that of an earlier version for a versioned one.
func (w *Tenant) isDiscardedResponse(name, body string) bool {
	if !strings.HasPrefix(name, "/v/") {
		return body == ""
	}
	return body != "" && slices.Contains(slices.Collect(maps.Values(w.versions[name])), body)
}

// verify checks every object and each of its replicas, and returns the names of the live
// objects in the unversioned and the versioned container.
func (w *Tenant) verify(replicaURLs func(*Session, string) []string) (objects, versioned []string) {
	for name := range w.states {
		got := w.read(name, false)
		container, object := name[:3], name[3:]
		if got != deleted && container == "/c/" {
			objects = append(objects, object)
		}
		if got != deleted && container == "/v/" {
			versioned = append(versioned, object)
		}
		if container == "/v/" {
			w.verifyVersions(name)
			continue // the replicas hold only a symlink
		}
		for _, url := range replicaURLs(w.session, name) {
			status, header, body := get(w.t, url)
			replica := deleted
			if status == 200 {
				replica = state(body, header.Get("X-Object-Meta-A"))
			}
			if replica != got {
				w.t.Errorf("%s returned %d, %s; should be %s", url, status, brief(replica), brief(got))
			}
		}
	}
	return objects, versioned
}

// verifyVersions checks that every acknowledged version is listed and readable.
func (w *Tenant) verifyVersions(name string) {
	_, _, text := w.request("GET", "/v?versions&format=json&prefix="+name[3:], "", "", 200)
	var rows []struct {
		Name string
		ID   string `json:"version_id"`
	}
	if err := json.Unmarshal([]byte(text), &rows); err != nil {
		w.t.Errorf("versions of %s: %v", name, err)
	}
	listed := map[string]bool{}
	for _, row := range rows {
		listed[row.ID] = row.Name == name[3:]
	}
	for id, body := range w.versions[name] {
		if !listed[id] {
			w.t.Errorf("version %s of %s is not listed", id, name)
		}
		if body == deleted {
			continue
		}
		if _, _, got := w.request("GET", name+"?version-id="+url.QueryEscape(id), "", "", 200); got != body {
			w.t.Errorf("version %s of %s is %.60q, should be %.60q", id, name, got, body)
		}
	}
}
