package bucket

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"apus/impl/client/info"
	"apus/impl/client/metaupdate"
	"apus/impl/db/merge"
	"apus/impl/queue/rows"
	"apus/impl/swift"
	"apus/impl/swift/objectlock"
	"apus/impl/swift/versioned"
	"apus/impl/versioning"
	"apus/impl/versioning/decision"
	"apus/impl/web"
)

// This file orders the writes to a strongly consistent bucket before or after its deletion. The package comment has the argument.

const (
	fenceSysmeta = "X-Container-Sysmeta-Deletion-Pending"
	fenceKey     = "deletion-pending"
)

// bucketState is what the settings of a bucket show about its deletion.
type bucketState int

const (
	// bucketOpen means that a deletion that has yet to commit will list every row that is on a quorum now.
	bucketOpen bucketState = iota
	// bucketFenced means that only the record can tell whether a deletion has committed.
	bucketFenced
	// bucketRemnant means that the bucket has been deleted, and that only rows of unacknowledged writes keep it in existence.
	bucketRemnant
	bucketMissing
	bucketUnknown
)

func stateOfBucket(b *info.ContainerInfo) bucketState {
	committed, _ := swift.ParseTimestamp(b.Sysmeta[merge.CommittedDeletionKey]) // zero if there has been none
	switch {
	case b.Status >= http.StatusInternalServerError:
		return bucketUnknown
	case !b.OK():
		return bucketMissing
	case committed == b.DeleteTimestamp && committed.After(b.PutTimestamp):
		return bucketRemnant
	case committed.After(b.DeleteTimestamp): // replication removes the fence before it merges the timestamps
		return bucketFenced
	case b.Sysmeta[fenceKey] != "":
		return bucketFenced
	}
	return bucketOpen
}

func (s bucketState) unsettled() bool { return s == bucketFenced || s == bucketRemnant }

// fence is the outermost layer of the filter. It deletes strongly consistent buckets, and passes other requests to inner.
type fence struct {
	*filter
	inner web.Handler
}

// Serve implements web.Handler.
func (f fence) Serve(ctx context.Context, req *web.Request) *web.Response {
	if !f.policies.HasStrong() || info.IsLookup(req) || req.Header[merge.CommittedDeletion] != nil {
		return f.inner.Serve(ctx, req)
	}
	switch version, path, ok := req.Swift(); {
	case !ok, !req.ValidVersion(version), path.IsAccount():
	case path.IsObject():
		if errResp := f.guardImport(ctx, req, path); errResp != nil {
			return errResp
		} else if !strings.Contains(path.Container, swift.Reserved) {
			return f.guardObject(ctx, req, path.Parent())
		}
	case strings.Contains(path.Container, swift.Reserved):
	case req.Method == http.MethodDelete:
		return f.deleteBucket(ctx, req, path)
	case req.Method == http.MethodPut, req.Method == http.MethodPost:
		return f.guardSettings(ctx, req, path)
	default:
		return f.hideRemnant(ctx, req, path)
	}
	return f.inner.Serve(ctx, req)
}

// hideRemnant serves a read of a bucket.
func (f fence) hideRemnant(ctx context.Context, req *web.Request, bucket swift.Path) *web.Response {
	resp := f.inner.Serve(ctx, req)
	if resp.Header[merge.CommittedDeletionSysmeta] == nil || stateOfBucket(info.ContainerOf(resp)) != bucketRemnant {
		return resp
	}
	resp.Discard()
	w := f.bucketWriter(req, bucket)
	if _, err := w.sweep(ctx, bucket); err != nil {
		return w.unavailable(err)
	}
	return f.inner.Serve(ctx, req)
}

// guardSettings serves a container PUT or POST once an earlier deletion has ended.
func (f fence) guardSettings(ctx context.Context, req *web.Request, bucket swift.Path) *web.Response {
	w, now := f.bucketWriter(req, bucket), info.Latest(ctx, f.next, req, bucket)
	state := stateOfBucket(now)
	adoptsVersions := !now.DeleteTimestamp.IsZero() && (state == bucketMissing || req.Header[versioned.EnabledHeader] != nil)
	if state == bucketUnknown && changesSettings(req) { // any other PUT outranks an earlier deletion, and may have to create the account
		return web.NewResponse(http.StatusServiceUnavailable)
	} else if errResp := guardImportedSettings(ctx, req, bucket, now); errResp != nil {
		return errResp
	} else if !f.policies.IsStrong(now.PolicyIndex) || !state.unsettled() && !adoptsVersions {
		return f.inner.Serve(ctx, req)
	} else if denial := authorizeContainerWrite(ctx, req); denial != nil {
		return denial
	}
	_, err := w.settle(ctx, now)
	if err == nil {
		_, err = w.sweep(ctx, w.versionsPath())
	}
	if err != nil {
		return w.unavailable(err)
	}
	return f.inner.Serve(ctx, req)
}

// changesSettings reports whether a container PUT or POST is meant to change a container that may exist.
func changesSettings(req *web.Request) bool {
	if req.Method == http.MethodPost {
		return true
	}
	for name := range req.Header {
		if strings.HasPrefix(name, "X-Container-") || strings.HasPrefix(name, "X-Remove-") {
			return !req.Meta.S3Versioning // the S3 API only creates with a PUT
		}
	}
	return false
}

// guardObject serves a request for an object.
func (f fence) guardObject(ctx context.Context, req *web.Request, bucket swift.Path) *web.Response {
	if !mayAddRow(req) {
		return f.inner.Serve(ctx, req)
	}
	if owner, role := objectlock.BucketOf(bucket.Container); role == objectlock.Parts && req.Method == http.MethodPut && req.Meta.StrictContainers {
		if _, errResp := f.admit(ctx, req, swift.Path{Account: bucket.Account, Container: owner}); errResp != nil {
			return errResp
		}
	}
	switch begun, errResp := f.admit(ctx, req, bucket); {
	case errResp != nil:
		return errResp
	case !info.Strong(req, begun), req.Method == http.MethodDelete && begun.VersionsContainer() == "":
		return f.inner.Serve(ctx, req)
	default:
		return f.whileExists(ctx, f.bucketWriter(req, bucket), begun)
	}
}

// admit returns the settings with which a write begins. It first ends a deletion that they show, unless the client may not write.
func (f fence) admit(ctx context.Context, req *web.Request, bucket swift.Path) (*info.ContainerInfo, *web.Response) {
	begun := info.Container(ctx, f.next, req, bucket.Account, bucket.Container)
	switch state := stateOfBucket(begun); {
	case state == bucketUnknown: // a second lookup could find a strong bucket
		return nil, web.NewResponse(http.StatusServiceUnavailable)
	case begun.OK() && isReplaced(req, info.Superseded(req, bucket), begun):
		return nil, f.bucketWriter(req, bucket).unavailable(errReplaced)
	case !state.unsettled(), !info.Strong(req, begun), !f.mayWrite(ctx, req):
		return begun, nil
	}
	w := f.bucketWriter(req, bucket)
	if err := w.confirm(ctx, begun); err != nil {
		return nil, w.refusal(ctx, err)
	}
	return begun, nil
}

// isReplaced reports whether a request has been checked against the settings first of a strong bucket that has been deleted
// since. Those of the next, such as its Object Lock, may differ.
func isReplaced(req *web.Request, first, now *info.ContainerInfo) bool {
	return first != nil && info.Strong(req, first) && stateOfBucket(first) != bucketRemnant && now.DeleteTimestamp.After(first.DeleteTimestamp)
}

// refusal returns the response to a write that has stored nothing.
func (w *bucketWriter) refusal(ctx context.Context, err error) *web.Response {
	if !errors.Is(err, errBucketDeleted) {
		return w.unavailable(err)
	}
	info.Clear(ctx, w.req, w.path)
	return web.NewResponse(http.StatusNotFound)
}

// mayAddRow reports whether an object request can give an empty bucket an object, a version or a delete marker.
func mayAddRow(req *web.Request) bool {
	if req.Method == http.MethodDelete {
		return req.Query().Get("version-id") == ""
	}
	return req.Method == http.MethodPut || req.Method == http.MethodPost || versioning.IsRewrite(req)
}

func (f fence) mayWrite(ctx context.Context, req *web.Request) bool {
	denial := f.mover.AuthorizeWrite(ctx, req)
	if denial != nil {
		denial.Discard()
	}
	return denial == nil
}

// whileExists serves a write, and acknowledges it only if no deletion of its bucket can overlook it. It also checks the bucket
// before the end of the body, so that a slow upload stores nothing in a later bucket of the name.
func (f fence) whileExists(ctx context.Context, w *bucketWriter, begun *info.ContainerInfo) *web.Response {
	req := w.req
	_, key, _ := req.Swift()
	body := &web.GatedBody{Reader: req.Body, Length: req.ContentLength, Gate: func() error { return w.confirm(ctx, begun) }}
	if req.Method == http.MethodPut && body.Length != 0 {
		req.Body = body
		defer func() { req.Body = body.Reader }()
	}
	resp := f.inner.Serve(ctx, req)
	if body.Err != nil {
		resp.Discard()
		return w.refusal(ctx, body.Err)
	}
	if leavesMarker := req.Method == http.MethodDelete && resp.Header[versioned.IDHeader] != nil; resp.Status/100 == 4 && !leavesMarker {
		return resp
	}
	ctx = context.WithoutCancel(ctx)
	err := w.confirm(ctx, begun)
	if errors.Is(err, errBucketDeleted) {
		err = errors.Join(err, w.undo(ctx, key, begun))
	}
	if err == nil || resp.Status >= http.StatusInternalServerError {
		return resp
	}
	resp.Discard()
	return w.unavailable(err)
}

// undo deletes what a write has stored in a deleted bucket. No listing may show it, and the next bucket of the name would have it.
func (w *bucketWriter) undo(ctx context.Context, key swift.Path, begun *info.ContainerInfo) error {
	head := w.ownRequest(http.MethodHead, key)
	head.RawQuery = "symlink=get"
	swift.SetPolicyIndex(head.Header, begun.PolicyIndex)
	resp := w.next.Serve(ctx, head)
	if resp.Discard(); resp.Status == http.StatusNotFound {
		return nil
	} else if !resp.OK() {
		return rows.Unexpected(head, resp)
	}
	if now, err := w.refresh(ctx, w.path); now.OK() || !now.DeleteTimestamp.After(begun.DeleteTimestamp) {
		return err // the object may be that of a new bucket
	}
	return w.erase(ctx, key, begun.PolicyIndex, metaupdate.DataTimestamp(resp.Header))
}

var (
	errBucketDeleted = errors.New("the bucket has been deleted")
	errReplaced      = errors.New("the bucket has been deleted and created again")
)

// confirm returns nil if the bucket is still the one with the settings begun, and any deletion of it has yet to list it.
func (w *bucketWriter) confirm(ctx context.Context, begun *info.ContainerInfo) error {
	now, err := w.settle(ctx, info.Latest(ctx, w.next, w.req, w.path))
	switch state := stateOfBucket(now); {
	case err != nil:
		return err
	case state == bucketUnknown:
		return lookupError(w.path, now)
	case state == bucketMissing:
		return errBucketDeleted
	case now.DeleteTimestamp.After(begun.DeleteTimestamp), stateOfBucket(begun) == bucketRemnant:
		return errReplaced
	}
	return nil
}

// settle ends the deletion that the settings seen show, if any, and returns the settings after that. It finishes
// a deletion that has committed. Otherwise it commits the removal of the fence, so that the deletion must begin again.
func (w *bucketWriter) settle(ctx context.Context, seen *info.ContainerInfo) (*info.ContainerInfo, error) {
	if !stateOfBucket(seen).unsettled() {
		return seen, nil
	}
	last := seen
	err := w.commit(ctx, seen.PolicyIndex, func(ctx context.Context, now *info.ContainerInfo) ([]decision.Effect, error) {
		last = now
		return w.unfence(ctx, now)
	})
	if err == nil && stateOfBucket(last) == bucketFenced { // an earlier release may have dropped a deletion halfway
		err = w.restoreVersionsContainer(ctx, last)
	}
	return last, err
}

// unfence returns the effect that removes the fence, if the bucket has one.
func (w *bucketWriter) unfence(ctx context.Context, now *info.ContainerInfo) ([]decision.Effect, error) {
	if stateOfBucket(now) != bucketFenced {
		return nil, nil
	}
	check := w.ownRequest(http.MethodPost, w.path)
	check.Header.Set(swift.BackendDryRun, "true")
	resp := w.next.Serve(ctx, check)
	at, err := swift.ParseTimestamp(resp.Header.Get(swift.BackendTimestamp))
	if resp.Discard(); !resp.OK() || err != nil {
		return nil, rows.Unexpected(check, resp)
	}
	return []decision.Effect{{Action: decision.Unfence, Method: http.MethodPost, At: at, Header: decision.Header(fenceHeader(""))}}, nil
}

// fenceHeader returns the header of the POST that sets or removes the fence. A full cluster can still delete a bucket.
func fenceHeader(value string) http.Header {
	return http.Header{fenceSysmeta: {value}, swift.BackendUseReserve: {swift.WholeReserve}}
}
