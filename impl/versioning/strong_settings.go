package versioning

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"

	"apus/impl/client/backend"
	"apus/impl/client/info"
	"apus/impl/middleware"
	"apus/impl/queue/rows"
	"apus/impl/swift"
	"apus/impl/swift/versioned"
	"apus/impl/versioning/decision"
	"apus/impl/versioning/record"
	"apus/impl/web"
)

// Unversioned writes have no record, so enabling versioning must exclude them by other means. It first sets versioned.PendingSysmeta, which
// takes until every proxy's lease on the old settings has expired. While that is set, a write trusts no lease. So once any
// proxy has seen versioning enabled, no write can find the bucket unversioned.

// announceVersioning is the first step of enabling versioning in a strong policy. The client's request, the second, clears the mark.
func (f *filter) announceVersioning(ctx context.Context, req *web.Request, bucket *info.ContainerInfo, path swift.Path) *web.Response {
	if !info.Strong(req, bucket) || bucket.VersionsContainer() != "" {
		return nil
	}
	post := f.mover.Request(req, http.MethodPost, "v1", path)
	post.Header.Set(versioned.PendingSysmeta, "true")
	req.Header.Set(versioned.PendingSysmeta, "")
	resp := f.next.Serve(ctx, post)
	if resp.Discard(); resp.OK() || resp.Status == http.StatusNotFound { // the client's request deals with a missing container
		return nil
	} else if resp.Status == http.StatusInsufficientStorage {
		return web.NewResponse(resp.Status)
	}
	return web.NewResponse(http.StatusServiceUnavailable)
}

// confirmVersionsContainer is the last step of enabling versioning. If a bucket of this name has been deleted since
// the first step, the next bucket has got the setting, but the versions container has gone with the deleted one.
func (w *bucketWriter) confirmVersionsContainer(ctx context.Context) error {
	ctx = context.WithoutCancel(ctx)
	now, err := w.refresh(ctx, w.path)
	if err != nil || stateOfBucket(now) != bucketOpen || !info.Strong(w.req, now) {
		return err
	}
	return w.restoreVersionsContainer(ctx, now)
}

// whileUnversioned serves a write to a strongly consistent bucket that has never been versioned. It checks that again when
// the write has been ordered and has only the end of its body to send, if any, so that it follows no versioned write. It also
// checks after the write, which any versioned write is then sure to see.
func (f *filter) whileUnversioned(ctx context.Context, client *web.Request, bucket swift.Path, serve func() *web.Response) *web.Response {
	stillUnversioned := func() error {
		now := info.Latest(ctx, f.next, client, bucket)
		if now.Sysmeta[versioned.PendingKey] != "" {
			now = info.RefreshContainer(ctx, f.next, client, bucket.Account, bucket.Container)
		}
		if now.VersionsContainer() != "" || now.Status >= http.StatusInternalServerError {
			return errSettingsChanged
		}
		return nil
	}
	body := &web.GatedBody{Reader: client.Body, Length: client.ContentLength, Gate: stillUnversioned}
	if client.Method == http.MethodPut && body.Length != 0 {
		client.Body = body
		defer func() { client.Body = body.Reader }()
	} else {
		client.AfterOrder = stillUnversioned
		defer func() { client.AfterOrder = nil }()
	}
	resp := serve()
	// A DELETE leaves a tombstone even if it gets 404, and a lock that has been placed meanwhile can cause a 403.
	mayHaveRaced := resp.Status < http.StatusBadRequest || resp.Status == http.StatusNotFound || resp.Status == http.StatusPreconditionFailed ||
		resp.Status == http.StatusForbidden && resp.Header[swift.BackendStoragePolicyIndex] != nil
	if body.Err != nil || mayHaveRaced && stillUnversioned() != nil {
		resp.Discard()
		return web.Plain(http.StatusServiceUnavailable, "The versioning of the container has changed during the request. Repeat it.")
	}
	return resp
}

// SettingsHeader marks a container PUT or POST that a filter has derived from some settings, or that changes them. Its values are
// their info.ContainerInfo.Digest, and the prefixes for that. In a strong policy such a write commits in the bucket's record.
// It gets 409, with this header, if the settings have changed.
const SettingsHeader = "X-Backend-Depends-On-Settings"

// NewSettings builds the part of the filter that a pipeline without object versioning needs: it orders the changes of settings,
// and the deletion of buckets.
func NewSettings(env *middleware.Env) web.Filter {
	return func(next web.Handler) web.Handler {
		f := newFilter(next, env.Swift, clockOf(env))
		return fence{f, web.HandlerFunc(func(ctx context.Context, req *web.Request) *web.Response {
			if req.Header[SettingsHeader] == nil {
				return next.Serve(ctx, req)
			}
			_, path, _ := req.Swift()
			return f.writeSettings(ctx, req, path)
		})}
	}
}

// writeSettings passes a container PUT or POST on, or commits it if it has SettingsHeader.
func (f *filter) writeSettings(ctx context.Context, req *web.Request, path swift.Path) *web.Response {
	basis := req.Header[SettingsHeader]
	if delete(req.Header, SettingsHeader); basis == nil {
		return f.next.Serve(ctx, req)
	}
	bucket := info.Container(ctx, f.next, req, path.Account, path.Container)
	if bucket.Status >= http.StatusInternalServerError {
		return web.NewResponse(http.StatusServiceUnavailable)
	} else if !info.Strong(req, bucket) {
		return f.next.Serve(ctx, req)
	} else if denial := authorizeContainerWrite(ctx, req); denial != nil {
		return denial
	}
	ctx = context.WithoutCancel(ctx)
	w := f.bucketWriter(req, path)
	txn := w.records().Transaction(record.Subject{Path: path, Policy: bucket.PolicyIndex}, w)
	defer f.keys.Acquire(ctx, path.String())()
	refusal, err := record.Commit(ctx, txn, func() (*reply, []decision.Effect, error) {
		effects, refusal := w.decide(ctx, basis)
		if refusal != nil {
			return consume(refusal), nil, nil
		}
		return nil, effects, nil
	})
	switch {
	case err == nil && refusal != nil:
		return refusal.response()
	case err == nil:
		_ = txn.Retire(ctx) // otherwise the next change applies this one again
	case isFull(err) && !txn.MayCommit():
		return web.NewResponse(http.StatusInsufficientStorage)
	case !errors.Is(err, record.ErrVoid):
		req.Meta.Log.Warn("cannot finish a change of settings", "path", path.String(), "txn", req.Meta.TxnID, "err", err)
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	return w.last.response()
}

// reply is a response that has been read.
type reply struct {
	status int
	header http.Header
	body   []byte
}

func consume(resp *web.Response) *reply {
	const maxBody = 1 << 20
	body, _ := resp.ReadAll(maxBody) // the text is optional
	return &reply{resp.Status, resp.Header, body}
}

func (r *reply) response() *web.Response {
	return &web.Response{Status: r.status, Header: r.header, Body: web.Slice(r.body), ContentLength: int64(len(r.body))}
}

// bucketWriter applies the effects in the record of a bucket.
type bucketWriter struct {
	*objectRequest
	last *reply // to the last effect
	// reserved holds the deletions for which the request has reserved a container.
	reserved []decision.Effect
	// unreserved reports that the request is the first to apply the deletion of another, whose reservation may have expired.
	unreserved bool
	// revived reports that the last deletion has been given up after its commit.
	revived bool
}

func (f *filter) bucketWriter(req *web.Request, bucket swift.Path) *bucketWriter {
	hidden, _ := versioned.Container(bucket.Container)
	return &bucketWriter{objectRequest: &objectRequest{filter: f, req: req, path: bucket, hidden: hidden}}
}

// refresh reads the settings of a container, without using a lease.
func (w *bucketWriter) refresh(ctx context.Context, p swift.Path) (*info.ContainerInfo, error) {
	now := info.RefreshContainer(ctx, w.next, w.req, p.Account, p.Container)
	if now.Status >= http.StatusInternalServerError {
		return now, lookupError(p, now)
	}
	return now, nil
}

func lookupError(p swift.Path, failed *info.ContainerInfo) error {
	return &rows.StatusError{Method: http.MethodHead, Path: p.String(), Status: failed.Status}
}

// unavailable returns the response to a request that may or may not have taken effect.
func (w *bucketWriter) unavailable(err error) *web.Response {
	w.req.Meta.Log.Warn("cannot confirm or change the state of a bucket", "path", w.path.String(), "txn", w.req.Meta.TxnID, "err", err)
	return web.NewResponse(http.StatusServiceUnavailable)
}

// decide returns the effect of the client's request, or the response that refuses it.
func (w *bucketWriter) decide(ctx context.Context, basis []string) ([]decision.Effect, *web.Response) {
	now := info.RefreshContainer(ctx, w.next, w.req, w.path.Account, w.path.Container)
	if now.Status >= http.StatusInternalServerError {
		return nil, web.NewResponse(http.StatusServiceUnavailable)
	} else if now.Digest(basis[1:]) != basis[0] {
		changed := web.NewResponse(http.StatusConflict)
		changed.Header[SettingsHeader] = basis
		return nil, changed
	}
	check := *w.req
	check.Header, check.Logged = w.req.Header.Clone(), true
	check.Header.Set(swift.BackendDryRun, "true")
	resp := w.next.Serve(ctx, &check)
	at, err := swift.ParseTimestamp(resp.Header.Get(swift.BackendTimestamp))
	if !resp.OK() || err != nil {
		return nil, resp
	}
	resp.Discard()
	h := backend.Forwarded(check.Header) // the proxy app has normalized the ACLs, and removed what the client may not set
	maps.DeleteFunc(h, func(name string, _ []string) bool { return strings.HasPrefix(name, swift.BackendPrefix) })
	return []decision.Effect{{Action: decision.Settings, Method: check.Method, At: at, Header: decision.Header(h)}}, nil
}

// Applied implements record.Applier. A finished change is retired at once, so any other is applied again.
func (w *bucketWriter) Applied(context.Context, decision.Effect) (bool, error) { return false, nil }

// Apply implements record.Applier.
func (w *bucketWriter) Apply(ctx context.Context, e decision.Effect) error {
	if e.DeletesContainer() {
		return w.applyDeletion(ctx, e)
	}
	w.release(ctx) // a reservation would hold the POST back
	switch now, err := w.refresh(ctx, w.path); {
	case err != nil:
		return err
	case now.DeleteTimestamp.After(e.At): // the change must not reach a later bucket with the same name
		w.last = consume(web.NewResponse(http.StatusServiceUnavailable))
		return errNoContainer
	}
	req := w.ownRequest(e.Method, w.path)
	maps.Copy(req.Header, http.Header(e.Header).Clone())
	req.Header.Set("X-Timestamp", e.At.Internal())
	swift.UseReserve(req.Header, swift.WholeReserve)
	resp := w.next.Serve(ctx, req)
	switch w.last = consume(resp); {
	case resp.OK():
		return nil
	case resp.Status < http.StatusInternalServerError:
		return fmt.Errorf("%w: %w", record.ErrVoid, rows.Unexpected(req, resp))
	}
	return rows.Unexpected(req, resp)
}
