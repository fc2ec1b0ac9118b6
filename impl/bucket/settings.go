package bucket

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"

	"apus/impl/client/backend"
	"apus/impl/client/info"
	"apus/impl/queue/rows"
	"apus/impl/swift"
	"apus/impl/swift/versioned"
	"apus/impl/versioning/decision"
	"apus/impl/versioning/record"
	"apus/impl/web"
)

// confirmVersionsContainer is the last step of enabling versioning in a strong policy. It creates the versions
// container again if that is missing. This happens if the bucket is deleted and created again during the request: the
// deletion removes the new versions container, and the new bucket gets the setting that refers to it.
func (w *bucketWriter) confirmVersionsContainer(ctx context.Context) error {
	ctx = context.WithoutCancel(ctx)
	now, err := w.refresh(ctx, w.path)
	if err != nil || stateOfBucket(now) != bucketOpen || !info.Strong(w.req, now) {
		return err
	}
	return w.restoreVersionsContainer(ctx, now)
}

// SettingsHeader marks a container PUT or POST that is valid only while certain settings are as its sender has read
// them. The first value is the info.ContainerInfo.Digest of those settings. The others are the sysmeta prefixes that
// the digest covers. In a strong policy such a write commits in the bucket's record. It gets 409, with this header, if
// the settings have changed.
const SettingsHeader = "X-Backend-Depends-On-Settings"

// writeSettings serves a container PUT or POST. If the request has [SettingsHeader] and the bucket is strongly
// consistent, the write commits in the bucket's record, provided that the settings it depends on are unchanged. Any
// other request is passed on. The header is removed from req in either case.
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
	case record.IsFull(err) && !txn.MayCommit():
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

// consume reads a response into memory, so that it can be kept and returned to the client later.
func consume(resp *web.Response) *reply {
	const maxBody = 1 << 20
	body, _ := resp.ReadAll(maxBody) // the text is optional
	return &reply{resp.Status, resp.Header, body}
}

func (r *reply) response() *web.Response {
	return &web.Response{Status: r.status, Header: r.header, Body: web.Slice(r.body), ContentLength: int64(len(r.body))}
}

// bucketWriter changes one bucket on behalf of one request. It commits changes of settings and deletions in the
// bucket's record (see package record), and applies their effects, including those that other requests have left
// unfinished.
type bucketWriter struct {
	*filter
	req    *web.Request
	path   swift.Path
	hidden string // the name of the bucket's versions container, which need not exist

	last *reply // to the last effect
	// reserved holds the deletions for which the request has reserved a container.
	reserved []decision.Effect
	// unreserved reports that the request is the first to apply the deletion of another, whose reservation may have expired.
	unreserved bool
	// revived reports that the last deletion has been given up after its commit.
	revived bool
}

// bucketWriter returns a writer that acts on a bucket on behalf of req.
func (f *filter) bucketWriter(req *web.Request, bucket swift.Path) *bucketWriter {
	hidden, _ := versioned.Container(bucket.Container)
	return &bucketWriter{filter: f, req: req, path: bucket, hidden: hidden}
}

// ownRequest returns a sub-request for the bucket's record, or for one of its effects.
func (w *bucketWriter) ownRequest(method string, p swift.Path) *web.Request {
	return w.mover.OwnRequest(w.req, method, "v1", p)
}

func (w *bucketWriter) records() *record.Store {
	return &record.Store{Proxy: w.next, Clock: w.mover.Clock, NewRequest: w.ownRequest, Intents: w.intents}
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

// unavailable logs err and returns 503, the response to a request that may or may not have taken effect.
func (w *bucketWriter) unavailable(err error) *web.Response {
	w.req.Meta.Log.Warn("cannot confirm or change the state of a bucket", "path", w.path.String(), "txn", w.req.Meta.TxnID, "err", err)
	return web.NewResponse(http.StatusServiceUnavailable)
}

// decide turns the client's container PUT or POST into the effect to commit, or returns the response that refuses it.
// basis holds the values of [SettingsHeader], and the response is 409 if the settings no longer match them. A dry run
// lets the proxy app authorize and validate the request, and supplies the effect's timestamp.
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

// Applied implements record.Applier. It always reports false: a request deletes the record as soon as it has applied
// its change, so an effect that is still in a record is probably unfinished, and applying it twice is harmless.
func (w *bucketWriter) Applied(context.Context, decision.Effect) (bool, error) { return false, nil }

// Apply implements record.Applier. It sends the container request that a committed effect stands for, with the effect's
// timestamp. For a PUT or POST it keeps the response in w.last. A 4xx makes the effect void, which means that it is
// dropped instead of being retried.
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
		return record.ErrNoContainer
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
