// Package journaling is the filter that records each write to a bucket in the change journal, for packages notify and
// replicate. Package journal describes the protocol.
//
// No configuration names this filter. The daemon puts it directly before versioned_writes, because every proxy has that
// filter, and the writes that reach it are still those of clients. So it sees each write of either API once. The
// object-expirer's pipelines have it too.
package journaling

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"

	"apus/impl/client/info"
	"apus/impl/journal"
	"apus/impl/notify"
	"apus/impl/replicate"
	"apus/impl/s3/notification"
	"apus/impl/swift"
	"apus/impl/swift/effect"
	"apus/impl/web"
)

// Filter records the writes that it passes on to Next.
type Filter struct {
	Next       web.Handler
	Notifier   *notify.Service
	Replicator *replicate.Service
}

// Serve implements web.Handler. If the bucket's rules select a write, Serve has it recorded in two steps: write.open
// stores the intention just before the proxy app writes, and write.finish stores the result before the client gets its
// response.
func (f *Filter) Serve(ctx context.Context, req *web.Request) *web.Response {
	name, key, ok := classify(req)
	if !ok {
		return f.Next.Serve(ctx, req)
	}
	bucket := info.Container(ctx, f.Next, req, key.Account, key.Container)
	if bucket.Status >= http.StatusInternalServerError { // a second lookup could succeed, and find rules
		return web.NewResponse(http.StatusServiceUnavailable)
	}
	w := f.newWrite(journal.Change{Request: req, Key: key, Bucket: bucket, Name: name, Size: req.ContentLength})
	recipients, rules, err := w.rules(bucket)
	if err != nil {
		return refusal(req, err)
	}
	if w.Size < 0 {
		body := req.Body
		req.Body = &countedBody{body, &w.Size}
		w.Size = 0
		defer func() { req.Body = body }()
	}
	w.events.Choose(recipients)
	w.tasks.Prepare(rules)
	if w.events.IsEmpty() && w.tasks.IsEmpty() {
		return w.finish(ctx, f.Next.Serve(ctx, req))
	}
	if resp := w.refuseEarly(ctx); resp != nil {
		return resp
	}
	w.events.MarkObject()
	req.BeforeWrite = w.open
	defer func() { req.BeforeWrite = nil }()
	return w.finish(ctx, f.Next.Serve(ctx, req))
}

// classify returns the event that a request asks for, and the key that it writes to. ok is false for a request that is
// not recorded, such as a read, a dry run, a write to an internal account or container, or a write that is being recorded
// already (BeforeWrite is set).
func classify(req *web.Request) (name notification.Name, key swift.Path, ok bool) {
	name = notification.Name(req.Header.Get(swift.BackendEvent))
	switch {
	case name == journal.NoEvent, req.BeforeWrite != nil, req.Header[swift.BackendDryRun] != nil:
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

// refusal returns the response to a write whose event cannot be queued.
func refusal(req *web.Request, err error) *web.Response {
	text := "The event notification or the replication of this write cannot be queued. The write may have taken effect; repeat it."
	if errors.Is(err, journal.ErrFull) {
		text = "The write is refused, because " + err.Error() + ". An administrator must repair that target, or discard its backlog."
	} else {
		req.Meta.Log.Warn("cannot queue the event of a write", "path", req.Path, "txn", req.Meta.TxnID, "err", err)
	}
	resp := web.Plain(http.StatusServiceUnavailable, "%s", text)
	resp.Header.Set(journal.RefusalHeader, "true")
	return resp
}

// Completed records a CompleteMultipartUpload that is about to be acknowledged without a write, because an earlier
// attempt has stored the object. It returns nil, or the response that takes the place of the acknowledgement.
func (f *Filter) Completed(ctx context.Context, req *web.Request, key swift.Path, version, etag string) *web.Response {
	bucket := info.Latest(ctx, f.Next, req, key.Parent())
	w := f.newWrite(journal.Change{Request: req, Key: key, Bucket: bucket, Name: notification.Complete})
	if err := w.recordCompleted(ctx, version, etag); err != nil {
		return refusal(req, err)
	}
	return nil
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
