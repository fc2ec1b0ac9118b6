package ssync

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/perturb"
	"apus/impl/swift"
	"apus/impl/web"
)

const (
	// maxConcurrent is how many sub-requests of an exchange run concurrently. They share
	// fsyncs, which dominate the cost of a small object.
	maxConcurrent = 16
	// smallBody is the largest body that is buffered before its sub-request starts, so that the
	// next sub-request can be read.
	smallBody = 64 << 10
)

// updates tracks the sub-requests of an exchange. One goroutine reads them. Small ones run on
// other goroutines, and those for one object keep their order.
type updates struct {
	slots chan struct{} // semaphore for the goroutines
	mu    struct {
		sync.Mutex
		running                    map[string]chan struct{} // the last sub-request for each path; closed when it ends
		started, successes, failed int64
		tooManyErr                 error // set once too many have failed
	}
}

func newUpdates() *updates {
	u := &updates{slots: make(chan struct{}, maxConcurrent)}
	u.mu.running = map[string]chan struct{}{}
	return u
}

// wait returns when no sub-request is running.
func (u *updates) wait() {
	for range maxConcurrent {
		u.slots <- struct{}{}
	}
	for range maxConcurrent {
		<-u.slots
	}
}

// enqueue queues a sub-request behind earlier ones for the same object. It may run once before
// is closed, or immediately if before is nil.
func (u *updates) enqueue(path string) (before <-chan struct{}, finish func()) {
	u.mu.Lock()
	defer u.mu.Unlock()
	done := make(chan struct{})
	u.mu.started++
	before = u.mu.running[path]
	u.mu.running[path] = done
	return before, func() {
		u.mu.Lock()
		defer u.mu.Unlock()
		if u.mu.running[path] == done {
			delete(u.mu.running, path)
		}
		close(done)
	}
}

// count records the outcome of a sub-request.
func (u *updates) count(good bool, l Limits) {
	u.mu.Lock()
	defer u.mu.Unlock()
	m := &u.mu
	if good {
		m.successes++
		return
	}
	m.failed++
	if m.tooManyErr == nil && m.failed >= l.FailureThreshold && (m.successes == 0 || float64(m.failed)/float64(m.successes) > l.FailureRatio) {
		m.tooManyErr = fmt.Errorf("Too many %d failures to %d successes", m.failed, m.successes)
	}
}

// err returns an error if too many sub-requests have failed so far or, with end set, if any
// has.
func (u *updates) err(end bool) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if end && u.mu.tooManyErr == nil && u.mu.failed > 0 {
		return &statusErr{http.StatusInternalServerError,
			fmt.Sprintf("ERROR: With :UPDATES: %d failures to %d successes", u.mu.failed, u.mu.successes)}
	}
	return u.mu.tooManyErr
}

// checkApplied returns an error unless the exchange may be confirmed.
func (u *updates) checkApplied() error {
	u.mu.Lock()
	defer u.mu.Unlock()
	return assert.Check(u.mu.successes == u.mu.started, "an exchange is confirmed only once all its sub-requests have succeeded", u.mu.successes, u.mu.started)
}

// updatesStart begins the updates phase, which a check-only sender omits.
func (x *exchange) updatesStart() error {
	x.step, x.updates = (*exchange).update, newUpdates()
	err := x.expect(updatesStart)
	if err == io.EOF {
		x.step, err = nil, nil
	}
	return err
}

// update applies sub-requests until the end marker.
func (x *exchange) update() error {
	for watch := host.StartStopwatch(); watch.Elapsed() < keepAliveInterval; {
		line, err := x.in.readLine()
		if err != nil { // including io.EOF: a sender that has finished sends the end marker
			return err
		}
		if string(line) == updatesEnd {
			x.updates.wait()
			if err := x.updates.err(true); err != nil {
				return err
			}
			if err := x.updates.checkApplied(); err != nil {
				return err
			}
			x.step = nil
			x.out.WriteString(updatesStart + lineEnd + updatesEnd + lineEnd)
			return nil
		}
		if err := x.next(line); err != nil {
			return err
		}
		if err := x.updates.err(false); err != nil {
			return err
		}
	}
	x.out.WriteString(lineEnd)
	return nil
}

// next runs or starts one sub-request. It always reads the body to its end, so that the stream
// is positioned at the next line.
func (x *exchange) next(first []byte) error {
	head, err := ReadRequest(first, x.in.readLine)
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return err
	}
	content := x.in.body(head.Length)
	if head.Length > smallBody || perturb.SsyncUnbuffered.Taken() {
		before, leave := x.updates.enqueue(head.Path)
		defer leave()
		x.apply(head, content, before)
		return content.skip()
	}
	short := make([]byte, head.Length)
	if _, err := io.ReadFull(content, short); err != nil {
		return err
	}
	x.updates.slots <- struct{}{}
	before, leave := x.updates.enqueue(head.Path)
	go func() {
		defer func() { <-x.updates.slots }()
		defer leave()
		x.apply(head, bytes.NewReader(short), before)
	}()
	return nil
}

// apply waits for before and passes a sub-request to the object server. A panic counts as a
// failure and does not stop the server.
func (x *exchange) apply(head *Request, content io.Reader, before <-chan struct{}) {
	if before != nil {
		<-before
	}
	defer func() {
		if p := recover(); p != nil {
			x.log(slog.LevelError, "panic in a subrequest", fmt.Errorf("%s %s: %v\n%s", head.Method, head.Path, p, panics.Recovered(p).Stack))
			x.updates.count(false, x.Limits)
		}
	}()
	resp := x.Apply(x.ctx, x.request(head, content))
	text, _ := resp.ReadAll(1024) // for the log
	good := succeeded(head.Method, resp.Status) || resp.Status == http.StatusNotFound && x.isPostToNondurable(head)
	if !good {
		x.log(slog.LevelWarn, "subrequest failed", fmt.Errorf("%d: %s %s (%s)", resp.Status, head.Method, head.Path, text))
	}
	x.updates.count(good, x.Limits)
}

// succeeded reports whether the device now has the sub-request's version or a newer one. A
// DELETE returns 404 if it wrote a tombstone where there was no object.
func succeeded(method string, status int) bool {
	switch status {
	case http.StatusConflict:
		return true
	case http.StatusNotFound:
		return method == http.MethodDelete
	}
	return status/100 == 2
}

// request builds the request for the object server. X-Backend-Replication suppresses container
// updates, and X-Backend-Replication-Headers makes the server store all metadata unchanged.
func (x *exchange) request(head *Request, content io.Reader) *web.Request {
	target := "/" + x.Device.Name + "/" + strconv.FormatUint(uint64(x.Partition), 10) + head.Path
	req := x.req.Sub(head.Method, target, "")
	req.Header, req.Body, req.ContentLength = head.Header, content, head.Length
	keep := make([]string, 0, len(head.Fields))
	for _, name := range head.Fields {
		if name != "etag" && name != "x-backend-no-commit" { // the server computes the ETag, and the other header is not metadata
			keep = append(keep, name)
		}
	}
	h := swift.WithNextPartPower(req.Header, x.NextPartPower)
	h.Set(swift.BackendStoragePolicyIndex, strconv.Itoa(x.Policy.Index))
	h.Set(swift.BackendReplication, "True")
	if x.FragIndex != "" {
		h.Set(swift.BackendSsyncFragIndex, x.FragIndex)
	}
	if len(keep) > 0 {
		h.Set(swift.BackendReplicationHeaders, strings.Join(keep, " "))
	}
	return req
}
