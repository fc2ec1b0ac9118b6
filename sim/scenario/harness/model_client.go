package harness

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"apus/sim/engine"
)

// Size of the namespace of a ModelClient.
const (
	modelContainers = 3
	modelObjects    = 4 // per container
)

// Absent is the state of a container or object that does not exist.
const Absent = ""

// ModelClient sends requests one at a time and keeps a model of the expected state of each
// container and object. An unacknowledged request leaves more than one possible state.
type ModelClient struct {
	Client  *Client
	Part    func(name string) bool // as engine.World.Part
	Now     func() time.Duration
	Log     []string // the requests that it sent
	Entries map[string]*ModelEntry
	// policies maps containers to their storage policies.
	policies map[string]string
}

// ModelEntry holds the possible states of a name: "body metadata" for an object and "
// metadata" for a container.
type ModelEntry struct {
	Possible  []string
	deletedAt time.Duration // time of the latest deletion
}

// Logf appends a timestamped line to the log.
func (l *ModelClient) Logf(format string, args ...any) {
	l.Log = append(l.Log, fmt.Sprintf("%10v ", l.Now().Round(time.Millisecond))+fmt.Sprintf(format, args...))
}

// Entry returns the entry for a name. A new entry is absent.
func (l *ModelClient) Entry(name string) *ModelEntry {
	if l.Entries == nil {
		l.Entries = map[string]*ModelEntry{}
	}
	if l.Entries[name] == nil {
		l.Entries[name] = &ModelEntry{Possible: []string{Absent}}
	}
	return l.Entries[name]
}

// Request sends a request, applies after to the possible states of the entry and returns the
// status, or 0 if there was no response. A request that is excluded from the run changes
// nothing and returns 200.
func (l *ModelClient) Request(ctx context.Context, method, name string, h Header, after func(string) string) int {
	body := ""
	if method == http.MethodPut && strings.Count(name, "/") > 1 {
		body = fmt.Sprint("body", len(l.Log))
	}
	if !l.Part(fmt.Sprintf("request %d: %s %s", len(l.Log), method, name)) {
		l.Logf("%s %s is skipped", method, name)
		return http.StatusOK
	}
	at := l.Now()
	status, _, err := l.Client.Do(ctx, method, name, body, h)
	l.Logf("%s %s %s %v: %d", method, name, body, h, status)
	e := l.Entry(name)
	var next []string
	for _, state := range e.Possible {
		next = append(next, after(state))
	}
	switch {
	case err == nil && status/100 == 2:
		e.Possible = next
		if method == http.MethodDelete {
			e.deletedAt = at
		}
	case status/100 == 4 && (status != http.StatusNotFound || method != http.MethodDelete): // a DELETE that returns 404 may still take effect on some nodes
	default:
		e.Possible = append(e.Possible, next...)
		e.deletedAt = at
	}
	slices.Sort(e.Possible)
	e.Possible = slices.Compact(e.Possible)
	return status
}

// ToAbsent is the state transition of a DELETE, for [ModelClient.Request].
func ToAbsent(string) string { return Absent }

// Put uploads an object with a unique body and returns the status.
func (l *ModelClient) Put(ctx context.Context, object string) int {
	state := fmt.Sprint("body", len(l.Log), " ")
	return l.Request(ctx, http.MethodPut, object, nil, func(string) string { return state })
}

// Post sets unique metadata on a container or object, if it exists.
func (l *ModelClient) Post(ctx context.Context, name string) { l.PostWith(ctx, name, Header{}) }

// PostWith is like Post, with additional headers that the model does not track.
func (l *ModelClient) PostWith(ctx context.Context, name string, h Header) {
	kind, value := "Container", fmt.Sprint("meta", len(l.Log))
	if strings.Count(name, "/") > 1 {
		kind = "Object"
	}
	h["X-"+kind+"-Meta-A"] = value
	l.Request(ctx, http.MethodPost, name, h, func(state string) string {
		body, _, there := strings.Cut(state, " ")
		if !there {
			return Absent
		}
		return body + " " + value
	})
}

// CreateContainer creates a container with a storage policy and returns the status.
func (l *ModelClient) CreateContainer(ctx context.Context, name, policy string) int {
	status := l.Request(ctx, http.MethodPut, name, Header{"X-Storage-Policy": policy}, func(state string) string {
		if state == Absent {
			return " "
		}
		return state
	})
	if status == http.StatusCreated {
		if l.policies == nil {
			l.policies = map[string]string{}
		}
		l.policies[name] = policy
	}
	return status
}

// RemoveContainer empties a container and deletes it.
func (l *ModelClient) RemoveContainer(ctx context.Context, container string) {
	for i := range modelObjects {
		object := fmt.Sprint(container, "/o", i)
		if !slices.Equal(l.Entry(object).Possible, []string{Absent}) {
			l.Request(ctx, http.MethodDelete, object, nil, ToAbsent)
		}
	}
	l.Request(ctx, http.MethodDelete, container, nil, ToAbsent)
}

// Compare returns a violation for each name whose state in the cluster contradicts the model.
func (l *ModelClient) Compare(ctx context.Context) (found []engine.Violation, err error) {
	for _, name := range slices.Sorted(maps.Keys(l.Entries)) {
		state, err := l.readState(ctx, name)
		if err != nil {
			return found, err
		}
		may := l.Entry(name).Possible
		if slices.Contains(may, state) {
			l.Entries[name].Possible = []string{state}
			continue
		}
		kind := "changed"
		switch {
		case state == Absent:
			kind = "lost"
		case slices.Equal(may, []string{Absent}):
			kind = "resurrected"
		}
		found = append(found, engine.Violation{Check: "absence/" + kind, Message: fmt.Sprintf("%s is %q, want one of %q", name, state, may)})
		l.Entries[name].Possible = []string{state} // report each mismatch once
	}
	return found, nil
}

// readState reads the current state of a name from the cluster.
func (l *ModelClient) readState(ctx context.Context, name string) (string, error) {
	resp, err := l.Client.Send(ctx, http.MethodGet, l.Client.Account+name, "", Header{"X-Newest": "true"})
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	switch {
	case err != nil:
		return "", err
	case resp.StatusCode == http.StatusNotFound:
		return Absent, nil
	case resp.StatusCode/100 != 2:
		return "", fmt.Errorf("GET %s returned %d: %.200s", name, resp.StatusCode, text)
	case strings.Count(name, "/") > 1:
		return string(text) + " " + resp.Header.Get("X-Object-Meta-A"), nil
	}
	return " " + resp.Header.Get("X-Container-Meta-A"), nil
}
