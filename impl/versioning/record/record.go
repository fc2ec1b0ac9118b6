// Package record gives the writes to a versioned key, the changes of a bucket's settings and its deletion one commit point.
// Package versioning uses it for keys, and package bucket for buckets.
//
// The state of a key stays in Swift's objects: its link, its versions and their rows. The key's record is one more object, which
// holds the effects of the last write (see package decision). A write is a [Transaction]:
//
//  1. Read the record, and apply its effects unless the last one has been applied.
//  2. Read the state, and decide.
//  3. Replace the record by a compare-and-swap (package caspaxos). This is the commit. After a conflict, return to step 1.
//  4. Apply the effects, and respond.
//
// If the swap succeeds, no other write has committed since step 1, so the state was current. Nothing expires and nothing is locked:
// whoever finds an unfinished write finishes it. The record holds no copy of the state, so a key needs none until it is written, a write by
// an earlier release needs no import, and a finished record can be deleted at any time.
//
// Before a transaction stores anything, it queues an [Intent]. A few minutes later the object-expirer finishes the
// write if its proxy has not, deletes the staged version if it was never committed, and deletes the record.
//
// # Versioned keys
//
// An upload first stores its body as a staged version, which has no row. The pure function
// decision.Decide evaluates conditions, locks and null versions, and returns the response and the
// effects. These are applied in order: a version is listed before the link leads to it, and deleted
// after the link has left it. After 24 attempts to commit, the proxy responds with 503.
//
// An upload that another write has overtaken is copied to a later version ID, so the order of IDs
// is that of the commits. If the response to a commit is lost, the proxy looks for its token in the
// record, which names the last 32 commits.
//
// A plain GET follows the link, and reads no record. A read by version ID first applies unfinished
// effects, because the last write may have deleted that version. A lifecycle pass makes its
// deletion conditional on the record that it has read, so any write in between saves the version.
//
// # Storage format
//
// A record is the object "records/<SHA-256 of account/container/key>" in the account ".versioning", in the storage policy
// of the versions. No container lists it. Its body is the JSON list of the effects, and is encrypted like other objects. Its sysmeta
// Versions-History has the tokens of the latest commits, and Versions-Last has the last effect without its header.
//
// An intent is a row without an object, in one of the containers "intents-0" to "intents-f" of that account. Its name is
// "<timestamp>/<token>/<policy>/<staged ID>/<account>/<container>/<key>".
package record

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/lib/atrest"
	"apus/impl/lib/groupcommit"
	"apus/impl/lib/quorum"
	"apus/impl/queue/rows"
	"apus/impl/swift"
	"apus/impl/versioning/decision"
	"apus/impl/web"
)

const (
	historyHeader = "X-Object-Sysmeta-Versions-History"
	lastHeader    = "X-Object-Sysmeta-Versions-Last"
	// maxHistory is how many commits may follow one whose outcome its proxy has yet to learn.
	maxHistory = 32
	maxBody    = 64 << 20 // of a record
	// maxSkew is how far a proxy's clock may be behind. A record that was written after a read is therefore dated after the read minus maxSkew.
	maxSkew = 2 * quorum.MaxLead
)

// Subject is what a record orders the writes of: a key, or the settings of a container.
type Subject struct {
	Path   swift.Path
	Policy int
}

// digest returns the SHA-256 of the subject's path in hexadecimal, which is the object name of its record.
func (s Subject) digest() string {
	sum := sha256.Sum256([]byte(s.Path.String()))
	return hex.EncodeToString(sum[:])
}

// Store reads and writes records and intents through a proxy pipeline.
type Store struct {
	Proxy web.Handler
	// NewRequest returns a pre-authorized request.
	NewRequest func(method string, p swift.Path) *web.Request
	Clock      host.Clock
	// Intents is shared by the stores of a proxy.
	Intents *groupcommit.Batcher[Intent]
}

// record is the state of a record, without its effects.
type record struct {
	exists bool
	at     swift.Timestamp // of the record or its tombstone; zero if there is neither
	// history names the states that have led to this one, oldest first. It ends in the name of this one.
	history []string
	last    decision.Effect // zero if there are no effects
	// undecided reports that the record may be on a minority of the replicas, and may yet lose to another.
	undecided bool
	// newest is the quorum.NewestHeader of the read, if the swap is to do without a query.
	newest []string
	read   time.Time
	age    host.Stopwatch
}

// name returns the name of this state of the record: the token of the swap that wrote it (see nextToken), or
// "@<timestamp>" if the record does not exist.
func (r *record) name() string { return r.history[len(r.history)-1] }

// follows reports whether the named state is this one, or one of the predecessors that the history still has.
func (r *record) follows(name string) bool { return slices.Contains(r.history, name) }

// request returns a pre-authorized request for the object that holds a subject's record.
func (s *Store) request(method string, of Subject) *web.Request {
	r := s.NewRequest(method, swift.Path{Account: swift.RecordsAccount, Container: "records", Object: of.digest()})
	swift.SetPolicyIndex(r.Header, of.Policy)
	r.Header.Set(swift.BackendUnlisted, "true")
	r.Header.Set(swift.BackendPrechecked, "true")
	return r
}

// load reads the state of a record with a HEAD, which leaves out the effects and needs no encryption keys. A missing
// record is not an error. If the replicas agree on no state, load returns the newest one and marks it as undecided.
func (s *Store) load(ctx context.Context, of Subject) (*record, error) {
	r := &record{read: s.Clock.Now(), age: host.StartStopwatch()}
	req := s.request(http.MethodHead, of)
	resp := s.Proxy.Serve(atrest.WithOverride(ctx), req)
	if resp.Discard(); resp.Header.Get(quorum.UndecidedHeader) != "" { // after a race, while a voter is down
		req, r.undecided = s.request(http.MethodHead, of), true
		req.Header.Set(quorum.UndecidedHeader, "true")
		resp = s.Proxy.Serve(atrest.WithOverride(ctx), req)
		resp.Discard()
	}
	r.at, _ = swift.ParseTimestamp(resp.Header.Get(swift.BackendTimestamp)) // missing if there has never been one
	r.newest = resp.Header[quorum.NewestHeader]
	switch r.exists = resp.OK(); {
	case resp.Status == http.StatusNotFound:
		r.history = []string{"@" + r.at.Normal()}
		return r, nil
	case !r.exists:
		return nil, rows.Unexpected(req, resp)
	}
	if r.history = strings.Fields(resp.Header.Get(historyHeader)); len(r.history) == 0 {
		return nil, fmt.Errorf("the record %s has no history", req.Path)
	}
	if err := json.Unmarshal([]byte(resp.Header.Get(lastHeader)), &r.last); err != nil {
		return nil, fmt.Errorf("decoding the record %s: %w", req.Path, err)
	}
	return r, nil
}

// errConflict means that the record is no longer the one that was read. Nothing has been written.
var errConflict = errors.New("another write has committed")

// effects reads the body of the record r and returns its effects. It returns errConflict if r has been replaced or
// deleted.
func (s *Store) effects(ctx context.Context, of Subject, r *record) (effects []decision.Effect, err error) {
	if r.last.Action == "" {
		return nil, nil
	}
	req := s.request(http.MethodGet, of)
	if r.undecided {
		req.Header.Set(quorum.UndecidedHeader, "true")
	}
	resp := s.Proxy.Serve(ctx, req)
	body, err := resp.ReadAll(maxBody)
	switch {
	case !resp.OK() && resp.Status != http.StatusNotFound:
		return nil, rows.Unexpected(req, resp)
	case resp.Header.Get(swift.BackendTimestamp) != r.at.Internal():
		return nil, errConflict
	case err != nil:
		return nil, err
	}
	return effects, json.Unmarshal(body, &effects)
}

// errUnknown means that a swap may have succeeded, or may yet.
var errUnknown = errors.New("the outcome of the commit is unknown")

// swap is the compare-and-swap that commits a write. It replaces the record base by one with the given effects, appends
// token to its history, and returns the new record. reserve is the swift.BackendUseReserve of the PUT. swap returns
// errConflict if base is no longer current, and errUnknown if the response leaves the outcome open.
func (s *Store) swap(ctx context.Context, of Subject, base *record, token, reserve string, effects []decision.Effect) (*record, error) {
	next := &record{exists: true, history: append(slices.Clone(base.history[max(0, len(base.history)-maxHistory):]), token)}
	assert.That(next.follows(base.name()), "the history of a record names its predecessor, by which a lost response is resolved")
	if len(effects) > 0 {
		next.last = effects[len(effects)-1]
		next.last.Header = nil
	}
	body, err := json.Marshal(effects)
	last, lastErr := json.Marshal(next.last)
	if err = errors.Join(err, lastErr); err != nil {
		return nil, err
	}
	req := s.request(http.MethodPut, of)
	req.Body, req.ContentLength = bytes.NewReader(body), int64(len(body))
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set(historyHeader, strings.Join(next.history, " "))
	req.Header.Set(lastHeader, string(last))
	swift.UseReserve(req.Header, reserve)
	if base.newest != nil {
		req.Header[quorum.NewestHeader] = base.newest
	}
	if base.exists {
		req.Header.Set(swift.BackendIfMatch, "*")
		req.Header.Set(swift.BackendIfWritten, base.at.Internal())
	} else { // the read does not report a tombstone that is due to be reclaimed
		req.Header.Set(swift.BackendIfNoneMatch, "*")
		req.Header.Set(swift.BackendIfWritten, slices.MaxFunc([]swift.Timestamp{base.at, swift.TimestampOf(base.read.Add(-maxSkew))}, swift.Timestamp.Compare).Internal())
	}
	resp := s.Proxy.Serve(ctx, req)
	switch resp.Discard(); resp.Status {
	case http.StatusCreated:
		next.at, err = swift.ParseTimestamp(resp.Header.Get(swift.BackendTimestamp))
		return next, err
	case http.StatusNotFound, http.StatusConflict, http.StatusPreconditionFailed:
		return nil, errConflict
	case http.StatusInsufficientStorage:
		return nil, rows.Unexpected(req, resp)
	}
	return nil, fmt.Errorf("%w: %w", errUnknown, rows.Unexpected(req, resp))
}

// retire deletes a record whose effects have been applied, or can never be. The tombstone differs from the record's
// timestamp only in its offset, so it loses to any record that has been committed meanwhile.
func (s *Store) retire(ctx context.Context, of Subject, r *record) error {
	req := s.request(http.MethodDelete, of)
	at := r.at.WithOffset(r.at.Offset() + 1).BackdatedAt(s.Clock.Now())
	if err := assert.Check(at.After(r.at) && at.Ticks() == r.at.Ticks(), "the tombstone of a record deletes it, and no later one", r.at, at); err != nil {
		return err
	}
	req.Header.Set("X-Timestamp", at.Internal())
	resp := s.Proxy.Serve(ctx, req)
	if resp.Discard(); !resp.OK() && resp.Status != http.StatusNotFound && resp.Status != http.StatusConflict {
		return rows.Unexpected(req, resp)
	}
	return nil
}
