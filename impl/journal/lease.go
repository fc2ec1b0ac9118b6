package journal

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"apus/impl/host"
	"apus/impl/queue/rows"
	"apus/impl/swift"
	"apus/impl/web"
)

const (
	// leaseLife is how long a status must stay unchanged before another proxy takes over. Each measures that with its own timer.
	leaseLife = 10 * time.Second
	// renewInterval is how often the holder writes the status, and how often the others read it while the queue has work.
	renewInterval = 3 * time.Second
	maxStatus     = 1 << 20
)

// Status is what the proxy that last held the lease of a target has recorded. It is also the lease.
type Status struct {
	// Holder names that proxy's process. It is empty once the queue is idle.
	Holder string `json:"holder,omitempty"`
	// Beat changes with every write.
	Beat string `json:"beat"`
	// Full reports that the backlog has reached its limit.
	Full bool `json:"full,omitempty"`
	// Failing reports that the last attempt has left events behind, with LastError.
	Failing     bool      `json:"failing,omitempty"`
	LastError   string    `json:"last_error,omitempty"`
	LastErrorAt time.Time `json:"last_error_at,omitzero"`
	// Stalled reports that the target has taken no event from the holder for a while. Unreachable is the ID of a destination of
	// replication that the holder cannot open. Both invite other proxies to try; see takeover.go.
	Stalled     bool   `json:"stalled,omitempty"`
	Unreachable string `json:"unreachable,omitempty"`
	// Oldest is when the oldest task of replication was queued, and Errors has those of some destinations, by their IDs.
	Oldest time.Time         `json:"oldest,omitzero"`
	Errors map[string]string `json:"errors,omitempty"`
}

// statusRequest returns a request for the object that holds a target's [Status]. The object appears in no listing.
func (j *Journal) statusRequest(method, target string) *web.Request {
	req := j.Request(method, swift.Path{Account: swift.EventsAccount, Container: "status", Object: target})
	swift.SetPolicyIndex(req.Header, QueuePolicy)
	req.Header.Set(swift.BackendUnlisted, "true")
	return req
}

// ReadStatus returns the status of a target and its ETag, which is empty if there is none.
func (j *Journal) ReadStatus(ctx context.Context, target string) (status Status, etag string, err error) {
	req := j.statusRequest(http.MethodGet, target)
	req.Header.Set("X-Newest", "true")
	resp := j.proxy.Serve(ctx, req)
	body, err := resp.ReadAll(maxStatus)
	switch {
	case resp.Status == http.StatusNotFound:
		return status, "", nil
	case !resp.OK():
		return status, "", rows.Unexpected(req, resp)
	case err != nil:
		return status, "", err
	}
	return status, resp.Header.Get("Etag"), json.Unmarshal(body, &status)
}

// lease is one proxy's view of the lease of a queue. One goroutine at a time uses it.
type lease struct {
	*Journal
	target string
	// etag is that of the status as it was last read or written, and unchanged the time since it first was.
	etag      string
	unchanged host.Stopwatch
	watching  bool // unchanged is valid
	// hasExpired reports that the last holder has not released it.
	hasExpired bool
}

// errLeaseLost means that another proxy has written the status.
var errLeaseLost = errors.New("another proxy delivers the events")

// acquire takes the lease if it is free, or if the status has not changed for leaseLife, and returns the status.
// Otherwise it returns errLeaseLost.
//
// A status that cannot be read counts as unchanged. A race between two writers can leave the status unreadable until it
// is written again, so waiting for a successful read could block all proxies.
func (l *lease) acquire(ctx context.Context) (Status, error) {
	status, etag, err := l.ReadStatus(ctx, l.target)
	if !l.watching || err == nil && etag != l.etag {
		l.etag, l.unchanged, l.watching = etag, host.StartStopwatch(), true
	}
	if isFree := err == nil && (status.Holder == "" || status.Holder == l.id()); !isFree && l.unchanged.Elapsed() < leaseLife {
		return status, errLeaseLost
	}
	return l.take(ctx, status, err == nil)
}

// seize takes the lease without waiting for it to expire, provided that the holder still reports that it cannot reach the
// target. Otherwise it returns errLeaseLost.
func (l *lease) seize(ctx context.Context) (Status, error) {
	status, etag, err := l.ReadStatus(ctx, l.target)
	if err != nil || !status.invites() {
		return status, errLeaseLost
	}
	l.etag, l.unchanged = etag, host.StartStopwatch()
	return l.take(ctx, status, true)
}

// take writes the status with this proxy as the holder, and notes whether the previous holder failed to release the
// lease. isKnown is false if the status could not be read. The write is then unconditional.
func (l *lease) take(ctx context.Context, status Status, isKnown bool) (Status, error) {
	l.hasExpired, status.Holder = status.Holder != "" || !isKnown, l.id()
	status.Stalled, status.Unreachable = false, ""
	return status, l.write(ctx, status, isKnown)
}

// write stores the status, on the condition that no other proxy has written it since this one last saw it. It returns
// errLeaseLost if one has. If the storage nodes cannot decide the condition, write repeats the request without it. That
// may give the lease two holders, which only repeats events, whereas no holder at all would stop the delivery.
func (l *lease) write(ctx context.Context, status Status, conditional bool) error {
	status.Beat = RandomName()
	body, _ := json.Marshal(status) // plain data
	req := l.statusRequest(http.MethodPut, l.target)
	req.Body, req.ContentLength = bytes.NewReader(body), int64(len(body))
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set(swift.BackendPrechecked, "true")
	swift.UseReserve(req.Header, swift.WholeReserve) // a full cluster still delivers
	if conditional && l.etag == "" {
		req.Header.Set(swift.BackendIfNoneMatch, "*")
	} else if conditional {
		req.Header.Set(swift.BackendIfMatch, l.etag)
	}
	resp := l.proxy.Serve(ctx, req)
	resp.Discard()
	switch {
	case resp.OK():
		l.etag, l.unchanged = resp.Header.Get("Etag"), host.StartStopwatch()
		return nil
	case resp.Status == http.StatusNotFound, resp.Status == http.StatusPreconditionFailed:
		return errLeaseLost
	case resp.Status == http.StatusConflict && l.unchanged.Elapsed() < leaseLife:
		return errLeaseLost
	case conditional && ctx.Err() == nil:
		return l.write(ctx, status, false)
	}
	return rows.Unexpected(req, resp)
}
