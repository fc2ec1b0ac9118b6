package journal

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"apus/impl/client/info"
	"apus/impl/replicate/replica"
	"apus/impl/s3/notification"
	"apus/impl/swift"
	"apus/impl/swift/effect"
	"apus/impl/web"
)

const (
	// None is the swift.BackendEvent of a write that clients do not see as one. A POST gives an event only if that header names it.
	None = "none"
	// Retention and Hold are those of the POSTs that change a lock, which are replicated but give no event.
	Retention = notification.Name(replica.Retention)
	Hold      = notification.Name(replica.Hold)
	// VersionHeader has the version ID for the event of a POST.
	VersionHeader = "X-Backend-Event-Version"
	// RefusalHeader marks a 503 whose text says that the write's event could not be queued.
	RefusalHeader = "X-Backend-Event-Refusal"
)

// Serve implements web.Handler.
func (s *Service) Serve(ctx context.Context, req *web.Request) *web.Response {
	name, key, ok := classify(req)
	if !ok {
		return s.next.Serve(ctx, req)
	}
	bucket := info.Container(ctx, s.next, req, key.Account, key.Container)
	if bucket.Status >= http.StatusInternalServerError { // a second lookup could succeed, and find rules
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	w := &write{Service: s, req: req, key: key, bucket: bucket, name: name, size: req.ContentLength}
	all, rules, err := w.rules(bucket)
	if err != nil {
		return refusal(req, err)
	}
	if w.size < 0 {
		body := req.Body
		req.Body = &countedBody{body, &w.size}
		w.size = 0
		defer func() { req.Body = body }()
	}
	w.choose(all)
	if w.prepareCopies(rules); len(w.parts)+len(w.copies) == 0 {
		return w.finish(ctx, s.next.Serve(ctx, req))
	}
	if resp := w.refuseEarly(ctx); resp != nil {
		return resp
	}
	w.prepare()
	req.BeforeWrite = w.open
	defer func() { req.BeforeWrite = nil }()
	return w.finish(ctx, s.next.Serve(ctx, req))
}

// classify returns the event and the key of a request. It reports false if the request can give no event.
func classify(req *web.Request) (name notification.Name, key swift.Path, ok bool) {
	name = notification.Name(req.Header.Get(swift.BackendEvent))
	switch {
	case name == None, req.BeforeWrite != nil, req.Header[swift.BackendDryRun] != nil:
		return name, key, false
	case req.Header[swift.BackendPrechecked] != nil: // the object-expirer finishes another request's write
		return name, key, false
	case req.Method == http.MethodPut && req.CopyOf != nil, req.Method == http.MethodPut && req.Query().Get("version-id") != "":
		name = cmp.Or(name, notification.Copy)
	case req.Method == http.MethodPut:
		name = cmp.Or(name, notification.Put)
	case req.Method == http.MethodDelete:
		name = cmp.Or(name, notification.Delete)
	case req.Method != http.MethodPost || name == "":
		return name, key, false
	}
	version, key, ok := req.Swift()
	if on := effect.TargetOf(key); req.Method == http.MethodPost && strings.HasPrefix(key.Container, swift.Reserved) { // the path of a version
		key.Container, key.Object = on.Bucket, on.Key
	}
	isInternal := strings.HasPrefix(key.Account, info.AutoCreatePrefix) || strings.HasPrefix(key.Container, swift.Reserved)
	return name, key, ok && req.ValidVersion(version) && key.IsObject() && !isInternal
}

// refuseEarly refuses an upload before its body is read, if the backlog of a target is full.
func (w *write) refuseEarly(ctx context.Context) *web.Response {
	if w.req.Method != http.MethodPut || w.req.ContentLength == 0 {
		return nil
	}
	err := w.checkLimits(ctx)
	if err == nil {
		return nil
	} else if denial := info.AuthorizeWrite(ctx, w.next, w.req); denial != nil {
		denial.Discard() // the later filters decide
		return nil
	}
	return refusal(w.req, err)
}

// refusal returns the response to a write whose event cannot be queued.
func refusal(req *web.Request, err error) *web.Response {
	text := "The event notification or the replication of this write cannot be queued. The write may have taken effect; repeat it."
	if errors.Is(err, errFull) {
		text = "The write is refused, because " + err.Error() + ". An administrator must repair that target, or discard its backlog."
	} else {
		req.Meta.Log.Warn("cannot queue the event of a write", "path", req.Path, "txn", req.Meta.TxnID, "err", err)
	}
	resp := web.Plain(http.StatusServiceUnavailable, "%s", text)
	resp.Header.Set(RefusalHeader, "true")
	return resp
}

// Completed queues the event of a CompleteMultipartUpload that is about to be acknowledged without a write, because an earlier
// attempt has stored the object. It returns nil, or the response that takes the place of the acknowledgement.
func (s *Service) Completed(ctx context.Context, req *web.Request, key swift.Path, version, etag string) *web.Response {
	w := &write{Service: s, req: req, key: key, name: notification.Complete, bucket: info.Latest(ctx, s.next, req, key.Parent())}
	all, rules, err := w.rules(w.bucket)
	if err != nil || w.bucket.Status >= http.StatusInternalServerError {
		return refusal(req, errors.Join(errNoRules, err))
	} else if err := w.queueCompleted(ctx, rules, version); err != nil {
		return refusal(req, err)
	}
	if !slices.ContainsFunc(all, func(d destination) bool { return d.selects(w.name, key.Object) }) {
		return nil
	}
	e, err := w.completion(ctx, version, etag)
	if err == nil {
		err = w.close(ctx, e, all, nil)
	}
	if err != nil {
		return refusal(req, err)
	}
	return nil
}

// completion returns the event for Completed. If the object has been replaced and has no version ID, its timestamp is lost.
// The lowest sequencer then cannot outrank a later write.
func (w *write) completion(ctx context.Context, version, etag string) (*notification.Event, error) {
	e, k := w.event(), w.reader()
	e.Version, e.ETag, e.Sequencer = version, etag, notification.Sequencer(swift.Timestamp{})
	id, err := swift.ParseTimestamp(version)
	if err == nil {
		e.Sequencer = notification.Sequencer(id.Link())
	} else {
		version = ""
	}
	o, err := k.head(ctx, version)
	if err == nil && o.exists && etagOf(o.header) == etag {
		if describe(e, o.header, o.size); version == "" {
			e.Sequencer = notification.Sequencer(o.at)
		}
	}
	return e, err
}

// countedBody counts the bytes of a body whose length is unknown.
type countedBody struct {
	web.Reader
	n *int64
}

func (b *countedBody) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	*b.n += int64(n)
	return n, err
}
