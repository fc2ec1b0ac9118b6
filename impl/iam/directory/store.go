package directory

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"apus/impl/assert"
	"apus/impl/client/info"
	"apus/impl/host"
	"apus/impl/lib/panics"
	"apus/impl/queue/rows"
	"apus/impl/swift"
	"apus/impl/web"
)

const (
	source      = "IAM"
	maxBody     = 4 << 20
	maxAttempts = 12
	firstPause  = 4 * time.Millisecond
	maxPause    = 200 * time.Millisecond
	// maxUnknown is the number of writes with an unknown outcome at which an update fails.
	maxUnknown = 4
	// maxWrites is the length of Record.Writes.
	maxWrites = 16
	// concurrentReads is the number of records that a listing reads at once.
	concurrentReads = 8
)

// Store reads and writes records on behalf of one request. Its errors mean that the outcome is unknown.
type Store struct {
	// Proxy is the proxy app, without filters.
	Proxy web.Handler
	// Container has the records.
	Container string
	Keys      Keyring
	Clock     host.Clock
	// Client is the request that is being served.
	Client *web.Request
}

// Request returns a pre-authorized request that shares only the log and the cache with the client's.
func (s Store) Request(method string, p swift.Path) *web.Request {
	r := web.NewRequest(method, "/v1"+p.String())
	m := s.Client.Meta
	r.Meta.Log, r.Meta.TxnID, r.Meta.Cache = m.Log, m.TxnID, m.Cache
	return r.PreAuthorized(method, r.Path, source)
}

// request returns a request for the object that holds a record. It is marked as unlisted, so that object servers do not
// update the container: swap writes the rows itself.
func (s Store) request(method, object string) *web.Request {
	r := s.Request(method, swift.Path{Account: swift.IdentitiesAccount, Container: s.Container, Object: object})
	if swift.SetPolicyIndex(r.Header, 0); object != "" {
		r.Header.Set(swift.BackendUnlisted, "true")
	}
	return r
}

// stored is a record as it was read.
type stored struct {
	Record
	etag string // empty if there is no object
	at   swift.Timestamp
}

// Get reads a record from a majority of its replicas. A missing record is no error: the result then has the name, and
// its Exists method reports false.
func (s Store) Get(ctx context.Context, name Name) (*Record, error) {
	r, err := s.read(ctx, name.String())
	if !r.Exists() {
		r.Name = name
	}
	return &r.Record, err
}

// read is like Get, but takes the name of the record's object. It also returns the object's ETag and timestamp, which
// swap needs.
func (s Store) read(ctx context.Context, object string) (r stored, err error) {
	req := s.request(http.MethodGet, object)
	info.RequireMajority(req)
	resp := s.Proxy.Serve(ctx, req)
	body, err := resp.ReadAll(maxBody)
	r.at, _ = swift.ParseTimestamp(resp.Header.Get(swift.BackendTimestamp)) // missing if there has never been one
	switch {
	case resp.Status == http.StatusNotFound:
		return r, nil
	case !resp.OK():
		return r, rows.Unexpected(req, resp)
	case err != nil:
		return r, err
	}
	if err := s.Keys.Open(object, body, &r.Record); err != nil {
		return r, fmt.Errorf("cannot open the record %q: %w; give every proxy the same secrets in [filter:iam], and keep former ones in retired_secrets", object, err)
	}
	r.etag = resp.Header.Get("Etag")
	return r, nil
}

var errConflict = errors.New("other requests keep changing the record")

// attempt is one try to change a record.
type attempt struct {
	id        uint64 // in Record.Writes, unless the change has refused
	old, next *Record
	refusal   error
	err       error // of the write
}

// Update reads a record, which may not exist, applies change to it, writes it back unless another request has written
// it meanwhile, and returns the result. It retries after a conflict, so change may be called several times.
//
// If change returns an error, a refusal, Update returns that error. It first writes the record back unchanged, because
// a failed write may have left the state that was refused on a minority of the replicas, where it could still be lost.
//
// A write that races with another can get 503 in a healthy cluster, and may or may not have taken effect. Each change
// therefore adds a random ID to Record.Writes, in which the next attempt looks for it.
func (s Store) Update(ctx context.Context, name Name, change func(*Record) error) (*Record, error) {
	object := name.String()
	var unknown []attempt
	for n := range maxAttempts {
		old, err := s.read(ctx, object)
		if err != nil {
			return nil, err
		}
		if !old.Exists() {
			old.Name = name
		}
		a, next := attempt{}, old.clone()
		if i := slices.IndexFunc(unknown, func(a attempt) bool { return slices.Contains(old.Writes, a.id) }); i >= 0 {
			// An earlier attempt has taken effect, but perhaps only on a minority, so the record is written again as it
			// was read. The caller may keep results from its last call of change, so change is called once more with
			// that attempt's input.
			a, old.Record = unknown[i], *unknown[i].old
			_ = change(old.clone())
		} else if len(unknown) > 0 && next.hasForgotten(unknown[0].old) {
			return nil, unknown[0].err
		} else if a = newAttempt(old.clone(), change); a.refusal != nil && old.etag == "" && unknown == nil {
			return nil, a.refusal
		} else {
			next = a.next
		}
		if a.err = s.swap(ctx, object, old, next); a.err == nil {
			return a.next, a.refusal
		} else if !errors.Is(a.err, errConflict) {
			if unknown = append(unknown, a); len(unknown) == maxUnknown {
				return nil, a.err
			}
		}
		if err := host.Sleep(ctx, rand.N(min(firstPause<<n, maxPause))); err != nil {
			return nil, err
		}
	}
	return nil, errConflict
}

// newAttempt applies change to a copy of old, and adds the attempt's ID to the copy's Writes, dropping the oldest ID if
// that is full. If change refuses, the attempt writes old back unchanged; see Update.
func newAttempt(old *Record, change func(*Record) error) attempt {
	a := attempt{id: rand.Uint64(), old: old, next: old.clone()}
	if a.refusal = change(a.next); a.refusal != nil {
		a.next = old // a failed write may have left it on a minority, where it can still lose
	} else {
		assert.That(a.next.Name.String() == old.Name.String(), "a change does not rename its record")
		assert.That(a.next.ID != old.ID || a.next.Revocations >= old.Revocations, "a revocation is never undone", old.Kind)
		a.next.Writes = slices.Concat(old.Writes[max(0, len(old.Writes)+1-maxWrites):], []uint64{a.id})
	}
	return a
}

// hasForgotten reports whether r may have been changed so often since the version earlier that some of the changes have
// dropped out of Writes. An attempt whose ID is missing there may then have taken effect nevertheless.
func (r *Record) hasForgotten(earlier *Record) bool {
	return len(r.Writes) >= maxWrites && !slices.Contains(earlier.Writes, r.Writes[0])
}

func (r *Record) clone() *Record {
	var out Record
	text, _ := json.Marshal(r) // it has come from JSON
	_ = json.Unmarshal(text, &out)
	return &out
}

// swap replaces the record old with next, and returns errConflict if another request has changed it since it was read.
// If that creates or deletes the record, swap also updates its row in the container's listing.
//
// A new record gets its row first, so that a listing never lacks a record that exists. That row can lose to the row of
// a concurrent deletion, so it is written again afterwards, with the record's own timestamp.
func (s Store) swap(ctx context.Context, object string, old stored, next *Record) error {
	creates, deletes := !old.Exists() && next.Exists(), old.Exists() && !next.Exists()
	if creates && next.Kind != Key { // no action lists keys
		if err := s.putRow(ctx, object, s.timestampAfter(old.at), false); err != nil {
			return err
		}
	}
	if deletes && next.Kind == Key { // the record of a key gives no right, so no later read needs to confirm its deletion
		_, err := s.writeIfUnchanged(ctx, s.request(http.MethodDelete, object), old)
		return err
	}
	at, err := s.writeIfUnchanged(ctx, s.putRequest(object, next), old)
	if err != nil || at.IsZero() {
		return err
	}
	if creates || deletes && next.Kind != Account { // a deleted account keeps its row, because its epoch must last
		_ = s.putRow(ctx, object, at, deletes) // the change has been committed
	}
	return nil
}

// timestampAfter returns the present, or the first timestamp after t if that is later.
func (s Store) timestampAfter(t swift.Timestamp) swift.Timestamp {
	if now := swift.TimestampOf(s.Clock.Now()); now.Ticks() > t.Ticks() {
		return now
	}
	return swift.NewTimestamp(t.Ticks()+1, 0)
}

// writeIfUnchanged sends a PUT or DELETE on the condition that the object is still as it was when old was read, and
// returns errConflict if it is not. Otherwise it returns the write's timestamp, if the response has one.
func (s Store) writeIfUnchanged(ctx context.Context, req *web.Request, old stored) (at swift.Timestamp, err error) {
	req.Header.Set(swift.BackendPrechecked, "true")
	req.Header.Set(swift.BackendUseReserve, "true") // a full cluster can still revoke a key
	if old.etag == "" {
		req.Header.Set(swift.BackendIfNoneMatch, "*")
	} else {
		req.Header.Set(swift.BackendIfMatch, old.etag)
	}
	resp := s.Proxy.Serve(ctx, req)
	switch resp.Discard(); resp.Status {
	case http.StatusCreated, http.StatusNoContent:
		at, _ = swift.ParseTimestamp(resp.Header.Get(swift.BackendTimestamp))
		return at, nil
	case http.StatusNotFound, http.StatusConflict, http.StatusPreconditionFailed:
		return at, errConflict
	}
	return at, rows.Unexpected(req, resp)
}

func (s Store) putRequest(object string, r *Record) *web.Request {
	req, body := s.request(http.MethodPut, object), s.Keys.Seal(object, r)
	req.Body, req.ContentLength = bytes.NewReader(body), int64(len(body))
	req.Header.Set("Content-Type", "application/octet-stream")
	return req
}

// InsertKey stores the record of a key with a random name, which no other request can be writing.
//
// The first conditional write in a partition needs all its primaries, so InsertKey falls back on an unconditional one.
// Handoffs can acknowledge that, so a majority read confirms it. At worst the key is unknown until its record has been replicated.
func (s Store) InsertKey(ctx context.Context, r *Record) error {
	object := r.Name.String()
	if err := s.swap(ctx, object, stored{}, r); err == nil || errors.Is(err, errConflict) {
		return err
	}
	req := s.putRequest(object, r)
	resp := s.Proxy.Serve(ctx, req)
	if resp.Discard(); !resp.OK() {
		return rows.Unexpected(req, resp)
	}
	found, err := s.read(ctx, object)
	if err == nil && found.Holder != r.Holder {
		err = fmt.Errorf("the primaries lack the new record %q", object)
	}
	return err
}

// putRow sends a row to a quorum of the container's servers, which create the container if necessary.
func (s Store) putRow(ctx context.Context, object string, at swift.Timestamp, deleted bool) error {
	q := rows.Queue{Proxy: s.Proxy, NewRequest: s.Request, Path: swift.Path{Account: swift.IdentitiesAccount, Container: s.Container}}
	return q.Store(ctx, rows.Row{Name: object, At: at, Value: "application/octet-stream", Deleted: deleted})
}

// List returns a page of the records that have the kind, account and epoch of like. It reads the next limit names after
// marker and drops those whose record does not exist, so a page can be short or empty without being the last. next is
// the marker for the following page, or "" after the last.
func (s Store) List(ctx context.Context, like Name, marker string, limit int) (records []*Record, next string, err error) {
	like.Name = ""
	prefix := like.String()
	names := rows.Queue{Proxy: s.Proxy, NewRequest: s.Request, Path: swift.Path{Account: swift.IdentitiesAccount, Container: s.Container}, Majority: true}
	page, err := names.List(ctx, rows.Range{Prefix: prefix, After: prefix + marker, Limit: limit + 1})
	if err != nil {
		return nil, "", err
	}
	listed := page.Rows
	if len(listed) > limit {
		listed, next = listed[:limit], listed[limit-1].Name[len(prefix):]
	}
	records = make([]*Record, len(listed))
	var g panics.Group
	g.SetLimit(concurrentReads)
	for i, row := range listed {
		g.Go(func() error {
			r, err := s.read(ctx, row.Name)
			records[i] = &r.Record
			return err
		})
	}
	err = g.Wait()
	return slices.DeleteFunc(records, func(r *Record) bool { return !r.Exists() }), next, err
}
