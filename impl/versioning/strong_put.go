package versioning

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"apus/impl/assert"
	"apus/impl/lib/quorum"
	"apus/impl/perturb"
	"apus/impl/swift"
	"apus/impl/swift/linkmeta"
	"apus/impl/swift/versioned"
	"apus/impl/versioning/decision"
	"apus/impl/versioning/record"
	"apus/impl/web"
)

// put serves an upload. It stores the client's body as a staged version, which no listing shows, and then commits the
// write that makes it current. It deletes the staged version if the write is known not to have committed.
func (s *strongRequest) put(ctx context.Context, op decision.Op) (resp *web.Response) {
	if op.Header, resp = s.check(ctx, s.req); resp != nil {
		return resp
	}
	op.Kind, op.Suspended = decision.Put, !enabled(s.bucket)
	contentType := op.Header.Get("Content-Type")
	op.Header = linkMetadata(op.Header)
	endTurn := s.awaitTurn(ctx)
	defer endTurn()
	if op.Staged, resp = s.admit(ctx, op); resp != nil {
		return resp
	}
	if op.Suspended && contentType != "" { // the proxy app has guessed it from the key, as for any plain object
		s.req.Header.Set("Content-Type", cmp.Or(s.req.Header.Get("Content-Type"), contentType))
	}
	etag, resp := s.stage(ctx, &op.Staged)
	if resp != nil {
		return resp
	}
	reads := s.txn.Reads()
	out, resp := s.commit(ctx, op, func(ctx context.Context) error { // the object-expirer may have abandoned it
		if state := s.stateOf(ctx); s.txn.Reads() > reads && !state.Version(op.Staged.ID).Exists {
			return errors.Join(errors.New("the staged version has been deleted"), state.err)
		}
		return nil
	})
	if endTurn(); !s.txn.MayCommit() || s.orphaned {
		_ = s.Apply(context.WithoutCancel(ctx), decision.Discarding(op.Staged.ID, s.mover.Clock.Now())) // otherwise the object-expirer does
	}
	if resp != nil {
		return resp
	}
	resp = s.created(out)
	if resp.Header.Set("Etag", etag); !out.Null && !out.ID.IsZero() {
		resp.Header.Set(versioned.IDHeader, out.ID.Internal())
	}
	return resp
}

const (
	// maxQueuedSize is the size of the largest upload that is staged faster than it could be copied after losing a race.
	maxQueuedSize = 1 << 20
	// maxTurn limits how long an upload keeps the others waiting for its client.
	maxTurn = 250 * time.Millisecond
)

// awaitTurn makes the small uploads to a key in this proxy take turns. It takes the key's lock before the upload is
// staged, and not only for its commit. Otherwise concurrent uploads would all be staged, and all but one then be
// discarded or copied. The lock is released by end, which may be called several times, or after maxTurn if the commit
// has not begun.
func (s *strongRequest) awaitTurn(ctx context.Context) (end func()) {
	if s.req.ContentLength < 0 || s.req.ContentLength > maxQueuedSize || perturb.UploadNotQueued.Taken() {
		return func() {}
	}
	release := sync.OnceFunc(s.keys.Acquire(ctx, s.path.String()))
	s.turn = time.AfterFunc(maxTurn, release)
	return func() {
		s.turn.Stop()
		release()
	}
}

// admit runs before the body of an upload is read. It chooses the ID under which the upload is staged, and returns it
// in staged.ID. It also decides the operation on trial, so that an upload which could not commit now is refused early.
func (s *strongRequest) admit(ctx context.Context, op decision.Op) (staged decision.Object, errResp *web.Response) {
	if err := s.txn.Begin(ctx); err != nil {
		return staged, s.failure(ctx, err)
	}
	if staged.ID = s.stagingID(s.stateOf(ctx).Current().Floor); staged.ID.IsZero() {
		return staged, clockBehind()
	}
	assert.That(staged.ID.After(s.state.Current().Floor), "a version is staged under an ID after every write to its key", staged.ID)
	op.Staged, op.Ordered = staged, false // it is too early to compare the digests
	out, err := s.decide(ctx, op)
	if err == nil && out.Verdict.Refuses() { // perhaps on a state that was changing
		out, err = record.Commit(ctx, s.txn, func() (decision.Outcome, []decision.Effect, error) {
			out, err := s.decide(ctx, op)
			return out, nil, err
		})
	}
	if err != nil {
		return staged, s.failure(ctx, err)
	}
	return staged, s.refusal(out)
}

// stagingID returns the ID under which to stage an upload: one after floor that this proxy has not used, and that
// decision.CanStage accepts. It returns zero if the proxy's clock is too far behind floor.
func (f *Filter) stagingID(floor swift.Timestamp) swift.Timestamp {
	for {
		now := f.mover.Now()
		id, ok := quorum.After(floor, now)
		if !ok {
			return swift.Timestamp{}
		} else if id != now {
			id = f.idsAhead.Next(swift.NewTimestamp(id.Ticks()+rand.Int64N(idJitter), 0).Time()) // other proxies have the same floor
		}
		if decision.CanStage(id) {
			return id
		}
	}
}

// uploadHeader tells apart two staged versions with the same ID and content, which object servers would otherwise both accept.
const uploadHeader = "X-Object-Sysmeta-Versions-Upload"

// stage stores the client's body as the version v.ID, without a row in the listing, and fills in the other fields of v
// that the commit needs. Before the body ends, it queues an intent, by which the object-expirer finds the version if it
// is never committed. It returns the ETag for the client.
func (s *strongRequest) stage(ctx context.Context, v *decision.Object) (etag string, errResp *web.Response) {
	put := s.versionUpload(v.ID)
	for _, name := range [...]string{quorum.OrderedHeader, "If-None-Match", swift.BackendRequireQuorum} { // they refer to the key
		put.Header.Del(name)
	}
	put.Header.Set("X-Timestamp", v.ID.Internal())
	put.Header.Set(uploadHeader, s.txn.Token())
	put.Header.Set(swift.BackendUnlisted, "true")
	put.Header.Set(swift.BackendPrechecked, "true")
	put.MarkForeignLink()
	// The intent is queued last, so that the object-expirer need not allow for the duration of the upload.
	body := &web.GatedBody{Reader: s.req.Body, Length: s.req.ContentLength, Gate: func() error { return s.txn.Announce(ctx, v.ID) }}
	if body.Length == 0 && body.Open() != nil {
		return "", s.failure(ctx, body.Err)
	}
	put.Body = body
	resp := s.next.Serve(ctx, put)
	if body.Err != nil || resp.Status == http.StatusAccepted { // 202: another proxy has chosen the same ID
		resp.Discard()
		return "", s.failure(ctx, errors.Join(errors.New("the version has not been staged"), body.Err))
	} else if errResp := s.checkVersionWrite(resp); errResp != nil {
		return "", errResp
	}
	if err := assert.Check(body.Gate == nil, "a staged version has an intent, by which the object-expirer finds it", v.ID); err != nil {
		return "", s.failure(ctx, err)
	}
	v.Exists, v.Digest = true, web.BareETag(resp.Header.Get("Etag"))
	stored := put.Header
	if stored.Set("Etag", v.Digest); stored[linkmeta.TargetHeader] != nil { // the symlink filter has completed its header
		head := s.head(ctx, v.ID)
		if head.Discard(); !head.OK() {
			return "", web.NewResponse(http.StatusServiceUnavailable)
		}
		stored = head.Header
	}
	v.Link = linkHeader(&storedVersion{v.ID, stored, body.N})
	contentType, _, _ := strings.Cut(v.Link.Get("Content-Type"), ";")
	v.Link.Set("Content-Type", contentType)
	return v.Digest, nil
}

// linkMetadata removes the headers that a link must not have from those of a client's PUT.
func linkMetadata(h http.Header) http.Header {
	for _, name := range slices.Concat(nonLinkHeaders[:], symlinkHeaders[:]) {
		h.Del(name)
	}
	return h
}

// linkHeader returns the headers that a link takes from its version.
func linkHeader(v *storedVersion) http.Header {
	h := http.Header{}
	t := targetOf(v, h)
	h.Set("Content-Type", t.contentType)
	h.Set(linkmeta.StoredEtag, t.etag)
	h.Set(linkmeta.StoredBytes, t.bytes)
	return h
}
