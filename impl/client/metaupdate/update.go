package metaupdate

import (
	"context"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"apus/impl/assert"
	"apus/impl/host"
	"apus/impl/swift"
)

// Replicas are the nodes of one object. Both methods return one Response for each node, always in the
// same order.
type Replicas interface {
	Head(ctx context.Context) []Response
	// Post may return as soon as a majority has accepted if urgent is set.
	Post(ctx context.Context, at swift.Timestamp, metadata http.Header, urgent bool) []Response
}

// Change returns the new metadata for an existing object, nil to leave it as it is, or an error to refuse the
// update. It must not modify the view, may be called several times, and may be given its own earlier result.
type Change func(*View) (http.Header, error)

// Result is a successful update.
type Result struct {
	// At is the timestamp of Metadata.
	At       swift.Timestamp
	Metadata http.Header
	Object   http.Header // as in View
}

const (
	// maxSteps bounds the reads of one update.
	maxSteps = 100
	// maxFailures bounds the writes that too few nodes respond to.
	maxFailures = 3
	// claimTimeout is how long to wait for a claim's owner to commit. It doubles with each
	// abort, up to maxClaimTimeout.
	claimTimeout    = 300 * time.Millisecond
	maxClaimTimeout = 5 * time.Second
	firstPause      = 4 * time.Millisecond
)

// update is the state of one call of Update.
type update struct {
	replicas Replicas
	change   Change
	failures int
	timeout  time.Duration
	// claimed is the timestamp of the claim that was seen last, and waited how long it has been waited for.
	claimed swift.Timestamp
	waited  time.Duration
	// undecided means that a node may have stored a commit of the change, which a client can read and another proxy can adopt.
	undecided bool
}

// Update applies a change to the metadata of an object, starting from a view that the caller has just read.
// After an error from the change nothing has changed. After ErrNoMajority, ErrContended, ErrDeleted or the end of the
// context the change may yet take effect.
func Update(ctx context.Context, replicas Replicas, v *View, change Change) (*Result, error) {
	u := &update{replicas: replicas, change: change, timeout: claimTimeout}
	for range maxSteps {
		switch {
		case v.Object == nil && u.undecided:
			return nil, ErrDeleted
		case v.Object == nil:
			return nil, ErrNotFound
		case !v.OnMajority() || u.failures >= maxFailures:
			return nil, ErrNoMajority
		}
		result, err := u.step(ctx, v)
		if result != nil || err != nil {
			return result, err
		}
		if v, err = Inspect(replicas.Head(ctx)); err != nil {
			return nil, err
		}
	}
	return nil, ErrContended
}

// SetContentType changes the content type as of an update. It cannot be part of the commit: a node accepts a
// POST for its content type alone, and the response would not reveal that the metadata was rejected. The request
// has the data's timestamp, so that it replaces no metadata.
func SetContentType(ctx context.Context, replicas Replicas, r *Result, contentType string) error {
	h := http.Header{"Content-Type": {contentType}, "Content-Type-Timestamp": {r.At.Internal()}}
	if responses := replicas.Post(ctx, DataTimestamp(r.Object), h, false); count(responses, decided) < swift.Majority(len(responses)) {
		return ErrNoMajority
	}
	return nil
}

// step performs the next protocol step for the view. It returns nil and no error if the object
// must be read again.
func (u *update) step(ctx context.Context, v *View) (*Result, error) {
	switch {
	case phaseOf(v.write) == claim:
		return nil, u.awaitCommit(ctx, v)
	case v.write != "" && v.current < v.majority():
		u.post(ctx, v.at, v.write, v.Metadata)
		return nil, nil
	}
	next, changeErr := u.change(v)
	if changeErr != nil && u.undecided {
		return nil, ErrContended // the change may have taken effect before the state that refuses it
	}
	changes := changeErr == nil && next != nil
	if !changes {
		if v.converged() && (changeErr != nil || v.agreeing >= v.majority()) {
			return outcome(&Result{v.at, v.Metadata, v.Object}, changeErr)
		}
		next = v.Metadata // the state must be committed before a result depends on it
	}
	if v.at.Ticks() > swift.MaxTicks-2 {
		return nil, ErrContended
	}
	claimed := newWrite(claim, after(v.at))
	if v.write != "" && !v.committed() {
		claimed += tentative
	}
	if won, _ := u.propose(ctx, after(v.at), claimed, v.Metadata); !won {
		return nil, nil
	}
	// Send the commit even if the client has disconnected; otherwise other proxies would wait
	// for it in vain.
	at := after(after(v.at))
	won, responses := u.write(context.WithoutCancel(ctx), at, commit, next)
	if count(responses, func(r Response) bool { return r.Status == http.StatusBadRequest }) >= v.majority() {
		u.post(context.WithoutCancel(ctx), at, newWrite(abort, at), v.Metadata)
		return nil, ErrInvalid
	}
	if !won || slices.ContainsFunc(responses, func(r Response) bool { return isRival(r, at) }) {
		u.undecided = u.undecided || changes && slices.ContainsFunc(responses, func(r Response) bool {
			return r.Status != http.StatusConflict && r.Status != http.StatusNotFound
		})
		return nil, nil
	}
	if err := assert.Check(2*count(responses, accepted) > len(responses), "a majority has accepted an acknowledged commit", at); err != nil {
		return nil, err
	}
	if count(responses, accepted) < len(responses) && !u.repeat(context.WithoutCancel(ctx), at, next) && changes {
		return nil, ErrNoMajority
	}
	return outcome(&Result{at, next, v.Object}, changeErr)
}

// repeat writes a successful commit again with a newer timestamp. A node that has missed the
// commit may have an abort with its timestamp, which replication would never replace. It
// reports false if no node is known to have a newer timestamp, although one is possible.
func (u *update) repeat(ctx context.Context, committed swift.Timestamp, metadata http.Header) bool {
	if committed.Ticks() > swift.MaxTicks-2 {
		return true
	}
	won, responses := u.write(ctx, after(committed), claim, metadata)
	if won {
		u.write(ctx, after(after(committed)), commit, metadata)
	}
	return slices.ContainsFunc(responses, decided)
}

func outcome(result *Result, changeErr error) (*Result, error) {
	if changeErr != nil {
		return nil, changeErr
	}
	return result, nil
}

// awaitCommit pauses for the owner of a claim, and aborts the claim if it has lasted too long.
func (u *update) awaitCommit(ctx context.Context, v *View) error {
	if v.at != u.claimed {
		u.claimed, u.waited = v.at, 0
	}
	if u.waited >= u.timeout {
		u.timeout = min(2*u.timeout, maxClaimTimeout)
		u.post(ctx, after(v.at), newWrite(abort, after(v.at)), v.Metadata)
		return nil
	}
	pause := firstPause + u.waited/2
	pause += rand.N(pause)
	u.waited += pause
	return host.Sleep(ctx, pause)
}

// write posts a new write and reports whether a majority of the nodes has it.
func (u *update) write(ctx context.Context, at swift.Timestamp, phase string, metadata http.Header) (bool, []Response) {
	return u.propose(ctx, at, newWrite(phase, at), metadata)
}

// propose is like write, given the value of PhaseHeader.
func (u *update) propose(ctx context.Context, at swift.Timestamp, write string, metadata http.Header) (bool, []Response) {
	responses := u.post(ctx, at, write, metadata)
	majority := swift.Majority(len(responses))
	switch {
	case count(responses, func(r Response) bool { return accepted(r) && r.Header.Get(ExclusiveHeader) != "" }) >= majority:
		return true, responses
	case count(responses, accepted) < majority:
		return false, responses
	}
	return count(u.replicas.Head(ctx), func(r Response) bool { return writeOf(r.Header) == write }) >= majority, responses
}

func (u *update) post(ctx context.Context, at swift.Timestamp, write string, metadata http.Header) []Response {
	assert.That(strings.Fields(write)[1] == at.Internal(), "the phase of a write names its timestamp", write, at)
	h := metadata.Clone()
	h.Set(PhaseHeader, write)
	responses := u.replicas.Post(ctx, at, h, phaseOf(write) == claim)
	if count(responses, decided) < swift.Majority(len(responses)) {
		u.failures++
	}
	return responses
}

// after returns the timestamp of the write that follows one at the given time.
func after(at swift.Timestamp) swift.Timestamp { return swift.NewTimestamp(at.Ticks()+1, 0) }

func accepted(r Response) bool { return r.Status/100 == 2 }

// decided reports whether a node has accepted a POST, or has one that is at least as new.
func decided(r Response) bool { return accepted(r) || r.Status == http.StatusConflict }

// isRival reports whether a node rejected a write because it has a different one with the same
// timestamp.
func isRival(r Response, at swift.Timestamp) bool {
	return r.Status == http.StatusConflict && timestamp(r.Header) == at
}

func count(responses []Response, matches func(Response) bool) (n int) {
	for _, r := range responses {
		if matches(r) {
			n++
		}
	}
	return n
}
