package object

import (
	"context"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/assert"
	"apus/impl/client/backend"
	"apus/impl/db/merge"
	"apus/impl/event"
	"apus/impl/lib/panics"
	"apus/impl/lib/quorum"
	"apus/impl/policy"
	"apus/impl/rare"
	"apus/impl/storage/diskfile"
	"apus/impl/swift"
	"apus/impl/web"
)

// Client sends requests to storage nodes. *backend.Client implements it.
type Client interface {
	Do(ctx context.Context, req *backend.Request) (*web.Response, error)
	Close()
}

var _ Client = (*backend.Client)(nil)

// maxBackgroundUpdates limits the updates that may continue after their requests have
// completed. Above the limit, requests wait for their updates.
const maxBackgroundUpdates = 4096

// updates tracks the container updates in progress. They may outlive their requests, but
// finish before the server closes.
type updates struct {
	client Client
	ctx    context.Context
	cancel context.CancelFunc
	mu     struct {
		sync.Mutex
		running int
		idle    chan struct{} // closed when running falls to zero; nil if there is no waiter
	}
}

func newUpdates(c Client) *updates {
	u := &updates{client: c}
	u.ctx, u.cancel = context.WithCancel(context.Background())
	return u
}

func (u *updates) add() (running int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.mu.running++
	return u.mu.running
}

func (u *updates) done() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.mu.running--
	assert.That(u.mu.running >= 0, "a container update ends once")
	if u.mu.running == 0 && u.mu.idle != nil {
		close(u.mu.idle)
		u.mu.idle = nil
	}
}

// wait returns a channel that is closed when no update is running.
func (u *updates) wait() <-chan struct{} {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.mu.running == 0 {
		done := make(chan struct{})
		close(done)
		return done
	}
	if u.mu.idle == nil {
		u.mu.idle = make(chan struct{})
	}
	return u.mu.idle
}

// close waits for the updates. When ctx ends, updates still waiting for a container server are
// aborted, and each only has to write one async_pending file.
func (u *updates) close(ctx context.Context) error {
	defer u.client.Close()
	defer u.cancel()
	select {
	case <-u.wait():
		return nil
	case <-ctx.Done():
	}
	u.cancel()
	<-u.wait()
	return ctx.Err()
}

// update is a change to one row, addressed to one container server.
type update struct {
	s      *Server
	dev    *diskfile.Device
	policy *policy.Policy
	op     string
	object swift.Path
	host   string // as "ip:port"; if empty, the update goes straight to async_pending
	part   string
	device string
	// path is the "account/container" of the shard that owns the row. It may be empty.
	path    string
	dbState string
	header  http.Header
	txn     string
	// mustWait makes the request wait for the update with no timeout, because the expirer's
	// queue has no other record of the object.
	mustWait bool
	// refusal, if not nil, makes the row conditional on its container not being deleted.
	refusal *refusal
	// staysConditional keeps that condition in async_pending. Without it a queued row restores a deleted container, as
	// in Swift, which is right if a client has been told that the object exists.
	staysConditional bool
	// refusalIsFinal means that a row which a deleted container refuses is not saved in async_pending. The row of
	// a PUT is saved, because the proxy may still acknowledge the PUT.
	refusalIsFinal bool
	// unanswered, if not nil, is decremented when the container server has responded.
	unanswered *atomic.Int32
	// votes, if not nil, receives the vote of the container server that stores the row.
	votes *rowVotes
	// slot, if not nil, keeps the update until it is delivered or in async_pending.
	slot *sharedSlot
}

// refusal records that a deleted container has refused a row of a request.
type refusal struct {
	mu                 sync.Mutex
	refused, responded bool
}

// record notes a refusal, and reports whether the response to the request will mention it.
func (r *refusal) record() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.refused = true
	return !r.responded
}

// respond reports whether the response must mention a refusal.
func (r *refusal) respond() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.responded = true
	return r.refused
}

// updateContainers sends the updates for the expirer's queue and those of prepareRow.
// It returns an error response if an update was neither delivered nor saved in async_pending.
func (c *call) updateContainers(queue []update) *web.Response {
	shareSlot(c.obj.Slot, c.rowUpdates)
	c.obj.Slot = nil
	if err := c.s.send(append(queue, c.rowUpdates...)); err != nil {
		resp := c.errorResponse(err)
		resp.Header.Set(swift.BackendStored, "true")
		return resp
	}
	return nil
}

// txn returns the transaction ID for logs and updates.
func (c *call) txn() string {
	if id := c.Header.Get("X-Trans-Id"); id != "" {
		return id
	}
	return "-"
}

// updateHeader returns the headers that identify the origin of an update.
func (c *call) updateHeader() http.Header {
	return http.Header{
		"X-Trans-Id": {c.txn()},
		"Referer":    {c.Method + " " + c.HostURL() + swift.QuotePath(c.Path)},
		"User-Agent": {"object-server " + c.s.host.Name},
	}
}

// containerUpdates returns one update for each container server that the request names.
func (c *call) containerUpdates(op string, row map[string]string) []update {
	hosts := splitTrim(c.Header.Get("X-Container-Host"))
	devices := splitTrim(c.Header.Get("X-Container-Device"))
	if len(hosts) != len(devices) {
		c.log(slog.LevelError, "container update skipped: the numbers of hosts and devices differ",
			slog.String("hosts", c.Header.Get("X-Container-Host")), slog.String("devices", c.Header.Get("X-Container-Device")))
		return nil
	}
	part := c.Header.Get("X-Container-Partition")
	if part == "" {
		return nil
	}
	proto := update{
		s: c.s, dev: c.dev, policy: c.policy, op: op, object: c.obj.Path, part: part,
		path: c.containerPath(), dbState: c.Header.Get("X-Container-Root-Db-State"),
		header: c.updateHeader(), txn: c.txn(),
	}
	for k, v := range row {
		proto.header.Set(k, v)
	}
	proto.header.Set(swift.BackendStoragePolicyIndex, strconv.Itoa(c.policy.Index))
	if c.Header[swift.BackendUseReserve] != nil {
		swift.UseReserve(proto.header, swift.WholeReserve)
	}
	if c.Header.Get(merge.RequireContainer) != "" {
		proto.refusal, proto.unanswered = &c.refusal, &c.unansweredRows
		proto.refusalIsFinal = c.Method != http.MethodPut
		c.unansweredRows.Store(int32(len(hosts)))
	}
	if _, ok := c.votePower(); ok {
		proto.votes = &c.rowVotes
		proto.staysConditional = proto.refusal != nil // the proxy acknowledges the write only if a quorum has its row
	}
	list := make([]update, len(hosts))
	for i := range hosts {
		list[i] = proto
		list[i].host, list[i].device = hosts[i], devices[i]
	}
	return list
}

func splitTrim(v string) []string {
	parts := strings.Split(v, ",")
	for i := range parts {
		parts[i] = strings.TrimSpace(parts[i])
	}
	return parts
}

// containerPath returns the shard container that the proxy chose for the row, or "" for the
// root container. A malformed value is ignored.
func (c *call) containerPath() string {
	p := c.Header.Get("X-Backend-Container-Path")
	if q := c.Header.Get(swift.BackendQuotedContainerPath); q != "" {
		p = swift.Unquote(q)
	}
	a, cont, ok := strings.Cut(p, "/")
	if ok && a != "" && cont != "" && !strings.Contains(cont, "/") {
		return p
	}
	if p != "" {
		c.log(slog.LevelError, "X-Backend-Container-Path is not of the form account/container; updating the root container instead", slog.String("value", p))
	}
	return ""
}

// send runs the updates and waits up to container_update_timeout for them, or indefinitely for
// those with mustWait set. It returns an error if an update was neither delivered nor saved in
// async_pending.
func (s *Server) send(list []update) error {
	return s.sendUntil(list, func() bool { return false })
}

// sendUntil is like send, but stops waiting as soon as enough returns true.
func (s *Server) sendUntil(list []update, enough func() bool) error {
	type result struct {
		mustWait bool
		err      error
	}
	results := make(chan result, len(list))
	overLimit, required := false, 0
	for i := range list {
		if s.updates.add() > maxBackgroundUpdates {
			overLimit = true
		}
		if list[i].mustWait {
			required++
		}
		go func(u *update) {
			defer s.updates.done()
			results <- result{u.mustWait, u.deliver(s.updates.ctx)}
		}(&list[i])
	}
	var timeout <-chan time.Time
	if !overLimit && len(list) > 0 {
		t := time.NewTimer(s.cfg.updateTimeout)
		defer t.Stop()
		timeout = t.C
	}
	var failed error
	late := false
	for done := 0; done < len(list) && !(late && required == 0) && !enough(); {
		select {
		case r := <-results:
			done++
			if r.mustWait {
				required--
			}
			if r.err != nil {
				failed = r.err
			}
		case <-timeout:
			rare.UpdateLate.Hit()
			late, timeout = true, nil
		}
	}
	return failed
}

// deliver sends the row, or saves it in async_pending if that fails.
func (u *update) deliver(ctx context.Context) error {
	err := panics.Catch(u.s.log, "a container update", func() error { return u.sendOrQueue(ctx) }, "txn", u.txn)
	u.slot.finish(err)
	return err
}

func (u *update) sendOrQueue(ctx context.Context) error {
	if u.hasServer() && u.trySend(ctx) {
		return nil
	}
	return u.queue()
}

func (u *update) hasServer() bool { return u.host != "" && u.part != "" && u.device != "" }

// queue saves the update in async_pending.
func (u *update) queue() error {
	headers := make(map[string]string, len(u.header))
	for k, v := range headerValues(u.header) {
		headers[swift.Title(k)] = v
	}
	if u.staysConditional && u.op == http.MethodPut {
		headers[merge.RequireContainer] = merge.Queued
	}
	pending := &diskfile.Update{
		Op: u.op, Account: u.object.Account, Container: u.object.Container, Object: u.object.Object,
		Headers: headers, DBState: u.dbState, ContainerPath: u.path,
	}
	stamp := u.header.Get("X-Meta-Timestamp")
	if stamp == "" {
		stamp = u.header.Get("X-Timestamp")
	}
	ts, err := swift.ParseTimestamp(stamp)
	if err == nil {
		err = u.dev.SaveUpdate(u.policy, pending, ts)
	}
	if err != nil {
		rare.UpdateLost.Hit()
		msg := "container update is lost"
		if u.slot != nil {
			msg = "cannot save a container update in async_pending; it stays in its slot"
		}
		u.log(slog.LevelError, msg, slog.Any("error", err))
		return err
	}
	u.s.events.EmitAsyncUpdate(event.AsyncUpdate{Path: u.object.String()})
	return nil
}

// request returns the request to the container server.
func (u *update) request() *backend.Request {
	target := u.path
	if target == "" {
		target = u.object.Account + "/" + u.object.Container
	}
	h := u.header.Clone()
	if u.refusal != nil {
		h.Set(merge.RequireContainer, "true")
	}
	if u.votes != nil {
		h.Set(quorum.Header, "0")
	}
	return &backend.Request{
		Method: u.op, Addr: u.host, Path: "/" + u.device + "/" + u.part + "/" + target + "/" + u.object.Object,
		Header: h,
	}
}

// trySend sends the row to the container server and reports whether it needs no retry.
func (u *update) trySend(ctx context.Context) bool {
	resp, err := u.s.updates.client.Do(ctx, u.request())
	if u.unanswered != nil && !swift.Is(err, swift.Timeout) {
		defer u.unanswered.Add(-1)
	}
	if err != nil {
		u.log(slog.LevelWarn, "container update failed; saving it in async_pending", slog.Any("error", err))
		return false
	}
	defer resp.Discard()
	if resp.OK() && u.votes != nil {
		u.votes.add(u.host+"/"+u.device, resp.Header)
	}
	if resp.OK() {
		return true
	}
	if u.refusal != nil && resp.Header.Get(merge.ContainerDeleted) != "" {
		// A proxy that learns of the refusal acknowledges the PUT only if the container lists the object.
		u.staysConditional = u.refusal.record() || u.staysConditional
		if u.refusalIsFinal {
			return true
		}
	}
	if resp.Status == http.StatusMovedPermanently {
		if p, _, ok := Redirect(resp.Header); ok {
			u.path = p
		}
	}
	u.log(slog.LevelWarn, "container update rejected; saving it in async_pending", slog.Int("status", resp.Status))
	return false
}

func (u *update) log(level slog.Level, msg string, attrs ...slog.Attr) {
	attrs = append(attrs, slog.String("node", u.host+"/"+u.device), slog.String("object", u.object.String()),
		slog.String("txn", u.txn))
	u.s.log.LogAttrs(context.Background(), level, msg, attrs...)
}
