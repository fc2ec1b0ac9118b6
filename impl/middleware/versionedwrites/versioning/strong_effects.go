package versioning

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"

	"apus/impl/client/info"
	"apus/impl/lib/quorum"
	"apus/impl/middleware/symlink"
	"apus/impl/middleware/versionedwrites/archive"
	"apus/impl/middleware/versionedwrites/decision"
	"apus/impl/middleware/versionedwrites/record"
	"apus/impl/swift"
	"apus/impl/web"
)

var _ record.Applier = (*strongRequest)(nil)

var errNoContainer = fmt.Errorf("%w: its container has been deleted", record.ErrVoid)

// Applied implements record.Applier.
func (s *strongRequest) Applied(ctx context.Context, e decision.Effect) (bool, error) {
	o, err := s.load(ctx, e.Target)
	if e.Action == decision.Post {
		return !o.Modified.Before(e.At), err
	}
	return !o.Written.Before(e.At), err
}

// Apply implements record.Applier. The content of an effect must not depend on the request that happens to apply it.
func (s *strongRequest) Apply(ctx context.Context, e decision.Effect) error {
	req := s.mover.Request(s.req, http.MethodPut, "v1", s.pathOf(e.Target))
	h := req.Header
	maps.Copy(h, http.Header(e.Header).Clone())
	switch e.Action {
	case decision.List:
		req.Method = quorum.MethodSendRow
	case decision.Copy, decision.Archive, decision.Resave:
		return s.copy(ctx, e)
	case decision.Mark:
		if h.Set("Content-Type", archive.DeleteMarker); e.Null {
			markNull(h, e.Target)
		}
	case decision.Link:
		for _, flag := range linkFlags {
			h.Set(flag, "true")
		}
		symlink.Store(h, s.versionPath(e.Source))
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

// write sends the request of an effect.
func (s *strongRequest) write(ctx context.Context, req *web.Request, at swift.Timestamp) error {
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
		return fmt.Errorf("%w: %w", record.ErrVoid, record.Unexpected(req, resp))
	case req.Header[swift.BackendUnlisted] == nil && info.CurrentContainer(ctx, s.next, s.req, path.Account, path.Container).Status == http.StatusNotFound:
		return errNoContainer
	default:
		return record.Unexpected(req, resp)
	}
	return nil
}

// copy applies an effect that stores the data of another object.
func (s *strongRequest) copy(ctx context.Context, e decision.Effect) error {
	from := map[decision.Action]swift.Timestamp{decision.Copy: e.Source, decision.Resave: e.Target}[e.Action]
	get := s.storedRead(http.MethodGet, from)
	resp := s.next.Serve(ctx, get)
	defer resp.Abandon()
	if !resp.OK() && resp.Status != http.StatusNotFound {
		return record.Unexpected(get, resp)
	}
	source := s.describe(from, resp)
	switch {
	case e.Action == decision.Copy && source.Written.IsZero():
		return errors.Join(record.ErrVoid, errors.New("the staged version has been lost"))
	case e.Action == decision.Copy && !source.Exists: // it is discarded last
		return record.ErrFinished
	case !source.Exists, e.Action == decision.Resave && source.Written != e.Source:
		return nil
	case e.Action == decision.Archive && (source.Linked || source.Written.After(e.Source)):
		return nil
	case e.Action == decision.Archive && source.ID != e.Target: // an upload that began before the bucket had versioning has replaced it
		e.Target, e.At = source.ID, source.Written
	}
	if e.Action != decision.Resave {
		unmarkNull(resp.Header)
	}
	if e.Null {
		markNull(resp.Header, e.Target)
	}
	maps.Copy(resp.Header, e.Header)
	put := s.mover.CopyRequest(s.req, "v1", s.pathOf(e.Target), resp)
	put.Verbatim = archive.IsStaticSymlink(resp.Header) // its target may have changed
	return s.write(ctx, put, e.At)
}

// unmarkNull undoes markNull for a version that is not a delete marker.
func unmarkNull(h http.Header) {
	if strings.Contains(h.Get(listingType), nullParameter) {
		h.Del(listingType)
	}
}

// symlinkRedirect returns the response to a POST that has been applied to a client's symlink, given the header of the symlink filter's.
func symlinkRedirect(h http.Header) *web.Response {
	resp := web.HTML(http.StatusTemporaryRedirect, symlink.PostedToLink)
	for _, name := range [...]string{"Location", "X-Symlink-Target-Etag"} {
		if v := h.Get(name); v != "" {
			resp.Header.Set(name, v)
		}
	}
	return resp
}
