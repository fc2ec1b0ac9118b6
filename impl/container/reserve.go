package container

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"apus/impl/assert"
	"apus/impl/db/broker"
	"apus/impl/db/merge"
	"apus/impl/db/server"
	"apus/impl/host"
	"apus/impl/swift"
	"apus/impl/web"
)

// reservations serializes the creation and deletion of containers, and orders rows before or after a
// deletion; see merge.ReserveToCreate. It lives in memory: after a restart, a row may bring a deleted
// container back, as in Swift.
type reservations struct {
	mu      sync.Mutex
	held    map[server.Target]*reservation
	writers map[server.Target]*writers
	// released holds the last released token, so that a late HEAD does not reserve again.
	released recent[string]
	// expired holds the last reservation to delete whose lease has ended.
	expired recent[*reservation]
	// dropped measures the time since a request that a reservation held back was last canceled.
	dropped recent[*host.Stopwatch]
	// created holds the token of the last creation. A timestamp does not identify its request.
	created recent[string]
	// deleted holds recently deleted containers, so that rows for other containers need no
	// database read.
	deleted recent[bool]
}

type reservation struct {
	token    string
	toDelete bool
	granted  atomic.Bool // no earlier write is in progress
	awaited  bool        // it has held back a request, or would have if it had not expired
	expiry   *time.Timer
	done     chan struct{}
}

// writers are the rows and POSTs in progress for one container.
type writers struct {
	n    int
	idle chan struct{} // closed when n returns to zero; nil unless a reservation waits
}

func newReservations() *reservations {
	return &reservations{held: map[server.Target]*reservation{}, writers: map[server.Target]*writers{}}
}

func containerOf(t server.Target) server.Target {
	t.Object = ""
	return t
}

// reserve reports whether the reservation was granted, now or by an earlier request with the token. A
// reservation to delete first waits for earlier writes to finish.
func (r *reservations) reserve(ctx context.Context, t server.Target, token string, toDelete bool) bool {
	r.mu.Lock()
	if v := r.held[t]; v != nil || r.released.get(t) == token {
		r.mu.Unlock()
		return v != nil && v.token == token && v.granted.Load()
	}
	v := r.addLocked(t, token, toDelete)
	w := r.writers[t]
	if w == nil || !toDelete {
		v.granted.Store(true)
		r.mu.Unlock()
		return true
	}
	if w.idle == nil {
		w.idle = make(chan struct{})
	}
	idle := w.idle
	r.mu.Unlock()
	select {
	case <-idle:
		r.mu.Lock()
		defer r.mu.Unlock()
		assert.That(r.held[t] != v || r.writers[t] == nil, "no write is in progress when a reservation to delete is granted", t)
		v.granted.Store(true)
		return true
	case <-v.done:
	case <-ctx.Done():
		r.release(t, token)
	}
	return false
}

// addLocked adds a reservation that is not granted yet.
func (r *reservations) addLocked(t server.Target, token string, toDelete bool) *reservation {
	assert.That(r.held[t] == nil, "a container has one reservation at a time", t)
	v := &reservation{token: token, toDelete: toDelete, done: make(chan struct{})}
	r.held[t], v.expiry = v, time.AfterFunc(merge.Lease, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if toDelete {
			r.expired.set(t, v)
		}
		r.releaseLocked(t, token)
	})
	return v
}

// mayDelete reports whether the DELETE with the token may proceed, and then holds its reservation until it is released. Once that has
// expired, a proxy may be told that the container exists and acknowledge an upload whose row is in a shard or in async_pending.
func (r *reservations) mayDelete(t server.Target, token string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch held, expired := r.held[t], r.expired.get(t); {
	case held != nil && held.token == token:
		return held.expiry.Stop()
	case token == "" || expired == nil:
		return true
	case held != nil || expired.token != token || expired.awaited:
		return false
	}
	r.addLocked(t, token, true).expiry.Stop()
	return true
}

// droppedRecently reports whether an upload that is still in progress may have lost its row to a reservation.
func (r *reservations) droppedRecently(t server.Target) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	since := r.dropped.get(t)
	return since != nil && since.Elapsed() < time.Minute
}

func (r *reservations) release(t server.Target, token string) {
	if token == "" {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.releaseLocked(t, token)
}

func (r *reservations) releaseLocked(t server.Target, token string) {
	r.released.set(t, token)
	if v := r.held[t]; v != nil && v.token == token {
		v.expiry.Stop()
		close(v.done)
		delete(r.held, t)
	}
}

// A claim is the right of a create-only PUT to change a replica.
type claim int

const (
	claimHeld   claim = iota // the reservation still stands
	claimLost                // it has expired or was lost in a restart, or this server never granted it
	claimTaken               // another request has the reservation, and may have found the container missing
	claimRepeat              // the PUT has already been applied
)

// claim returns the right of the create-only PUT with the token. Unless another request has the
// reservation, none can get it and read the container's state until the PUT releases the token, however long that takes.
func (r *reservations) claim(t server.Target, token string) claim {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch v := r.held[t]; {
	case token == "":
	case r.created.get(t) == token:
		return claimRepeat
	case v == nil:
		r.addLocked(t, token, false).expiry.Stop()
	case v.token != token:
		return claimTaken
	case v.granted.Load():
		v.expiry.Stop()
		return claimHeld
	}
	return claimLost
}

// allows reports whether a PUT with the timestamp at may change an existing database.
func (c claim) allows(info *broker.ContainerInfo, at swift.Timestamp) bool {
	return c == claimHeld || info.Deleted() || c == claimRepeat && at == info.PutTimestamp
}

func (r *reservations) setCreated(t server.Target, token string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.created.set(t, token)
}

func (r *reservations) wasReleased(t server.Target, token string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.released.get(t) == token
}

// beginWrite waits until no deletion of the container is being decided, and blocks further
// deletions until done is called.
func (r *reservations) beginWrite(ctx context.Context, t server.Target) (done func(), err error) {
	t = containerOf(t)
	r.mu.Lock()
	for v := r.held[t]; v != nil && v.toDelete; v = r.held[t] {
		v.awaited = true
		r.mu.Unlock()
		select {
		case <-v.done:
		case <-ctx.Done():
			since := host.StartStopwatch()
			r.mu.Lock()
			defer r.mu.Unlock()
			r.dropped.set(t, &since)
			return nil, ctx.Err()
		}
		r.mu.Lock()
	}
	defer r.mu.Unlock()
	if v := r.expired.get(t); v != nil {
		v.awaited = true
	}
	w := r.writers[t]
	if w == nil {
		w = &writers{}
		r.writers[t] = w
	}
	w.n++
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		assert.That(r.writers[t] == w && w.n > 0, "a write is counted until it ends")
		if w.n--; w.n == 0 {
			delete(r.writers, t)
			if w.idle != nil {
				close(w.idle)
			}
		}
	}, nil
}

func (r *reservations) setDeleted(t server.Target, deleted bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.deleted.set(containerOf(t), deleted)
}

func (r *reservations) wasDeleted(t server.Target) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.deleted.get(containerOf(t))
}

// recent is a map that forgets old entries: it keeps between one and two generations of them.
type recent[V any] struct{ newer, older map[server.Target]V }

const generationSize = 8192

func (r *recent[V]) get(t server.Target) V {
	if v, ok := r.newer[t]; ok {
		return v
	}
	return r.older[t]
}

func (r *recent[V]) set(t server.Target, v V) {
	if r.newer == nil || len(r.newer) >= generationSize {
		r.older, r.newer = r.newer, map[server.Target]V{}
	}
	r.newer[t] = v
}

// reserve handles the reservation headers of a HEAD and returns the value of merge.Reservation, if any.
// A majority read waits for the outcome of a deletion that is being decided.
func (s *Server) reserve(ctx context.Context, req *web.Request, t server.Target) (string, error) {
	t = containerOf(t)
	create, remove, release := req.Header.Get(merge.ReserveToCreate), req.Header.Get(merge.ReserveToDelete), req.Header.Get(merge.Release)
	switch {
	case release != "":
		s.reservations.release(t, release)
		return "", nil
	case create == "" && remove == "":
		if !majorityRead(req) {
			return "", nil
		}
		leave, err := s.reservations.beginWrite(ctx, t)
		if err != nil {
			return "", err
		}
		if leave(); s.reservations.droppedRecently(t) {
			return merge.DroppedRows, nil
		}
		return "", nil
	}
	outcome := merge.Busy
	if s.reservations.reserve(ctx, t, create+remove, remove != "") {
		outcome = merge.Granted
	}
	// A repeated request, whose first response was NotEmpty, gets that response again.
	if remove == "" || outcome == merge.Busy && !s.reservations.wasReleased(t, remove) {
		return outcome, nil
	}
	isEmpty := true
	err := s.container(t).View(ctx, func(x *broker.ContainerTx) error {
		info, err := x.Info()
		if err == nil {
			isEmpty, err = empty(x, info)
		}
		return err
	})
	if swift.Is(err, swift.NotFound) || err == nil && isEmpty {
		return outcome, nil
	}
	s.reservations.release(t, create+remove)
	return merge.NotEmpty, err
}

// refuseIfDeleted returns a 404 or a redirect for a row that must not revive its deleted container, and
// otherwise nil. A queued row can arrive after a restart, and so is always checked against the database.
func (s *Server) refuseIfDeleted(ctx context.Context, req *web.Request, c writeRequest) *web.Response {
	t, required := c.Target, req.Header.Get(merge.RequireContainer)
	queued := required == merge.Queued
	if required == "" || !queued && !s.reservations.wasDeleted(t) {
		return nil
	}
	deleted, superseded := false, false
	err := s.container(t).View(ctx, func(x *broker.ContainerTx) error {
		info, err := x.Info()
		if deleted = err == nil && info.Deleted(); deleted && queued {
			superseded, err = hasTombstone(x, c)
		}
		return err
	})
	switch {
	case queued && swift.Is(err, swift.NotFound), err == nil && superseded:
		return nil
	case err != nil:
		return s.Fail(req, err)
	case !deleted:
		s.reservations.setDeleted(t, false)
		return nil
	}
	if redirect, _ := s.redirect(ctx, req, s.container(t), t.Object); redirect != nil { // a shard may have the tombstone
		return redirect
	}
	resp := web.NewResponse(http.StatusNotFound)
	resp.Header.Set(merge.ContainerDeleted, "true")
	return resp
}

// hasTombstone reports whether a newer deletion hides the request's row.
func hasTombstone(x *broker.ContainerTx, c writeRequest) (bool, error) {
	rows, err := x.RowsNamed([]string{c.Object})
	return slices.ContainsFunc(rows, func(item broker.Item) bool {
		row := item.Object()
		at, _, _, err := row.Times()
		return err == nil && row.Deleted && row.Policy == max(c.policy, 0) && at.After(c.at)
	}), err
}

// cancelDeletion serves a POST with merge.CancelDeletion.
func (s *Server) cancelDeletion(ctx context.Context, req *web.Request, c writeRequest) *web.Response {
	status := http.StatusNoContent
	err := s.container(c.Target).Update(ctx, func(x *broker.ContainerTx) error {
		info, err := x.Info()
		switch {
		case err != nil:
			return err
		case info.Deleted():
			status = http.StatusNotFound
		case merge.CreatedAfter(info.PutTimestamp, info.StatusChangedAt, c.at) || info.DeleteTimestamp.After(c.at):
			status = http.StatusConflict
		default:
			return x.CancelDeletion(info, c.at)
		}
		return nil
	})
	if err != nil {
		return s.Fail(req, err)
	}
	resp := web.NewResponse(status)
	if resp.OK() {
		resp.Header.Set(merge.CancelDeletion, "true")
	}
	return resp
}
