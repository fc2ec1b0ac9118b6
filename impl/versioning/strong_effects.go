package versioning

import (
	"context"
	"fmt"
	"maps"
	"net/http"

	"apus/impl/client/info"
	"apus/impl/lib/quorum"
	"apus/impl/queue/rows"
	"apus/impl/swift"
	"apus/impl/swift/linkmeta"
	"apus/impl/swift/objectlock"
	"apus/impl/versioning/archive"
	"apus/impl/versioning/decision"
	"apus/impl/versioning/record"
	"apus/impl/web"
)

var _ record.Applier = (*strongRequest)(nil)

// Applied implements record.Applier. If the effect has been applied, it keeps the object that it has read for stateOf.
func (s *strongRequest) Applied(ctx context.Context, e decision.Effect) (bool, error) {
	o, err := s.load(ctx, e.Target)
	applied := !o.Written.Before(e.At)
	if e.Action == decision.Post {
		applied = !o.Modified.Before(e.At)
	}
	if applied && err == nil {
		s.probed = &probe{s.txn.Reads(), e.Target, o}
	}
	return applied, err
}

// Apply implements record.Applier. The content of an effect must not depend on the request that happens to apply it.
func (s *strongRequest) Apply(ctx context.Context, e decision.Effect) error {
	s.probed = nil
	req := s.mover.Request(s.req, http.MethodPut, "v1", s.pathOf(e.Target))
	h := req.Header
	maps.Copy(h, http.Header(e.Header).Clone())
	switch e.Action {
	case decision.Verify:
		return s.verify(ctx, e)
	case decision.List:
		req.Method = quorum.MethodSendRow
		return s.unlessLost(ctx, e, s.write(ctx, req, e.At))
	case decision.Copy, decision.Archive, decision.Resave:
		return s.applyCopy(context.WithoutCancel(ctx), e)
	case decision.Mark:
		if h.Set("Content-Type", archive.DeleteMarker); e.Null {
			markNull(h, e.Target)
		}
	case decision.Link:
		for _, flag := range linkFlags {
			h.Set(flag, "true")
		}
		linkmeta.Store(h, s.versionPath(e.Source), false)
	case decision.Post:
		req.Method = http.MethodPost
	case decision.Erase:
		req.Method = http.MethodDelete
	case decision.Discard:
		req.Method = http.MethodDelete
		s.setUnlisted(h)
	default:
		return fmt.Errorf("the record has an effect %q of a later release", e.Action)
	}
	return s.write(ctx, req, e.At)
}

// verify applies the effect Verify. It returns record.ErrVoid if Object Lock has come to protect the target since the
// write was decided. The request that has committed the write skips the check, because it has just read the object.
func (s *strongRequest) verify(ctx context.Context, e decision.Effect) error {
	if s.txn.Committed() {
		return nil
	}
	o, err := s.load(ctx, e.Target)
	if lockedSince := o.Modified.After(e.At) && objectlock.Of(o.Metadata).Protects(false, s.mover.Clock.Now()); lockedSince && !o.Linked {
		return fmt.Errorf("%w: %w", record.ErrVoid, objectlock.ErrLocked)
	}
	return err
}

var errLost = fmt.Errorf("%w: its object has been lost", record.ErrVoid)

// unlessLost interprets err, the result of the List effect e. If the effect has failed because the nodes do not have
// the write whose row it should send, a retry cannot help, and unlessLost returns errLost. Otherwise it returns err.
func (s *strongRequest) unlessLost(ctx context.Context, e decision.Effect, err error) error {
	if err != nil {
		if o, failed := s.load(ctx, e.Target); failed == nil && o.Modified.Before(e.At) {
			return errLost
		}
	}
	return err
}

// write sends the request of a committed effect. Unlike a bare send, it may use the disks' reserve.
func (s *strongRequest) write(ctx context.Context, req *web.Request, at swift.Timestamp) error {
	// The BeforeWrite hook of the write that the effect belongs to was called at its commit. The hook of the present
	// request must not run, because it may read the key, and would then wait for this very effect.
	req.BeforeWrite = nil
	swift.UseReserve(req.Header, swift.CommittedReserve)
	return s.send(ctx, req, at)
}

// send sends the request of an effect with the timestamp at, and translates the response into the result of
// record.Applier.Apply. Losing to a later write counts as success, and so does a DELETE or POST that finds no object.
// If a POST has reached a client's symlink, send keeps the redirect in s.redirect.
func (s *strongRequest) send(ctx context.Context, req *web.Request, at swift.Timestamp) error {
	req.Header.Set("X-Timestamp", at.Internal())
	for _, flag := range [...]string{swift.BackendPrechecked, swift.BackendRequireQuorum, swift.BackendContentTypeOverridden} {
		req.Header.Set(flag, "true")
	}
	_, path, _ := req.Swift()
	resp := s.next.Serve(ctx, req)
	resp.Discard()
	needsNoObject := req.Method == http.MethodDelete || req.Method == http.MethodPost
	switch {
	case resp.Status == http.StatusTemporaryRedirect && resp.Header[versionsSymlinkHeader] == nil:
		s.redirect = resp.Header
	case resp.OK(), resp.Status == http.StatusTemporaryRedirect:
	case needsNoObject && (resp.Status == http.StatusNotFound || resp.Status == http.StatusConflict):
	case resp.Status == http.StatusBadRequest:
		return fmt.Errorf("%w: %w", record.ErrVoid, rows.Unexpected(req, resp))
	case req.Header[swift.BackendUnlisted] == nil && info.CurrentContainer(ctx, s.next, s.req, path.Account, path.Container).Status == http.StatusNotFound:
		return record.ErrNoContainer
	default:
		return rows.Unexpected(req, resp)
	}
	return nil
}

// applyCopy applies an effect that stores the data of another object. If holdCopy has started that copy before the
// commit, applyCopy lets it proceed. A copy can take minutes, and every request that finds the write unfinished needs
// it, so the requests in one proxy share a single copy.
func (s *strongRequest) applyCopy(ctx context.Context, e decision.Effect) error {
	held := s.releaseCopy(e)
	stored := func() bool { return held != nil && held.wait() == nil }
	_, err, _ := s.copies.Do(fmt.Sprint(s.pathOf(e.Target), " ", e.At), func() (any, error) {
		if stored() {
			return nil, nil
		}
		return nil, s.copy(ctx, e, s.write)
	})
	if stored() { // another request may have begun the shared copy, and found no space
		return nil
	}
	return err
}

// copy opens the source of an effect, and calls write with the PUT of its copy unless that is no longer needed.
func (s *strongRequest) copy(ctx context.Context, e decision.Effect, write func(context.Context, *web.Request, swift.Timestamp) error) error {
	// For Archive, from is zero, which stands for the plain object under the key itself.
	from := map[decision.Action]swift.Timestamp{decision.Copy: e.Source, decision.Resave: e.Target}[e.Action]
	get := s.storedRead(http.MethodGet, from)
	resp := s.next.Serve(ctx, get)
	defer resp.Abandon()
	if !resp.OK() && resp.Status != http.StatusNotFound {
		return rows.Unexpected(get, resp)
	}
	source := s.describe(from, resp)
	switch {
	case e.Action == decision.Copy && source.Written.IsZero():
		return errLost
	case e.Action == decision.Copy && !source.Exists: // it is discarded last
		return record.ErrFinished
	case !source.Exists, e.Action == decision.Resave && source.Written != e.Source:
		return nil
	case e.Action == decision.Archive && (source.Linked || source.Written.After(e.Source)):
		return nil
	case e.Action == decision.Archive && source.ID != e.Target: // an upload that began before the bucket had versioning has replaced it
		e.Target, e.At = source.ID, source.Written
	}
	if e.Null {
		markNull(resp.Header, e.Target)
	}
	maps.Copy(resp.Header, e.Header)
	put := s.mover.CopyRequest(s.req, "v1", s.pathOf(e.Target), resp)
	put.Verbatim = archive.IsStaticSymlink(resp.Header) // its target may have changed
	return write(ctx, put, e.At)
}

// symlinkRedirect returns the 307 for a POST that has been applied to a client's symlink. h is the header of the
// symlink filter's response to that POST.
func symlinkRedirect(h http.Header) *web.Response {
	resp := web.HTML(http.StatusTemporaryRedirect, linkmeta.PostedToLink)
	for _, name := range [...]string{"Location", linkmeta.EtagHeader} {
		if v := h.Get(name); v != "" {
			resp.Header.Set(name, v)
		}
	}
	return resp
}
